import { present } from '../../../../src/base/assert.ts';
import type { Signature } from '../../../../src/controller/signature.ts';
import type { SuccessTally } from '../../../../src/runner/many/record.ts';
import { toPastNightly } from '../../../../src/runner/many/summarize.ts';
import type { Failure, NightlyRef, PastNightly, Summary, TestResult } from '../../../../src/runner/many/summary.ts';
import type { NightlyManifest } from '../../../../src/runner/nightly/stored-schema.ts';
import { recordOf, testOf as testCaseOf } from '../../many/records.ts';

const nemeses = ['partition', 'kill', 'pause', 'partition,kill'];
const commits = ['9be1f04c7d2a6b5e8f3c1d0a4b7e6f5c2d1a0b9e', '3f2a9c01be47d5e6f8a9b0c1d2e3f4a5b6c7d8e9'] as const;

const latestRun: NightlyRef = { id: '20261218T230000.000Z', startedAt: '2026-12-18T23:00:00.000Z', commit: commits[1] };

/** A nightly run with 24 tests in Docker and one simulation, all valid. */
export function passingNightly(): Summary {
  const systems = [
    { system: 'raft', workload: 'broadcast' },
    { system: 'raft', workload: 'register' },
    { system: 'redis', workload: 'register' },
  ];
  const tests = systems.flatMap(({ system, workload }) =>
    [3, 5].flatMap((nodes) => nemeses.map((nemesis) => testOf({ system, workload, nodes, nemesis }))),
  );
  const simulated = testOf({ backend: 'sim', workload: null, nemesis: null, nodes: null }, 1450);
  return {
    format: 4,
    sweeps: [],
    shard: null,
    hasLedger: true,
    notTested: [],
    ...latestRun,
    endedAt: '2026-12-18T23:29:12.000Z',
    valid: true,
    summary: 'All 1,570 runs passed.',
    warnings: [],
    coverage: [
      { kind: 'fault', name: 'kill', docker: 60, sim: 700, reachedRecently: true },
      { kind: 'hard-case', name: 'lagging-candidate', docker: 0, sim: 0, reachedRecently: true },
      { kind: 'rare-state', name: 'split vote', docker: 0, sim: 0, reachedRecently: false },
    ],
    versions: { 'raft-chaos': '0.1.0', node: '20.20.0' },
    machines: ['2 cores, 24 GB'],
    command: 'raft-chaos nightly --budget 30m',
    tests: [...tests, simulated],
    ...{ skippedTests: [], missingShards: [] },
    failures: [],
    accept: [],
    passedWorkloads: {},
    failedWorkloads: {},
    inconclusive: [],
  };
}

const noVerdict = {
  unknownReason: 'The machine was too busy.',
  counts: { valid: 0, invalid: 0, inconclusive: 3 },
  recoveryMs: [],
  duringFaults: {},
  reports: [],
};

/**
 * A nightly run in which Redis lost writes, as on earlier runs, and a planted bug was found for the
 * first time.
 */
export function failingNightly(): Summary {
  const nightly = passingNightly();
  const lossy = testOf({ system: 'redis', workload: 'register', nodes: 3, nemesis: 'partition' }, 13, 7);
  const alsoLossy = testOf({ system: 'redis', workload: 'register', nodes: 5, nemesis: 'partition' }, 9, 2);
  const planted = testOf(
    { backend: 'sim', workload: 'broadcast', nodes: 5, nemesis: 'kill', bug: 'ack-early' },
    398,
    2,
  );
  const replaced = [lossy.name, alsoLossy.name];
  const [first, ...others] = nightly.tests.filter(({ name }) => !replaced.includes(name));
  const overloaded = { ...present(first, 'a test'), ...noVerdict };
  return {
    ...nightly,
    valid: false,
    summary: '1 new failure, 1 ongoing failure.',
    warnings: ['1 test did not run'],
    tests: [overloaded, ...others, lossy, alsoLossy, planted],
    failures: [
      failureOf(
        [lossy, alsoLossy],
        'stale-read',
        'Process 4 read 17 from the key "x", which 23 had replaced 1.2 s before.',
        {
          state: 'ongoing',
          firstSeen: { id: '20261216T230000.000Z', startedAt: '2026-12-16T23:00:00.000Z', commit: commits[1] },
          lastGood: { id: '20261215T230000.000Z', startedAt: '2026-12-15T23:00:00.000Z', commit: commits[0] },
        },
      ),
      failureOf([planted], 'lost', 'The broadcast of "m-812" was acknowledged, and no node delivered it.'),
    ],
    inconclusive: [busyMachine([overloaded.name], 3)],
  };
}

/** A nightly run in which every run was inconclusive, for reasons outside the tested systems. */
export function inconclusiveNightly(): Summary {
  const nightly = passingNightly();
  const tests = nightly.tests.filter(({ backend }) => backend === 'docker').map((test) => ({ ...test, ...noVerdict }));
  const names = tests.map(({ name }) => name);
  return {
    ...nightly,
    valid: 'unknown',
    summary: `24 tests had no verdict: ${names.slice(0, 5).join(', ')}.`,
    tests,
    inconclusive: [
      busyMachine(names.slice(0, 16), 48),
      {
        code: 'no-image',
        sentence: 'The image redis:8.4 could not be pulled: registry-1.example did not answer.',
        remedy: 'Check the network, or pull the image by hand: docker pull redis:8.4',
        runs: 12,
        tests: names.slice(16, 20),
      },
      {
        code: 'ENOSPC',
        sentence: 'The history of a run could not be written: no space left on the device.',
        remedy: 'Free some space, for example with `raft-chaos doctor clean`.',
        runs: 12,
        tests: names.slice(20),
      },
    ],
  };
}

/** A nightly run with 300 tests, one of which fails. */
export function largeNightly(): Summary {
  const nightly = failingNightly();
  const faults = [...nemeses, 'clock', 'slow-network', 'membership', 'transfer', 'upgrade', 'kill:at=12:for=2'];
  const systems = ['raft', 'redis', 'etcd', 'postgres', 'mariadb'];
  const workloads = ['register', 'broadcast'];
  const tests = systems.flatMap((system) =>
    workloads.flatMap((workload) =>
      [3, 5, 7].flatMap((nodes) => faults.map((nemesis) => testOf({ system, workload, nodes, nemesis }))),
    ),
  );
  const names = nightly.failures[0]?.tests ?? [];
  const failing = nightly.tests.filter(({ name }) => names.includes(name));
  return {
    ...nightly,
    tests: [...tests.filter(({ name }) => !names.includes(name)), ...failing],
    failures: nightly.failures.slice(0, 1),
  };
}

/** A nightly run in which every text from a run, a user's file or a machine is `text`. */
export function hostileNightly(text: string): Summary {
  const nightly = failingNightly();
  const rename = (name: string): string => `${name}${text}`;
  return {
    ...nightly,
    id: text,
    summary: text,
    warnings: [text],
    notTested: [text],
    coverage: nightly.coverage.map((entry) => ({ ...entry, name: text })),
    commit: text,
    versions: { [text]: text },
    machines: [text],
    command: text,
    tests: nightly.tests.map((test) => ({
      ...test,
      ...{ name: rename(test.name), system: text, nemesis: text, workload: text, bug: text },
      duringFaults: { [text]: { ok: 1, all: 2 } },
      reports: test.reports.map((report) => ({ ...report, path: `${text}/report.html` })),
    })),
    failures: nightly.failures.map((failure) => ({
      ...failure,
      ...{ system: text, status: text, reason: text, commits: [text], oftenOccursWith: [text] },
      signature: signatureOf(text, { source: text, workload: text }),
      retests: [{ seed: text }],
      tests: failure.tests.map(rename),
      example: { ...failure.example!, folder: text, shrunk: { [text]: text } },
    })),
    inconclusive: [{ code: text, sentence: text, remedy: text, runs: 1, tests: [text] }],
  };
}

/** The nightly runs of the previous month, with an occasional failure. */
export function pastNightlyRuns(nightly = failingNightly()): readonly PastNightly[] {
  const { duringFaults, ...clean } = toPastNightly(passingNightly());
  const [failure] = toPastNightly(nightly).failures;
  return Array.from({ length: 30 }, (_, at) => {
    const startedAt = new Date(Date.UTC(2026, 10, 18 + at, 23)).toISOString();
    const failed = at >= 28 || at === 11 ? 1 + (at % 4) : 0;
    const inconclusive = at % 9 === 4 ? 6 : 0;
    const withoutFailures = at === 13 ? 'unknown' : true;
    return {
      ...clean,
      ...{ id: startedAt.replaceAll(/[-:]/g, ''), startedAt, commit: commits[at < 28 ? 0 : 1] },
      valid: failed > 0 ? false : withoutFailures,
      counts: { valid: 1500 + 7 * at - failed, invalid: failed, inconclusive },
      failures: failed > 0 && failure !== undefined ? [{ ...failure, failedRuns: failed }] : [],
      recoveryMs: at === 13 ? null : { median: 700 + 40 * ((at * 7) % 11), max: 2100 + 300 * ((at * 5) % 13) },
      duringFaults: Object.fromEntries(
        Object.entries(duringFaults).map(([kind, tally], index) => [kind, less(tally, ((at * (index + 3)) % 7) / 100)]),
      ),
    };
  });
}

function less({ ok, all }: SuccessTally, share: number): SuccessTally {
  return { ok: Math.round(ok - all * share), all };
}

function testOf(of: Partial<TestResult>, valid = 5, invalid = 0): TestResult {
  const test = {
    backend: 'docker',
    system: 'raft',
    workload: null,
    nemesis: null,
    nodes: null,
    bug: null,
    ...of,
  } as const;
  const { backend, system, workload, nemesis, nodes, bug } = test;
  const words = [`${system} ${workload ?? 'any workload'}`, `${nodes ?? 'any'} nodes`, nemesis ?? 'any fault', backend];
  const name = [...words, ...(bug === null ? [] : [bug])].join(', ');
  const kept = backend === 'docker' ? invalid + valid : invalid;
  const kinds = (nemesis ?? 'partition,kill,pause,clock').split(',');
  return {
    ...test,
    name,
    counts: { valid, invalid, inconclusive: 0 },
    ...{ kind: 'replicated', servers: [], unknownReason: null, milestones: {}, errors: [] },
    outcomes: { ok: 0, fail: 0, info: 0 },
    recoveryMs: Array.from({ length: Math.min(valid, 40) }, (_, at) => 400 + 60 * at + 7 * (nodes ?? 4)),
    duringFaults: Object.fromEntries(
      kinds.map((kind) => [kind.replace(/:.*/, ''), { ok: 930 - kind.length * 9, all: 1000 }]),
    ),
    reports: Array.from({ length: kept }, (_, at) => {
      return { seed: 1000 + at, valid: at >= invalid, path: `${folderOf(name, at)}/report.html` };
    }),
  };
}

function folderOf(test: string, at: number): string {
  return `runs/${test.replaceAll(/[^a-z0-9]+/g, '-')}/20261218T2301${String(at).padStart(2, '0')}.123Z`;
}

function failureOf(
  tests: readonly [TestResult, ...TestResult[]],
  kind: string,
  sentence: string,
  more: Partial<Failure> = {},
): Failure {
  const [{ name: test, system }] = tests;
  const signature = signatureOf(kind, { title: `3 ${kind} anomalies`, sentence });
  const failedRuns = tests.reduce((sum, { counts }) => sum + counts.invalid, 0);
  const facts = { test, workload: 'register', faults: ['partition'] };
  return {
    ...{ system, signature, failedRuns, state: 'new', status: `${failedRuns} runs failed`, reason: null },
    ...{ since: latestRun, firstSeen: latestRun, lastSeen: latestRun },
    lastGood: { id: '20261217T230000.000Z', startedAt: '2026-12-17T23:00:00.000Z', commit: commits[0] },
    commits: ['3f2a9c0 Answer sooner'],
    retests: [{ system, seed: '1000' }],
    release: 'this release',
    configured: [],
    proof: { ...facts, passed: 0, needed: 12 },
    tests: tests.map(({ name }) => name),
    oftenOccursWith: [],
    example: {
      ...recordOf(test),
      ...{
        workload: 'register',
        seed: 1000,
        valid: false,
        summary: sentence,
        signatures: [signature],
        folder: folderOf(test, 0),
      },
      cause: 'n1 responds without a majority',
      command: `raft-chaos run --system ${system} --seed 1000`,
    },
    ...more,
  };
}

export function signatureOf(id: string, more: Partial<Signature> = {}): Signature {
  return { id, severity: 'safety', workload: null, symptom: id, title: id, sentence: id, source: null, ...more };
}

function busyMachine(tests: readonly string[], runs: number): Summary['inconclusive'][number] {
  return {
    code: 'busy-machine',
    sentence: 'The machine was too busy: for 14 s of the run, timers came more than 500 ms late.',
    remedy: 'Run fewer clusters at the same time: --parallel 1',
    runs,
    tests,
  };
}

/** A finished nightly run with the one test `a`. */
export const storedManifest: NightlyManifest = {
  id: 'a',
  startedAt: '2027-01-01T00:00:00Z',
  commit: null,
  release: 'this release',
  versions: {},
  machines: [],
  command: '',
  missingShards: [],
  seed: 1,
  runsPerTest: null,
  shard: { number: 1, count: 1 },
  budgetMs: 600_000,
  options: {},
  isFinished: true,
  tests: [testCaseOf('a', { system: 'raft', nodes: 1, timeLimitMs: 1 })],
};
