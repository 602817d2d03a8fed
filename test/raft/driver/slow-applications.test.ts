import { expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { Raft, type StateMachine } from '../../../src/raft/index.ts';
import type { Step } from '../../../src/raft/protocol/events.ts';
import { step } from '../../../src/raft/protocol/step.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { at, names, scenario } from '../nodes.ts';
import { bytes, recorder } from '../rafts.ts';

/** Runs `work` while all three nodes have ten seconds of messages to apply. */
function whileAllLag(work: (leader: Raft, followers: Raft[]) => Promise<void>): Promise<void> {
  const world = memoryWorld(1);
  const peers = { n1: 'n1:7000', n2: 'n2:7000', n3: 'n3:7000' };
  const rafts = Object.keys(peers).map((self) => {
    const ports = world.host(self).start();
    const stateMachine = { apply: () => ports.eventLoop.block(10), snapshot: () => bytes(''), restore: () => {} };
    return new Raft({ peers, self, path: 'data', stateMachine }, { ...ports, limits: { maxUnappliedBytes: 150_000 } });
  });

  const run = async () => {
    await Promise.all(rafts.map((raft) => raft.start()));
    await rafts[0]!.read();
    const leader = rafts.find((raft) => raft.status().role === 'leader')!;
    void Promise.allSettled(Array.from({ length: 1000 }, () => leader.broadcast(bytes('x'))));
    await sleep(world.clock, 500);
    await work(
      leader,
      rafts.filter((raft) => raft !== leader),
    );
  };
  return world.clock.drive(run());
}

it('rejects messages definitely while the leader has too many to apply', () =>
  whileAllLag(async (leader) => {
    await expect(leader.broadcast(bytes('y'), { timeoutMs: 40 })).rejects.toMatchObject({
      code: 'overloaded',
      definite: true,
    });
  }));

it('hands over to a node that lags only if the leader stops', () =>
  whileAllLag(async (leader, followers) => {
    const { term } = leader.status();
    await expect(leader.transferLeadership(followers[0]!.status().self)).rejects.toMatchObject({
      code: 'transfer-failed',
    });
    await leader.stop();
    expect(followers.map((raft) => raft.status())).toContainEqual(
      expect.objectContaining({ role: 'leader', term: term + 1 }),
    );
  }));

scenario('keeps a snapshot that waits for its restore, although the leader has newer ones', async (nodes) => {
  const peers = at(...names);
  const { texts, machine } = recorder();
  const received = new Set<number>();
  const watched: Step = (state, event) => {
    const transition = step(state, event);
    for (const effect of transition.effects) {
      if (effect.type === 'store-snapshot' && effect.last) {
        received.add(effect.snapshot.position);
      }
    }
    return transition;
  };
  const receivedAtRestores: number[] = [];
  const slow: StateMachine = {
    ...machine,
    restore: async (...args) => {
      await sleep(nodes.clock, 50_000);
      receivedAtRestores.push(received.size);
      await machine.restore!(...args);
    },
  };
  const compaction = { snapshotEvery: 5, keptEntries: 0 };
  const [first] = await Promise.all([
    nodes.start('n1', peers, { compaction, stateMachine: recorder().machine }),
    nodes.start('n2', peers, { compaction, stateMachine: recorder().machine }),
    nodes.start('n3', peers, { compaction, stateMachine: slow }, watched),
  ]);
  await first.read();

  // Each time, n3 misses more than the others keep in their logs. The second snapshot waits for
  // the first one's restore. The storage keeps two, so the fourth would replace it.
  for (let absence = 0; absence < 4; absence++) {
    const links = ['n1', 'n2'].flatMap((node) => [[node, 'n3'] as const, ['n3', node] as const]);
    for (const [from, to] of links) {
      nodes.world.network.cut(from, to);
    }
    await sleep(nodes.clock, 5000);
    for (let count = 0; count < 20; count++) {
      await first.broadcast(bytes('x'));
    }
    for (const [from, to] of links) {
      nodes.world.network.heal(from, to);
    }
    await sleep(nodes.clock, 5000);
  }
  await sleep(nodes.clock, 200_000);

  expect(receivedAtRestores[0]).toBeGreaterThan(1);
  expect(texts).toHaveLength(80);
});
