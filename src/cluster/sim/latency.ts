import type { Clock } from '../../base/ports/clock.ts';
import type { DelayDistribution } from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import type { TransmissionKind } from '../../simulator/world/connection.ts';
import { sampleDelayNs } from '../../simulator/world/delays.ts';
import type { VirtualLink } from '../../simulator/world/link.ts';
import { observerHost } from './clients.ts';

const observerSlotNs = 5e6;

/**
 * Returns the baseline latency of one transmission.
 *
 * For the harness's status requests, the latency is derived from the current time, in 5 ms slots,
 * rather than drawn from a random sequence. The time that a fault spends on status requests
 * therefore does not depend on how many were sent before.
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
