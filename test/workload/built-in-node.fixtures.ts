import { simulateRun } from '../../src/controller/simulation.ts';
import { scaled } from '../support/scale.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

/** Runs a workload in a simulation with five nodes, and with faults from the first second. */
export async function runAndCheck(request: Partial<TestRequest>, seed: number) {
  const { results } = await simulateRun(specOf({ backend: 'sim', timeLimitMs: scaled(2000, 6000), ...request }, seed));
  return results;
}
