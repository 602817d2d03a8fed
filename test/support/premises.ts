import { expect } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';

/** Expects that each of these nemeses had an effect. A valid run without one has shown nothing. */
export function expectEffective({ faults }: Pick<Results, 'faults'>, ...nemeses: [string, ...string[]]): void {
  const effective = faults.filter((fault) => fault.effective).map(({ nemesis }) => nemesis);
  expect(effective, 'the nemeses that had an effect').toEqual(expect.arrayContaining(nemeses));
}
