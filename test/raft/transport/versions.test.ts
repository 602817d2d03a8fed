import { rmSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ByteWriter } from '../../../src/base/bytes.ts';
import type { Connection } from '../../../src/base/ports/network.ts';
import { checksum } from '../../../src/raft/checksum.ts';
import {
  encodeFrame,
  type Frame,
  FrameReader,
  type Protocol,
  protocolVersion,
  supportedProtocols,
} from '../../../src/raft/transport/frames.ts';
import { maxFrameBytes } from '../../../src/raft/transport/limits.ts';
import { type MemoryWorld, memoryWorld } from '../../../src/simulator/world/world.ts';
import { needsCommit } from '../../support/needs.ts';
import { buildPreviousRelease, previousRelease } from '../previous-release.ts';
import { forward, hello, numbersOf, type Peer, pass, port, start } from './peers.ts';

/** The response of node b to a hello that is written by the test and not by a node. */
async function replies(
  world: MemoryWorld,
  from: string,
  hello: Uint8Array,
): Promise<(Frame | { readonly kind: 'closed' })[]> {
  const { network } = world.host(from).start();
  const received: (Frame | { readonly kind: 'closed' })[] = [];
  const reader = new FrameReader(maxFrameBytes);
  const connection = network.connect(
    { host: 'b', port },
    {
      opened: () => connection.write(hello),
      received: (chunk) => {
        reader.push(chunk);
        for (let item = reader.next(); item !== null; item = reader.next()) {
          received.push(item);
        }
      },
      closed: () => void received.push({ kind: 'closed' }),
    },
  );
  await pass(world, 100);
  return received;
}

const oldestVersion = Math.min(...supportedProtocols.map(({ version }) => version));

describe('the version of a connection', () => {
  it('is that of the hello', async () => {
    const world = memoryWorld(1);
    start(world, 'b', ['a']);
    const [first, second] = await replies(world, 'one', encodeFrame(hello));
    expect([first, second?.kind]).toEqual([{ kind: 'understands', newest: protocolVersion }, 'pong']);
  });

  it('is refused if it is older', async () => {
    const world = memoryWorld(1);
    const b = start(world, 'b', ['a']);
    const older = oldestVersion - 1;
    expect(await replies(world, 'one', encodeFrame({ ...hello, version: older }))).toEqual([{ kind: 'closed' }]);
    expect(b.noticed).toEqual([expect.stringContaining(`protocol version ${older}`)]);
  });

  it('is announced to a newer peer, without a notice', async () => {
    const world = memoryWorld(1);
    const b = start(world, 'b', ['a']);
    const body = new ByteWriter()
      .u8(0)
      .u32(protocolVersion + 1)
      .text('whatever a later program says')
      .finish();
    const hello = new ByteWriter().u32(body.length).u32(checksum(body)).raw(body).finish();
    expect(await replies(world, 'one', hello)).toEqual([
      { kind: 'understands', newest: protocolVersion },
      { kind: 'closed' },
    ]);
    expect(b.noticed).toEqual([]);
  });

  it('is too old for a connection if neither program understands that of the other', async () => {
    const world = memoryWorld(1);
    const { network } = world.host('b').start();
    const accept = (connection: Connection) =>
      connection.observe({
        opened: () => {},
        received: () => connection.write(encodeFrame({ kind: 'understands', newest: oldestVersion - 1 })),
        closed: () => {},
      });
    network.listen({ host: 'b', port }, accept, () => {});
    const a = start(world, 'a', ['b']);
    await pass(world, 1000);
    expect(a.noticed).toEqual([
      `cannot connect to b at b:7000: its protocol version is too old. Upgrade it to a release that supports version ${protocolVersion}`,
    ]);
  });
});

/** A later release, whose hellos and messages no other version can read. */
function nextRelease() {
  const { codec } = supportedProtocols[0];
  const isChanged = ({ kind }: Frame) => kind === 'hello' || kind === 'message';
  const messagesRead: Frame[] = [];
  const next: Protocol = {
    version: protocolVersion + 1,
    codec: {
      minBytes: codec.minBytes,
      write: (writer, frame) => {
        codec.write(writer, frame);
        if (isChanged(frame)) {
          writer.u8(0);
        }
      },
      read: (reader) => {
        const frame = codec.read(reader);
        if (isChanged(frame)) {
          reader.u8();
        }
        if (frame.kind === 'message') {
          messagesRead.push(frame);
        }
        return frame;
      },
    },
  };
  return { next, release: { protocols: [next, ...supportedProtocols] as const }, messagesRead };
}

/** Sends a small, a fragmented and a revised message each way. */
async function expectExchange(world: MemoryWorld, a: Peer, b: Peer): Promise<void> {
  await pass(world, 1000);
  for (const [from, to] of [
    [a, 'b'],
    [b, 'a'],
  ] as const) {
    from.received.length = 0;
    from.transport.send(to, forward(1));
    from.transport.send(to, forward(2, 2_000_000));
    from.transport.send(to, forward(0), () => forward(3));
  }
  await pass(world, 1000);
  expect([numbersOf(a), numbersOf(b)]).toEqual([
    [1, 2, 3],
    [1, 2, 3],
  ]);
  expect([...a.noticed, ...b.noticed]).toEqual([]);
}

/** Upgrades the nodes a and b from `old` to the next release, one at a time. */
async function expectRollingUpgrade(old: Parameters<typeof start>[5]): Promise<void> {
  const world = memoryWorld(1);
  const { release, messagesRead } = nextRelease();
  const oldA = start(world, 'a', ['b'], 1, 'a', old);
  const oldB = start(world, 'b', ['a'], 1, 'b', old);
  await expectExchange(world, oldA, oldB);

  world.host('a').crash();
  const a = start(world, 'a', ['b'], 2, 'a', release);
  await expectExchange(world, a, oldB);
  expect(messagesRead).toHaveLength(0);

  world.host('b').crash();
  await expectExchange(world, a, start(world, 'b', ['a'], 2, 'b', release));
  expect(messagesRead).toHaveLength(6);
}

describe('a release with a new version', () => {
  it('speaks the old one with this release, and the new one once its peer is upgraded', () => expectRollingUpgrade({}));

  it('says which versions an older peer needs', async () => {
    const world = memoryWorld(1);
    const a = start(world, 'a', ['b'], 1, 'a', { protocols: [nextRelease().next] });
    const b = start(world, 'b', ['a']);
    await pass(world, 1000);
    expect(a.noticed).toContainEqual(expect.stringContaining(`supports version ${protocolVersion + 1}`));
    expect([a.transport.isConnected('b'), b.transport.isConnected('a')]).toEqual([false, false]);
  });

  it.skipIf(!needsCommit(previousRelease.commit))(
    'is accepted by the code of the previous release',
    { tags: 'integration' },
    async () => {
      const folder = await buildPreviousRelease('raft/transport/peer-transport', 'raft/transport/frames');
      onTestFinished(() => rmSync(folder, { recursive: true }));
      const frames = await import(`${folder}/dist/raft/transport/frames.js`);
      expect(frames.protocolVersion).toBe(previousRelease.protocolVersion);

      const { PeerTransport } = await import(`${folder}/dist/raft/transport/peer-transport.js`);
      await expectRollingUpgrade({ Transport: PeerTransport });
    },
  );
});
