import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ByteWriter } from '../../src/base/bytes.ts';
import type { Connection } from '../../src/base/ports/network.ts';
import { checksum } from '../../src/raft/checksum.ts';
import { Raft, type RaftConfig } from '../../src/raft/index.ts';
import { encodeFrame, type Frame, FrameReader, newestVersion, oldestVersion } from '../../src/raft/transport/frames.ts';
import { maxFrameBytes } from '../../src/raft/transport/limits.ts';
import { type MemoryWorld, memoryWorld } from '../../src/simulator/world/world.ts';
import { forward, hello, numbersOf, pass, port, range, start } from './peers.ts';
import { bytes, configs, newDirectory, node, recorder } from './rafts.ts';
import { versionBefore } from './version-before.ts';

const names = ['n1', 'n2', 'n3'];
const peers = Object.fromEntries(names.map((id) => [id, `${id}:${port}`]));

/** A cluster whose nodes can be started again with the program of this version, or with that of the version before. */
class Upgrade {
  readonly world = memoryWorld(7, { network: { splitOneIn: 0 } });
  readonly notices: string[] = [];
  readonly #running = new Map<string, { readonly raft: Raft; readonly texts: string[] }>();
  readonly acknowledged: string[] = [];

  async start(self: string, program: 'before' | 'now'): Promise<void> {
    const ports = this.world.host(self).start();
    const network = program === 'now' ? ports.network : versionBefore(ports.network);
    const { texts, machine: stateMachine } = recorder();
    const onNotice = (what: string) => void this.notices.push(`${self} ${what}`);
    const raft = new Raft({ peers, self, path: 'data', stateMachine, onNotice }, { ...ports, network });
    this.#running.set(self, { raft, texts });
    await raft.start();
  }

  async change(self: string, program: 'before' | 'now'): Promise<void> {
    await this.of(self).raft.stop();
    this.world.host(self).crash();
    await this.start(self, program);
    await this.of(self).raft.read();
  }

  of(self: string) {
    const node = this.#running.get(self);
    return node ?? expect.unreachable(`${self} runs`);
  }

  /** Each node broadcasts a message, and all have all messages afterwards. */
  async works(): Promise<void> {
    for (const self of names) {
      // It is sent in fragments, unless one of the two nodes is of the version before.
      const text = `${self} ${this.acknowledged.length}`.padEnd(20_000);
      await this.of(self).raft.broadcast(bytes(text));
      this.acknowledged.push(text);
    }
    for (const self of names) {
      await this.of(self).raft.read();
      expect(this.of(self).texts).toEqual(this.acknowledged);
    }
  }
}

describe('an upgrade from the version of the protocol before', () => {
  it('goes one node after the other, and back until all are upgraded, and loses nothing', async () => {
    const upgrade = new Upgrade();
    const steps = [
      ['n1', 'now'],
      ['n2', 'now'],
      ['n1', 'before'],
      ['n2', 'before'],
      ['n3', 'now'],
      ['n1', 'now'],
      ['n2', 'now'],
    ] as const;
    await upgrade.world.clock.drive(
      (async () => {
        await Promise.all(names.map((self) => upgrade.start(self, 'before')));
        await upgrade.works();
        for (const [self, program] of steps) {
          await upgrade.change(self, program);
          await upgrade.works();
        }
      })(),
    );
    expect(upgrade.notices).toEqual([]);
  });
});

/** The answer of node b to a greeting that is written by the test and not by a node. */
async function answers(
  world: MemoryWorld,
  from: string,
  greeting: Uint8Array,
  version = newestVersion,
): Promise<(Frame | { readonly kind: 'closed' })[]> {
  const { network } = world.host(from).start();
  const heard: (Frame | { readonly kind: 'closed' })[] = [];
  const reader = new FrameReader(maxFrameBytes);
  reader.version = version;
  const connection = network.connect(
    { host: 'b', port },
    {
      opened: () => connection.write(greeting),
      received: (piece) => {
        reader.push(piece);
        for (let one = reader.next(); one !== null; one = reader.next()) heard.push(one);
      },
      closed: () => void heard.push({ kind: 'closed' }),
    },
  );
  await pass(world, 100);
  return heard;
}

/** Frames as the program of version 2 wrote them. */
const recorded: readonly (readonly [hex: string, frame: Frame])[] = [
  [
    '5200000033712a8000020000000400000072616674020000006e31020000006e3203000000000000000d00000031302e302e302e313a373030300900000000000000cb04fb711f01000001caf3c8f4e500000000000000000000',
    {
      ...{ kind: 'hello', version: 2, clusterId: 'raft', from: 'n1', to: 'n2', boot: 3, address: '10.0.0.1:7000' },
      ...{ configurationIndex: 9, directoryId: 1_234_567_890_123, toDirectoryId: 987_654_321_098, clientAddress: null },
      ...{ startIds: [], toStart: null, logId: null },
    },
  ],
  [
    '1b00000064e7ebaa03cb04fb711f01000001000000020000006e32caf3c8f4e5000000',
    {
      kind: 'pong',
      sequence: 0,
      fragments: null,
      directoryId: 1_234_567_890_123,
      ofOthers: new Map([['n2', 987_654_321_098]]),
    },
  ],
  ['01000000a18e0c3c02', { kind: 'ping', sequence: 0 }],
  ['0f000000b59cbc2004090000006e6f206d656d62657201', { kind: 'refused', reason: 'no member', isRemoved: true }],
  [
    '7d000000a8d9405c0105000000000000000402000000000000000100000000000000010000000000000001000000000000000400000000000000040000000002000000000000000102000000000000000200000001020002020000000000000001000000020000006e310d00000031302e302e302e313a3730303000030200000000000000',
    {
      kind: 'message',
      number: 5,
      message: {
        ...{ kind: 'append-entries', term: 2, prevLogIndex: 1, prevLogTerm: 1, leaderCommit: 1, round: 4 },
        entries: [
          { kind: 'noop', term: 2 },
          { kind: 'message', term: 2, payload: Uint8Array.of(1, 2), stamp: null },
          {
            kind: 'configuration',
            term: 2,
            configuration: [{ id: 'n1', address: '10.0.0.1:7000', standing: 'voter' }],
          },
          { kind: 'session', term: 2 },
        ],
      },
    },
  ],
];

describe('the version of a connection', () => {
  it.each(recorded)('is understood as its program wrote it: %s', (hex, frame) => {
    const reader = new FrameReader(maxFrameBytes);
    reader.version = 2;
    reader.push(Uint8Array.from(Buffer.from(hex, 'hex')));
    expect(reader.next()).toEqual(frame);
    expect(Buffer.from(encodeFrame(frame, 2)).toString('hex')).toBe(hex);
  });

  it('is that of the greeting', async () => {
    const world = memoryWorld(1);
    start(world, 'b', ['a']);
    const [first, second] = await answers(world, 'one', encodeFrame(hello));
    expect([first, second?.kind]).toEqual([{ kind: 'understands', newest: newestVersion }, 'pong']);
    const [, pong] = await answers(world, 'another', encodeFrame({ ...hello, version: oldestVersion }), oldestVersion);
    expect(pong?.kind).toBe('pong');
  });

  it('is told to a later program, which is no reason for a notice', async () => {
    const world = memoryWorld(1);
    const b = start(world, 'b', ['a']);
    const body = new ByteWriter()
      .u8(0)
      .u32(newestVersion + 1)
      .text('whatever a later program says')
      .finish();
    const greeting = new ByteWriter().u32(body.length).u32(checksum(body)).raw(body).finish();
    expect(await answers(world, 'one', greeting)).toEqual([
      { kind: 'understands', newest: newestVersion },
      { kind: 'closed' },
    ]);
    expect(b.noticed).toEqual([]);
  });

  it('changes with the waiting messages', async () => {
    const world = memoryWorld(1, { network: { splitOneIn: 0 } });
    const a = start(world, 'a', ['b']);
    await pass(world, 100);
    for (const number of range(1, 50)) a.transport.send('b', forward(number));
    const b = start(world, 'b', ['a'], 1, 'b', versionBefore);
    await pass(world, 2000);
    expect(numbersOf(b)).toEqual(range(1, 50));
  });

  it('stays the newest if a greeting was cut off, as by a proxy whose node is still down', async () => {
    const world = memoryWorld(1, { network: { splitOneIn: 0 } });
    const { network } = world.host('b').start();
    const pong = encodeFrame({ kind: 'pong', sequence: 0, fragments: null, directoryId: 1, ofOthers: new Map() });
    const versions: number[] = [];
    const accept = (connection: Connection) => {
      const reader = new FrameReader(maxFrameBytes);
      const received = (piece: Uint8Array): void => {
        reader.push(piece);
        for (let frame = reader.next(); frame !== null; frame = reader.next()) {
          if (frame.kind === 'hello') versions.push(frame.version);
          if (versions.length === 1) connection.close();
          else connection.write(pong);
        }
      };
      connection.observe({ opened: () => {}, received, closed: () => {} });
    };
    network.listen({ host: 'b', port }, accept, () => {});
    start(world, 'a', ['b']);
    await pass(world, 2000);
    expect(versions.length).toBeGreaterThan(1);
    expect(versions).not.toContain(oldestVersion);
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
      `does not speak to b at b:7000, whose program is too old: upgrade it first to one that understands version ${oldestVersion}`,
    ]);
  });
});

/** The files of n1 as the program of version 1 left them after its first start, and `boot` after its second one. */
const directoryBefore = {
  boot: 'UkFGVEJPT1QBAAAAmdWTUsLRI8oCAAAAbjEEAAAAcmFmdAEAAAAAAAAAAgAAAAIAAABuMQ8AAAAxMjcuMC4wLjE6MjMxNzEAAgAAAG4yDwAAADEyNy4wLjAuMToyMzE3MgBIY/0Np9EbAAEAAAACAAAAbjI/Tt6+VDwdAA==',
  'log-00000001.wal':
    'UkFGVENMT0cBAAAAyCKRiAEAAAAAAAAA99+IqQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAArR4GSyY9HCgEAAAAwAAMBAgAAAAAAAAAAAAAAAAAAAAAAAAAAAQAAAAAAAAACAAAAbjEAAAAAAAAAAAAAAAAAN42H4/GCKIECAAAAJQADAQABAAAAAAAAAAIAAABuMQAAAAAAAAAAAAEAAAAAAQAAAAAAAABrg72ZIny8HgMAAAAtAAMBAAEAAAAAAAAAAgAAAG4xAAAAAAAAAAAAAQAAAAEBAAAAAAAAAAMAAABvbmUAawF8NsncvHAEAAAALQADAQABAAAAAAAAAAIAAABuMQAAAAAAAAAAAAEAAAABAQAAAAAAAAADAAAAdHdvAA==',
};
const nextBoot =
  'UkFGVEJPT1QBAAAAmdWTUgKOWzQCAAAAbjEEAAAAcmFmdAIAAAAAAAAAAgAAAAIAAABuMQ8AAAAxMjcuMC4wLjE6MjMxNzEAAgAAAG4yDwAAADEyNy4wLjAuMToyMzE3MgBIY/0Np9EbAAEAAAACAAAAbjI/Tt6+VDwdAA==';

it('a directory of the version before is read, and that version can go on with it', async () => {
  const path = newDirectory();
  for (const [name, text] of Object.entries(directoryBefore)) writeFileSync(join(path, name), text, 'base64');
  const [config] = await configs(2);
  const raft = node({ ...(config as RaftConfig), path });
  await raft.start();
  expect(raft.status()).toMatchObject({ boot: 2, lastIndex: 3 });
  expect(readFileSync(join(path, 'boot'), 'base64')).toBe(nextBoot);
});
