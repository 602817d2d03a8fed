import { describe, expect, it } from 'vitest';
import { sleep, toPromise } from '../../src/base/ports/clock.ts';
import { realClock } from '../../src/base/real/clock.ts';
import { tcpNetwork } from '../../src/base/real/network.ts';
import { encodeFrame } from '../../src/raft/transport/frames.ts';
import { maxQueuedBytes } from '../../src/raft/transport/limits.ts';
import { PeerTransport } from '../../src/raft/transport/peer-transport.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { probe } from './peer-limits.fixtures.ts';
import { directories, forward, numbersOf, pass, start } from './peers.ts';

const MiB = 1024 * 1024;

describe('an inbound connection', () => {
  it('is accepted although others open idle connections', async () => {
    const world = memoryWorld(7);
    const b = start(world, 'b', ['a']);
    const visit = probe(world);
    let isOver = false;
    const flood = (): void => {
      for (let at = 0; at < 50 && !isOver; at++) {
        visit();
      }
      if (!isOver) {
        world.clock.schedule(1e6, flood);
      }
    };
    flood();
    await pass(world, 500);
    const a = start(world, 'a', ['b']);
    await pass(world, 500);
    a.transport.send('b', forward(1));
    await pass(world, 50);
    isOver = true;
    expect(numbersOf(b)).toEqual([1]);
  });
});

describe('a peer that never reads', () => {
  it('uses a bounded amount of memory, over TCP', async () => {
    const clock = realClock();
    const network = tcpNetwork();
    const server = await neverReading();
    const settings = { clusterId: 'cluster', id: 'a', boot: 1, listen: { host: '127.0.0.1', port: 0 }, address: 'a:1' };
    const transport = new PeerTransport(clock, network, settings, directories(clock));
    let sent = 0;
    let dropped = 0;
    const events = {
      onReceived: () => {},
      onSent: () => void sent++,
      onDropped: () => void dropped++,
      onNotice: () => {},
    };
    await toPromise<void>(clock, (done) => transport.start(events, done));
    transport.setPeers([{ id: 'b', address: `127.0.0.1:${server.port}` }], 0);
    const before = process.memoryUsage();
    // 160 MiB in all, in messages of which many make a chunk.
    for (let turn = 0; turn < 40; turn++) {
      for (let number = 0; number < 1024; number++) {
        transport.send('b', forward(number, 4096));
      }
      await sleep(clock, 1);
    }
    const after = process.memoryUsage();
    const kernelBytes = 8 * MiB;
    const connections = Math.max(1, server.connections());
    expect(sent * 4096).toBeLessThan((maxQueuedBytes + kernelBytes) * (1 + connections));
    expect(dropped).toBeGreaterThan(20_000);
    expect(after.arrayBuffers - before.arrayBuffers).toBeLessThan(12 * maxQueuedBytes);
    transport.stop();
    server.close();
  });
});

/** Answers the hello of whoever connects, and reads nothing after it. */
async function neverReading() {
  const { createServer } = await import('node:net');
  let connections = 0;
  const server = createServer((socket) => {
    connections += 1;
    socket.on('error', () => {});
    socket.once('data', () => {
      socket.pause();
      socket.write(
        encodeFrame({ kind: 'pong', sequence: 0, fragments: null, directoryId: 0, peerDirectoryIds: new Map() }),
      );
    });
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', () => resolve()));
  const address = server.address();
  if (address === null || typeof address === 'string') {
    throw new Error('a server on TCP has a port');
  }
  return { port: address.port, connections: () => connections, close: () => server.close() };
}
