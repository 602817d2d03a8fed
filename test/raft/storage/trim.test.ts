import { expect, it } from 'vitest';
import { Raft } from '../../../src/raft/index.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { aloneInMemory, bytes, recorder } from '../rafts.ts';

/**
 * Three nodes in memory without a state machine, which compact often. `again` recreates a stopped
 * node.
 */
function cluster() {
  const world = memoryWorld(1);
  const ids = ['n1', 'n2', 'n3'];
  const peers = Object.fromEntries(ids.map((id) => [id, `${id}:7000`]));
  const compaction = { snapshotEvery: 100, keptEntries: 10 };
  const again = ids.map((self) => {
    const ports = world.host(self).start();
    return () => new Raft({ peers, self, path: 'data', compaction }, ports);
  });
  const started = async () => {
    const rafts = again.map((make) => make()) as [Raft, Raft, Raft];
    await Promise.all(rafts.map((raft) => raft.start()));
    return rafts;
  };
  const sleep = (ms: number) => world.clock.promise<void>((resolve) => void world.clock.setTimer(ms, () => resolve()));
  return { world, again, started, sleep };
}

/** The position of the first message from `from` on, or the code of the error. */
async function firstFrom(raft: Raft, from: number): Promise<number | string> {
  const deliveries = raft.deliveries(from);
  try {
    return (await deliveries.next()).value?.position ?? 'none';
  } catch (error) {
    return (error as { code: string }).code;
  } finally {
    await deliveries.return?.();
  }
}

async function broadcast(raft: Raft, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await raft.broadcast(bytes(`${at}`));
  }
}

it('drops the trimmed messages on this node only, from memory and disk', async () => {
  const { world, again, started, sleep } = cluster();
  const work = async () => {
    const [first, second, third] = await started();
    await broadcast(first, 250);
    expect(await firstFrom(first, 1)).toBe(1);
    first.trim(150);
    await sleep(1000);
    expect(await firstFrom(first, 1)).toBe('compacted');
    expect(await firstFrom(first, 151)).toBe(151);
    expect(await firstFrom(second, 1)).toBe(1);
    await first.stop();
    const restarted = (again[0] as () => Raft)();
    await restarted.start();
    await restarted.read();
    expect(await firstFrom(restarted, 1)).toBe('compacted');
    expect(await firstFrom(restarted, 151)).toBe(151);
    await Promise.all([restarted, second, third].map((raft) => raft.stop({ graceful: false })));
  };
  await world.clock.drive(work());
});

it('a node that missed trimmed messages gets `compacted` from its deliveries, and continues after them', async () => {
  const { world, again, started, sleep } = cluster();
  const work = async () => {
    const [first, second, third] = await started();
    await broadcast(first, 5);
    await third.applied(5);
    await third.stop();
    await broadcast(first, 295);
    for (const raft of [first, second]) {
      raft.trim(300);
    }
    await sleep(1000);
    const returned = (again[2] as () => Raft)();
    await returned.start();
    await returned.read();
    expect(await firstFrom(returned, 6)).toBe('compacted');
    await broadcast(first, 1);
    expect(await firstFrom(returned, 301)).toBe(301);
    await Promise.all([first, second, returned].map((raft) => raft.stop({ graceful: false })));
  };
  await world.clock.drive(work());
});

it('is rejected if there is a state machine', async () => {
  await aloneInMemory({ stateMachine: recorder().machine }, async (raft) => {
    expect(() => raft.trim(1)).toThrow(expect.objectContaining({ code: 'bad-config' }));
    await raft.stop();
  });
});
