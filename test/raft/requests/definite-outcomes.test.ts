import { describe, expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { Raft } from '../../../src/raft/index.ts';
import type { Step } from '../../../src/raft/protocol/events.ts';
import { step } from '../../../src/raft/protocol/step.ts';
import { type MemoryWorld, memoryWorld } from '../../../src/simulator/world/world.ts';
import { bytes, recorder } from '../rafts.ts';

const names = ['n1', 'n2', 'n3', 'n4'];

function at(ids: readonly string[]): Record<string, string> {
  return Object.fromEntries(ids.map((id) => [id, `${id}:7000`]));
}

/** A cluster in memory with n1 as its leader. */
async function led(world: MemoryWorld, ports: { readonly step?: Step } = {}): Promise<[Raft, Raft, Raft, Raft]> {
  const rafts = names.map((self) => {
    const stateMachine = recorder().machine;
    return new Raft({ peers: at(names), self, path: 'data', stateMachine }, { ...world.host(self).start(), ...ports });
  });
  await Promise.all(rafts.map((raft) => raft.start()));
  await rafts[0]?.transferLeadership('n1');
  await rafts[0]?.read();
  return rafts as [Raft, Raft, Raft, Raft];
}

describe('a leader that is removed', () => {
  it.each(names)(
    'completes the change before it leaves, when %s receives the request, and no request is lost',
    { tags: 'integration' },
    async (requested) => {
      const world = memoryWorld(1);
      const { clock } = world;
      const removing = async (): Promise<void> => {
        const rafts = await led(world);
        let isDone = false;
        const broadcasting = rafts.slice(1).map(async (raft) => {
          while (!isDone) {
            await raft.broadcast(bytes('m'));
            await sleep(clock, 1);
          }
        });
        await sleep(clock, 20);
        await rafts[names.indexOf(requested)]?.changeMembership(
          { voters: at(names.slice(1)) },
          { expected: rafts[names.indexOf(requested)]!.status().members },
        );
        await sleep(clock, 200);
        isDone = true;
        await Promise.all(broadcasting);
        expect(rafts[1].status().members.map(({ id }) => id)).toEqual(names.slice(1));
        expect(rafts[0].status().role).not.toBe('leader');
      };
      await clock.drive(removing());
    },
  );
});

/** The responses of the leader to other nodes are always lost. */
const withoutReplies: Step = (state, event) => {
  const next = step(state, event);
  const isReply = (effect: (typeof next.effects)[number]) =>
    effect.type === 'send' && effect.message.kind === 'forward-responses';
  return { ...next, effects: next.effects.filter((effect) => !isReply(effect)) };
};

describe('a node whose responses are lost', () => {
  it('detects from its own state that the members have changed, and that the leadership was transferred', async () => {
    const world = memoryWorld(2);
    const throttleWith = async (): Promise<void> => {
      const [, second, third] = await led(world, { step: withoutReplies });
      await second.changeMembership({ voters: at(names.slice(0, 3)) }, { expected: second.status().members });
      expect(second.status()).toMatchObject({ members: [{ id: 'n1' }, { id: 'n2' }, { id: 'n3' }] });
      await second.transferLeadership('n3');
      expect(third.status().role).toBe('leader');
    };
    await world.clock.drive(throttleWith());
  });

  it('knows the outcome of a message with a stamp, but not of others', async () => {
    const world = memoryWorld(3);
    const throttleWith = async (): Promise<void> => {
      const [first, second] = await led(world, { step: withoutReplies });
      const { id: session } = await first.openSession();
      const stamp = { session, sequence: 1, acknowledged: 0 };
      expect(await second.apply(bytes('m'), { timeoutMs: 500, stamp })).toMatchObject({ position: 1 });
      expect(await second.broadcast(bytes('m'), { timeoutMs: 500, stamp })).toBe(1);
      await expect(second.apply(bytes('m'), { timeoutMs: 500 })).rejects.toMatchObject({
        code: 'timeout',
        definite: false,
      });
    };
    await world.clock.drive(throttleWith());
  });
});
