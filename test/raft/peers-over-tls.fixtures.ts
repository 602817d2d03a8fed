import { afterEach, beforeAll } from 'vitest';
import { sleep, toPromise } from '../../src/base/ports/clock.ts';
import { formatAddress, type Network, type TlsOptions } from '../../src/base/ports/network.ts';
import { realClock } from '../../src/base/real/clock.ts';
import { PeerTransport } from '../../src/raft/transport/peer-transport.ts';
import { type Authority, makeAuthority } from '../support/certificates.ts';
import { needsOpenssl } from '../support/needs.ts';
import { directories } from './peers.ts';

export const clock = realClock();
export const openssl = needsOpenssl();
const running: PeerTransport[] = [];

export let authority: Authority;
export let proofOfA: TlsOptions;
export let proofOfB: TlsOptions;

export function setUp(): void {
  beforeAll(() => {
    if (!openssl) {
      return;
    }
    authority = makeAuthority();
    proofOfA = authority.member('a');
    proofOfB = authority.member('b');
  });

  afterEach(() => {
    for (const transport of running.splice(0)) {
      transport.stop();
    }
  });
}

export interface Node {
  readonly id: string;
  readonly address: string;
  readonly transport: PeerTransport;
  readonly received: string[];
  readonly noticed: string[];
}

export async function start(id: string, network: Network, memory = directories(clock)): Promise<Node> {
  let address = '';
  const noting: Network = {
    ...network,
    listen: (where, accept, done) =>
      network.listen(where, accept, (outcome) => {
        if (outcome.ok) {
          address = formatAddress(outcome.value.address);
        }
        done(outcome);
      }),
  };
  const listen = { host: '127.0.0.1', port: 0 };
  const transport = new PeerTransport(
    clock,
    noting,
    { clusterId: 'cluster', id, boot: 1, listen, address: `${id}:1` },
    memory,
  );
  running.push(transport);
  const received: string[] = [];
  const noticed: string[] = [];
  const events = {
    onReceived: (from: string) => void received.push(from),
    onSent: () => {},
    onDropped: () => {},
    onNotice: (description: string) => void noticed.push(description),
  };
  await toPromise<void>(clock, (done) => transport.start(events, done));
  return { id, address, transport, received, noticed };
}

/** The nodes send to each other until `happened`, and a while longer. */
export async function talk(a: Node, b: Node, happened: () => boolean): Promise<void> {
  a.transport.setPeers([b], 0);
  b.transport.setPeers([a], 0);
  for (let turnsLeft = 20; turnsLeft > 0; turnsLeft -= happened() ? 1 : 0) {
    a.transport.send(b.id, { kind: 'timeout-now', term: 1 });
    b.transport.send(a.id, { kind: 'timeout-now', term: 1 });
    await sleep(clock, 10);
  }
}
