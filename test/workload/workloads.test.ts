import { describe, expect, it } from 'vitest';
import { workloads } from '../../src/workload/workloads.ts';
import { runInMemory } from './in-memory.ts';
import { type Subject, seeds, subjects } from './workloads.fixtures.ts';

it('covers every workload', () => {
  expect(new Set(subjects.map(({ workload }) => workload.name))).toEqual(new Set(workloads.map(({ name }) => name)));
});

describe.each(subjects as readonly Subject<object>[])('$workload.name', (subject) => {
  const { workload, optionalGuarantees, fault, kinds, createSystem } = subject;
  const run = (seed: number, isFaulty: boolean, claims = optionalGuarantees) =>
    runInMemory(workload, seed, (memory) => createSystem(memory, isFaulty), claims);

  it.each(seeds)(`finds that ${fault} (seed %i)`, async (seed) => {
    const { valid, anomalies } = await run(seed, true);
    expect(valid).toBe(false);
    expect(anomalies.map(({ kind }) => kind)).toEqual(expect.arrayContaining([expect.stringMatching(kinds)]));
  });

  if (optionalGuarantees === undefined) {
    return;
  }
  it(`does not blame a system that never claimed ${optionalGuarantees}`, async () => {
    const { valid, summary } = await run(1, true, []);
    expect(valid, summary).toBe(true);
  });
});
