import { join } from 'node:path';
import { describe, expect, it, type TestOptions } from 'vitest';
import { checkHistory } from '../../../src/controller/check/check-history.ts';
import { checkRun } from '../../../src/controller/check/check-run.ts';
import { fullEnding, type PlannedOperation } from '../../../src/controller/shrunk-run.ts';
import { simulateRun, simulateUnchecked } from '../../../src/controller/simulation.ts';
import { withPlayedEpisodes } from '../../../src/controller/spec/run-spec.ts';
import { readOriginal } from '../../../src/controller/store/replay.ts';
import { readRunHistory } from '../../../src/controller/store/run-folder.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { formatOperation } from '../../../src/history/writer.ts';
import { minimizeHistory } from '../../../src/runner/shrink/minimize-history.ts';
import record from '../../../src/runner/shrink/record.ts';
import {
  faultsOf,
  type PlannedRun,
  truncateRun,
  withFaults,
  withLessIdleTime,
} from '../../../src/runner/shrink/reductions.ts';
import { Shrinker } from '../../../src/runner/shrink/shrink.ts';
import type { FailingTrial } from '../../../src/runner/shrink/trial.ts';
import { simulatedTrials } from '../../../src/runner/shrink/trial-runner.ts';
import { withPool } from '../../../src/runner/simulation-pool.ts';
import { requestOf, specOf } from '../../support/spec.ts';

const storedRun = (name: string): string => join(import.meta.dirname, '../../controller/stored-runs', name);

// The other stored failures need most of their writes, because their reads return everything
// written before.
const storedFailures = [
  ['stale-read', 4],
  ['lost-ack', 120],
  ['half-applied', 70],
] as const;

function testStoredFailures(cases: readonly (typeof storedFailures)[number][], options: TestOptions = {}): void {
  it.each(cases)('of %s keeps the proof of its anomaly, and adds no other anomaly', options, async (name, maxSize) => {
    const { test, results } = readOriginal(storedRun(name));
    const { operations } = readRunHistory(storedRun(name));
    const check = (history: readonly Operation[]) => checkRun(test.options, history);
    const shrunk = await minimizeHistory(operations, check, () => false);
    expect(shrunk?.results.anomalies[0]?.kind).toBe(results.anomalies[0]?.kind);
    expect(shrunk?.count).toBeLessThanOrEqual(maxSize);
    const kinds = new Set(results.anomalies.map(({ kind }) => kind));
    expect(shrunk?.results.anomalies.filter(({ kind }) => !kinds.has(kind))).toEqual([]);
  });
}

const brief = { backend: 'sim', nodeCount: 3, nemeses: [], timeLimitMs: 1000, rate: 50, workload: 'lock' } as const;
const quick = specOf(brief, 4);

it.each(['sessions', 'queue', 'lock', 'set'])(
  'reports no false anomaly if operations of the workload %s are removed',
  { tags: 'integration' },
  async (workload) => {
    const options = specOf({ ...brief, workload }, 4);
    const recorded: PlannedOperation[] = [];
    await simulateUnchecked(options, { onOperation: (operation) => void recorded.push(operation) });
    const plannedOperations = recorded.filter((_, index) => index % 3 !== 0);
    expect(plannedOperations).not.toEqual([]);
    const { results } = await simulateRun({ ...options, plannedOperations, ending: fullEnding });
    expect(results.valid, results.summary).toBe(true);
  },
);

describe('smaller runs', () => {
  const operation = (atMs: number, node: string): PlannedOperation => {
    return { atNs: atMs * 1e6, client: 0, node, isReadOnly: false, random: [1, 2, 3, 4] };
  };
  const target = { shape: 'halves', groups: [['n3'], ['n1', 'n2']] };
  const pinned = withFaults(
    {
      ...quick,
      ending: { kind: 'cut-off' },
      plannedEpisodes: [{ electionMs: 300, steps: [] }],
      plannedOperations: [operation(100, 'n1'), operation(600, 'n3')],
    },
    [{ kind: 'fault', nemesis: 'partition', target, atMs: 300, forMs: 400 }],
  );
  const failingAt = (detectedMs: number, ...stepsUntilFailure: number[]): FailingTrial => {
    const size = { faults: 1, operations: 2, clients: 1, keys: 1, nodes: 3, seconds: 1 };
    return { detectedMs, stepsUntilFailure, size };
  };

  it('have an idle period removed, so that later events move forward', () => {
    // The third period lasts from the start of the fault to the second operation.
    const shorter = withLessIdleTime(pinned)[2]!;
    expect(shorter.plannedOperations?.map(({ atNs }) => atNs / 1e6)).toEqual([100, 300]);
    expect(faultsOf(shorter)).toMatchObject([{ atMs: 300, forMs: 100 }]);
    expect(shorter.timeLimitMs).toBe(700);
  });

  it('end at the failure if the run is cut off at its time limit', () => {
    const truncated = truncateRun(pinned, failingAt(250));
    expect(truncated).toMatchObject({ timeLimitMs: 251, plannedOperations: [{ node: 'n1' }] });
    expect(faultsOf(truncated)).toEqual([]);
    expect(truncateRun({ ...pinned, ending: fullEnding }, failingAt(250))).toMatchObject({ timeLimitMs: 1000 });
  });

  it('lose the steps and episodes that follow the failure', () => {
    const step = { kind: 'nemesis', nemesis: 0 } as const;
    const episode = { electionMs: 300, steps: [step, step, step] };
    const run: PlannedRun = { ...quick, plannedEpisodes: [episode, episode, episode] };
    expect(truncateRun(run, failingAt(250, 3, 1)).plannedEpisodes.map(({ steps }) => steps.length)).toEqual([3, 1]);
    expect(truncateRun(run, failingAt(250, 3, 3, 3))).toBe(run);
  });
});

describe('shrinking a history', () => {
  testStoredFailures(storedFailures.slice(0, 1));
  testStoredFailures(storedFailures.slice(1), { tags: 'slow' });

  it('keeps operations that show the consequences of an invariant violation', async () => {
    const { test, results } = readOriginal(storedRun('stale-read'));
    const { operations } = readRunHistory(storedRun('stale-read'));
    const violation = { rule: 'election-safety', nodes: ['n1', 'n2'], sentence: 'n1 and n2 are both leader of term 2' };
    const nemesisOp = { process: 'nemesis', f: 'broken-rule', time: operations.at(-1)?.time ?? 0 } as const;
    const history: readonly Operation[] = [
      ...operations,
      { ...nemesisOp, index: operations.length, type: 'invoke', value: { rule: violation.rule } },
      { ...nemesisOp, index: operations.length + 1, type: 'info', value: violation },
    ];
    const check = (candidate: readonly Operation[]) => checkRun({ ...test.options, watched: true }, candidate);
    const shrunk = await minimizeHistory(history, check, () => false);
    const kinds = results.anomalies.map(({ kind }) => kind);
    expect(new Set(shrunk?.results.anomalies.map(({ kind }) => kind))).toEqual(new Set(['election-safety', ...kinds]));
    expect(shrunk?.count).toBeGreaterThan(0);
  });

  it('keeps a write that a kept read returned', async () => {
    const operationAt = (index: number, type: Operation['type'], f: string, value: unknown, process = 0): Operation => {
      return { index, time: index, type, process, f, value, key: 'x' };
    };
    const calls = [
      ['write', 1],
      ['write', 2],
      ['read', 2],
      ['read', 1],
    ] as const;
    const history = calls.flatMap(([f, value], index) => [
      operationAt(2 * index, 'invoke', f, value),
      operationAt(2 * index + 1, 'ok', f, value),
    ]);
    const check = (candidate: readonly Operation[]) => checkHistory(candidate, { format: 'jsonl', model: 'register' });
    const shrunk = await minimizeHistory(history, check, () => false);
    expect(shrunk?.operations.filter(({ type }) => type === 'ok').map(({ f, value }) => `${f} ${value}`)).toContain(
      'write 1',
    );
  });
});

describe('shrinking', { tags: 'slow' }, () => {
  it('finds a run of one fault and a few operations, the same with any number of threads', async () => {
    const { test, results } = readOriginal(storedRun('stale-read'));
    const { operations } = readRunHistory(storedRun('stale-read'));
    const options = withPlayedEpisodes(test.options, operations);
    const original = await record({ options, results, lines: operations.map(formatOperation) }, {});
    if (original === null) {
      throw new Error('the stored run is not the same again');
    }
    const request = { ...original, shouldStop: () => false, onProgress: () => {} };
    const shrinkWith = (threads: number) =>
      withPool(
        requestOf({ backend: 'sim' }),
        (pool) => new Shrinker({ ...request, trials: simulatedTrials(pool, request.failure) }).run(),
        threads,
      );
    const { smallest, isMinimal } = await shrinkWith(4);
    expect(isMinimal).toBe(true);
    expect(smallest.size).toMatchObject({ faults: 1, nodes: 3 });
    expect(smallest.size.operations).toBeLessThanOrEqual(10);
    const rerun = await simulateRun(smallest.run);
    expect(rerun.results.anomalies.map(({ kind }) => kind)).toContain('stale-read');
    expect((await shrinkWith(1)).smallest).toEqual(smallest);
  });
});
