import { connect, createServer, type Socket as NodeSocket } from 'node:net';
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ChaosError } from '../../../src/base/errors.ts';
import type { Address } from '../../../src/base/ports/network.ts';
import type { Socket, SocketEvents } from '../../../src/base/ports/sockets.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { type MemoryWorldOptions, memoryWorld } from '../../../src/simulator/world/world.ts';
import { needsLinux } from '../../support/needs.ts';
import { scaled, testSeed } from '../../support/scale.ts';

// A failing run prints its seed and the shrunk script. Set `RAFT_CHAOS_TEST_SEED` to reproduce it.
const seed = testSeed();
const MS = 1e6;
const KIB = 1024;
const steady: MemoryWorldOptions = { network: { latency: { kind: 'constant', ns: 100_000 } } };

/** Each stream repeats after 251 bytes, so that an offset error by a power of two is detected. */
const stream = Buffer.from(Uint8Array.from({ length: 251 + 300_000 }, (_, i) => i % 251));
const streamFrom = (start: number, byteCount: number): Uint8Array =>
  stream.subarray(start % 251, (start % 251) + byteCount);

/** One end of a connection, which records its events and verifies each byte. */
class End implements SocketEvents {
  readonly log: string[] = [];
  socket!: Socket;
  writtenBytes = 0;
  readBytes = 0;
  drains = 0;

  write(byteCount: number): void {
    this.socket.write(streamFrom(this.writtenBytes, byteCount));
    this.writtenBytes += byteCount;
  }

  opened(): void {
    this.log.push('opened');
  }
  received(bytes: Uint8Array): void {
    if (Buffer.compare(bytes, streamFrom(this.readBytes, bytes.length)) !== 0) {
      throw new Error(`wrong bytes after the first ${this.readBytes}`);
    }
    this.readBytes += bytes.length;
    if (this.log.at(-1) !== 'received') {
      this.log.push('received');
    }
  }
  ended(): void {
    this.log.push('ended');
  }
  drained(): void {
    expect(this.socket.bufferedBytes).toBe(0);
    this.drains += 1;
  }
  failed({ code }: ChaosError): void {
    this.log.push(code);
  }
}

/** Two hosts, a and b. */
function hosts(options: MemoryWorldOptions = steady, worldSeed = 1) {
  const world = memoryWorld(worldSeed, options);
  const a = world.host('a').start().sockets;
  const b = world.host('b').start().sockets;
  const runFor = (ms: number): Promise<void> => world.clock.run(world.clock.nowNs() + ms * MS);
  const connect = (from = a, address: Address = { host: 'b', port: 80 }): End => {
    const end = new End();
    end.socket = from.connect(address, end);
    return end;
  };
  const accepted: End[] = [];
  const accept = (socket: Socket): void => {
    const end = new End();
    end.socket = socket;
    socket.observe(end);
    accepted.push(end);
  };
  const pair = async (): Promise<readonly [End, End]> => {
    b.listen(80, accept);
    const client = connect();
    await runFor(10);
    const server = accepted.at(-1);
    if (server === undefined) {
      throw new Error('b accepts the connection');
    }
    client.log.length = 0;
    return [client, server];
  };
  return { world, a, b, runFor, connect, accept, accepted, pair };
}

type Action = { readonly kind: 'write'; readonly byteCount: number } | { readonly kind: (typeof calls)[number] };
const calls = ['end', 'pause', 'resume', 'close', 'reset'] as const;
const byteCounts = fc.oneof(fc.integer({ min: 1, max: 5000 }), fc.constant(200 * KIB));
const actions: fc.Arbitrary<Action> = fc.oneof(
  { weight: 2, arbitrary: byteCounts.map((byteCount) => ({ kind: 'write' as const, byteCount })) },
  { weight: 3, arbitrary: fc.constantFrom(...calls).map((kind) => ({ kind })) },
);

/**
 * The events that a program at one end should see if each action has its full effect before the
 * next one.
 */
class Expected {
  readonly log: string[] = [];
  peer!: Expected;
  /** The bytes that the peer has sent to this end. */
  incomingBytes = 0;
  readBytes = 0;
  hasEnded = false;
  isClosed = false;
  reading: 'on' | 'paused' | 'over' = 'on';
  /** The error of the next write. A read gets it too, unless the peer has already half-closed. */
  error: string | null = null;

  /** `waitingBytes` is the part of what this end has written that waits for the peer to read. */
  act(action: Action, waitingBytes: number): void {
    const { peer } = this;
    switch (action.kind) {
      case 'write':
        if (this.error === null && peer.isClosed) {
          this.error = 'EPIPE';
        } else if (this.error !== null) {
          this.fail();
        } else {
          peer.incomingBytes += action.byteCount;
        }
        break;
      case 'end':
        this.hasEnded = true;
        break;
      case 'pause':
        if (this.reading === 'on') {
          this.reading = 'paused';
        }
        break;
      case 'resume':
        if (this.reading === 'paused') {
          this.reading = 'on';
        }
        break;
      default: {
        this.isClosed = true;
        if (this.error !== null) {
          break;
        }
        const hasSentEnd = this.hasEnded && waitingBytes === 0;
        peer.incomingBytes -= waitingBytes;
        if (action.kind === 'close' && this.incomingBytes === this.readBytes) {
          this.hasEnded = true;
        } else {
          this.hasEnded = hasSentEnd;
          if (!peer.isClosed) {
            peer.error = hasSentEnd ? 'EPIPE' : 'ECONNRESET';
          }
        }
      }
    }
  }

  /** Processes pending events. `isBlocked` is whether this end is waiting to write. */
  look(isBlocked: boolean): void {
    if (this.isClosed) {
      return;
    }
    if (this.reading === 'on') {
      if (this.incomingBytes > this.readBytes && this.log.at(-1) !== 'received') {
        this.log.push('received');
      }
      this.readBytes = this.incomingBytes;
      if (this.peer.hasEnded) {
        this.reading = 'over';
        this.log.push('ended');
      } else if (this.error !== null) {
        this.fail();
      }
    }
    if (this.error !== null && isBlocked) {
      this.fail();
    }
  }

  private fail(): void {
    if (!this.isClosed) {
      this.log.push(this.error!);
    }
    this.isClosed = true;
  }
}

describe('a socket', () => {
  it('behaves like a simple model of TCP', async () => {
    const script = fc.array(fc.record({ at: fc.constantFrom(0, 1), action: actions }), { maxLength: 25 });
    const property = fc.property(script, fc.integer({ min: 1, max: 1000 }), async (steps, worldSeed) => {
      const { pair, runFor } = hosts(steady, worldSeed);
      const ends = await pair();
      const expected = [new Expected(), new Expected()] as const;
      [expected[0].peer, expected[1].peer] = [expected[1], expected[0]];
      for (const { at, action } of steps) {
        const [end, model] = at === 0 ? [ends[0], expected[0]] : [ends[1], expected[1]];
        if (model.isClosed || (model.hasEnded && (action.kind === 'write' || action.kind === 'end'))) {
          continue;
        }
        const blocked = ends.map(({ socket }) => socket.bufferedBytes > 0);
        model.act(action, end.socket.bufferedBytes);
        if (action.kind === 'write') {
          end.write(action.byteCount);
        } else if (action.kind === 'reset') {
          end.socket.close('reset');
        } else {
          end.socket[action.kind]();
        }
        if (action.kind === 'write' && action.byteCount > 128 * KIB) {
          blocked[at] = true;
        }
        await runFor(10);
        for (const i of [0, 1, 0] as const) {
          expected[i].look(blocked[i] === true);
        }
        for (const i of [0, 1] as const) {
          expect(ends[i].log).toEqual(expected[i].log);
          expect(ends[i].readBytes).toBe(expected[i].readBytes);
          if (expected[i].isClosed || expected[i].error !== null) {
            continue;
          }
          const heldBytes = expected[i].peer.incomingBytes - expected[i].peer.readBytes;
          const { bufferedBytes } = ends[i].socket;
          expect(bufferedBytes).toBeGreaterThanOrEqual(heldBytes - 128 * KIB);
          if (heldBytes <= 64 * KIB) {
            expect(bufferedBytes).toBe(0);
          }
        }
      }
    });
    await fc.assert(property, { seed, numRuns: scaled(100) });
  });

  it.each(Array.from({ length: scaled(3) }, (_, i) => seed + i))(
    'delivers every byte in order under link and host faults, with seed %i',
    async (worldSeed) => {
      const { world, pair, runFor } = hosts({}, worldSeed);
      const ends = await pair();
      const random = seededRandom(worldSeed);
      const degradations = [
        { lossRatio: 0.3 },
        { duplicateRatio: 0.5, reorderRatio: 0.5 },
        { delay: { kind: 'uniform', minNs: 0, maxNs: 50 * MS }, bandwidthBytesPerS: 1_000_000 },
      ] as const;
      const undo: (() => void)[] = [];
      for (let step = 0; step < 300; step++) {
        const end = random.pick(ends);
        const [from, to] = random.pick([['a', 'b'] as const, ['b', 'a'] as const]);
        switch (random.integer(0, 6)) {
          case 0:
            end.socket.pause();
            undo.push(() => end.socket.resume());
            break;
          case 1:
            world.network.cut(from, to);
            undo.push(() => world.network.heal(from, to));
            break;
          case 2:
            world.network.degrade(`${step}`, from, to, random.pick(degradations));
            undo.push(() => world.network.restore(`${step}`, from, to));
            break;
          case 3:
            world.host(from).pause();
            undo.push(() => world.host(from).resume());
            break;
          default:
            end.write(random.integer(1, random.pick([100, 10_000, 300_000])));
        }
        while (undo.length > 4) {
          undo.shift()?.();
        }
        await runFor(random.integer(0, random.pick([1, 30, 1000])));
      }
      for (const restore of undo) {
        restore();
      }
      for (const { socket } of ends) {
        socket.end();
      }
      await runFor(3_600_000);
      expect(ends.map(({ log }) => log)).toEqual([
        ['received', 'ended'],
        ['received', 'ended'],
      ]);
      expect(ends.map(({ readBytes }) => readBytes)).toEqual(ends.map(({ writtenBytes }) => writtenBytes).reverse());
      expect(ends.map(({ socket }) => socket.bufferedBytes)).toEqual([0, 0]);
    },
  );

  it('applies backpressure while the peer does not read', async () => {
    const { pair, runFor } = hosts();
    const [client, server] = await pair();
    server.socket.pause();
    client.write(128 * KIB);
    expect(client.socket.bufferedBytes).toBe(0);
    client.write(100);
    await runFor(1000);
    expect([client.socket.bufferedBytes, client.drains]).toEqual([100, 0]);
    server.socket.resume();
    await runFor(1);
    expect([client.socket.bufferedBytes, client.drains, server.readBytes]).toEqual([0, 1, 128 * KIB + 100]);
  });

  it('closes when its process exits, with a reset if data was unread', async () => {
    const { world, pair, runFor, connect, accepted } = hosts();
    const [idle] = await pair();
    const unread = connect();
    await runFor(10);
    accepted[1]?.socket.pause();
    unread.write(1);
    await runFor(10);
    world.host('b').crash();
    await runFor(10);
    expect([idle.log, unread.log]).toEqual([['ended'], ['opened', 'ECONNRESET']]);
  });

  it('notices a power loss only when it writes to the rebooted host', async () => {
    const { world, pair, runFor } = hosts();
    const [client] = await pair();
    world.host('b').powerLoss();
    client.write(1);
    await runFor(10_000);
    expect(client.log).toEqual([]);
    world.host('b').start();
    await runFor(20_000);
    expect(client.log).toEqual(['ECONNRESET']);
  });

  it('notices with keepalive that a rebooted host has forgotten the connection', async () => {
    const { world, pair, runFor } = hosts();
    const [client] = await pair();
    const [without] = await pair();
    for (const end of [client, without]) {
      end.socket.setKeepAlive(2000);
    }
    without.socket.setKeepAlive(null);
    await runFor(60_000);
    world.host('b').powerLoss();
    await runFor(5000);
    expect(client.log).toEqual([]);
    world.host('b').start();
    await runFor(1000);
    expect([client.log, without.log]).toEqual([['ECONNRESET'], []]);
  });

  it('times out after ten unanswered keepalive probes in a row', async () => {
    const { world, pair, runFor } = hosts();
    const [client, server] = await pair();
    client.socket.setKeepAlive(2000);
    world.network.cut('b', 'a');
    await runFor(10_500);
    world.network.heal('b', 'a');
    await runFor(500);
    world.network.cut('b', 'a');
    await runFor(11_999);
    expect(client.log).toEqual([]);
    await runFor(2);
    expect([client.log, server.log]).toEqual([['ETIMEDOUT'], ['ECONNRESET']]);
  });

  it('sends no keepalive probe soon after an acknowledgement', async () => {
    const { world, pair, runFor } = hosts();
    const [client] = await pair();
    client.socket.setKeepAlive(30_000);
    await runFor(28_000);
    client.write(1);
    await runFor(1000);
    world.network.cut('a', 'b');
    await runFor(30_000);
    expect(client.log).toEqual([]);
  });

  it('reaches its own host immediately despite address changes and partitions', async () => {
    const { world, a, runFor, connect, accept, accepted } = hosts();
    world.network.setAddress('a', 'x');
    for (const to of ['a', 'b']) {
      world.network.cut('a', to);
    }
    a.listen(80, accept);
    const client = connect(a, { host: 'a', port: 80 });
    client.write(5);
    await runFor(0.1);
    expect([client.log, accepted[0]?.readBytes]).toEqual([['opened'], 5]);
  });

  it('gets an ephemeral port; a listener gets the requested port or a free one', async () => {
    const { a, b, runFor, connect, accept, accepted } = hosts();
    expect(b.listen(80, accept)).toMatchObject({ ok: true, value: { port: 80 } });
    expect(b.listen(80, accept)).toMatchObject({ ok: false, error: { code: 'EADDRINUSE' } });
    const free = b.listen(0, accept);
    const port = free.ok ? free.value.port : 0;
    const clients = [connect(), connect(), connect(a, { host: 'b', port })];
    await runFor(10);
    expect(clients.map(({ socket }) => socket.local.port)).toEqual([32_768, 32_769, 32_770]);
    expect(accepted.map(({ socket }) => socket.remote)).toEqual(clients.map(({ socket }) => socket.local));
    expect(accepted.map(({ socket }) => socket.local)).toEqual(clients.map(({ socket }) => socket.remote));
    const lost = [connect(a, { host: 'b', port: 81 }), connect(a, { host: 'nowhere', port: 80 })];
    await runFor(10);
    expect(lost.map(({ log }) => log)).toEqual([['ECONNREFUSED'], ['ENOTFOUND']]);
  });
});

/**
 * A connection between two programs whose server starts out paused. The logs record the events at
 * each end.
 */
interface SocketPair {
  readonly client: Program;
  readonly server: Program;
  /** Waits until all actions have taken effect. */
  settle(): Promise<void>;
  stopListening(): void;
  connect(): Program;
}

interface Program {
  readonly log: readonly string[];
  write(): void;
  end(): void;
  resume(): void;
  close(): void;
  reset(): void;
}

async function simulated(): Promise<SocketPair> {
  const { b, accept, accepted, connect, runFor } = hosts();
  const listener = b.listen(80, (socket) => {
    accept(socket);
    socket.pause();
  });
  const program = (end: End): Program => ({
    log: end.log,
    write: () => end.write(1),
    end: () => end.socket.end(),
    resume: () => end.socket.resume(),
    close: () => end.socket.close(),
    reset: () => end.socket.close('reset'),
  });
  const client = program(connect());
  await runFor(10);
  return {
    client,
    server: program(accepted[0]!),
    settle: () => runFor(10),
    stopListening: () => listener.ok && listener.value.close(),
    connect: () => program(connect()),
  };
}

async function real(): Promise<SocketPair> {
  const program = (socket: NodeSocket): Program => {
    const log: string[] = [];
    socket.on('connect', () => log.push('opened'));
    socket.on('data', () => log.push('received'));
    socket.on('end', () => log.push('ended'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => log.push(`${code}`));
    return {
      log,
      write: () => void socket.write('x'),
      end: () => void socket.end(),
      resume: () => void socket.resume(),
      close: () => void socket.destroy(),
      reset: () => void socket.resetAndDestroy(),
    };
  };
  const listener = createServer({ allowHalfOpen: true, pauseOnConnect: true });
  await new Promise<void>((resolve) => void listener.listen(0, '127.0.0.1', resolve));
  const { port } = listener.address() as { port: number };
  const connectOnce = (): Program => program(connect({ port, host: '127.0.0.1', allowHalfOpen: true }));
  const accepted = new Promise<NodeSocket>((resolve) => void listener.once('connection', resolve));
  const client = connectOnce();
  const server = program(await accepted);
  const settle = async (): Promise<void> => {
    await sleep(5);
    // The kernel acts immediately, and Node polls for the result in each event loop turn.
    for (let i = 0; i < 10; i++) {
      await turn();
    }
  };
  await settle();
  return { client, server, settle, stopListening: () => void listener.close(), connect: connectOnce };
}

type Step = (pair: SocketPair) => void;
const scenarios: Readonly<Record<string, readonly Step[]>> = {
  'one end goes on after the other has ended': [
    ({ client }) => client.write(),
    ({ client }) => client.end(),
    ({ server }) => server.resume(),
    ({ server }) => server.write(),
    ({ server }) => server.end(),
  ],
  'a close with unread bytes is a reset': [({ client }) => client.write(), ({ server }) => server.close()],
  'a close with unread bytes is a reset also after the end': [
    ({ client }) => client.write(),
    ({ client }) => client.end(),
    ({ server }) => server.close(),
  ],
  'the second write after a close fails': [
    ({ server }) => server.close(),
    ({ client }) => client.write(),
    ({ client }) => client.write(),
  ],
  'a reset is a reset': [({ server }) => server.reset()],
  'a program that does not read learns of a reset when it writes': [
    ({ client }) => client.reset(),
    ({ server }) => server.write(),
  ],
  'a closed listener leaves its connections': [
    ({ stopListening }) => stopListening(),
    ({ client }) => client.write(),
    ({ server }) => server.resume(),
    ({ server }) => server.write(),
    ({ client }) => client.end(),
    ({ server }) => server.end(),
  ],
};

describe.runIf(needsLinux("Linux's TCP"))('simulated sockets behave like real ones', () => {
  it.each(Object.entries(scenarios))('%s', { tags: 'integration' }, async (_, steps) => {
    const logs: (readonly string[])[][] = [];
    for (const connectPair of [simulated, real]) {
      const pair = await connectPair();
      for (const step of steps) {
        step(pair);
        await pair.settle();
      }
      pair.stopListening();
      const late = pair.connect();
      await pair.settle();
      logs.push([pair.client.log, pair.server.log, late.log]);
      for (const program of [pair.client, pair.server]) {
        program.close();
      }
    }
    expect(logs[0]).toEqual(logs[1]);
  });
});

it('drops a response and resets the connection after the server has read the request', async () => {
  const { world, runFor, pair } = hosts();
  const [client, server] = await pair();
  world.network.degrade('answers', 'b', 'a', { resetRatios: { 'drop-responses': 1 } });
  world.network.degrade('answers', 'a', 'b', { resetRatios: { 'drop-responses': 1 } });
  client.write(5);
  await runFor(10);
  expect([server.readBytes, client.log]).toEqual([5, []]);
  server.write(7);
  await runFor(10);
  expect([client.readBytes, client.log, server.log]).toEqual([0, ['ECONNRESET'], ['received', 'ECONNRESET']]);
  expect(world.network.traffic('b', 'a')).toMatchObject({ 'drop-responses': 1 });
  expect(world.network.traffic('a', 'b')).toMatchObject({ 'drop-responses': 0 });
});

it('delivers part or all of a response, and then RST and FIN in turn', async () => {
  const { world, runFor, pair } = hosts();
  const pairs: Awaited<ReturnType<typeof pair>>[] = [];
  for (let count = 0; count < 20; count++) {
    pairs.push(await pair());
  }
  world.network.degrade('cut', 'b', 'a', { resetRatios: { 'cut-responses': 1 } });
  for (const [, server] of pairs) {
    server.write(2);
  }
  await runFor(10);
  expect(new Set(pairs.map(([client]) => client.readBytes))).toEqual(new Set([1, 2]));
  const countOf = (log: string) => pairs.filter(([client]) => client.log.join() === log).length;
  expect([countOf('received,ECONNRESET'), countOf('received,ended')]).toEqual([10, 10]);
  expect(new Set(pairs.map(([, server]) => server.log.join()))).toEqual(new Set(['ECONNRESET']));
});

it('resets a connection only once both directions are silent, and only while the fault lasts', async () => {
  const { world, runFor, pair } = hosts();
  const [client, server] = await pair();
  world.network.degrade('idle', 'b', 'a', { resetRatios: { 'reset-idle': 1 } });
  for (const end of [client, client, client, client, server, server, server, server]) {
    end.write(1);
    await runFor(80);
  }
  expect(world.network.traffic('b', 'a')['reset-idle']).toBe(0);
  await runFor(200);
  expect([client.log.at(-1), server.log.at(-1)]).toEqual(['ECONNRESET', 'ECONNRESET']);
  world.network.restore('idle', 'b', 'a');
  await pair();
  await runFor(1000);
  expect(world.network.traffic('b', 'a')['reset-idle']).toBe(1);
});

it('resets new connections at each of their first three responses, and never later', async () => {
  const { world, runFor, pair } = hosts();
  world.network.degrade('handshakes', 'b', 'a', { resetRatios: { 'reset-handshakes': 0.3 } });
  const delivered = new Set<number>();
  for (let i = 0; i < 40; i++) {
    const [client, server] = await pair();
    for (let response = 0; response < 8; response++) {
      server.write(1);
    }
    await runFor(10);
    delivered.add(client.readBytes);
  }
  expect([...delivered].sort()).toEqual([0, 1, 2, 8]);
});
