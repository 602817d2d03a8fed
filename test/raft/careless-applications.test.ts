// @module-tag integration

// Uses of the API that once broke its guarantees, on real sockets and files.

import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { freeAddresses } from '../../examples/library/addresses.ts';
import { parseAddress } from '../../src/base/ports/network.ts';
import {
  type DeliveredMessage,
  type Raft,
  type RaftConfig,
  recoverCluster,
  type StateMachine,
} from '../../src/raft/index.ts';
import { bytes, configs, eventually, newDirectory, received, started, startedWithoutThird } from './rafts.ts';

type Three = [Raft, Raft, Raft];
const empty = new Uint8Array();
const compaction = { snapshotEvery: 5, keptEntries: 0 };
const kill = (raft: Raft) => raft.stop({ graceful: false });
const stamp = (session: number, sequence: number) => ({ session, sequence, acknowledged: sequence - 1 });

/** Its result is its live state, which later messages change. */
function counter(): StateMachine {
  const state = { count: 0 };
  return {
    apply: () => Object.assign(state, { count: state.count + 1 }),
    snapshot: () => new Uint8Array(Uint32Array.of(state.count).buffer),
    restore: async (snapshot) => Object.assign(state, { count: new Uint32Array((await snapshot.bytes()).buffer)[0] }),
  };
}

async function startOne(config: RaftConfig | undefined, more: Partial<RaftConfig> = {}): Promise<Raft> {
  const [raft] = await started([{ ...config!, stateMachine: counter(), ...more }]);
  return raft!;
}

async function compact(raft: Raft): Promise<void> {
  const { lastIndex } = raft.status();
  while (raft.status().snapshotIndex <= lastIndex) {
    await raft.broadcast(empty);
  }
}

it('every node and every reader gets a payload of its own', async () => {
  const seen: number[][] = [];
  const apply = ({ payload }: DeliveredMessage) => {
    seen.push([...new Uint8Array(payload.buffer)]);
    payload.fill(0);
  };
  const rafts = await started(await configs(3, () => ({ stateMachine: { ...counter(), apply } })));
  await rafts[0]!.broadcast(Uint8Array.of(1, 2));
  for (const raft of [...rafts, ...rafts]) {
    apply((await raft.deliveries().next()).value);
  }
  expect(seen).toEqual(Array(9).fill([1, 2]));
});

describe('a retry in a session', () => {
  it('gets the first result on another node, from a snapshot, and after a restart', async () => {
    const all = await configs(3, () => ({ stateMachine: counter(), compaction }));
    const [n1, n2] = (await startedWithoutThird(all)) as Three;
    const { id } = await n1.openSession();
    const take = (raft: Raft) => raft.apply(empty, { stamp: stamp(id, 1) });
    const first = { position: 1, result: { count: 1 } };
    expect(await take(n1)).toEqual(first);

    await compact(n1);
    await compact(n2);
    expect(await take(n2)).toEqual(first);
    expect(await take(await startOne(all[2]))).toEqual(first);
    await kill(n1);
    expect(await take(await startOne(all[0]))).toEqual(first);
  });

  it('has no definite error while an earlier attempt may be delivered', async () => {
    const all = await configs(2);
    const rafts = await started(all);
    await rafts[0]!.read();
    const index = rafts.findIndex((raft) => raft.status().role === 'leader');
    const leader = rafts[index]!;
    const session = await leader.openSession();
    const message = session.message(bytes('pay'));
    await kill(rafts[1 - index]!);
    await expect(message.broadcast({ timeoutMs: 100 })).rejects.toMatchObject({ definite: false });

    await eventually(() => leader.status().leader === null);
    const unknown = { code: 'no-leader', definite: false };
    await expect(message.broadcast({ timeoutMs: 100 })).rejects.toMatchObject(unknown);
    await expect(leader.broadcast(bytes('pay'), { timeoutMs: 100, stamp: stamp(session.id, 1) })).rejects.toMatchObject(
      unknown,
    );
    await expect(session.broadcast(bytes('other'), { timeoutMs: 100 })).rejects.toMatchObject({ definite: true });
    expect(await received(await startOne(all[1 - index]), 1)).toEqual(['pay']);
  });
});

it('the limits of sessions are settings, and changing them does not change the past', async () => {
  const [config] = await configs(1);
  const before = await startOne(config, { sessions: { maxSessions: 20_000, maxPendingMessages: 1 } });
  const { id } = await before.openSession();
  await Promise.all(Array.from({ length: 1000 }, () => before.openSession()));
  const send = (raft: Raft, sequence: number) =>
    raft.broadcast(empty, { stamp: { session: id, sequence, acknowledged: 0 } });
  expect([await send(before, 1), await send(before, 2)]).toEqual([1, 2]);
  await expect(send(before, 1)).rejects.toMatchObject({ code: 'already-acknowledged' });
  await kill(before);

  const after = await startOne(config, { sessions: { maxSessions: 1 } });
  expect(await send(after, 2)).toBe(2);
  await after.openSession();
  await expect(send(after, 3)).rejects.toMatchObject({ code: 'session-expired' });
  await expect(startOne(config, { sessions: { maxSessions: 1e6 } })).rejects.toMatchObject({ code: 'bad-config' });
});

it('session IDs and fencing tokens grow, however often a backup is restored', async () => {
  const tokenOf = (raft: Raft) =>
    new Promise<number>((resolve) => void raft.whileLeading(async ({ term }) => resolve(term)));
  let raft = await startOne((await configs(1))[0]);
  const early = stamp((await raft.openSession()).id, 1);
  const first = await raft.apply(empty, { stamp: early });
  const from = join(newDirectory(), 'backup');
  await raft.backup(from);

  for (let round = 0; round < 2; round++) {
    const sessions = await Promise.all(Array.from({ length: 500 }, () => raft.openSession()));
    const lastId = Math.max(...sessions.map(({ id }) => id));
    const token = await tokenOf(raft);
    await kill(raft);

    const [config] = (await configs(1)) as [RaftConfig & { peers: { n1: string } }];
    await recoverCluster({ from, path: config.path, self: 'n1', address: config.peers.n1 });
    raft = await startOne(config);
    expect(await tokenOf(raft)).toBeGreaterThan(token);
    expect((await raft.openSession()).id).toBeGreaterThan(lastId);
    await expect(raft.broadcast(empty, { stamp: stamp(lastId, 1) })).rejects.toMatchObject({ code: 'session-expired' });
    expect(await raft.apply(empty, { stamp: early })).toEqual(first);
  }
});

it('a read rejects if its function throws or rejects, and the node goes on', async () => {
  const raft = await startOne((await configs(1))[0]);
  await expect(raft.read(() => JSON.parse(''))).rejects.toThrow(SyntaxError);
  await expect(raft.read(async () => JSON.parse(''))).rejects.toThrow(SyntaxError);
  expect(await raft.read(() => null)).toBeNull();
});

/** A counter that restores in place. */
class Counter implements StateMachine {
  count = 0;
  restores = 0;
  applyMs = 0;

  apply(): void {
    this.count++;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, this.applyMs);
  }

  async *snapshot(): AsyncGenerator<Uint8Array> {
    yield new Uint8Array(this.count);
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.count = 0;
    this.restores++;
    await sleep(50);
    for await (const chunk of chunks) {
      this.count += chunk.length;
    }
  }
}

/** Forwards connections. Returns a function that cuts or heals the link. */
function proxy(address: string, target: string): (isCut: boolean) => void {
  const sockets: Socket[] = [];
  let isOpen = true;
  const server = createServer((from) => {
    if (!isOpen) {
      from.destroy();
      return;
    }
    const to = connect(parseAddress(target));
    sockets.push(
      from.on('error', () => to.destroy()),
      to.on('error', () => from.destroy()),
    );
    from.pipe(to).pipe(from);
  }).listen(parseAddress(address));
  onTestFinished(() => void server.close());

  return (isCut) => {
    isOpen = !isCut;
    for (const socket of sockets.splice(0)) {
      socket.destroy();
    }
  };
}

it('a read that waits behind a backlog does not see the restore that follows it', {
  tags: 'slow',
  timeout: 60_000,
}, async () => {
  const compaction = { snapshotEvery: 10, keptEntries: 0 };
  const params = { electionTimeoutMs: [3000, 4000] } as const;
  const all = await configs(3, () => ({ params, compaction, stateMachine: new Counter() }));
  const [listen = ''] = await freeAddresses(1);
  const setCut = proxy(Object.values(all[2]!.peers)[2]!, listen);
  const [n1] = (await startedWithoutThird(all)) as [Raft];
  await n1.read();
  const slow = Object.assign(new Counter(), { applyMs: 10 });
  const [n3] = (await started([{ ...all[2]!, listen, stateMachine: slow }])) as [Raft];
  await n3.read();
  const burst = (count: number) => Promise.all(Array.from({ length: count }, () => n1.broadcast(bytes('+'))));

  await burst(2000);
  const read = n3.read((position) => ({ position, count: slow.count }), { timeoutMs: 50_000 });
  // From its 7th to its 15th second, the read is not sent again.
  await sleep(7500);
  setCut(true);
  // This leader would keep its log for n3. The next one has to send a snapshot.
  await n1.transferLeadership(n1.status().leader === 'n1' ? 'n2' : 'n1');
  for (let round = 0; round < 10; round++) {
    await burst(10);
  }
  setCut(false);
  await eventually(() => n3.status().commitIndex > 2100);
  slow.applyMs = 0;

  const { position, count } = await read;
  expect(count).toBe(position);
  expect(count).toBeGreaterThanOrEqual(2000);
  expect(await n3.read(() => slow.restores)).toBeGreaterThan(0);
});
