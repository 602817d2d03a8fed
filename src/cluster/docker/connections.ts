import type Docker from 'dockerode';
import type { NodeConnection } from '../../checker/health/fault-coverage.ts';
import type { Pod } from './create-pods.ts';
import { overlaps, subnetOfAddress } from './network.ts';

/**
 * Finds the connections that the nodes have opened. A container that is not a node is identified by its docker-compose service or container name. Any
 * other host is identified by its address.
 */
export async function findConnections(docker: Docker, pods: readonly Pod[]): Promise<readonly NodeConnection[]> {
  const containers = (await docker.listContainers()).flatMap(({ Names, Labels, NetworkSettings }) =>
    Object.values(NetworkSettings.Networks).map(({ IPAddress, IPPrefixLen }) => ({
      name: Labels['com.docker.compose.service'] ?? (Names[0] ?? '').replace(/^\//, ''),
      address: IPAddress,
      subnet: subnetOfAddress(`${IPAddress}/${IPPrefixLen}`),
    })),
  );
  const nodes = new Map(
    pods.flatMap(({ node, addresses }) => Object.values(addresses).map((address) => [address, node])),
  );
  const connections = await Promise.all(
    pods.map(async ({ node, link }) => {
      const addresses = await link.request('outbound', {}).catch(() => []);
      return addresses.flatMap(({ host, port }): NodeConnection[] => {
        const to = nodes.get(host);
        if (to !== undefined) return to === node ? [] : [{ from: node, to, port, isOutside: false }];
        const container = containers.find(({ address }) => address === host);
        const hostRange = subnetOfAddress(`${host}/32`);
        // Ignore an address that is in a container subnet but belongs to no container. It was probably a node's address before that node restarted.
        const isStaleAddress =
          container === undefined &&
          containers.some(({ subnet }) => subnet && hostRange && overlaps(subnet, hostRange));
        return isStaleAddress ? [] : [{ from: node, to: container?.name ?? host, port, isOutside: true }];
      });
    }),
  );
  return connections.flat();
}
