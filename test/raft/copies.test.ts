import { describe, expect } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import type { ChaosError, DeliveredMessage, Raft, StoredPosition } from '../../src/raft/index.ts';
import type { Step } from '../../src/raft/protocol/events.ts';
import { step } from '../../src/raft/protocol/step.ts';
import { at, names, scenario } from './nodes.ts';
import { bytes, received, storedAt } from './rafts.ts';
import { port } from './transport/peers.ts';

const peers = at(...names);

async function broadcast(raft: Raft | undefined, count: number, description: string): Promise<void> {
  for (let number = 1; number <= count; number++) {
    await raft?.broadcast(bytes(`${description} ${number}`));
  }
}

const withoutThird = { assumeNew: ['n3'] };
const noLeader = { code: 'no-leader', definite: true };

describe('one log', () => {
  scenario('is joined by the first leader, whose first entry has reached nobody', async (nodes) => {
    const { network } = nodes.world;
    let first: string | undefined;
    const isolateFirstLeader =
      (self: string): Step =>
      (state, event) => {
        const transition = step(state, event);
        if (first === undefined && transition.state.role.name === 'leader') {
          first = self;
          for (const other of names) {
            network.cut(first, other);
          }
        }
        return transition;
      };
    const rafts = await Promise.all(names.map((name) => nodes.start(name, peers, {}, isolateFirstLeader(name))));
    await sleep(nodes.clock, 3000);
    await nodes.stop(first!);
    await broadcast(rafts[(names.indexOf(first!) + 1) % 3], 3, 'later');

    for (const other of names) {
      network.heal(first!, other);
    }
    expect(await (await nodes.start(first!, peers)).read()).toBe(3);
  });

  scenario('is kept if a member comes back with an old backup', async (nodes) => {
    const rafts = await nodes.startAll(peers);
    await broadcast(rafts[0], 1, 'before');
    await nodes.stop('n2');
    await nodes.copy('n2', 'n2', ['data', 'backup']);
    const n2 = await nodes.start('n2', peers);
    // The third one has seen this incarnation of n2.
    await sleep(nodes.clock, 500);
    await nodes.stop('n3');
    await n2.read();
    await broadcast(n2, 3, 'acknowledged');
    await nodes.stop('n1', 'n2');
    await nodes.copy('n2', 'n2', ['backup', 'data']);

    // These two are a majority, and neither has the last messages.
    const [, n3] = [await nodes.start('n2', peers), await nodes.start('n3', peers)];
    await expect(n3.broadcast(bytes('in their place'), { timeoutMs: 3000 })).rejects.toMatchObject(noLeader);
    expect(nodes.notices.join('\n')).toMatch(/n3 rejected connection: .*of n2 .*old backup.*new name/);
    const n1 = await nodes.start('n1', peers);
    expect(await n1.read()).toBe(4);
    expect(await received(n3, 4)).toHaveLength(4);
  });

  scenario('is kept if one member has lost its directory and the third one starts late', async (nodes) => {
    const [n1] = [await nodes.start('n1', peers, withoutThird), await nodes.start('n2', peers, withoutThird)];
    await broadcast(n1, 3, 'old');
    await nodes.stop('n1', 'n2');
    await nodes.copy('nobody', 'n2');
    const falseWord = { assumeNew: ['n1'] };
    const second = [await nodes.start('n2', peers, falseWord), await nodes.start('n3', peers, falseWord)];
    await broadcast(second[0], 2, 'new');
    await second[0]?.transferLeadership('n3');

    const back = await nodes.start('n1', peers);
    await expect(back.read({ timeoutMs: 3000 })).rejects.toMatchObject(noLeader);
    expect(nodes.notices.join('\n')).toMatch(/n1 rejected connection: n3 .*log ID mismatch/);
    await broadcast(second[1], 1, 'newer');
    expect(back.status()).toMatchObject({ lastIndex: 4, position: 0 });
  });

  scenario('continues if the late member connects to the one that has lost its directory first', async (nodes) => {
    const [n1] = [await nodes.start('n1', peers, withoutThird), await nodes.start('n2', peers, withoutThird)];
    await broadcast(n1, 3, 'old');
    await nodes.stop('n1', 'n2');
    await nodes.copy('nobody', 'n2');
    const late = [await nodes.start('n3', peers), await nodes.start('n2', peers)];
    await sleep(nodes.clock, 100);
    const back = await nodes.start('n1', peers);
    expect(await back.read()).toBe(3);
    expect(await received(late[0]!, 3)).toEqual(['old 1', 'old 2', 'old 3']);
    await expect(late[1]?.read({ timeoutMs: 1000 })).rejects.toMatchObject(noLeader);
  });

  scenario('is not touched by a copy of all members with other addresses', async (nodes) => {
    const staging = Object.fromEntries(names.map((name) => [name, `copy-of-${name}:${port}`]));
    const rafts = await nodes.startAll(peers);
    // The log has the addresses from now on.
    await rafts[0]?.demoteMember('n3');
    await rafts[0]?.promoteMember('n3');
    await broadcast(rafts[0], 2, 'both');
    await nodes.stop(...names);
    for (const name of names) {
      await nodes.copy(name, `copy-of-${name}`);
    }
    const startCopies = () =>
      Promise.all(names.map((name) => nodes.start(name, staging, {}, undefined, `copy-of-${name}`)));
    // Some of the copies run before the originals, which have not been started since.
    let copies = await startCopies();
    const originals = await nodes.startAll(peers);
    for (let round = 1; round <= 2; round++) {
      await Promise.all([broadcast(copies[0], 2, 'copy'), broadcast(originals[0], 1, 'original')]);
      await nodes.stop(...names.map((name) => `copy-of-${name}`));
      copies = await startCopies();
    }
    expect(await copies[1]?.read()).toBe(6);
    expect(await originals[1]?.read()).toBe(4);
    expect(await received(originals[1]!, 4)).toEqual(['both 1', 'both 2', 'original 1', 'original 1']);
  });
});

scenario('a backup of any member has every message that was acknowledged before', async (nodes) => {
  const rafts = await nodes.startAll(peers);
  for (const [at, raft] of rafts.entries()) {
    await broadcast(rafts[(at + 1) % 3], 5, 'm');
    const { lastIndex, members } = await raft.backup(`backup ${at}`);
    expect({ lastIndex, members }).toEqual({ lastIndex: 1 + 5 * (at + 1), members: names });
  }
});

describe('a database that is ahead of the cluster', () => {
  const machine = (stored: number | StoredPosition) => ({
    applied: [] as number[],
    apply({ position }: DeliveredMessage) {
      this.applied.push(position);
    },
    async *snapshot() {},
    async restore() {},
    ...storedAt(stored),
  });

  scenario('stops its node before messages are skipped', async (nodes) => {
    const rafts = await nodes.startAll(at('n1', 'n2'));
    await broadcast(rafts[0], 3, 'm');
    const { logId } = rafts[1]?.status() ?? expect.unreachable();
    expect(logId).toEqual(expect.any(Number));
    const cases = [
      [50, /has 50 messages, but the cluster has only 3$/],
      [{ position: 2, logId: 7 }, /`logId` differs/],
      [{ position: 2, logId }, null],
      [3, null],
    ] as const;
    for (const [stored, error] of cases) {
      await nodes.stop('n2');
      const failures: string[] = [];
      const stateMachine = machine(stored);
      const onFailure = ({ code, message }: ChaosError) => void failures.push(`${code}: ${message}`);
      const n2 = await nodes.start('n2', at('n1', 'n2'), { stateMachine, onFailure });
      await sleep(nodes.clock, 3000);
      expect(failures).toEqual(error === null ? [] : [expect.stringMatching(error)]);
      if (error === null) {
        await n2.read();
      } else {
        expect(() => n2.status()).toThrow(/another cluster, or to an earlier state/);
      }
    }
  });

  scenario('is reported by `deliveries`', async (nodes) => {
    const n1 = await nodes.start('n1', at('n1'));
    await broadcast(n1, 3, 'm');
    await expect(n1.deliveries(51).next()).rejects.toMatchObject({ code: 'cluster-mismatch' });
    const next = n1.deliveries(4).next();
    await broadcast(n1, 1, 'm');
    expect(await next).toMatchObject({ value: { position: 4 } });
  });
});
