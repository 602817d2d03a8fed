import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { judgeHistory } from '../../src/controller/check/check-history.ts';
import { judgeRun } from '../../src/controller/check/check-run.ts';
import { type ScriptedOperation, wholeEnding } from '../../src/controller/script.ts';
import { shrinkScript } from '../../src/controller/shrink/shrink.ts';
import {
  runUpTo,
  scripted,
  withChange,
  withNodes,
  withoutTime,
  withSmallerTargets,
} from '../../src/controller/shrink/smaller.ts';
import { smallerHistory } from '../../src/controller/shrink/smaller-history.ts';
import { asScript } from '../../src/controller/shrink/trial.ts';
import { type Happened, simulateRun, simulateUnjudged } from '../../src/controller/simulation.ts';
import { readOriginal } from '../../src/controller/store/replay.ts';
import { readRunHistory } from '../../src/controller/store/run-folder.ts';
import type { Operation } from '../../src/history/operation.ts';
import { formatOperation } from '../../src/history/writer.ts';
import { planOf } from '../../src/nemesis/plan.ts';
import { isLong } from '../support/long.ts';
import { requestOf, specOf } from '../support/spec.ts';

const storedRun = (name: string): string => join(import.meta.dirname, 'stored-runs', name);
const brief = { backend: 'sim', nodeCount: 3, nemeses: [], timeLimitMs: 1000, rate: 50, workload: 'lock' } as const;
const quick = specOf(brief, 4);

describe('a run turned into a script', () => {
  it('has the same operations, even if they depend on earlier ones', async () => {
    const noted: ScriptedOperation[] = [];
    const original = await simulateUnjudged(quick, { operationAsked: (operation) => void noted.push(operation) });
    const run = scripted(quick, { faults: [], operations: noted, ending: wholeEnding });
    const again = await simulateUnjudged({ ...run, concurrency: quick.concurrency });
    expect(noted.length).toBeGreaterThan(20);
    expect(again.operations.map(formatOperation)).toEqual(original.operations.map(formatOperation));
  });

  it.each(['register', 'lock'])('has the same elections and results for %s, even with faults', async (workload) => {
    const nemeses = ['partition:shape=isolate-leader:every=election', 'partition:every=0.6:for=0.3'];
    const options = specOf({ ...brief, workload, nemeses, timeLimitMs: 4000 }, 4);
    const noted: ScriptedOperation[] = [];
    const original = await simulateUnjudged(options, { operationAsked: (operation) => void noted.push(operation) });
    const faults = planOf(original.operations);
    const run = scripted(options, { faults, operations: noted, ending: { kind: 'cut-off' } });
    const again = await simulateUnjudged(run);
    const early = ({ operations }: Happened): readonly string[] =>
      operations.filter(({ time = 0 }) => time < 3000e6).map(formatOperation);
    expect(faults.length).toBeGreaterThan(5);
    expect(early(again)).toEqual(early(original));
  });

  it.each(['sessions', 'queue', 'lock', 'set'])(
    'invents no anomaly if operations of the workload %s are left out',
    async (workload) => {
      const options = specOf({ ...brief, workload }, 4);
      const noted: ScriptedOperation[] = [];
      await simulateUnjudged(options, { operationAsked: (operation) => void noted.push(operation) });
      const operations = noted.filter((_, place) => place % 3 !== 0);
      const { results } = await simulateRun(scripted(options, { faults: [], operations, ending: wholeEnding }));
      expect(results.valid, results.summary).toBe(true);
    },
  );
});

describe('smaller runs', () => {
  const operation = (atMs: number, node: string): ScriptedOperation => {
    return { atNs: atMs * 1e6, client: 0, node, onlyReads: false, random: [1, 2, 3, 4] };
  };
  const groups = { shape: 'halves', groups: [['n3'], ['n1', 'n2']] };
  const fault = { name: 'a', nemesis: 'partition', target: groups, startNs: 300e6, stopNs: 700e6 };
  const run = scripted(quick, {
    faults: [fault],
    operations: [operation(100, 'n1'), operation(600, 'n3')],
    ending: { kind: 'cut-off' },
  });

  it('have a period removed, so that later events move forward', () => {
    const { script, timeLimitMs } = withoutTime(run, 200, 500);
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
    const { script } = withNodes(withChange(run, { faults: [{ ...fault, target }] }), ['n1', 'n2']);
    expect(script.faults).toHaveLength(stays ? 1 : 0);
  });

  it('have faults that hit one node fewer', () => {
    const targetsFor = (target: Readonly<Record<string, unknown>>) =>
      withSmallerTargets(withChange(run, { faults: [{ ...fault, target }] })).map(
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
    expect(runUpTo(run, 250)).toMatchObject({ timeLimitMs: 251, script: { faults: [], operations: [{ node: 'n1' }] } });
    expect(runUpTo(withChange(run, { ending: wholeEnding }), 250)).toMatchObject({ timeLimitMs: 1000 });
  });
});

describe('shrinking a history', () => {
  // The other stored failures need most of their writes, because their reads return everything written before.
  const storedFailures = [
    ['stale-read', 4],
    ['lost-ack', 120],
    ['half-applied', 70],
  ] as const;

  it.each(isLong ? storedFailures : storedFailures.slice(0, 1))(
    'of %s keeps the proof of its anomaly, and adds no other anomaly',
    async (name, most) => {
      const { test, results } = readOriginal(storedRun(name));
      const { operations } = readRunHistory(storedRun(name));
      const judge = (history: readonly Operation[]) => judgeRun(test.options, history);
      const small = await smallerHistory(operations, judge, () => false);
      expect(small?.results.anomalies[0]?.kind).toBe(results.anomalies[0]?.kind);
      expect(small?.count).toBeLessThanOrEqual(most);
      const kinds = new Set(results.anomalies.map(({ kind }) => kind));
      expect(small?.results.anomalies.filter(({ kind }) => !kinds.has(kind))).toEqual([]);
    },
  );

  it('keeps operations that show the consequences of a broken rule', async () => {
    const { test, results } = readOriginal(storedRun('stale-read'));
    const { operations } = readRunHistory(storedRun('stale-read'));
    const broken = { rule: 'election-safety', nodes: ['n1', 'n2'], sentence: 'n1 and n2 are both leader of term 2' };
    const told = { process: 'nemesis', f: 'broken-rule', time: operations.at(-1)?.time ?? 0 } as const;
    const history: readonly Operation[] = [
      ...operations,
      { ...told, index: operations.length, type: 'invoke', value: { rule: broken.rule } },
      { ...told, index: operations.length + 1, type: 'info', value: broken },
    ];
    const judge = (part: readonly Operation[]) => judgeRun({ ...test.options, watched: true }, part);
    const small = await smallerHistory(history, judge, () => false);
    const kinds = results.anomalies.map(({ kind }) => kind);
    expect(new Set(small?.results.anomalies.map(({ kind }) => kind))).toEqual(new Set(['election-safety', ...kinds]));
    expect(small?.count).toBeGreaterThan(0);
  });

  it('keeps a write that a kept read returned', async () => {
    const at = (index: number, type: Operation['type'], f: string, value: unknown, process = 0): Operation => {
      return { index, time: index, type, process, f, value, key: 'x' };
    };
    const calls = [
      ['write', 1],
      ['write', 2],
      ['read', 2],
      ['read', 1],
    ] as const;
    const history = calls.flatMap(([f, value], place) => [
      at(2 * place, 'invoke', f, value),
      at(2 * place + 1, 'ok', f, value),
    ]);
    const judge = (part: readonly Operation[]) => judgeHistory(part, { format: 'jsonl', model: 'register' });
    const small = await smallerHistory(history, judge, () => false);
    expect(small?.operations.filter(({ type }) => type === 'ok').map(({ f, value }) => `${f} ${value}`)).toContain(
      'write 1',
    );
  });
});

describe('shrinking', () => {
  it.runIf(isLong)('finds a run of one fault and a few operations, the same with any number of threads', async () => {
    const { test, results } = readOriginal(storedRun('stale-read'));
    const original = await asScript(test.options, results, readRunHistory(storedRun('stale-read')).operations);
    if (original === null) throw new Error('the stored run is not the same again');
    const request = {
      ...original,
      code: requestOf({ backend: 'sim' }),
      isOver: () => false,
      progress: () => {},
    };
    const { smallest, isMinimal } = await shrinkScript(request);
    expect(isMinimal).toBe(true);
    expect(smallest?.size).toMatchObject({ faults: 1, nodes: 3 });
    expect(smallest?.size.operations).toBeLessThanOrEqual(10);
    const again = smallest === null ? null : await simulateRun(smallest.run);
    expect(again?.results.anomalies.map(({ kind }) => kind)).toContain('stale-read');
    expect((await shrinkScript({ ...request, threads: 1 })).smallest).toEqual(smallest);
  });
});
