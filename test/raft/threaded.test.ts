import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type Leadership, Raft, type RaftConfig } from '../../src/raft/index.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { isLong } from '../support/long.ts';
import { bytes, configs, eventually, node, received, recorder, started } from './rafts.ts';

const thread = true;

it('a node with a thread serves its callers, and has its state again after a restart', async () => {
  const compaction = { snapshotEvery: 10, keptEntries: 2 };
  const before = recorder();
  const [config] = (await configs(1, () => ({ thread, compaction }))) as [RaftConfig];
  const [raft] = (await started([{ ...config, stateMachine: before.machine }])) as [Raft];
  const texts = Array.from({ length: 30 }, (_, at) => `message ${at + 1}`);
  for (const text of texts.slice(0, 20)) await raft.broadcast(bytes(text));
  const rest = await Promise.all(texts.slice(20).map((text) => raft.apply(bytes(text))));
  expect(rest.map(({ position }) => position)).toEqual(texts.slice(20).map((_, at) => 21 + at));
  expect(await raft.read()).toBe(30);
  expect(before.texts).toEqual(texts);
  await eventually(() => raft.status().snapshotIndex > 0);
  expect(raft.metrics()).toMatchObject({ up: 1, isLeader: 1, position: 30, pendingRequests: 0 });
  await raft.stop();
  expect(raft.metrics()).toMatchObject({ up: 0, isLeader: 0 });

  const after = recorder();
  const [again] = (await started([{ ...config, stateMachine: after.machine }])) as [Raft];
  await again.read();
  expect(after.texts).toEqual(texts);
  const session = await again.openSession();
  expect(await session.broadcast(bytes('once'))).toBe(31);
  expect(again.status()).toMatchObject({ boot: 2, role: 'leader', position: 31 });
});

it('a node with a thread stops if its state machine throws, and reports the cause to all callers', async () => {
  const failures: string[] = [];
  const onFailure = ({ code }: { readonly code: string }) => void failures.push(code);
  const [raft] = (await started(await configs(1, () => ({ thread, stateMachine: recorder().machine, onFailure })))) as [
    Raft,
  ];
  const reason = { code: 'stopped', cause: { code: 'state-machine-failed' } };
  await expect(raft.broadcast(bytes('poison'))).rejects.toMatchObject({ ...reason, definite: false });
  await expect(raft.read()).rejects.toMatchObject({ ...reason, definite: true });
  await expect(received(raft, 1)).rejects.toMatchObject(reason);
  expect(failures).toEqual(['state-machine-failed']);
});

it('an error of the thread keeps its code and its remedy', async () => {
  const [config] = (await configs(1, () => ({ thread }))) as [RaftConfig];
  await started([config]);
  const second = node({ ...config });
  await expect(second.start()).rejects.toMatchObject({ code: 'directory-in-use', remedy: expect.any(String) });
});

it('status is never older than a response or a delivery', async () => {
  const lags: number[] = [];
  // The first entry of the log is not a message.
  const lagBehind = (position: number) => void lags.push(Math.max(0, position + 1 - raft.status().commitIndex));
  const stateMachine = { ...recorder().machine, apply: ({ position }: { position: number }) => lagBehind(position) };
  const [raft] = (await started(await configs(1, () => ({ thread, stateMachine })))) as [Raft];
  for (let count = 0; count < 10; count++) lagBehind(await raft.broadcast(bytes('m')));
  expect(lags).toEqual(Array(20).fill(0));
});

it('rejects ports with a thread, and thread hooks without one', async () => {
  const [config] = (await configs(1)) as [RaftConfig];
  const ports = memoryWorld(1).host('n1').start();
  expect(() => new Raft({ ...config, thread }, ports)).toThrow('thread is true, but custom ports');
  expect(() => new Raft(config, { module: 'file:///hooks.js', data: null })).toThrow('thread is disabled');
});

it('loads hooks into the thread, and does not start without them', async () => {
  const [config] = (await configs(1, () => ({ thread, onFailure: () => {} }))) as [RaftConfig];
  const missing = new Raft(config, { module: 'file:///no-such-hooks.js', data: null });
  await expect(missing.start()).rejects.toThrow('no-such-hooks.js');
  const source = 'export const createHooks = (data) => ({ step() { throw new Error(data); } })';
  const planted = new Raft(config, { module: `data:text/javascript,${source}`, data: 'a planted bug' });
  onTestFinished(() => planted.stop());
  await planted.start();
  await expect(planted.read()).rejects.toThrow('a planted bug');
});

it.runIf(isLong)('a former leader with a thread cannot broadcast for its term any more', async () => {
  const all = (await started(await configs(2, () => ({ thread })))) as [Raft, Raft];
  const leaderships: Leadership[] = [];
  for (const raft of all) void raft.whileLeading(async (leadership) => void leaderships.push(leadership));
  await eventually(() => leaderships.length > 0);
  const [former] = leaderships as [Leadership];
  expect(await former.broadcast(bytes('as the leader'))).toBe(1);
  const next = all[0].status().leader === 'n1' ? 'n2' : 'n1';
  await all[0].transferLeadership(next);
  await expect(former.broadcast(bytes('too late'))).rejects.toMatchObject({ definite: true });
  expect(await all[1].read()).toBe(1);
});

it.runIf(isLong)(
  'a leader keeps its leadership while its application is busy, and transfers it if the application is stuck',
  async () => {
    const params = { electionTimeoutMs: [2000, 4000] as const };
    const [busy, ...others] = (await configs(3, () => ({ params }))) as [RaftConfig, ...RaftConfig[]];
    const child = fork(join(import.meta.dirname, 'blocked-application.mjs'), [JSON.stringify(busy)]);
    onTestFinished(() => void child.kill('SIGKILL'));
    await once(child, 'message');
    const [second] = (await started(others)) as [Raft];
    await second.transferLeadership('n1', 30_000).catch((error: unknown) => {
      if (second.status().leader !== 'n1') throw error;
    });
    const { term } = second.status();
    const block = async (forMs: number) => {
      child.send(forMs);
      await once(child, 'message');
    };
    // Longer than any election timeout.
    await block(4500);
    const endMs = performance.now() + 4500;
    while (performance.now() < endMs) await second.broadcast(bytes('meanwhile'));
    expect(second.status()).toMatchObject({ leader: 'n1', term });
    await block(60_000);
    await eventually(() => ![null, 'n1'].includes(second.status().leader));
  },
);
