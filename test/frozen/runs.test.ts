import { cpSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as v from 'valibot';
import { describe, expect, it } from 'vitest';
import { resultsSchema } from '../../src/checker/results-schema.ts';
import type { Finding, Results } from '../../src/checker/verdict.ts';
import { renderLiveReport } from '../../src/cli/serve/live-report.ts';
import { checkRun } from '../../src/controller/check/check-run.ts';
import { signaturesOf } from '../../src/controller/signature.ts';
import { lostWritesSchema } from '../../src/controller/store/lost-writes.ts';
import { embeddedRunMigrations } from '../../src/controller/store/migrations/embedded-run.ts';
import { historyFormat } from '../../src/controller/store/migrations/events.ts';
import { resultsMigrations } from '../../src/controller/store/migrations/results.ts';
import { testMigrations } from '../../src/controller/store/migrations/test-record.ts';
import { readRunToReplay } from '../../src/controller/store/replay.ts';
import { readEmbeddedRun } from '../../src/controller/store/report-data.ts';
import { readResults, readRunHistory, readTestRecord } from '../../src/controller/store/run-folder.ts';
import { embeddedRunSchema, testRecordSchema } from '../../src/controller/store/schemas.ts';
import {
  crashOriginsSchema,
  readCrashOrigins,
  readServerErrors,
  serverErrorsSchema,
} from '../../src/controller/store/stored-logs.ts';
import { begunEpisode } from '../../src/history/episode.ts';
import { eventSchemas } from '../../src/history/events.ts';
import { faultDeclaration, faultEvidence } from '../../src/history/fault-events.ts';
import { runInProcess, withDirectory } from '../cli/command-line.ts';
import { expectFrozenShape } from './shape.ts';

const frozen = import.meta.dirname;
const samples = globSync('*/runs/*/test.json', { cwd: frozen }).map(dirname).sort();
const old = (name: string) => `bb935655/runs/${name}`;
const system = ['--system', join(frozen, old('svc/system.mjs'))];

/** Calls `use` with a copy of a sample, and the flags that keep new runs beside it. */
function withCopy(sample: string, use: (folder: string, runsDir: readonly string[]) => Promise<void>): Promise<void> {
  return withDirectory((directory) => {
    cpSync(join(frozen, sample), join(directory, 'sample'), { recursive: true });
    return use(join(directory, 'sample'), ['--runs-dir', directory]);
  });
}

function edit(path: string, from: string | RegExp, to: string): void {
  const text = readFileSync(path, 'utf8');
  expect(text).toMatch(from);
  writeFileSync(path, text.replace(from, to));
}

const dataOf = (folder: string) =>
  ['test.json', 'results.json', 'history.jsonl'].map((name) => readFileSync(join(folder, name), 'utf8'));

it.each([
  [
    'test',
    testMigrations.length,
    v.object({
      test: testRecordSchema,
      errors: serverErrorsSchema,
      crashes: crashOriginsSchema,
      lostWrites: lostWritesSchema,
    }),
  ],
  ['events', historyFormat, v.object({ ...eventSchemas, begunEpisode, faultDeclaration, faultEvidence })],
  ['results', resultsMigrations.length, resultsSchema],
  ['embedded-run', embeddedRunMigrations.length, v.omit(embeddedRunSchema, ['test'])],
])('the shape of %s is that of its version', expectFrozenShape);

it('a simulation that claims to be shrunk from a run in Docker is refused', () => {
  const simulated = samples.map((sample) => readTestRecord(join(frozen, sample))).find(({ options }) => options.backend === 'sim')!;
  const size = { faults: 1, operations: 1, clients: 1, keys: 1, nodes: 1, seconds: 1 };
  const isAccepted = (backend: string) => {
    const failure = { signature: 'loss', crashedAt: null };
    const shrunkFrom = { report: null, size, options: { ...simulated.options, backend }, failure };
    return v.is(testRecordSchema, { ...simulated, shrunkFrom });
  };
  expect(['sim', 'docker'].map(isAccepted)).toEqual([true, false]);
});

describe.each(samples)('%s', (sample) => {
  const folder = join(frozen, sample);
  const stored = JSON.parse(readFileSync(join(folder, 'results.json'), 'utf8')) as Results;

  it('has the same verdict, failures, faults and hard cases when it is checked again', () => {
    const { options } = readTestRecord(folder);
    const { operations } = readRunHistory(folder);
    const evidence = { crashOrigins: readCrashOrigins(folder), serverErrors: readServerErrors(folder) };
    const [read, checked] = [readResults(folder)!, checkRun(options, operations, evidence)];
    // A later release may list a related kind as a finding of its own.
    const isStored = ({ kind }: Finding) => stored.findings.some((finding) => finding.kind === kind);
    const essenceOf = ({ valid, findings, faults, hardCases }: Results) => ({
      valid,
      findings: findings.filter(isStored).map(({ kind, count, episode }) => [kind, count, episode?.number]),
      counts: Object.assign({}, ...findings.map(({ kind, count, related }) => ({ [kind]: count, ...related }))),
      faults: faults.map(({ operations }) => operations),
      hardCases: hardCases?.map(({ name, reached, faults }) => [name, reached, faults]),
    });
    expect(essenceOf(checked)).toEqual(essenceOf(stored));

    const derivedOf = (results: Results) => ({
      ids: signaturesOf(options, results, operations).slice(0, read.findings.length).map(({ id }) => id),
      severities: results.findings.slice(0, read.findings.length).map(({ severity }) => severity),
      discarded: results.faults.map(({ discarded }) => discarded),
    });
    expect(derivedOf(read)).toEqual(derivedOf(checked));
  });

  it('is listed and reported, and stays as it is', () =>
    withCopy(sample, async (copy, runsDir) => {
      const listed = await runInProcess(['list', 'runs', ...runsDir]);
      expect(listed.stdout).toMatch(stored.valid ? /\bVALID/ : /INVALID/);
      expect((await runInProcess(['report', copy])).status).toBe(0);
      expect(readEmbeddedRun(join(copy, 'report.html')).results.valid).toBe(stored.valid);
      expect(dataOf(copy)).toEqual(dataOf(folder));
    }));
});

describe('a run of bb935655', () => {
  it('keeps what its power cuts have lost', () => {
    const folder = join(frozen, old('power-cuts'));
    const lost = JSON.parse(dataOf(folder)[1]!).faults.map(({ lostWrites }: { lostWrites: object }) =>
      Object.values(lostWrites),
    );
    const countsOf = ({ discarded = {} }: Results['faults'][number]) =>
      Object.values(discarded).map(([change]) => change?.count ?? 0);
    expect(readResults(folder)!.faults.map(countsOf)).toEqual(lost);
  });

  it('shows its hard cases if only the history is checked', async () => {
    const history = join(frozen, old('hard-cases/history.jsonl'));
    const { stdout, status } = await runInProcess(['check', history, '--json']);
    expect(status).toBe(0);
    expect(JSON.parse(stdout).hardCases).toHaveLength(readResults(dirname(history))!.hardCases!.length);
  });

  it('is served and checked if its controller died during an episode', () =>
    withCopy(old('shrunk-episodes'), async (folder) => {
      rmSync(join(folder, 'results.json'));
      edit(join(folder, 'history.jsonl'), /[^\n]*"type":"info","process":"nemesis","f":"episode".*/s, '');
      const lineCount = readFileSync(join(folder, 'history.jsonl'), 'utf8').split('\n').length - 1;
      expect(readRunHistory(folder).operations).toHaveLength(lineCount);
      expect(await renderLiveReport(folder)).toContain('</html>');
      expect((await runInProcess(['check', folder])).status).toBe(1);
    }));

  it('gets its faults again in Docker, from its folder or its report', () =>
    withCopy(old('lost-writes'), async (folder) => {
      const report = join(folder, 'report.html');
      for (const path of [join(folder, 'test.json'), report]) {
        edit(path, /"backend": ?"sim"/, '"backend":"docker"');
        edit(path, /"latencyUs": ?\{[^}]*\}/, '"latencyUs":null');
      }
      const target = { shape: 'isolate-leader', groups: [['n2'], ['n1', 'n3']] };
      const fault = { name: 'partition-1-1', nemesis: 'partition', target, startNs: 2123320121, stopNs: 4123320121 };
      edit(report, '"faults":null', `"faults":${JSON.stringify([fault])}`);
      for (const path of [folder, report]) {
        expect(readRunToReplay(path, {}).test.options.plannedEpisodes?.[0]?.steps).toMatchObject([
          {
            kind: 'fault',
            nemesis: 'partition',
            target,
            atMs: expect.closeTo(2123, 0),
            forMs: expect.closeTo(2000, 0),
          },
          { kind: 'settle' },
        ]);
      }
    }));
});

describe('repeating a run of bb935655', { tags: 'integration' }, () => {
  const release = 'raft-chaos 0.1.0 (build ';

  it.each([
    ['lost-writes', '', []],
    ['shrunk-script', '', []],
    ['shrunk-episodes', 'report.html', []],
    ['service-crash', '', system],
  ])('finds the failure of %s again, and names the release', (name, file, flags) =>
    withCopy(old(name), async (folder, runsDir) => {
      const { stdout, status } = await runInProcess(['replay', join(folder, file), ...runsDir, ...flags, '--json']);
      expect(JSON.parse(stdout)).toMatchObject({ outcome: 'recurred', summary: expect.stringContaining(release) });
      expect(status).toBe(1);
    }),
  );

  it('recognizes a crash that was recorded without its stack', () =>
    withCopy(old('service-crash'), async (folder, runsDir) => {
      const results = JSON.parse(dataOf(folder)[1]!) as Results;
      const anomalies = results.anomalies.filter(({ kind }) => kind === 'node-crash');
      writeFileSync(join(folder, 'results.json'), JSON.stringify({ ...results, anomalies, findings: [] }));
      const { stdout } = await runInProcess(['replay', folder, ...runsDir, ...system, '--json']);
      expect(JSON.parse(stdout).attempts).toMatchObject([{ kind: 'replay', outcome: 'recurred' }]);
    }));

  it('shrinks a repetition that has the failure', () =>
    withCopy(old('shrunk-script'), async (folder, runsDir) => {
      const { stdout, status } = await runInProcess(['shrink', folder, '--budget', '0.1', ...runsDir, '--json']);
      expect([1, 2]).toContain(status);
      expect(JSON.parse(stdout)).toMatchObject({ from: { faults: 1 } });
    }));

  it('does not take a repetition that passes for a fix', () =>
    withCopy(old('service-error'), async (folder, runsDir) => {
      edit(join(folder, 'test.json'), '"bug": "error"', '"bug": "no"');
      const replayed = await runInProcess(['replay', folder, ...runsDir, ...system, '--json']);
      expect(JSON.parse(replayed.stdout)).toMatchObject({ outcome: 'unknown', status: 2 });
      const shrunk = await runInProcess(['shrink', folder, ...runsDir, ...system, '--json']);
      expect(JSON.parse(shrunk.stdout).error).toMatchObject({
        code: 'replay-differs',
        message: expect.stringContaining(release),
      });
    }));
});

describe('a newer version', () => {
  const readers = ['report', 'replay', 'shrink'];

  it.each([
    ['test.json', '{', '{"format":99,', ['check', ...readers]],
    ['test.json', '{', '{"format":1,"historyFormat":99,', ['check', ...readers]],
    ['results.json', '{', '{"format":99,', readers],
    ['report.html', '{"test"', '{"format":99,"test"', ['replay', 'shrink']],
    ['report.html', '{"test":{', '{"test":{"format":99,', ['replay', 'shrink']],
  ])('of %s is refused and left as it is (%s to %s)', (file, from, to, commands) =>
    withCopy(old('lost-writes'), async (folder) => {
      edit(join(folder, file), from, to);
      const filesOf = () => [...dataOf(folder), readFileSync(join(folder, 'report.html'), 'utf8')];
      const before = filesOf();
      for (const command of commands) {
        const { stdout, status } = await runInProcess([
          command,
          file === 'report.html' ? join(folder, file) : folder,
          '--json',
        ]);
        expect([status, JSON.parse(stdout).error.code], command).toEqual([254, 'newer-format']);
      }
      expect(filesOf()).toEqual(before);
    }),
  );

  it('is listed with the remedy', () =>
    withCopy(old('lost-writes'), async (folder, runsDir) => {
      edit(join(folder, 'results.json'), '{', '{"format":99,');
      expect((await runInProcess(['list', 'runs', ...runsDir, '--json'])).stdout).toContain('Upgrade raft-chaos');
    }));
});

it.each(['"1"', '-1', '0.5', 'null'])('refuses the version %s', (format) =>
  withCopy(old('lost-writes'), async (folder) => {
    edit(join(folder, 'results.json'), '{', `{"format":${format},`);
    expect(() => readResults(folder)).toThrow('invalid fields: format');
  }),
);
