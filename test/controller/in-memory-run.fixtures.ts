import { expect, it } from 'vitest';
import { isProtocolRule } from '../../src/checker/protocol.ts';
import { type SimulatedRun, simulateRun } from '../../src/controller/simulation.ts';
import type { plantedBugs } from '../../src/node/program/bugs.ts';
import { scaled } from '../support/scale.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

/** A simulated run of five nodes. A minute of it takes about two seconds. */
export function runInMemory({ seed, ...overrides }: Partial<TestRequest> & { seed: number }): Promise<SimulatedRun> {
  const timeLimitMs = scaled(15_000, 30_000);
  return simulateRun(specOf({ backend: 'sim', rate: 50, nemeses: ['partition'], timeLimitMs, ...overrides }, seed));
}

const seeds = [1];
/** Bugs that a single run reveals. */
export const quicklyFound = ['unanimous-quorum', 'early-writes'];

export function testMixes(mixes: readonly string[][]): void {
  it.each(['broadcast', 'register'])(
    'is valid under every mix of faults, each with evidence (%s)',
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

export function testPlantedBugs(cases: typeof plantedBugs): void {
  it.each(cases)('finds the planted bug $name with its workload and nemeses', async (bug) => {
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
    // violated a Raft invariant.
    const [{ kind = '', operations = [], nodes = [] } = {}] = results?.anomalies ?? [];
    expect(isProtocolRule(kind) ? nodes.length + 1 : operations.length).toBeGreaterThanOrEqual(2);
  });
}

export function testFaultDurations(cases: readonly number[]): void {
  it.each(cases)(
    'runs each fault for its full duration, and at least one fault per nemesis, in %i s',
    async (seconds) => {
      const timeLimitMs = 1000 * seconds;
      const { results } = await runInMemory({
        seed: 2,
        rate: 10,
        timeLimitMs,
        nemeses: ['partition', 'kill', 'pause'].map((name) => (seconds < 10 ? name : `${name}:every=10`)),
      });
      expect(new Set(results.faults.map(({ nemesis }) => nemesis)).size).toBe(3);
      const durationMs = results.faults.map(({ injectedTime = 0, stopTime = 0 }) => (stopTime - injectedTime) / 1e6);
      const fullMs = Math.min(5000, timeLimitMs / 2);
      for (const duration of durationMs) {
        expect(duration).toBeGreaterThan(fullMs - 0.01);
        // The fault may last twice as long if it hit the leader and no other node replaced it.
        expect(duration).toBeLessThan(2 * fullMs + 600);
      }
    },
  );
}
