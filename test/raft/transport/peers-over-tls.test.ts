// @module-tag integration

import { connect } from 'node:net';
import { type TLSSocket, connect as tlsConnect } from 'node:tls';
import { afterEach, beforeAll, describe, expect, it } from 'vitest';
import { sleep, toPromise } from '../../../src/base/ports/clock.ts';
import { formatAddress, type Network, type TlsOptions } from '../../../src/base/ports/network.ts';
import { realClock } from '../../../src/base/real/clock.ts';
import { tcpNetwork } from '../../../src/base/real/network.ts';
import { tlsNetwork } from '../../../src/base/real/tls-network.ts';
import { maxPendingHandshakes } from '../../../src/raft/transport/limits.ts';
import { PeerTransport } from '../../../src/raft/transport/peer-transport.ts';
import { type Authority, makeAuthority } from '../../support/certificates.ts';
import { needsOpenssl } from '../../support/needs.ts';
import { directories } from './peers.ts';

const clock = realClock();
const openssl = needsOpenssl();
const running: PeerTransport[] = [];

let authority: Authority;
let proofOfA: TlsOptions;
let proofOfB: TlsOptions;

interface Node {
  readonly id: string;
  readonly address: string;
  readonly transport: PeerTransport;
  readonly received: string[];
  readonly noticed: string[];
}

async function start(id: string, network: Network, memory = directories(clock)): Promise<Node> {
  let address = '';
  const recording: Network = {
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
    recording,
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
async function talk(a: Node, b: Node, happened: () => boolean): Promise<void> {
  a.transport.setPeers([b], 0);
  b.transport.setPeers([a], 0);
  for (let turnsLeft = 20; turnsLeft > 0; turnsLeft -= happened() ? 1 : 0) {
    a.transport.send(b.id, { kind: 'timeout-now', term: 1 });
    b.transport.send(a.id, { kind: 'timeout-now', term: 1 });
    await sleep(clock, 10);
  }
}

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

const reports = ({ noticed }: Node, description: RegExp): boolean => noticed.some((item) => description.test(item));

describe.skipIf(!openssl)('peers over TLS', () => {
  it.each(['alternative', 'common'] as const)(
    'accept each other if the %s names in their certificates are right',
    async (naming) => {
      const a = await start('a', tlsNetwork(proofOfA));
      const b = await start('b', tlsNetwork(authority.member('b', naming)));
      await talk(a, b, () => a.received.length > 0 && b.received.length > 0);
      expect([a.noticed, b.noticed]).toEqual([[], []]);
    },
  );

  it('reject a certificate of another authority, on either side', async () => {
    const a = await start('a', tlsNetwork(makeAuthority().member('a')));
    const b = await start('b', tlsNetwork(proofOfB));
    await talk(a, b, () => reports(a, /^closed its connection to b /) && reports(b, /^closed its connection to a /));
    expect([a.received, b.received]).toEqual([[], []]);
    expect([a.noticed.length, b.noticed.length], 'told once').toEqual([1, 1]);
  });

  it('reject a node with the certificate of another node', async () => {
    const a = await start('a', tlsNetwork(authority.member('x')));
    const b = await start('b', tlsNetwork(proofOfB));
    await talk(a, b, () => reports(a, /^was rejected by b /) && b.noticed.length === 2);
    expect([a.received, b.received]).toEqual([[], []]);
    expect(b.noticed.toSorted()).toEqual([
      `closed its connection to a at ${a.address}: the certificate was issued to x`,
      'rejected connection: a presented a certificate issued to x',
    ]);
  });

  it('reject a non-member, although its certificate is valid', async () => {
    const x = await start('x', tlsNetwork(authority.member('x')), directories(clock, 1, new Map()));
    const b = await start('b', tlsNetwork(proofOfB));
    b.transport.setPeers([{ id: 'a', address: '127.0.0.1:1' }], 5);
    x.transport.setPeers([b], 5);
    x.transport.send('b', { kind: 'timeout-now', term: 1 });
    while (!reports(x, /^was rejected by b /)) {
      await sleep(clock, 10);
    }
    expect(b.received).toEqual([]);
    expect(b.noticed).toMatchSnapshot();
  });

  it('do not communicate with a node without TLS', async () => {
    const a = await start('a', tcpNetwork());
    const b = await start('b', tlsNetwork(proofOfB));
    await talk(a, b, () => reports(a, /^rejected connection: malformed frame/));
    expect([a.received, b.received]).toEqual([[], []]);
  });

  it('do not communicate with a node without a certificate', async () => {
    const b = await start('b', tlsNetwork(proofOfB));
    const port = Number(b.address.split(':')[1]);
    const socket: TLSSocket = tlsConnect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    let received = 0;
    socket.on('data', (bytes) => {
      received += bytes.length;
    });
    const error = await new Promise<Error & { code?: string }>((resolve) => void socket.on('error', resolve));
    expect(error.code).toBe('ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED');
    expect(received).toBe(0);
    expect(b.noticed).toEqual([]);
  });

  it('speak TLS 1.3 and nothing older', async () => {
    const b = await start('b', tlsNetwork(proofOfB));
    const port = Number(b.address.split(':')[1]);
    const { certificate: cert, key, authority: ca } = proofOfA;
    const socket = tlsConnect({
      host: '127.0.0.1',
      port,
      cert,
      key,
      ca,
      rejectUnauthorized: false,
      maxVersion: 'TLSv1.2',
    });
    const error = await new Promise<Error & { code?: string }>((resolve) => void socket.on('error', resolve));
    expect(error.code).toBe('ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION');
  });

  it('close connections without a certificate, with one notice for each direction', {
    tags: 'slow',
    timeout: 120_000,
  }, async () => {
    const b = await start('b', tlsNetwork(proofOfB));
    const port = Number(b.address.split(':')[1]);
    let open = 0;
    const sockets = Array.from({ length: 2 * maxPendingHandshakes }, () => {
      const socket = connect({ host: '127.0.0.1', port });
      socket.on('connect', () => void open++);
      socket.on('error', () => {});
      socket.on('close', () => void open--);
      return socket;
    });
    let opened = 0;
    for (const socket of sockets) {
      socket.on('connect', () => void opened++);
    }
    while (opened < sockets.length || open > maxPendingHandshakes) {
      await sleep(clock, 10);
    }
    while (open > 0) {
      await sleep(clock, 10);
    }
    expect(b.noticed).toEqual([
      `closed a connection from 127.0.0.1: more than ${maxPendingHandshakes} handshakes are pending`,
      'rejected connection: handshake timed out',
    ]);
    for (const socket of sockets) {
      socket.destroy();
    }
    const a = await start('a', tlsNetwork(proofOfA));
    await talk(a, b, () => b.received.length > 0);
  });
});

describe.skipIf(!openssl)('the certificates', () => {
  it.each([
    ['no PEM', () => ({ certificate: 'none' })],
    ['the key of another', () => ({ key: proofOfB.key })],
    ['no authority', () => ({ authority: 'none' })],
  ])('are rejected at once where there is %s', (_message, wrong) => {
    const options = { ...proofOfA, ...wrong() };
    expect(() => tlsNetwork(options)).toThrow(expect.objectContaining({ code: 'bad-certificate' }));
  });
});
