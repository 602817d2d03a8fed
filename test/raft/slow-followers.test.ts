// @module-tag slow

// Followers that apply slowly or sit behind a slow link, on real sockets and files.

import { readdirSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { freeAddresses } from '../../examples/library/addresses.ts';
import type { Raft, SnapshotReader, StateMachine } from '../../src/raft/index.ts';
import { bytes, configs, eventually, node, started, startedWithoutThird } from './rafts.ts';

const params = { electionTimeoutMs: [1500, 3000] } as const;
const timeoutMs = 120_000;

function slowMachine(delayMs: () => number): StateMachine {
  const lock = new Int32Array(new SharedArrayBuffer(4));
  return { apply: () => Atomics.wait(lock, 0, 0, delayMs()), snapshot: () => bytes(''), restore: () => {} };
}

function largeMachine(snapshotBytes: number) {
  const restored: number[] = [];
  const restore = async (snapshot: SnapshotReader) => restored.push((await snapshot.bytes()).length);
  return { restored, apply: () => {}, snapshot: () => new Uint8Array(snapshotBytes), restore };
}

async function lead(raft: Raft): Promise<void> {
  while (raft.status().role !== 'leader') {
    await raft.transferLeadership(raft.status().self).catch(() => {});
  }
  await raft.broadcast(bytes('first'));
}

function broadcastMany(raft: Raft, count: number, messageBytes: number): Promise<number[]> {
  return Promise.all(
    Array.from({ length: count }, () => raft.broadcast(new Uint8Array(messageBytes), { timeoutMs: 60_000 })),
  );
}

function throttle(address: string, target: string, bytesPerMs: number): void {
  const portOf = (hostAndPort: string) => Number(hostAndPort.split(':')[1]);
  const server = createServer((from) => {
    const to = connect(portOf(target), '127.0.0.1');
    to.on('error', () => {}).on('close', () => from.destroy());
    from.on('error', () => {}).on('close', () => to.destroy());
    to.pipe(from);
    from.on('data', async (data) => {
      from.pause();
      await sleep(data.length / bytesPerMs);
      to.write(data);
      from.resume();
    });
  }).listen(portOf(address), '127.0.0.1');
  onTestFinished(() => void server.close());
}

it(
  'bounds the backlog of a follower that applies slowly, and reports its lag',
  async () => {
    const notices: string[] = [];
    let delayMs = 10;
    const [n1, , n3] = (await started(
      await configs(3, (index) => ({
        params,
        compaction: { snapshotEvery: 100, keptEntries: 10 },
        stateMachine: slowMachine(() => (index === 2 ? delayMs : 0)),
        onNotice: (_, { code }) => notices.push(code),
      })),
    )) as [Raft, Raft, Raft];
    await lead(n1);

    for (let round = 0; round < 12; round++) {
      await broadcastMany(n1, 100, 50_000);
      const { lastIndex, position } = n3.status();
      expect((lastIndex - position) * 50_000).toBeLessThan(30e6);
    }
    const { lag, unapplied } = n1.status().followers![1]!;
    expect(unapplied).toBeGreaterThan(100);
    expect(lag).toBeGreaterThan((n1.status().position - n3.status().position) / 2);
    expect(notices).toContain('slow-apply');

    await eventually(() => n3.metrics().snapshotsTotal > 0);
    expect(n3.metrics().unappliedMessages).toBeGreaterThan(0);
    delayMs = 0;
    await eventually(() => n3.status().position === 1201 && n1.status().followers![1]!.lag === 0);
  },
  timeoutMs,
);

it(
  'sends one snapshot and then the log over a slow link, under steady writes',
  async () => {
    const compaction = { snapshotEvery: 50, keptEntries: 5 };
    const [first, second, third] = await configs(3, () => ({ params, compaction, stateMachine: largeMachine(2e6) }));
    const [n1] = (await startedWithoutThird([first!, second!])) as [Raft];
    await lead(n1);
    await broadcastMany(n1, 50, 1);
    await eventually(() => n1.status().snapshotIndex > 0);

    const [listen] = (await freeAddresses(1)) as [string];
    throttle((third!.peers as Record<string, string>)['n3']!, listen, 300);
    const load = setInterval(() => broadcastMany(n1, 20, 100).catch(() => {}), 200);
    onTestFinished(() => clearInterval(load));
    const stateMachine = largeMachine(2e6);
    const n3 = node({ ...third!, listen, stateMachine });
    await n3.start();

    await eventually(() => n3.status().position >= n1.status().position);
    expect(stateMachine.restored).toEqual([2e6]);
    expect(n1.metrics().snapshotsTotal).toBeGreaterThan(3);
    await eventually(() => readdirSync(first!.path).filter((name) => name.endsWith('.snap')).length === 2);
  },
  timeoutMs,
);

it(
  'catches up after a restart in the middle of a snapshot, and after a restore that throws',
  async () => {
    const compaction = { snapshotEvery: 20, keptEntries: 0 };
    const [first, second, third] = await configs(3, () => ({ params, compaction, stateMachine: largeMachine(20e6) }));
    const [n1] = (await startedWithoutThird([first!, second!])) as [Raft];
    await lead(n1);
    await broadcastMany(n1, 100, 1);
    await eventually(() => n1.status().snapshotIndex > 0);

    const [interrupted] = await started([third!]);
    await eventually(() => (n1.status().followers![1]!.snapshot?.receivedBytes ?? 0) > 0);
    await interrupted!.stop({ graceful: false });

    const failures: string[] = [];
    const broken = { ...largeMachine(0), restore: () => expect.unreachable() };
    const [failing] = await started([
      { ...third!, stateMachine: broken, onFailure: ({ code }) => failures.push(code) },
    ]);
    await eventually(() => failures.length > 0);
    await failing!.stop({ graceful: false });

    const stateMachine = largeMachine(0);
    const [n3] = await started([{ ...third!, stateMachine }]);
    await eventually(() => n3!.status().position === 101);
    expect([failures, stateMachine.restored]).toEqual([['state-machine-failed'], [20e6]]);
  },
  timeoutMs,
);

it.each([true, false])(
  'is succeeded by a node that can serve (graceful: %s)',
  async (graceful) => {
    const all = await configs(3, (index) => ({ params, stateMachine: slowMachine(() => (index === 1 ? 10 : 0)) }));
    const [n1, n2, n3] = (await started(all)) as [Raft, Raft, Raft];
    await lead(n1);
    await broadcastMany(n1, 3000, 1);
    await eventually(() => n1.status().followers![0]!.unapplied > 2000 && n1.status().followers![1]!.lag === 0);

    await n1.stop({ graceful });
    await eventually(() => [n2, n3].some((raft) => raft.status().role === 'leader'));
    expect(n3.status().role).toBe('leader');

    await eventually(() => !n3.status().followers![0]!.isActive);
    await expect(n3.transferLeadership('n1')).rejects.toMatchObject({ code: 'transfer-failed', definite: true });
  },
  timeoutMs,
);
