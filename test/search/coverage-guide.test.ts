import { expect, it } from 'vitest';
import { CoverageGuide } from '../../src/search/swarm/coverage-guide.ts';

it('gives new options to half of the seeds of every remainder, because node counts and kinds of faults follow the remainder', () => {
  const guide = new CoverageGuide();
  guide.recordCoverage({ faults: 0, others: 0 }, ['rare']);
  for (let remainder = 1; remainder <= 12; remainder++) {
    const seeds = Array.from({ length: 1000 }, (_, index) => 12 * index + remainder);
    const withNewOptions = seeds.filter((seed) => guide.chooseSeeds(seed).faults === seed);
    expect(withNewOptions.length / seeds.length).toBeCloseTo(0.5, 1);
  }
});
