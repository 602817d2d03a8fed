// Tests the kernel features that network faults need, so that a missing feature is reported before
// a run begins.

import { asChaosError, ChaosError } from '../../base/errors.ts';
import { combineConditions, type LinkCondition } from '../../base/ports/conditions.ts';
import type { PacketFilter } from './packet-filter.ts';
import { noLinkFaults } from './protocol.ts';
import type { LinkShaper } from './slow-links.ts';

/** Reserved for documentation (RFC 5737), so the trial rules match no packet. */
const unusedAddress = '192.0.2.1';

/**
 * Tries out each of these features, and rejects if one is missing. It ends by removing all rules
 * for network faults, so it must not be called while such a fault is active.
 */
export async function checkLinkFeatures(
  features: readonly string[],
  filter: PacketFilter,
  shaper: LinkShaper,
): Promise<void> {
  const degrade = (condition: LinkCondition) => shaper.apply({ [unusedAddress]: combineConditions([condition]) });

  if (features.includes('packet-filter')) {
    // Reading the counters of dropped packets fails unless nftables works.
    await filter.dropped();
  }
  if (features.includes('packet-queue')) {
    // Even a condition that changes nothing sends the link's packets through the queue.
    await degrade({});
  }
  if (features.includes('raw-sockets')) {
    // A condition that resets connections needs a raw socket.
    await degrade({ resetRatios: { 'cut-responses': 1 } }).catch((thrown: Error) => {
      if (!thrown.message.includes('NET_RAW')) {
        throw thrown;
      }
      throw new ChaosError('no-raw-sockets', 'cannot reset connections: the agent may not open a raw socket', {
        remedy: 'Allow containers the capability NET_RAW, or run without the network nemesis.',
      });
    });
  }
  if (features.includes('duplication')) {
    await filter.apply({ ...noLinkFaults, duplicated: { [unusedAddress]: 0.5 } }).catch((thrown: unknown) => {
      throw new ChaosError('no-duplication', `cannot duplicate packets: ${asChaosError(thrown, 'nft').message}`, {
        remedy:
          'The kernel of the Docker host needs nft_dup_ipv4 and nft_numgen. Without them, choose another network fault, as in --nemesis network:fault=delay.',
      });
    });
  }
  await Promise.all([filter.apply(noLinkFaults), shaper.apply({})]);
}
