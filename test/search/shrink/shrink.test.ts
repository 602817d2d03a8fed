import { join } from 'node:path';
import * as v from 'valibot';
import { describe, expect, it, type TestOptions } from 'vitest';
import { checkHistory } from '../../../src/controller/check/check-history.ts';
import { checkRun } from '../../../src/controller/check/check-run.ts';
import { fullEnding, type ScriptedOperation } from '../../../src/controller/script.ts';
import { simulateRun, simulateUnchecked } from '../../../src/controller/simulation.ts';
import { type RunSpec, runSpecSchema, withPlayedEpisodes } from '../../../src/controller/spec/run-spec.ts';
import { readOriginal } from '../../../src/controller/store/replay.ts';
import { readRunHistory } from '../../../src/controller/store/run-folder.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { formatOperation } from '../../../src/history/writer.ts';
import { withPool } from '../../../src/search/pool.ts';
import { minimizeHistory } from '../../../src/search/shrink/minimize-history.ts';
import recordScript, { simulateAndRecord } from '../../../src/search/shrink/record-script.ts';
import {
  removeInterval,
  toScriptedRun,
  truncateRun,
  withNodes,
  withScript,
  withSmallerTargets,
} from '../../../src/search/shrink/reductions.ts';
import { ScriptShrinker } from '../../../src/search/shrink/shrink-script.ts';
import { scaled } from '../../support/scale.ts';
import { drawnSpecOf, requestOf, specOf } from '../../support/spec.ts';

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

describe('a run turned into a script', () => {
  // A script does not repeat what the nemeses noted about their intentions and the leader.
  const withoutNotes = (history: readonly Operation[]) =>
    history
      .filter(({ f }) => !['hard-case', 'episode', 'not-tried', 'anomaly'].includes(f))
      .map((each) => formatOperation({ ...each, index: 0 }).replace(/"leader":("\w+"|null),/, ''));
  const expectExactScript = async (spec: RunSpec) => {
    const { history, run } = await simulateAndRecord(spec, {});
    const stored = v.parse(runSpecSchema, JSON.parse(JSON.stringify(run)));
    const { operations } = await simulateUnchecked(stored);
    expect(withoutNotes(operations), `${spec.scenario}, seed ${spec.seed}`).toEqual(withoutNotes(history));
    return new Set(run.script.calls?.map(({ kind }) => kind));
  };

  it('has the same history in any scenario', { tags: 'integration' }, async () => {
    const specs = Array.from({ length: 150 }, (_, index) => drawnSpecOf({ backend: 'sim', rate: 30 }, index + 1));
    const byScenario = new Map(specs.filter(({ episodes }) => !episodes).map((spec) => [spec.scenario, spec]));
    for (const spec of [...byScenario.values()].slice(0, scaled(3))) {
      await expectExactScript(spec);
    }
  });

  it('has the same history if episodes follow the hard cases', { tags: 'integration' }, async () => {
    const spec = specOf({ ...brief, workload: 'set', nemeses: ['pause'], timeLimitMs: 30_000, rate: 20 }, 1);
    const { operations } = await simulateUnchecked(spec);
    expect(operations.map(({ f }) => f)).toContain('episode');
    expect(withPlayedEpisodes(spec, operations)).toBe(spec);
    await expectExactScript(spec);
  });

  it('has the same history if paced nemeses ask the nodes for their status', { tags: 'integration' }, async () => {
    const spec = specOf({ ...brief, nemeses: ['partition', 'kill'], timeLimitMs: 10_000, rate: 20 }, 1);
    const calls = await expectExactScript({ ...spec, watched: false });
    expect([...calls]).toEqual(expect.arrayContaining(['status', 'settle']));
  });

  it('has the same history if the run was decided early', { tags: 'integration' }, async () => {
    const spec = specOf({ backend: 'sim', nodeCount: 3, bug: 'lost-ack', timeLimitMs: 3_600_000, rate: 20 }, 1);
    expect(await expectExactScript({ ...spec, watched: false })).toContain('end-early');
  });

  it.each(['sessions', 'queue', 'lock', 'set'])(
    'reports no false anomaly if operations of the workload %s are removed',
    { tags: 'integration' },
    async (workload) => {
      const options = specOf({ ...brief, workload }, 4);
      const recorded: ScriptedOperation[] = [];
      await simulateUnchecked(options, { onNextOperation: (operation) => void recorded.push(operation) });
      const operations = recorded.filter((_, index) => index % 3 !== 0);
      const { results } = await simulateRun(toScriptedRun(options, { faults: [], operations }));
      expect(results.valid, results.summary).toBe(true);
    },
  );
});

describe('smaller runs', () => {
  const operation = (atMs: number, node: string): ScriptedOperation => {
    return { atNs: atMs * 1e6, client: 0, node, isReadOnly: false, random: [1, 2, 3, 4] };
  };
  const groups = { shape: 'halves', groups: [['n3'], ['n1', 'n2']] };
  const fault = { name: 'a', nemesis: 'partition', target: groups, startNs: 300e6, stopNs: 700e6 };
  const run = toScriptedRun(
    { ...quick, ending: { kind: 'cut-off' } },
    {
      faults: [fault],
      operations: [operation(100, 'n1'), operation(600, 'n3')],
    },
  );

  it('have a period removed, so that later events move forward', () => {
    const { script, timeLimitMs } = removeInterval(run, 200, 500);
    expect(script.operations.map(({ atNs }) => atNs / 1e6)).toEqual([100, 300]);
    expect(script.faults).toMatchObject([{ startNs: 200e6, stopNs: 400e6 }]);
    expect(timeLimitMs).toBe(700);
  });

  it('have fewer nodes, which are also renamed in the faults', () => {
    const { script, nodes } = withNodes(run, ['n2', 'n3']);
    expect(nodes).toEqual(['n1', 'n2']);
    expect(script.faults[0]?.target).toEqual({ shape: 'halves', groups: [['n2'], ['n1']] });
    expect(script.operations.map(({ node }) => node)).toEqual(['n1', 'n2']);
  });

  it.each<[string, Readonly<Record<string, unknown>>, boolean]>([
    ['a partition with an empty side', { shape: 'halves', groups: [['n3'], ['n1', 'n2']] }, false],
    ['a partition in one direction, to nobody', { shape: 'one-way', groups: [['n1'], ['n3']] }, false],
    ['a partition that still cuts a link', { shape: 'halves', groups: [['n1'], ['n2', 'n3']] }, true],
    ['a fault of no node', { nodes: ['n3'] }, false],
    ['a fault of a node that stays', { nodes: ['n1', 'n3'] }, true],
    ['a membership with all nodes', { stages: [{ voters: ['n1', 'n2'], learners: [] }] }, false],
    ['a membership without voters', { stages: [{ voters: ['n3'], learners: [] }] }, false],
    ['a membership without a node that stays', { stages: [{ voters: ['n2', 'n3'], learners: [] }] }, true],
  ])('without a node, %s: %j stays only if it has an effect: %j', (_what, target, stays) => {
    const { script } = withNodes(withScript(run, { faults: [{ ...fault, target }] }), ['n1', 'n2']);
    expect(script.faults).toHaveLength(stays ? 1 : 0);
  });

  it('have faults that target one node fewer', () => {
    const targetsFor = (target: Readonly<Record<string, unknown>>) =>
      withSmallerTargets(withScript(run, { faults: [{ ...fault, target }] })).map(
        ({ script }) => script.faults[0]?.target,
      );
    expect(targetsFor({ nodes: ['n1', 'n3'], changes: [{ rate: 2 }, { rate: 3 }] })).toEqual([
      { nodes: ['n3'], changes: [{ rate: 3 }] },
      { nodes: ['n1'], changes: [{ rate: 2 }] },
    ]);
    expect(targetsFor({ nodes: ['n1'] })).toEqual([]);
    expect(targetsFor({ shape: 'halves', groups: [['n3'], ['n1', 'n2']] })).toEqual([
      { shape: 'halves', groups: [['n3'], ['n2']] },
      { shape: 'halves', groups: [['n3'], ['n1']] },
    ]);
    expect(targetsFor({ shape: 'bridge', groups: [['n1'], ['n2', 'n3'], ['n4']] })).toEqual([]);
    expect(targetsFor({ shape: 'remove', stages: [{ voters: ['n1', 'n2'] }] })).toEqual([]);
  });

  it('end at the failure if the run is cut off at its time limit', () => {
    expect(truncateRun(run, 250)).toMatchObject({
      timeLimitMs: 251,
      script: { faults: [], operations: [{ node: 'n1' }] },
    });
    expect(truncateRun({ ...run, ending: fullEnding }, 250)).toMatchObject({ timeLimitMs: 1000 });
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
    const lines = readRunHistory(storedRun('stale-read')).operations.map(formatOperation);
    const original = await recordScript({ options: test.options, results, lines }, {});
    if (original === null || 'trial' in original) {
      throw new Error('the stored run is not the same again');
    }
    const request = { ...original, shouldStop: () => false, onProgress: () => {} };
    const shrinkWith = (threads: number) =>
      withPool(requestOf({ backend: 'sim' }), (pool) => new ScriptShrinker({ ...request, pool }).run(), threads);
    const { smallest, isMinimal } = await shrinkWith(4);
    expect(isMinimal).toBe(true);
    expect(smallest?.size).toMatchObject({ faults: 1, nodes: 3 });
    expect(smallest?.size.operations).toBeLessThanOrEqual(10);
    const rerun = smallest === null ? null : await simulateRun(smallest.run);
    expect(rerun?.results.anomalies.map(({ kind }) => kind)).toContain('stale-read');
    expect((await shrinkWith(1)).smallest).toEqual(smallest);
  });
});
