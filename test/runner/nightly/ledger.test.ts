import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { parseOptions, withDefaults } from '../../../src/base/options.ts';
import type { Signature } from '../../../src/controller/signature.ts';
import { keyOf, retestName } from '../../../src/runner/many/failures.ts';
import { unnamedRelease } from '../../../src/runner/many/former-signatures.ts';
import type { RunRecord } from '../../../src/runner/many/record.ts';
import type { Acceptance, Summary } from '../../../src/runner/many/summary.ts';
import { Tally } from '../../../src/runner/many/tally.ts';
import { finalizeNightly } from '../../../src/runner/nightly/finalize.ts';
import { reportFailures } from '../../../src/runner/nightly/issues.ts';
import { readLedger, restoreFailures } from '../../../src/runner/nightly/ledger.ts';
import { createManifest } from '../../../src/runner/nightly/manifest.ts';
import { nightlyOptions } from '../../../src/runner/nightly/options.ts';
import { Scheduler } from '../../../src/runner/nightly/scheduler.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { recordOf, recordsOf, testOf, undecided } from '../many/records.ts';
import { signatureOf } from './report/fixtures.ts';
import { withGitHub } from './report/github-api.ts';

const loss = signatureOf('loss in set', { symptom: 'loss' });
const crash = signatureOf('TypeError', { severity: 'crash' });
const accept = [{ signature: loss.id, reason: 'It is rare.' }];
const swarm = testOf('swarm', { backend: 'sim', system: 'depot', nodes: 1, timeLimitMs: 1 });

type Outcome = readonly RunRecord[];

function passes(runs: number, workload = 'set', faults = ['kill', 'power']): Outcome {
  return recordsOf(swarm.name, runs, { workload, reached: faults.map((fault) => `fault: ${fault}`) });
}

function fails(...signatures: Signature[]): Outcome {
  return [recordOf(swarm.name, { valid: false, signatures, reached: ['fault: power'] })];
}

interface Settings {
  /** The outcome of every retest. Null if they do not run. */
  readonly retest?: Outcome | null;
  readonly accept?: readonly Acceptance[];
  readonly wasInterrupted?: boolean;
  readonly release?: string;
}

/** Records a night with made-up results. */
function record(nightlyDir: string, day: number, outcomes: Outcome[], settings: Settings = {}): Summary {
  const { retest = passes(1), accept = [], wasInterrupted = false, release = 'release 1' } = settings;
  const startedAt = `2026-12-0${day}T23:00:00.000Z`;
  const inTest = (test: string, outcome: Outcome) => outcome.map((run) => ({ ...run, test, startedAt, seconds: 1 }));
  const retests = readLedger(nightlyDir).failures.map((entry) => {
    return { ...swarm, name: retestName(entry, entry.retests[0]!), seed: 1, failure: keyOf(entry) };
  });
  const records = [
    ...inTest(swarm.name, outcomes.flat()),
    ...[...new Set(retests.map(({ name }) => name))].flatMap((name) => (retest === null ? [] : inTest(name, retest))),
  ];
  const manifest = {
    ...{ id: `${day}`, startedAt, commit: `c${day}`, versions: {}, machines: [], command: '', missingShards: [] },
    ...{ seed: day, runsPerTest: null, shard: { number: 1, count: 1 }, budgetMs: 1, options: {} },
    release,
    tests: [swarm, ...new Map(retests.map((test) => [test.name, test])).values()],
  };
  const tally = new Tally(
    manifest.tests,
    records.map((run, index) => ({ ...run, index })),
  );
  return finalizeNightly(
    { folder: nightlyDir, manifest, tally, recordBytes: 0 },
    { wasInterrupted },
    { nightlyDir, accept },
  ).summary;
}

describe('a logged error', () => {
  const logged = signatureOf('logged-error: KeyError at db.load', { severity: 'crash' });
  const logs = recordsOf(swarm.name, 3, {
    loggedErrors: [logged],
    warnings: [{ sentence: 'n1 logged a programming error', topic: logged.id }],
  });
  const statesOf = ({ valid, failures }: Summary) => [valid, ...failures.map(({ state }) => state)];

  it('fails a night whose runs are valid, until it is fixed', () =>
    withDirectory(async (directory) => {
      const first = record(directory, 1, [logs]);
      expect(statesOf(first)).toEqual([false, 'new']);
      expect(first).toMatchObject({ warnings: [], failures: [{ status: '3 runs logged it' }] });
      expect(statesOf(record(directory, 2, [passes(99)]))).toEqual([true, 'fixed']);
    }));

  it('counts even if the deadline has stopped its run', () =>
    withDirectory(async (directory) => {
      const stopped = recordsOf(swarm.name, 1, { ...undecided('interrupted'), loggedErrors: [logged] });
      expect(statesOf(record(directory, 1, [passes(3), stopped]))).toEqual([false, 'new']);
      expect(statesOf(record(directory, 2, [passes(99), stopped]))).toEqual([false, 'ongoing']);
    }));

  it('is retested by a run that has no other failure', () =>
    withDirectory(async (directory) => {
      const command = 'raft-chaos run --seed 7';
      const crashed = recordOf(swarm.name, {
        ...fails(crash)[0],
        loggedErrors: [logged],
        cause: 'n1 crashed',
        command,
      });
      const { failures } = record(directory, 1, [[crashed], logs]);
      expect(failures.find(({ signature }) => signature.id === logged.id)?.retests[0]).toEqual({ seed: '1' });
    }));

  it('can be accepted, and then hides no other', () =>
    withDirectory(async (directory) => {
      const accept = [{ signature: logged.id, reason: 'It is harmless.' }];
      expect(statesOf(record(directory, 1, [logs], { accept }))).toEqual([true, 'accepted']);
      const both = recordsOf(swarm.name, 1, { loggedErrors: [logged, crash] });
      expect(statesOf(record(directory, 2, [both], { accept }))).toEqual([false, 'new', 'accepted']);
    }));
});

describe('a failure', () => {
  it.each<[string, Outcome, Settings]>([
    ['9 of 10 runs', passes(9), {}],
    ['0 of 10 runs', passes(99, 'bank'), {}],
    ['0 of 10 runs', passes(99, 'set', ['kill']), {}],
    ['a seed that showed it now fails in another way, which may hide it', passes(99), { retest: fails(crash) }],
    ['a seed that showed it now has no verdict', passes(99), { retest: recordsOf('', 1, undecided('busy-machine')) }],
    ['a seed that showed it was not run again', passes(99), { retest: null }],
    ['the nightly run is incomplete', passes(99), { wasInterrupted: true }],
  ])('stays ongoing without proof of a fix: %s', (reason, outcome, settings) =>
    withDirectory(async (folder) => {
      record(folder, 1, [fails(loss)]);
      const { valid, failures } = record(folder, 2, [outcome], settings);
      expect(failures.at(-1)).toMatchObject({
        state: 'ongoing',
        status: expect.stringContaining(`this time; ${reason}`),
      });
      expect(valid).toBe(false);
    }),
  );

  it('is fixed by the runs of several nights, each counted once, and can regress', () =>
    withDirectory(async (folder) => {
      expect(record(folder, 1, [fails(loss)]).summary).toBe('1 new failure.');
      expect(record(folder, 2, [passes(6)])).toEqual(record(folder, 2, [passes(6)]));
      expect(record(folder, 3, [passes(6)])).toMatchObject({
        valid: true,
        summary: '1 fixed failure. All 7 runs passed.',
      });
      expect(record(folder, 4, [passes(6)]).summary).toBe('All 7 runs passed.');
      expect(record(folder, 5, [fails(loss)]).failures).toMatchObject([{ state: 'regressed', commits: ['c4...c5'] }]);
    }));

  it('comes first if it is new or regressed, and last if it did not occur, whatever its severity', () =>
    withDirectory(async (folder) => {
      const [absent, ongoing] = [signatureOf('absent'), signatureOf('ongoing')];
      const stall = signatureOf('stall', { severity: 'liveness' });
      record(folder, 1, [fails(crash)]);
      record(folder, 2, [passes(10), fails(absent), fails(ongoing)]);
      const { failures } = record(folder, 3, [fails(loss, ongoing, stall, crash)], { accept });
      expect(failures.map(({ state, failedRuns }) => `${state} ${failedRuns}`).join(', ')).toBe(
        'regressed 1, new 1, ongoing 1, accepted 1, ongoing 0',
      );
    }));

  const inBank = [{ ...fails(loss)[0]!, workload: 'bank' }];
  it.each([
    ['names its commits if an older one failed every run', [fails(loss), fails(loss)], ['c2...c3']],
    ['names the commits since the last pass if an older one may have hidden it', [passes(1), fails(loss)], ['c1...c3']],
    ['names no commits if its workload never had a verdict', [inBank, []], []],
  ])('%s', (_, earlier, commits) =>
    withDirectory(async (folder) => {
      const nights = [...earlier, fails(crash)].map((outcome, index) => record(folder, index + 1, [outcome]));
      expect(nights[2]?.failures[0]).toMatchObject({ state: 'new', commits });
      expect(nights[2]?.failures[0]?.status.includes('may be older')).toBe(commits[0] === 'c2...c3');
    }),
  );

  it('shares its retest with the other failures of the same run', { tags: 'integration' }, () =>
    withDirectory(async (nightlyDir) => {
      const runWith = (nodes: number, ...signatures: Signature[]) => ({
        ...fails(...signatures)[0]!,
        command: `raft-chaos run --backend sim --workload set --nodes ${nodes} --seed 1`,
      });
      const { failures } = record(nightlyDir, 1, [[runWith(3, loss, crash), runWith(5, crash)]]);
      restoreFailures(nightlyDir, [{ ...failures[0]!, state: 'fixed' }]);

      const options = { nightlyDir, backend: 'sim', tests: [{ workload: 'set' }] } as const;
      const values = withDefaults(nightlyOptions, parseOptions(nightlyOptions, options));
      const context = { interrupt: new Interrupt(), emit: () => {} };
      const { tests } = await createManifest({ options, defaults: {}, values }, context);
      expect(tests.filter(({ seed }) => seed === 1)).toMatchObject([
        { nodes: 3, isRegressionTest: false },
        { nodes: 5, isRegressionTest: false },
      ]);
    }),
  );

  it('gets no further seeds once any test has shown it again', () => {
    const further = [loss, crash].map((signature) => {
      return { ...swarm, name: signature.id, failure: keyOf({ system: 'depot', signature }), furtherSeeds: 1 };
    });
    const scheduler = new Scheduler([swarm, ...further], 1, 1, { number: 1, count: 1 });
    scheduler.recordResult(fails(loss)[0]!);
    expect(further.map(() => scheduler.next('sim', () => true)?.test.name)).toEqual([crash.id, undefined]);
  });

  it('can be accepted, but that excuses neither another signature nor a night without a pass', () =>
    withDirectory(async (folder) => {
      expect(record(folder, 1, [passes(5)], { accept }).warnings).toEqual([expect.stringContaining(loss.id)]);
      expect(record(folder, 2, [fails(loss), passes(5)], { accept })).toMatchObject({
        valid: true,
        summary: '1 accepted failure. 5 runs passed, and 1 failed only in ways that the configuration accepts.',
      });
      expect(record(folder, 3, [passes(5)], { accept, retest: null }).valid).toBe(true);
      expect(record(folder, 4, [fails(loss)], { accept }).valid).toBe('unknown');
      expect(record(folder, 5, [fails(loss, crash), passes(5)], { accept }).summary).toBe(
        '1 new failure, 1 accepted failure.',
      );
    }));

  it('counts on its own once the failure that subsumes it is accepted', () =>
    withDirectory(async (folder) => {
      const both = fails({ ...loss, subsumed: [signatureOf('isolation')] });
      expect(record(folder, 1, [both]).summary).toBe('1 new failure.');
      expect(record(folder, 2, [both], { accept }).summary).toBe('1 new failure, 1 accepted failure.');
    }));

  const stale = signatureOf('staleness in set', { symptom: 'staleness' });
  it.each([
    ['shares the issue of a failure that subsumes it in some run', [stale], [], [[loss, stale]]],
    ['has its own issue if no run links the two', [], [], [[stale], [loss]]],
    ['has its own issue if the failure that subsumes it is accepted', [stale], accept, [[stale]]],
  ])('%s', (_, subsumed, accept, expected) =>
    withDirectory((folder) =>
      withGitHub(async (repository) => {
        const outcomes = [fails(stale), fails(stale), fails(loss), fails({ ...loss, subsumed })];
        const night = record(folder, 1, outcomes, { accept });
        const { issues } = await reportFailures(night, repository, { ledger: 'nightly', runUrl: null });
        const keys = expected.map((group) => group.map((signature) => keyOf({ system: 'depot', signature })));
        expect(issues.map(({ signatures }) => signatures)).toEqual(keys);
      }),
    ),
  );

  it('regresses despite a leftover acceptance', () =>
    withDirectory(async (folder) => {
      const nights = [fails(loss), passes(10), fails(loss)].map((each, day) =>
        record(folder, day + 1, [each], { accept }),
      );
      expect(nights.map(({ failures }) => failures[0]?.state)).toEqual(['accepted', 'fixed', 'regressed']);
    }));

  it('gets another seed if its retest runs into an accepted failure', () =>
    withDirectory(async (folder) => {
      record(folder, 1, [fails(crash)]);
      const { failures } = record(folder, 2, [passes(10)], { accept, retest: fails(loss) });
      expect(failures.at(-1)).toMatchObject({ state: 'ongoing', retests: [{ seed: '2' }] });
    }));

  it('keeps the retest of each backend, and its lowest rate', () =>
    withDirectory(async (folder) => {
      const on = (backend: string) => [{ ...fails(loss)[0]!, command: `raft-chaos run --backend ${backend}` }];
      const { proof } = record(folder, 1, [on('docker'), passes(999)]).failures[0]!;
      const { failures } = record(folder, 2, [on('sim'), passes(1)]);
      expect(failures).toMatchObject([{ proof, retests: [{ backend: 'sim' }, { backend: 'docker' }] }]);
    }));

  it('has as its example the run that was shrunk for it', () =>
    withDirectory(async (folder) => {
      const runs = [loss, crash].map(({ id }, seed) => ({
        ...fails(loss, crash)[0]!,
        seed,
        shrunk: { [id]: 'runs/small' },
      }));
      expect(record(folder, 1, [runs]).failures.map(({ example }) => example?.seed)).toEqual([0, 1]);
    }));

  it('can be at the start, once the system has started before', () =>
    withDirectory(async (folder) => {
      const exit = recordsOf('', 1, { ...undecided('failed-start'), signatures: [crash] });
      const nights = [exit, passes(1), exit].map((outcome, index) => record(folder, index + 1, [outcome]));
      expect(nights.map(({ valid }) => valid)).toEqual(['unknown', true, false]);
    }));
});

describe('a failure of an earlier release', () => {
  const release = 'release 2';

  it('is not fixed because its seed passes, but by twice as many runs of this release', () =>
    withDirectory(async (folder) => {
      record(folder, 1, [fails(loss)]);
      expect(record(folder, 2, [passes(99)], { retest: null }).failures).toMatchObject([{ proof: { passed: 99 } }]);
      const caveat = 'its seeds come from release 1, and cannot be replayed exactly';
      expect(record(folder, 3, [passes(19)], { release }).failures).toMatchObject([
        {
          state: 'ongoing',
          status: `not seen this time; 19 of 20 runs needed to call it fixed have passed; ${caveat}`,
        },
      ]);
      expect(record(folder, 4, [passes(1)], { release: 'release 3' }).failures).toMatchObject([
        { state: 'fixed', status: `20 similar runs have passed; ${caveat}` },
      ]);
    }));

  it.each([
    ['ongoing', []],
    ['accepted', [{ signature: 'crash: Error: no row # at server.place', reason: 'It is known.' }]],
  ])('stays %s under the new form of its signature', (state, accept) =>
    withDirectory((folder) =>
      withGitHub(async (repository, issues) => {
        const facts = { severity: 'crash', title: 'A node crashed: Error: no row 12', source: 'server.mjs:7' } as const;
        const [former, current] = ['Error: no row #', 'Error'].map((text) =>
          signatureOf(`crash: ${text} at server.place`, facts),
        );
        const report = (night: Summary) => reportFailures(night, repository, { ledger: 'nightly', runUrl: null });
        await report(record(folder, 1, [fails(former!)], { release: unnamedRelease }));
        const night = record(folder, 2, [fails(current!)], { accept, retest: null });
        expect(night.failures).toMatchObject([{ state, signature: current, firstSeen: { id: '1' } }]);
        expect([(await report(night)).lost, issues.length]).toEqual([[], 1]);
      }),
    ),
  );

  it('has exact seeds again once it recurs', () =>
    withDirectory(async (folder) => {
      record(folder, 1, [fails(loss)]);
      record(folder, 2, [passes(1)], { release });
      record(folder, 3, [fails(loss)], { release });
      expect(record(folder, 4, [passes(10)], { release }).failures).toMatchObject([{ state: 'fixed', release }]);
    }));
});

describe('nights that overlap', () => {
  const running = { wasInterrupted: true };
  const statesOf = (folder: string) =>
    readLedger(folder).failures.map(({ state, proof }) => `${state} ${proof.passed}`);

  it('keep the failures of both, as new ones', () =>
    withDirectory(async (folder) => {
      record(folder, 1, [], running);
      record(folder, 2, [fails(crash)], running);
      record(folder, 1, [fails(loss)], { ...running, retest: null });
      expect(record(folder, 2, [fails(crash)], { retest: null }).summary).toBe('1 new failure, 1 ongoing failure.');
      expect(record(folder, 1, [fails(loss)], { retest: null }).failures[0]).toMatchObject({
        signature: loss,
        state: 'new',
      });
    }));

  it('count their passes once, however often they are recorded', () =>
    withDirectory(async (folder) => {
      record(folder, 1, [fails(loss)]);
      for (const day of [2, 3, 2, 2, 3, 3, 2]) {
        record(folder, day, [passes(4)]);
      }
      expect(statesOf(folder)).toEqual(['ongoing 8']);
    }));

  it('do not fix a failure by runs that are older than its last occurrence', () =>
    withDirectory(async (folder) => {
      record(folder, 2, [fails(loss)]);
      expect(record(folder, 1, [passes(99)]).valid).toBe(false);
    }));

  it('do not reopen a fixed failure when its night is recorded again', () =>
    withDirectory(async (folder) => {
      record(folder, 1, [fails(loss)]);
      record(folder, 2, [passes(10)]);
      expect(record(folder, 1, [fails(loss)], { retest: null }).valid).toBe(false);
      expect(statesOf(folder)).toEqual(['fixed 10']);
    }));
});

describe('a symptom of several workloads', () => {
  const workloads = ['append', 'bank', 'register', 'set'];
  const staleIn = (workload: string): Outcome =>
    fails(signatureOf(`staleness in ${workload}`, { symptom: 'staleness', workload })).map((run) => ({
      ...run,
      workload,
    }));
  const accepting = (signature: string) => ({ accept: [{ signature, reason: 'Followers serve reads.' }] });

  it('is one failure with one issue, also when a later night adds a workload', () =>
    withDirectory((folder) =>
      withGitHub(async (repository, issues) => {
        const first = record(folder, 1, workloads.slice(1).map(staleIn));
        expect(first).toMatchObject({
          summary: '1 new failure.',
          failures: [{ failedRuns: 3, signature: { id: 'staleness' } }],
        });
        await reportFailures(first, repository, { ledger: 'nightly', runUrl: null });
        const second = record(folder, 2, workloads.map(staleIn));
        expect(second.summary).toBe('1 ongoing failure.');
        await reportFailures(second, repository, { ledger: 'nightly', runUrl: null });
        expect(issues.map(({ body }) => body.match(/^###|^.*workloads:.*/gm))).toEqual([
          ['###', '- **workloads:** append, bank, register, set'],
        ]);
      }),
    ));

  it.each([
    ['staleness in register', false, '1 new failure, 1 accepted failure.'],
    ['staleness', true, '1 accepted failure.'],
  ])('is accepted by "%s" only where that says', (signature, valid, headline) =>
    withDirectory(async (folder) => {
      const night = record(folder, 1, [...workloads.map(staleIn), passes(1)], accepting(signature));
      expect(night).toMatchObject({ valid, summary: expect.stringContaining(headline), warnings: [] });
    }),
  );

  it('stays open until it is fixed in every workload', () =>
    withDirectory(async (folder) => {
      record(folder, 1, workloads.map(staleIn));
      const passing = (names: string[]) => names.map((workload) => passes(10, workload));
      expect(record(folder, 2, passing(workloads.slice(1))).summary).toBe('1 ongoing failure, 1 fixed failure.');
      expect(record(folder, 3, passing(workloads)).valid).toBe(true);
    }));
});

describe('an issue', () => {
  const origin = { ledger: 'nightly', runUrl: null };

  it('is shared by the workloads that fail alike, and follows their states', () =>
    withDirectory((folder) =>
      withGitHub(async (repository, issues) => {
        const statesAfter = async (day: number, ...outcomes: Outcome[]) => {
          const nightly = record(folder, day, outcomes);
          // Repeating the command changes nothing.
          await reportFailures(nightly, repository, origin);
          await reportFailures(nightly, repository, origin);
          return issues.map(({ state, comments = [] }) => `${state}, ${comments.length} comments`);
        };
        expect(await statesAfter(1, fails(loss), fails({ ...loss, id: 'loss in bank' }))).toEqual(['open, 0 comments']);
        expect(await statesAfter(2, passes(10), fails(loss))).toEqual(['open, 1 comments']);
        expect(await statesAfter(3, passes(99))).toEqual(['closed, 2 comments']);
        expect(await statesAfter(4, fails(loss))).toEqual(['open, 3 comments']);
        expect(await statesAfter(5, fails({ ...loss, id: 'loss in queue' }))).toEqual(['open, 4 comments']);
      }),
    ));

  it('is shared by new crashes at one line, and remembers them when it is closed', () =>
    withDirectory((folder) =>
      withGitHub(async (repository, issues) => {
        const crashes = ['no key a', 'no key b'].map((id) => signatureOf(id, { severity: 'crash', source: 'db.ts:1' }));
        const nightly = record(folder, 1, [fails(...crashes)]);
        await reportFailures(nightly, repository, origin);
        expect(issues).toHaveLength(1);
        issues[0]!.state = 'closed';
        expect((await reportFailures({ ...nightly, failures: [] }, repository, origin)).lost).toHaveLength(2);
      }),
    ));

  it('restores a lost ledger, without a duplicate or a green night', () =>
    withDirectory((folder) =>
      withGitHub(async (repository, issues) => {
        const report = (nightly: Summary) => reportFailures(nightly, repository, origin);
        await report(record(folder, 1, [fails(loss), fails(crash)]));
        await report(record(folder, 2, [fails(loss), fails(crash)]));
        rmSync(join(folder, 'ledger.json'));

        const nightly = record(folder, 3, [fails(crash)]);
        const { lost, hasUnaccepted } = await report(nightly);
        expect(hasUnaccepted).toBe(true);
        expect(issues.map(({ comments }) => comments?.length)).toEqual([1, 1]);

        restoreFailures(folder, lost);
        await report(record(folder, 4, [passes(10)]));
        expect(issues.map(({ state }) => state)).toEqual(['closed', 'closed']);
      }),
    ));
});
