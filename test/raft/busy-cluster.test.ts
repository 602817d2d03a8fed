import { expect, it } from 'vitest';
import { scaled } from '../support/scale.ts';
import { violatedGuarantees } from './busy-cluster.ts';

const seeds = Array.from({ length: scaled(1) }, (_, index) => index + 1);

it.each(seeds)('Raft keeps its guarantees under faults (seed %i)', async (seed) => {
  expect(await violatedGuarantees(seed)).toEqual([]);
});
