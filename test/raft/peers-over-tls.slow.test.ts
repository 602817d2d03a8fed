import { connect } from 'node:net';
import { describe, expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import { tlsNetwork } from '../../src/base/real/tls-network.ts';
import { maxPendingHandshakes } from '../../src/raft/transport/limits.ts';
import { clock, openssl, proofOfA, proofOfB, setUp, start, talk } from './peers-over-tls.fixtures.ts';

setUp();

describe.skipIf(!openssl)('peers over TLS', () => {
  it('close connections without a certificate, with one notice for each direction', async () => {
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
  }, 120_000);
});
