import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { nowMs, sleep } from '../../src/base/ports/clock.ts';
import { wrapCallbacks } from '../../src/raft/callbacks.ts';
import { configKeys, nestedConfigKeys } from '../../src/raft/config-validation.ts';
import { at, names, scenario } from './nodes.ts';
import { bytes, recorder } from './rafts.ts';

const three = at(...names);
const five = at(...names, 'n4', 'n5');
const withoutThird = { assumeNew: ['n3'] };

// The library refuses keys that are not in these lists, so a new setting cannot bypass them.
it("every setting has exactly one class in the guide's table", () => {
  const guide = readFileSync(new URL('../../docs/raft/operations.md', import.meta.url), 'utf8');
  const rows = guide.matchAll(/^\| (.+?) \| (?:in the log|exchanged and checked|safe when it differs) \|/gm);
  const classified = [...rows].flatMap(([, cell]) => cell!.replaceAll('`', '').split(', '));
  const nested = new Map(Object.entries(nestedConfigKeys));
  const settings = configKeys.flatMap((key) => nested.get(key)?.map((field) => `${key}.${field}`) ?? [key]);
  expect(classified.sort()).toEqual(settings.sort());
});

describe('a founder with other names in `peers`', () => {
  scenario('is rejected, until it starts afresh with the right ones in any order', async (nodes) => {
    const n1 = await nodes.start('n1', three, withoutThird);
    await nodes.start('n2', three, withoutThird);
    await n1.broadcast(bytes('first'));
    const wrong = await nodes.start('n3', five);
    await expect(wrong.read()).rejects.toThrow('different initial members');
    expect(wrong.status()).toMatchObject({ lastIndex: 0, logId: null });

    await nodes.stop('n3');
    const right = await nodes.start('n3', at('n3', 'n2', 'n1'), { path: 'empty' });
    expect(await right.read()).toBe(1);
  });

  scenario('is also rejected by a node that joined later and has restarted', async (nodes) => {
    const n1 = await nodes.start('n1', three, withoutThird);
    await nodes.start('n2', three, withoutThird);
    await nodes.start('n4', at('n4'), { join: true });
    await n1.addMember('n4', five['n4']!);
    await nodes.stop('n1', 'n2', 'n4');
    await nodes.start('n4', at('n4'), { join: true });
    await nodes.start('n3', five);
    await sleep(nodes.clock, 1000);
    expect(nodes.notices).toContainEqual(expect.stringMatching(/^n4 rejected .* different initial members/));
  });
});

describe('lease reads', () => {
  const long = { leaseClockDrift: 0.1, params: { electionTimeoutMs: [2000, 3000] } } as const;

  for (const [difference, other] of [
    ['no leases', { params: long.params }],
    ['a shorter election timeout', { leaseClockDrift: 0.1 }],
  ] as const) {
    scenario(`do not rely on a node with ${difference}`, async (nodes) => {
      const n1 = await nodes.start('n1', three, long);
      await nodes.start('n2', three, other);
      await expect(n1.read()).rejects.toThrow('n1 grants leases of 2000 ms, but n2 grants');
    });
  }

  for (const leaseClockDrift of [0.1, null]) {
    scenario(`stay fresh if followers restart with short timeouts and the drift ${leaseClockDrift}`, async (nodes) => {
      const rafts = await Promise.all(names.map((name) => nodes.start(name, three, long)));
      await rafts[0]!.read();
      const leader = rafts.find((raft) => raft.status().role === 'leader')!;
      const followers = names.filter((name) => name !== leader.status().self);
      await nodes.stop(...followers);
      const [restarted] = await Promise.all(followers.map((name) => nodes.start(name, three, { leaseClockDrift })));
      await restarted!.broadcast(bytes('unknown to the old leader'));
      await expect(leader.read()).rejects.toThrow();

      // Only the start that changes the setting waits.
      await nodes.stop(...followers);
      const stoppedMs = nowMs(nodes.clock);
      await nodes.start(followers[0]!, three, { leaseClockDrift });
      expect(nowMs(nodes.clock) - stoppedMs).toBeLessThan(300);
    });
  }
});

scenario('without leases, nodes with different timeouts and compaction work together', async (nodes) => {
  const compaction = { snapshotEvery: 2, keptEntries: 0 };
  const n1 = await nodes.start('n1', three, {
    ...withoutThird,
    params: { electionTimeoutMs: [1000, 2000] },
    compaction,
    stateMachine: recorder().machine,
  });
  const n2 = await nodes.start('n2', three, { ...withoutThird, compaction: null, stateMachine: recorder().machine });
  await n1.broadcast(bytes('first'));
  expect(await n2.read()).toBe(1);
});

for (const setting of [{ secret: 'f'.repeat(64) }, { tls: { certificate: '', key: '', authority: '' } }]) {
  scenario(`${Object.keys(setting)} is refused with ports, whose network would ignore it`, async (nodes) => {
    await expect(nodes.start('n1', three, setting)).rejects.toThrow('is set together with ports');
  });
}

scenario('only a serious notice that nobody receives is a process warning', async ({ clock }) => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  wrapCallbacks({ self: 'n1' }, clock).onNotice('the port is open', 'unauthenticated', 1);
  wrapCallbacks({ self: 'n2' }, clock).onNotice('reconnected', 'reachable', 1);
  wrapCallbacks({ self: 'n3', onNotice: () => {} }, clock).onNotice('the port is open', 'unauthenticated', 1);
  expect(emitWarning.mock.calls).toEqual([
    ['Raft node n1: the port is open', { type: 'RaftWarning', code: 'unauthenticated' }],
  ]);
});
