// @module-tag slow

import { describe, expect, it, type TestOptions } from 'vitest';
import { isProtocolRule } from '../../src/checker/protocol.ts';
import type { Inspector } from '../../src/cluster/inspector.ts';
import type { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { type SimulatedRun, simulateRun } from '../../src/controller/simulation.ts';
import { nodeNemesisKinds } from '../../src/nemesis/spec.ts';
import { plantedBugs } from '../../src/node/program/bugs.ts';
import { scaled } from '../support/scale.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

/** A simulated run of five nodes. A minute of it takes about two seconds. */
function runInMemory({ seed, ...overrides }: Partial<TestRequest> & { seed: number }): Promise<SimulatedRun> {
  const timeLimitMs = scaled(15_000, 30_000);
  return simulateRun(specOf({ backend: 'sim', rate: 50, nemeses: ['partition'], timeLimitMs, ...overrides }, seed));
}

const seeds = [1];
/** Bugs that a single run reveals. */
const quicklyFound = ['unanimous-quorum', 'early-writes'];

function testMixes(mixes: readonly string[][], options: TestOptions = {}): void {
  it.each(['broadcast', 'register'])(
    'is valid under every mix of faults, each with evidence (%s)',
    options,
    async (workload) => {
      for (const nemeses of mixes) {
        for (const seed of seeds) {
          const { results } = await runInMemory({ seed, workload, nemeses });
          const run = `seed ${seed}, ${nemeses}: ${results.summary}`;
          expect(results.anomalies, run).toEqual([]);
          expect(results.valid, run).toBe(true);
          expect(results.faults.length, run).toBeGreaterThanOrEqual(2);
          expect(
            results.faults.filter((fault) => !fault.effective),
            run,
          ).toEqual([]);
        }
      }
    },
  );
}

function testPlantedBugs(cases: typeof plantedBugs, options: TestOptions = {}): void {
  it.each(cases)('finds the planted bug $name with its workload and nemeses', options, async (bug) => {
    const { name, workload, nemeses } = bug;
    let results: SimulatedRun['results'] | null = null;
    for (let seed = 1; seed <= 8 && results?.valid !== false; seed++) {
      // Frequent enough that snapshots are sent in such a short run.
      ({ results } = await runInMemory({
        seed,
        bug: name,
        workload,
        nemeses,
        systemOptions: { 'snapshot-every': '200' },
      }));
    }
    expect(results?.valid, results?.summary).toBe(false);
    // The sentence names two operations, or one and the value that replaced it, or the node that
    // violated a Raft invariant or did not recover.
    const [{ kind = '', operations = [], nodes = [] } = {}] = results?.anomalies ?? [];
    expect(
      isProtocolRule(kind) || kind === 'no-recovery' ? nodes.length + 1 : operations.length,
    ).toBeGreaterThanOrEqual(2);
  });
}

function testFaultDurations(cases: readonly number[], options: TestOptions = {}): void {
  it.each(cases)(
    'runs each fault for its full duration, and at least one fault per nemesis, in %i s',
    options,
    async (seconds) => {
      const timeLimitMs = 1000 * seconds;
      const { results } = await runInMemory({
        seed: 2,
        rate: 10,
        timeLimitMs,
        scenario: 'timed',
        nemeses: ['partition', 'kill', 'pause'],
      });
      expect(new Set(results.faults.map(({ nemesis }) => nemesis)).size).toBe(3);
      const fullMs = Math.min(5000, timeLimitMs / 2);
      for (const { injectedTime = 0, stopTime = 0 } of results.faults) {
        const durationMs = (stopTime - injectedTime) / 1e6;
        // The time limit cuts a fault short if its injection took long.
        expect(durationMs).toBeGreaterThan(Math.min(fullMs, timeLimitMs - injectedTime / 1e6) - 0.01);
        expect(durationMs).toBeLessThan(fullMs + 1);
      }
    },
  );
}

/** For tests that only need a short run. */
const briefMs = scaled(3000, 6000);

describe('a run in memory', () => {
  it('produces the same history for the same seed, and a different one for another seed', async () => {
    const first = await runInMemory({ seed: 11, timeLimitMs: briefMs });
    const second = await runInMemory({ seed: 11, timeLimitMs: briefMs });
    const other = await runInMemory({ seed: 12, timeLimitMs: briefMs });
    expect(first.historySha256).toBe(second.historySha256);
    expect(JSON.stringify(first.operations)).toBe(JSON.stringify(second.operations));
    expect(first.historySha256).not.toBe(other.historySha256);
    expect(first.operations.length).toBeGreaterThan(briefMs / 15);
  });

  it('reports a rule violation during the first election', async () => {
    const options = specOf({ backend: 'sim', rate: 10, nemeses: [], timeLimitMs: 1000 }, 1);
    const onRuleViolation: Inspector['onRuleViolation'] = (listener) =>
      listener({ rule: 'vote-majority', nodes: ['n1'], sentence: 'n1 leads' });
    const prepare = (cluster: SimCluster): void => void Object.assign(cluster.inspector, { onRuleViolation });
    const { results } = await simulateRun(options, { prepare });
    expect(results).toMatchObject({ valid: false, anomalies: [{ kind: 'vote-majority', sentence: 'n1 leads.' }] });
  });

  it('is invalid if the nodes crash before they have elected a leader', async () => {
    const options = specOf({ backend: 'sim', rate: 10, nemeses: [], timeLimitMs: 1000 }, 1);
    const prepare = (cluster: SimCluster): void => {
      cluster.clock.setTimer(20, () => ['n1', 'n2'].map((node) => cluster.crash(node)));
    };
    const { results } = await simulateRun({ ...options, recoveryTimeoutMs: 2000 }, { prepare });
    expect(results.valid).toBe(false);
    expect(results.anomalies.map(({ kind, nodes }) => [kind, ...(nodes ?? [])])).toEqual(
      expect.arrayContaining([
        ['node-crash', 'n1'],
        ['node-crash', 'n2'],
      ]),
    );
  });

  it('ends on time, even without an active fault', async () => {
    for (const nemeses of [[], ['kill:every=2:for=1']]) {
      const { operations } = await runInMemory({ seed: 1, rate: 10, nemeses, timeLimitMs: 5000 });
      const recovery = operations.find(({ f }) => f === 'recovery');
      expect((recovery?.time ?? 0) / 1e9).toBeCloseTo(5, 0);
    }
  });

  testMixes([['partition', 'pause', 'kill']]);
  testMixes([['kill:target=all:every=6:for=3'], ['partition'], ['pause'], ['kill']], { tags: 'slow' });

  it.each(nodeNemesisKinds)('injects faults of the kind $name with evidence', async ({ name }) => {
    const { results } = await runInMemory({
      seed: 1,
      rate: 20,
      timeLimitMs: 6000,
      nemeses: [`${name}:every=3:for=1.5`],
    });
    expect(results.valid, results.summary).toBe(true);
    const effective = results.faults.filter((fault) => fault.effective);
    expect(effective.length).toBeGreaterThan(0);
    for (const { evidence } of effective) {
      expect(evidence.length).toBeGreaterThan(0);
    }
  });

  testPlantedBugs(plantedBugs.filter(({ name }) => quicklyFound.includes(name)));
  testPlantedBugs(
    plantedBugs.filter(({ name }) => !quicklyFound.includes(name)),
    { tags: 'slow' },
  );

  it('names the lost message and the nodes without it', async () => {
    const { results, operations } = await runInMemory({ seed: 1, bug: 'lost-ack' });
    const lost = results.anomalies.find((anomaly) => anomaly.kind === 'lost');
    expect(lost?.sentence).toMatch(/"n\d-\d+" was acknowledged by n\d at position \d+/);
    const acknowledged = operations[lost?.operations.find((index) => operations[index]?.type === 'ok') ?? -1];
    expect(acknowledged?.f).toBe('broadcast');
  });

  testFaultDurations([1]);
  testFaultDurations([30, 45], { tags: 'slow' });

  it('works with a single node', async () => {
    const { results } = await runInMemory({
      seed: 3,
      nodeCount: 1,
      nemeses: [],
      concurrency: { count: 3 },
      timeLimitMs: 5000,
    });
    expect(results.valid, results.summary).toBe(true);
  });

  it('tests progress in every run of 15 s or more, whatever the faults', { tags: 'slow' }, async () => {
    for (const seed of [1, 2, 3]) {
      for (const [nodeCount, seconds] of [
        [3, 15],
        [5, 30],
      ] as const) {
        const overrides = { seed, rate: 20, nodeCount, timeLimitMs: 1000 * seconds, nemeses: ['partition', 'kill'] };
        const correct = await runInMemory(overrides);
        expect(correct.results.checkers['progress']?.untested).toBeUndefined();
        expect(correct.results.valid, correct.results.summary).toBe(true);
        const { results } = await runInMemory({ ...overrides, bug: 'unanimous-quorum' });
        expect(results.anomalies.map(({ kind }) => kind)).toContain('no-progress');
      }
    }
  });
});
