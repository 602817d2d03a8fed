import type Docker from 'dockerode';
import type { NameOfAddress } from '../containers/container-cluster.ts';
import { overlaps, subnetOfAddress } from './network.ts';

/**
 * Returns a function that finds a name for an IP address. A container's name is its docker-compose
 * service, or else its own name. For any other host, the function returns the address itself, or
 * null if the address should be ignored.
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
