import { unreachable } from '../../base/assert.ts';
import type { DelayDistribution } from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import { invariant } from './invariant.ts';

export function sampleDelayNs(delays: DelayDistribution, random: Random): number {
  switch (delays.kind) {
    case 'constant':
      return delays.ns;
    case 'uniform':
      return random.integer(delays.minNs, delays.maxNs);
    case 'exponential':
      return Math.min(delays.maxNs, delays.minNs + Math.floor(delays.meanNs * sampleExponential(random)));
    case 'pareto':
      return sampleParetoNs(delays.minNs, delays.maxNs, random);
    default:
      return unreachable(delays);
  }
}

/**
 * Samples the exponential distribution with mean 1 using von Neumann's method (1951), which needs
 * no logarithm. Each attempt draws uniform random numbers for as long as they keep decreasing. An
 * attempt succeeds if the decreasing sequence has odd length. The result is that sequence's first
 * number plus the number of failed attempts.
 */
function sampleExponential(random: Random): number {
  for (let failedAttempts = 0; ; failedAttempts++) {
    const first = random.fraction();
    let length = 1;
    for (let last = first; ; length++) {
      const next = random.fraction();
      if (next >= last) {
        break;
      }
      last = next;
    }
    if (length % 2 === 1) {
      return failedAttempts + first;
    }
  }
}

/** Samples the bounded Pareto distribution with alpha 1 by inverting its CDF. */
function sampleParetoNs(minNs: number, maxNs: number, random: Random): number {
  invariant(
    minNs > 0 && minNs <= maxNs,
    () => `Pareto bounds must satisfy 0 < min <= max, got ${minNs} to ${maxNs} ns`,
  );
  return Math.floor(minNs / (1 - random.fraction() * (1 - minNs / maxNs)));
}
