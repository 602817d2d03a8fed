import { unreachable } from '../../base/assert.ts';
import type { Delays } from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import { invariant } from './invariant.ts';

export function drawDelayNs(delays: Delays, random: Random): number {
  switch (delays.kind) {
    case 'constant':
      return delays.ns;
    case 'uniform':
      return random.integer(delays.minNs, delays.maxNs);
    case 'exponential':
      return Math.min(delays.maxNs, delays.minNs + Math.floor(delays.meanNs * drawExponential(random)));
    case 'pareto':
      return drawParetoNs(delays.minNs, delays.maxNs, random);
    default:
      return unreachable(delays);
  }
}

/**
 * Samples the exponential distribution with mean 1 using von Neumann's method (1951), which needs no logarithm. Each attempt draws uniform random
 * numbers for as long as they keep decreasing. An attempt succeeds if the decreasing sequence has odd length. The result is that sequence's first
 * number plus the number of failed attempts.
 */
function drawExponential(random: Random): number {
  for (let whole = 0; ; whole++) {
    const first = random.fraction();
    let length = 1;
    for (let last = first; ; length++) {
      const next = random.fraction();
      if (next >= last) break;
      last = next;
    }
    if (length % 2 === 1) return whole + first;
  }
}

/** Samples the bounded Pareto distribution with alpha 1 by inverting its CDF. */
function drawParetoNs(minNs: number, maxNs: number, random: Random): number {
  invariant(
    minNs > 0 && minNs <= maxNs,
    () => `a Pareto distribution from more than 0 up, not ${minNs} to ${maxNs} ns`,
  );
  return Math.floor(minNs / (1 - random.fraction() * (1 - minNs / maxNs)));
}
