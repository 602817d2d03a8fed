import type Docker from 'dockerode';
import type { NameOfAddress } from '../containers/container-cluster.ts';
import { overlaps, subnetOfAddress } from './network.ts';

/**
 * Names a container by its docker-compose service or its own name, and any other host by its
 * address.
 */
export async function containerNames(docker: Docker): Promise<NameOfAddress> {
  const containers = (await docker.listContainers()).flatMap(({ Names, Labels, NetworkSettings }) =>
    Object.values(NetworkSettings.Networks).map(({ IPAddress, IPPrefixLen }) => ({
      name: Labels['com.docker.compose.service'] ?? (Names[0] ?? '').replace(/^\//, ''),
      address: IPAddress,
      subnet: subnetOfAddress(`${IPAddress}/${IPPrefixLen}`),
    })),
  );

  return (host) => {
    const container = containers.find(({ address }) => address === host);
    if (container !== undefined) {
      return container.name;
    }
    const hostRange = subnetOfAddress(`${host}/32`);
    // Ignore an address that is in a container subnet but belongs to no container. It was probably
    // a node's address before that node restarted.
    const isStaleAddress = containers.some(({ subnet }) => subnet && hostRange && overlaps(subnet, hostRange));
    return isStaleAddress ? null : host;
  };
}
