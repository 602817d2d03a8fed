import { describe, expect, it } from 'vitest';
import { runInMemory } from './in-memory.ts';
import { type Subject, seeds, subjects } from './workloads.fixtures.ts';

describe.each(subjects as readonly Subject<object>[])('$workload.name', (subject) => {
  const { workload, optionalGuarantees, createSystem } = subject;

  // For every commit, test/workload/built-in-node.integration.test.ts covers this.
  it.each(seeds)('accepts a correct system (seed %i)', async (seed) => {
    const results = await runInMemory(workload, seed, (memory) => createSystem(memory, false), optionalGuarantees);
    expect(results.anomalies).toEqual([]);
    expect(results.valid, results.summary).toBe(true);
    // 100 operations per second for ten seconds, minus the time in which clients wait for lost
    // responses.
    expect(results.history.filter(({ type }) => type === 'invoke').length).toBeGreaterThan(900);
  });
});
