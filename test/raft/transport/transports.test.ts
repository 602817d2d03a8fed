import { beforeAll, describe } from 'vitest';
import { toPromise } from '../../../src/base/ports/clock.ts';
import { formatAddress, type Listener, type Network, parseAddress } from '../../../src/base/ports/network.ts';
import { realClock } from '../../../src/base/real/clock.ts';
import { tcpNetwork } from '../../../src/base/real/network.ts';
import { tlsNetwork } from '../../../src/base/real/tls-network.ts';
import type { NodeId } from '../../../src/raft/protocol/messages.ts';
import { PeerTransport } from '../../../src/raft/transport/peer-transport.ts';
import { type HostPorts, memoryWorld } from '../../../src/simulator/world/world.ts';
import { makeAuthority } from '../../support/certificates.ts';
import { needsOpenssl } from '../../support/needs.ts';
import { type TransportSubject, transportConformance } from './conformance.ts';
import { directories } from './peers.ts';

const hosts = ['h1', 'h2', 'h3', 'h4'];
const dispose = (): void => {};

/** On sockets of this machine, each node with a network of its own. */
async function onSockets(networkOf: (id: NodeId) => Network): Promise<TransportSubject> {
  const clock = realClock();
  const make: TransportSubject['make'] = (settings) =>
    new PeerTransport(
      clock,
      networkOf(settings.id),
      { ...settings, listen: parseAddress(settings.address) },
      directories(clock),
    );
  return { clock, addresses: await freeAddresses(), make, run: (scenario) => scenario, dispose };
}

async function freeAddresses(): Promise<string[]> {
  const listen = (): Promise<Listener> =>
    toPromise(realClock(), (done) => tcpNetwork().listen({ host: '127.0.0.1', port: 0 }, () => {}, done));
  const listeners = await Promise.all(hosts.map(listen));
  for (const listener of listeners) {
    listener.close();
  }
  return listeners.map(({ address }) => formatAddress(address));
}

const addresses = hosts.map((host) => `${host}:7000`);

function inMemory(): TransportSubject {
  const world = memoryWorld(1, { network: { splitOneIn: 16 } });
  const ports = new Map(hosts.map((host): [string, HostPorts] => [host, world.host(host).start()]));
  const make: TransportSubject['make'] = (settings) => {
    const listen = parseAddress(settings.address);
    const { clock, network } = ports.get(listen.host)!;
    return new PeerTransport(clock, network, { ...settings, listen }, directories(clock));
  };
  return { clock: world.clock, addresses, make, run: world.clock.drive, dispose };
}

transportConformance('PeerTransport in memory', inMemory);

describe('on sockets', { tags: 'integration' }, () => {
  transportConformance('PeerTransport over TCP', () => onSockets(() => tcpNetwork()));
});

describe.runIf(needsOpenssl())('with certificates', { tags: 'slow' }, () => {
  let networks: Map<string, Network>;
  beforeAll(() => {
    const authority = makeAuthority();
    networks = new Map(['a', 'b', 'c', 'x'].map((id) => [id, tlsNetwork(authority.member(id))]));
  });
  transportConformance('PeerTransport over TLS', () => onSockets((id) => networks.get(id) as Network));
});
