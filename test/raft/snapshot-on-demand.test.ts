import { expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { Raft, StateMachine } from '../../src/raft/index.ts';
import { at, Nodes, scenario } from './nodes.ts';
import { bytes, recorder } from './rafts.ts';

/** Its snapshots and restores take two seconds. */
function slowCounter({ clock }: Nodes): StateMachine {
  let count = 0;
  return {
    apply: () => ++count,
    async *snapshot() {
      yield bytes(String(count));
      await sleep(clock, 2000);
    },
    async restore(snapshot) {
      await sleep(clock, 2000);
      count = Number(await snapshot.text());
    },
  };
}

async function withOneMessage(nodes: Nodes, stateMachine = slowCounter(nodes)): Promise<Raft> {
  const raft = await nodes.start('n1', at('n1'), { stateMachine });
  await raft.apply(bytes('a'));
  return raft;
}

scenario('a snapshot needs neither a leader nor `compaction`, and is taken only if something is new', async (nodes) => {
  const start = (self: string, stateMachine = recorder().machine) =>
    nodes.start(self, at('n1', 'n2'), { stateMachine, compaction: null });
  const [n1] = await Promise.all([start('n1'), start('n2')]);
  expect(await n1.snapshot()).toBe(0);
  await n1.apply(bytes('a'));
  await nodes.stop('n2');
  await sleep(nodes.clock, 3000);
  expect(await Promise.all([n1.snapshot(), n1.snapshot()])).toEqual([1, 1]);
  expect(await n1.snapshot()).toBe(1);
  expect(n1.metrics()).toMatchObject({ hasLeader: 0, snapshotsTotal: 1 });

  // Without a leader, only a snapshot can bring the message back.
  await nodes.stop('n1');
  const { machine, texts } = recorder();
  await (await start('n1', machine)).applied(1);
  expect(texts).toEqual(['a']);
});

scenario('a snapshot in progress does not count for later messages', async (nodes) => {
  const raft = await withOneMessage(nodes);
  const first = raft.snapshot();
  await sleep(nodes.clock, 100);
  await raft.apply(bytes('b'));
  expect(await Promise.all([first, raft.snapshot()])).toEqual([1, 2]);
});

scenario('a snapshot waits for a restore', async (nodes) => {
  const restart = async () => {
    await nodes.stop('n1');
    return await nodes.start('n1', at('n1'), { stateMachine: slowCounter(nodes) });
  };
  const raft = await withOneMessage(nodes);
  await raft.snapshot();
  await raft.apply(bytes('b'));
  const restoring = await restart();
  await sleep(nodes.clock, 1500);
  expect(restoring.status().position).toBe(0);
  expect(await restoring.snapshot()).toBe(2);
  expect(await (await restart()).apply(bytes('c'))).toEqual({ position: 3, result: 3 });
});

scenario('a snapshot waits until the node has reached its store', async (nodes) => {
  const { machine, texts } = recorder();
  const stateMachine = { ...machine, storedPosition: () => texts.length, setStoredPosition: () => {} };
  await withOneMessage(nodes, stateMachine);
  await nodes.stop('n1');
  const raft = await nodes.start('n1', at('n1'), { stateMachine });
  expect(raft.status().position).toBe(0);
  expect(await raft.snapshot()).toBe(1);
});

scenario('a timeout or a signal ends the wait, but not the snapshot', async (nodes) => {
  const raft = await withOneMessage(nodes);
  const controller = new AbortController();
  const { signal } = controller;
  const aborted = raft.snapshot({ signal });
  await expect(raft.snapshot({ timeoutMs: 100 })).rejects.toMatchObject({ code: 'timeout', definite: false });
  controller.abort();
  await expect(aborted).rejects.toMatchObject({ code: 'aborted', definite: false });
  await expect(raft.snapshot({ signal })).rejects.toMatchObject({ code: 'aborted', definite: true });
  await sleep(nodes.clock, 3000);
  expect(raft.metrics().snapshotsTotal).toBe(1);
});

scenario('a stop ends the wait for a snapshot', async (nodes) => {
  const raft = await withOneMessage(nodes);
  const outcome = raft.snapshot().catch((error: unknown) => error);
  await sleep(nodes.clock, 100);
  await raft.stop();
  expect(await outcome).toMatchObject({ code: 'stopped', definite: false });
  await expect(raft.snapshot()).rejects.toMatchObject({ code: 'stopped', definite: true });
});

scenario('a snapshot is refused without a state machine', async (nodes) => {
  const raft = await nodes.start('n1', at('n1'));
  await expect(raft.snapshot()).rejects.toMatchObject({ code: 'bad-config', definite: true });
});

it('a snapshot of a long log without `compaction` does not block writes', { tags: ['integration'] }, () => {
  const nodes = new Nodes();
  const run = async () => {
    const raft = await nodes.start('n1', at('n1'), { stateMachine: slowCounter(nodes), compaction: null });
    for (let count = 0; count < 49; count++) {
      await raft.broadcast(new Uint8Array(4 * 1024 * 1024));
    }
    const write = sleep(nodes.clock, 100).then(() => raft.apply(bytes('a'), { timeoutMs: 1000 }));
    expect(await Promise.all([raft.snapshot(), write])).toMatchObject([49, { position: 50 }]);
  };
  return nodes.world.clock.drive(run());
});
