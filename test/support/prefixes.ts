import { expect } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { checkPrefix } from '../../src/controller/check/check-prefix.ts';
import type { RunSpec, SystemSpec } from '../../src/controller/spec/run-spec.ts';
import { isEvent } from '../../src/history/events.ts';
import type { Operation } from '../../src/history/operation.ts';
import { scaled, testSeed } from './scale.ts';
import { specOf } from './spec.ts';

/** Expects that random prefixes of a valid history's load have no certain anomaly. */
export function expectNoPrefixStops(spec: RunSpec, history: readonly Operation[]): void {
  const seed = testSeed();
  const random = seededRandom(seed);
  const loadLength = history.findIndex((operation) => isEvent(operation, 'recovery'));
  for (let count = 0; count < scaled(10); count++) {
    const length = random.integer(1, loadLength);
    const label = `${length} operations, ${spec.system.guarantee}, seed ${seed}`;
    expect(checkPrefix(spec, history.slice(0, length)), label).toBeUndefined();
  }
}

/** The spec by which to check a history that no cluster made. It promises no availability. */
export function specForChecks(name: string, claims: Partial<SystemSpec> = {}): RunSpec {
  const spec = specOf({ backend: 'sim' }, 1);
  const system = { ...spec.system, guarantee: null, failoverMs: null, timing: null, ...claims };
  return { ...spec, workload: { name, module: null, options: {} }, system };
}
