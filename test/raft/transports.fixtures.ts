import { toPromise } from '../../src/base/ports/clock.ts';
import { formatAddress, type Listener, type Network, parseAddress } from '../../src/base/ports/network.ts';
import { realClock } from '../../src/base/real/clock.ts';
import { tcpNetwork } from '../../src/base/real/network.ts';
import type { NodeId } from '../../src/raft/protocol/messages.ts';
import { PeerTransport } from '../../src/raft/transport/peer-transport.ts';
import type { TransportSubject } from './conformance/transport.ts';
import { directories } from './peers.ts';

export const hosts = ['h1', 'h2', 'h3', 'h4'];
export const dispose = (): void => {};

/** On sockets of this machine, each node with a network of its own. */
export async function onSockets(networkOf: (id: NodeId) => Network): Promise<TransportSubject> {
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
