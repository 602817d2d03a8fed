import { describe, expect, it } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import type { ChaosError } from '../../src/base/errors.ts';
import { type Step, step } from '../../src/raft/core.ts';
import { Raft, type RaftConfig, RaftError, type StateMachine } from '../../src/raft/index.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { bytes, configs, eventually, recorder, started } from './rafts.ts';

/** A cluster of n1, n2 and so on, with n1 as its leader. */
async function led(count: number, more: (index: number) => Partial<RaftConfig> = () => ({})): Promise<Raft[]> {
  const rafts = await started(await configs(count, more));
  await rafts[0]?.transferLeadership('n1');
  await rafts[0]?.read();
  return rafts;
}

describe('transferLeadership', () => {
  it('resolves once the calling node sees the new leader, whichever node receives the request', {
    tags: 'integration',
  }, async () => {
    const rafts = await led(3);
    for (const [requested, to] of [
      [0, 'n2'], // the leader
      [2, 'n3'], // the one that is to lead
      [0, 'n2'], // another
      [1, 'n2'], // the leader, which already is
      [2, 'n2'], // another, where it already is
    ] as const) {
      await rafts[requested]?.transferLeadership(to);
      expect(rafts[requested]?.status().leader, `${to}, asked of ${requested}`).toBe(to);
    }
    expect(rafts[1]?.status()).toMatchObject({ role: 'leader', transferringTo: null });
  });

  it('rejects for an unknown voter, after the timeout, and when the node is stopped', { tags: 'slow' }, async () => {
    const rafts = await led(3);
    for (const raft of rafts) {
      await expect(raft.transferLeadership('n9')).rejects.toMatchObject({ code: 'not-a-voter' });
    }
    await rafts[2]?.stop();
    const failed = rafts[0]?.transferLeadership('n3');
    await expect(failed).rejects.toMatchObject({ code: 'transfer-failed' });
    expect(rafts[0]?.status()).toMatchObject({ leader: 'n1', transferringTo: null });
    await rafts[1]?.stop();
    await expect(rafts[0]?.transferLeadership('n2', { timeoutMs: 1500 })).rejects.toBeInstanceOf(RaftError);
    // A leader would refuse a silent target at once.
    await eventually(() => rafts[0]?.status().leader === null);
    const waiting = expect(rafts[0]?.transferLeadership('n3')).rejects.toMatchObject({
      code: 'stopped',
      definite: false,
    });
    await rafts[0]?.stop();
    await waiting;
  });
});

describe('status', () => {
  it('shows a change in progress, and learners', { tags: 'integration' }, async () => {
    // The leader gives up on n2 after a few election timeouts, so n2 must start before then.
    const params = { electionTimeoutMs: [500, 1000] as const };
    const all = await configs(2, (index) => ({ join: index === 1, params }));
    const { n1, n2 } = (all[0] as { peers: Record<string, string> }).peers as { n1: string; n2: string };
    const [first] = (await started([{ ...(all[0] as RaftConfig), peers: { n1 } }])) as [Raft];
    await first.read();
    const changed = first.changeMembership({ voters: { n1, n2 } }, { expected: first.status().members });
    // n2 has not been started: it cannot catch up yet.
    await eventually(() => first.status().change !== null);
    expect(first.status()).toMatchObject({
      change: { stage: 'catching-up', target: [{ id: 'n1' }, { id: 'n2', role: 'voter', address: n2 }] },
      members: [{ id: 'n1' }, { id: 'n2', role: 'learner' }],
      followers: [{ id: 'n2', role: 'learner', match: 0 }],
    });
    const [second] = (await started(all.slice(1))) as [Raft];
    await changed;
    expect(first.status()).toMatchObject({ change: null, membersAreCommitted: true });
    // The configuration with n2 as a learner is committed first, so wait for the final one.
    const roles = () => second.status().members.map(({ role }) => role);
    await expect.poll(() => [second.status().membersAreCommitted, roles()]).toEqual([true, ['voter', 'voter']]);
    // A request for the present state does nothing.
    const { lastIndex } = first.status();
    await second.changeMembership({ voters: { n1, n2 } }, { expected: second.status().members });
    expect(first.status().lastIndex).toBe(lastIndex + 1);
  });

  it('of a leader shows which followers lag and which do not respond', { tags: 'slow' }, async () => {
    const rafts = await led(3);
    const [first, , third] = rafts as [Raft, Raft, Raft];
    await first.broadcast(bytes('m'));
    await eventually(() => first.status().followers?.every(({ lag }) => lag === 0) ?? false);
    const { lastIndex, commitIndex } = first.status();
    expect(commitIndex).toBe(lastIndex);
    await eventually(() => first.status().durableIndex === lastIndex);
    expect(first.status()).toMatchObject({
      self: 'n1',
      leader: 'n1',
      position: 1,
      membersAreCommitted: true,
      change: null,
      transferringTo: null,
      followers: ['n2', 'n3'].map((id) => ({
        id,
        role: 'voter',
        isActive: true,
        match: lastIndex,
        lag: 0,
        snapshot: null,
      })),
    });
    await eventually(() => third.status().position === 1);
    expect(third.status()).toMatchObject({ role: 'follower', followers: null, lastIndex, position: 1 });
    await third.stop();
    for (let count = 0; count < 5; count++) {
      await first.broadcast(bytes('m'));
    }
    await eventually(() => first.status().followers?.[1]?.isActive === false);
    expect(first.status().followers?.[1]).toMatchObject({ id: 'n3', isActive: false, match: lastIndex, lag: 5 });
  });
});

describe('a user callback that throws', () => {
  it('causes a process warning, and has no effect on the node', { tags: 'integration' }, async () => {
    const warnings: string[] = [];
    const onWarning = (warning: Error) => void warnings.push(`${warning.name}: ${warning.message}`);
    process.on('warning', onWarning);
    try {
      const { machine } = recorder();
      const all = await configs(2, () => ({ stateMachine: machine }));
      const [first] = (await started([
        {
          ...(all[0] as RaftConfig),
          peers: { n1: (all[0] as { peers: Record<string, string> }).peers['n1']! },
          onNotice: () => {
            throw new Error('the notice board is full');
          },
          onFailure: async () => {
            throw new Error('nobody to tell');
          },
        },
      ])) as [Raft];
      // An unknown node is rejected, which is a notice.
      await started(all.slice(1));
      await eventually(() => warnings.length > 0);
      expect(warnings[0]).toMatch(/^RaftWarning: .*onNotice.*board is full$/);
      expect(await first.broadcast(bytes('m'))).toBe(1);
      await expect(first.broadcast(bytes('poison'))).rejects.toMatchObject({ code: 'stopped' });
      await eventually(() => warnings.some((warning) => warning.includes('onFailure')));
      expect(warnings.at(-1)).toContain('nobody to tell');
    } finally {
      process.off('warning', onWarning);
    }
  });

  it.each<[string, Partial<StateMachine>, string]>([
    ['apply', { apply: fail }, 'failed to apply the message at position 3: no more'],
    ['a rejected apply', { apply: async (message) => fail(message) }, 'apply the message at position 3: no more'],
    ['snapshot', { snapshot: () => fail({ position: 3 }) as never }, 'take a snapshot after the message at position'],
    ['snapshot of nothing', { snapshot: () => undefined as never }, 'it must return a Uint8Array'],
  ])('%s stops the node and reports where', { tags: 'integration' }, async (_, change, message) => {
    const failures: (Error & { code?: string; remedy?: string })[] = [];
    const stateMachine = { ...recorder().machine, ...change };
    const compaction = { snapshotEvery: 4, keptEntries: 0 };
    const onFailure = (error: Error) => void failures.push(error);
    const [raft] = (await started(await configs(1, () => ({ stateMachine, compaction, onFailure })))) as [Raft];
    const broadcasts = Array.from({ length: 8 }, (__, at) => raft.broadcast(bytes(`${at}`)));
    await Promise.allSettled(broadcasts);
    await eventually(() => failures.length > 0);
    expect(failures).toHaveLength(1);
    expect(failures[0]).toMatchObject({ code: 'state-machine-failed', message: expect.stringContaining(message) });
    expect(failures[0]?.remedy).toMatch(/\w/);
    await expect(raft.broadcast(bytes('more'))).rejects.toMatchObject({ code: 'stopped', definite: true });
  });

  it('a failed restore stops the node at its start, and the error names the operation', {
    tags: 'integration',
  }, async () => {
    const compaction = { snapshotEvery: 4, keptEntries: 0 };
    const [config] = await configs(1, () => ({ stateMachine: recorder().machine, compaction }));
    const [raft] = (await started([config as RaftConfig])) as [Raft];
    for (let at = 0; at < 8; at++) {
      await raft.broadcast(bytes(`${at}`));
    }
    await eventually(() => raft.status().snapshotIndex > 0);
    await raft.stop();
    const failures: Error[] = [];
    const restore = () => fail({ position: 3 });
    const onFailure = (error: Error) => void failures.push(error);
    await started([{ ...(config as RaftConfig), stateMachine: { ...recorder().machine, restore }, onFailure }]);
    await eventually(() => failures.length > 0);
    expect(failures[0]?.message).toMatch(/restore .* position \d: no more/);
  });
});

it('a protocol invariant violation stops the node, with a code and a remedy', async () => {
  const failures: ChaosError[] = [];
  const world = memoryWorld(1);
  const breaking: Step = (state, event) => {
    assert(event.type !== 'request', 'nobody asks for anything');
    return step(state, event);
  };
  const raft = new Raft(
    { peers: { n1: 'n1:7000' }, self: 'n1', path: 'data', onFailure: (error) => void failures.push(error) },
    { ...world.host('n1').start(), step: breaking },
  );
  const work = async () => {
    await raft.start();
    await expect(raft.broadcast(bytes('m'))).rejects.toMatchObject({ code: 'stopped', definite: false });
  };
  await world.clock.drive(work());
  const remedy = expect.stringContaining('restart the node');
  expect(failures).toEqual([
    expect.objectContaining({ code: 'invariant-violation', message: 'nobody asks for anything', remedy }),
  ]);
});

function fail({ position }: { readonly position: number }): void {
  if (position === 3) {
    throw new Error('no more');
  }
}
