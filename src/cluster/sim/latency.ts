import type { Clock } from '../../base/ports/clock.ts';
import type { DelayDistribution } from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import type { TransmissionKind } from '../../simulator/world/connection.ts';
import { sampleDelayNs } from '../../simulator/world/delays.ts';
import type { VirtualLink } from '../../simulator/world/link.ts';
import { observerHost } from './clients.ts';

const observerSlotNs = 5e6;

/**
 * Returns the latency of one simulated packet, before any delay that faults add. TCP
 * acknowledgements are modeled as instantaneous.
 *
 * The harness sends its status requests from `observerHost`. Their latency depends only on the
 * seed, the link and the current 5 ms slot of time, instead of being the link's next random number.
 * A nemesis may wait for such requests, for example to find the leader. This way, the timing of its
 * faults does not depend on how many status requests were sent earlier.
 */
export function sampleLatencyNs(
  link: VirtualLink,
  kind: TransmissionKind,
  linkLatency: DelayDistribution,
  clock: Clock,
  baseRandom: Random,
): number {
  if (kind === 'acknowledge') {
    return 0;
  }
  if (link.from !== observerHost && link.to !== observerHost) {
    return sampleDelayNs(linkLatency, link.random);
  }
  const slot = Math.floor(clock.nowNs() / observerSlotNs);
  return sampleDelayNs(linkLatency, baseRandom.fork(`${link.from} ${link.to} ${slot}`));
}
