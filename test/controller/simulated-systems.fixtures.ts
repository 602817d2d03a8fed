import { join } from 'node:path';
import { simulateRun } from '../../src/controller/simulation.ts';
import type { LoadedSystem } from '../../src/controller/spec/user-module.ts';
import { specOf, type TestRequest } from '../support/spec.ts';

export const root = join(import.meta.dirname, '../..');
export const gossip = join(root, 'test/support/gossip.ts');

export function simulated(system: LoadedSystem, seed: number, overrides: Partial<TestRequest> = {}) {
  const options = specOf({ backend: 'sim', system, nodeCount: 3, timeLimitMs: 5000, ...overrides }, seed);
  return simulateRun(options, { system: system.definition });
}
