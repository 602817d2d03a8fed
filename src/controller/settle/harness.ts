// Failures of the harness that would look like a cluster that does not serve its clients.

import { ChaosError } from '../../base/errors.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Run } from '../run-state.ts';

/**
 * Tests the links between machines, and returns those that are down, such as `n1→n2` or
 * `clients→n1`. Within one machine, there is no network to fail.
 */
export async function findDownLinks(cluster: Cluster): Promise<readonly string[]> {
  const clientLinks = cluster.unreachableNodes
    ? (await cluster.unreachableNodes()).map((node) => `clients→${node}`)
    : [];
  if (cluster.hosts.length < 2 || cluster.partitions.probe === undefined) {
    return clientLinks;
  }
  const upLinks = new Set((await cluster.partitions.probe()).map(({ from, to }) => `${from}→${to}`));
  const links = cluster.nodes.flatMap((from) => cluster.nodes.filter((to) => to !== from).map((to) => `${from}→${to}`));
  return [...clientLinks, ...links.filter((link) => !upLinks.has(link))];
}

/**
 * Call this before blaming the system. Rejects with the error of a workload that has thrown, or
 * with `network-lost` if a link is down or was `downEarlier`, although all faults are healed.
 */
export async function requireWorkingHarness(run: Run, downEarlier: readonly string[] = []): Promise<void> {
  await run.rethrowWorkloadFailure();
  const links = [...new Set([...downEarlier, ...(await findDownLinks(run.cluster))])].join(', ');
  if (links !== '') {
    throw new ChaosError('network-lost', `links are still down after all faults were healed: ${links}`, {
      remedy:
        'Check the network between the machines, and that it lets UDP port 7999 through, then run the test again.',
    });
  }
}
