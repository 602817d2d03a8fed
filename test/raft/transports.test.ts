import { parseAddress } from '../../src/base/ports/network.ts';
import { tcpNetwork } from '../../src/base/real/network.ts';
import { PeerTransport } from '../../src/raft/transport/peer-transport.ts';
import { type HostPorts, memoryWorld } from '../../src/simulator/world/world.ts';
import { type TransportSubject, transportConformance } from './conformance/transport.ts';
import { directories } from './peers.ts';
import { dispose, hosts, onSockets } from './transports.fixtures.ts';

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

transportConformance('PeerTransport over TCP', () => onSockets(() => tcpNetwork()));
