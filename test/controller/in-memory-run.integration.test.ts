import { describe, expect, it } from 'vitest';
import type { Cluster } from '../../src/cluster/cluster.ts';
import type { SimCluster } from '../../src/cluster/sim/sim-cluster.ts';
import { simulateRun } from '../../src/controller/simulation.ts';
import { nodeNemesisKinds } from '../../src/nemesis/spec.ts';
import { plantedBugs } from '../../src/node/program/bugs.ts';
import { scaled } from '../support/scale.ts';
import { specOf } from '../support/spec.ts';
import { quicklyFound, runInMemory, testFaultDurations, testMixes, testPlantedBugs } from './in-memory-run.fixtures.ts';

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
    const onRuleViolation: Cluster['onRuleViolation'] = (listener) =>
      listener({ rule: 'vote-majority', nodes: ['n1'], sentence: 'n1 leads' });
    const prepare = (cluster: Cluster): void => void Object.assign(cluster, { onRuleViolation });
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

  it('names the lost message and the nodes without it', async () => {
    const { results, operations } = await runInMemory({ seed: 1, bug: 'lost-ack' });
    const lost = results.anomalies.find((anomaly) => anomaly.kind === 'lost');
    expect(lost?.sentence).toMatch(/"n\d-\d+" was acknowledged by n\d at position \d+/);
    const acknowledged = operations[lost?.operations.find((index) => operations[index]?.type === 'ok') ?? -1];
    expect(acknowledged?.f).toBe('broadcast');
  });

  testFaultDurations([1]);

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
});
