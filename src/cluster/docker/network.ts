import { randomInt } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import type Docker from 'dockerode';
import { ChaosError, UsageError } from '../../base/errors.ts';
import { connectTestcontainers, engineMessage, type Labels } from './engine.ts';

/** A cluster's private network. The nodes can reach only each other and the host. */
export interface ClusterNetwork {
  readonly id: string;
  readonly subnet: string;
  readonly addresses: readonly string[];
}

interface NetworkOptions {
  readonly name: string;
  readonly labels: Labels;
  readonly nodeCount: number;
  /** The subnet to use, such as `10.9.0.0/28`. Null to find a free one. */
  readonly subnet: string | null;
}

/**
 * Creates the cluster's network. The harness picks the subnet itself, because an engine's default
 * address pools hold only about thirty networks. Rejects with `bad-subnet` (a UsageError),
 * `subnet-in-use`, or `no-network` if the engine refuses for any other reason.
 */
export async function createNetwork(docker: Docker, options: NetworkOptions): Promise<ClusterNetwork> {
  if (options.subnet !== null) {
    const subnet = readSubnet(options.subnet, options);
    const network = await tryCreate(docker, options, subnet);
    if (network === null) {
      throw await subnetInUseError(docker, subnet);
    }
    return network;
  }

  for (const subnet of candidates(subnetSizeFor(options.nodeCount))) {
    const network = await tryCreate(docker, options, subnet);
    if (network !== null) {
      return network;
    }
  }
  throw new ChaosError('subnet-in-use', `every subnet of ${formatSubnet(searchRange)} is in use`, {
    remedy: 'remove leftover networks with `raft-chaos doctor clean`, or set RAFT_CHAOS_SUBNET to a free range',
  });
}

/** 10.222.0.0/16, in which free subnets are looked for. */
const searchRange: Subnet = { first: 10 * 2 ** 24 + 222 * 2 ** 16, size: 2 ** 16 };

/**
 * Yields every subnet in the search range, starting at a random one so that concurrent runs rarely
 * collide.
 */
function* candidates(size: number): Generator<Subnet> {
  const count = searchRange.size / size;
  const start = randomInt(count);
  for (let i = 0; i < count; i++) {
    yield { first: searchRange.first + ((start + i) % count) * size, size };
  }
}

/**
 * Tries to create the network in this subnet. Returns null if the subnet overlaps another Docker
 * network or one of the host's interfaces. The host's interfaces are checked here, because the
 * engine does not check them.
 */
async function tryCreate(docker: Docker, options: NetworkOptions, subnet: Subnet): Promise<ClusterNetwork | null> {
  if (hostInterfaceIn(subnet) !== null) {
    return null;
  }
  // The class `Network` of testcontainers has no settings and needs Ryuk, so its client is used.
  const client = await connectTestcontainers(docker);
  try {
    const { id } = await client.network.create({
      Name: options.name,
      Driver: 'bridge',
      Internal: true,
      // Partitions cut only IPv4, and since Docker 27 an engine may enable IPv6 by default.
      EnableIPv6: false,
      Labels: { ...options.labels },
      IPAM: { Driver: 'default', Config: [{ Subnet: formatSubnet(subnet), Gateway: addressAt(subnet, 1) }] },
    });
    const addresses = Array.from({ length: options.nodeCount }, (_, index) => addressAt(subnet, 2 + index));
    return { id, subnet: formatSubnet(subnet), addresses };
  } catch (thrown) {
    // The pattern matches both Docker's and Podman's error for a subnet that is taken.
    if (/overlap|subnet .* already used/i.test(engineMessage(thrown))) {
      return null;
    }
    throw new ChaosError('no-network', `failed to create network ${formatSubnet(subnet)}: ${engineMessage(thrown)}`, {
      remedy: 'check this engine with `raft-chaos doctor`',
      cause: thrown,
    });
  }
}

function readSubnet(text: string, options: NetworkOptions): Subnet {
  const subnet = parseSubnet(text);
  if (subnet === null) {
    throw new UsageError('bad-subnet', `RAFT_CHAOS_SUBNET: ${text} is not an IPv4 range`, {
      remedy: 'use CIDR notation with the network address, e.g. 10.9.0.0/28',
    });
  }
  if (usableAddresses(subnet) < options.nodeCount) {
    const requiredPrefix = `/${32 - Math.log2(subnetSizeFor(options.nodeCount))}`;
    throw new UsageError('bad-subnet', `RAFT_CHAOS_SUBNET: ${text} is too small for ${options.nodeCount} nodes`, {
      remedy: `use a prefix of ${requiredPrefix} or shorter`,
    });
  }
  return subnet;
}

async function subnetInUseError(docker: Docker, subnet: Subnet): Promise<ChaosError> {
  const networks = await docker.listNetworks();
  const conflict = networks.find((network) =>
    (network.IPAM?.Config ?? []).some((config) => {
      const usedRange = parseSubnet(config.Subnet ?? '');
      return usedRange !== null && overlaps(usedRange, subnet);
    }),
  );
  const owner =
    conflict === undefined ? `interface ${hostInterfaceIn(subnet) ?? 'unknown'}` : `Docker network ${conflict.Name}`;
  return new ChaosError('subnet-in-use', `RAFT_CHAOS_SUBNET: ${formatSubnet(subnet)} is in use by ${owner}`, {
    remedy: 'choose another range, or unset RAFT_CHAOS_SUBNET to pick a free one automatically',
  });
}

function hostInterfaceIn(subnet: Subnet): string | null {
  for (const [name, addresses] of Object.entries(networkInterfaces())) {
    for (const address of addresses ?? []) {
      const usedRange = address.cidr === null || address.family !== 'IPv4' ? null : subnetOfAddress(address.cidr);
      if (usedRange !== null && overlaps(usedRange, subnet)) {
        return name;
      }
    }
  }
  return null;
}

/** A range of IPv4 addresses as numbers. `first` is the network address, `size` a power of two. */
export interface Subnet {
  readonly first: number;
  readonly size: number;
}

/**
 * The number of reserved addresses in a subnet: the network address, the gateway (the host) and the
 * broadcast address.
 */
const reservedAddresses = 3;

/** The size of the smallest subnet with room for `nodeCount` nodes, at least 16 (a /28). */
export function subnetSizeFor(nodeCount: number): number {
  return Math.max(16, 2 ** Math.ceil(Math.log2(nodeCount + reservedAddresses)));
}

function usableAddresses(subnet: Subnet): number {
  return subnet.size - reservedAddresses;
}

/** Parses a range in CIDR notation. Returns null if it is malformed or has host bits set. */
export function parseSubnet(text: string): Subnet | null {
  const match = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\/(\d{1,2})$/.exec(text);
  if (match === null) {
    return null;
  }
  const [a, b, c, d, prefix] = match.slice(1).map(Number) as [number, number, number, number, number];
  if ([a, b, c, d].some((byte) => byte > 255) || prefix > 32) {
    return null;
  }
  const size = 2 ** (32 - prefix);
  const first = ((a * 256 + b) * 256 + c) * 256 + d;
  return first % size === 0 ? { first, size } : null;
}

/** Returns the subnet that contains an address given in CIDR notation, such as `10.9.0.7/28`. */
export function subnetOfAddress(cidr: string): Subnet | null {
  const address = parseSubnet(cidr.replace(/\/\d+$/, '/32'));
  const size = 2 ** (32 - Number(cidr.split('/')[1]));
  return address === null ? null : { first: address.first - (address.first % size), size };
}

export function overlaps(a: Subnet, b: Subnet): boolean {
  return a.first < b.first + b.size && b.first < a.first + a.size;
}

export function formatSubnet(subnet: Subnet): string {
  return `${formatIpv4(subnet.first)}/${32 - Math.log2(subnet.size)}`;
}

/**
 * The address with this index in the subnet: 0 is the network address, 1 the gateway, 2 the first
 * node.
 */
export function addressAt(subnet: Subnet, index: number): string {
  return formatIpv4(subnet.first + index);
}

function formatIpv4(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join('.');
}
