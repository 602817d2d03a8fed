import { expect, it } from 'vitest';
import type { plantedBugs } from '../../src/node/program/bugs.ts';
import { drawnSpecOf, nemesesIn } from '../support/spec.ts';

export const seeds = Array.from({ length: 300 }, (_, seed) => seed);

export function testFaultsOfBugs(cases: typeof plantedBugs): void {
  it.each(cases)('draws the faults that show $name in every other run', ({ name, nemeses }) => {
    const matching = seeds.filter(
      (seed) => nemesesIn(drawnSpecOf({ backend: 'sim', bug: name }, seed)).join() === nemeses.join(),
    );
    expect(matching.length).toBeGreaterThan(seeds.length / 3);
    expect(matching.length).toBeLessThan((2 * seeds.length) / 3);
  });
}
