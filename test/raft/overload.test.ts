// @module-tag integration

// Open-loop load on three nodes, on the simulated clock.

import { describe, expect, it } from 'vitest';
import { type Clock, nowMs, sleep } from '../../src/base/ports/clock.ts';
import { Raft, type RaftError, type StateMachine } from '../../src/raft/index.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { bytes } from './rafts.ts';

const requestTimeoutMs = 4000;
const loadMs = 1.5 * requestTimeoutMs;
const applyMs = 25;
const capacity = loadMs / applyMs;
const kinds = ['blocking apply', 'async apply', 'blocking applyBatch', 'async applyBatch'] as const;

type Writer = Pick<Raft, 'apply'>;
interface Cluster {
  readonly clock: Clock;
  /** The first one leads. */
  readonly rafts: readonly [Raft, Raft, Raft];
  readonly notices: readonly string[];
}

/** `costMs` gives the time that a node's state machine takes for a call with `count` messages. */
function withCluster(
  kind: (typeof kinds)[number],
  costMs: (count: number, node: string) => number,
  work: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const world = memoryWorld(1);
  const peers = { n1: 'n1:7000', n2: 'n2:7000', n3: 'n3:7000' };
  const notices: string[] = [];
  const create = (self: string) => {
    const ports = world.host(self).start();
    const block = (count: number) => {
      ports.eventLoop.block(costMs(count, self));
      return new Array(count).fill(null);
    };
    const wait = (count: number) => sleep(ports.clock, costMs(count, self)).then(() => new Array(count).fill(null));
    const base = { snapshot: () => bytes(''), restore: () => {} };
    const machines: Record<typeof kind, StateMachine> = {
      'blocking apply': { ...base, apply: () => block(1) },
      'async apply': { ...base, apply: () => wait(1) },
      'blocking applyBatch': { ...base, applyBatch: ({ length }) => block(length) },
      'async applyBatch': { ...base, applyBatch: ({ length }) => wait(length) },
    };
    const config = { peers, self, path: 'data', requestTimeoutMs, stateMachine: machines[kind] };
    return new Raft({ ...config, onNotice: (_, { code }) => notices.push(code) }, ports);
  };
  const rafts = [create('n1'), create('n2'), create('n3')] as const;
  const run = async () => {
    await Promise.all(rafts.map((raft) => raft.start()));
    await rafts[0].transferLeadership('n1');
    await rafts[0].apply(bytes('first'));
    await work({ clock: world.clock, rafts, notices });
  };
  return world.clock.drive(run());
}

/** Makes `count` writes, evenly spread over the time and the writers, and counts their outcomes. */
async function offer(clock: Clock, writers: readonly Writer[], count: number, durationMs = loadMs) {
  const tally = { ok: 0, refused: 0, other: 0, slowestRefusalMs: 0 };
  const write = async (writer: Writer) => {
    const startMs = nowMs(clock);
    try {
      await writer.apply(bytes('x'));
      tally.ok++;
    } catch (error) {
      const { code, definite } = error as RaftError;
      tally[code === 'overloaded' && definite ? 'refused' : 'other']++;
      tally.slowestRefusalMs = Math.max(tally.slowestRefusalMs, nowMs(clock) - startMs);
    }
  };
  const calls = [];
  for (const startMs = nowMs(clock); calls.length < count; await sleep(clock, 10)) {
    while (calls.length < count && calls.length * durationMs <= count * (nowMs(clock) - startMs)) {
      calls.push(write(writers[calls.length % writers.length]!));
    }
  }
  await Promise.all(calls);
  return tally;
}

/** Checks that the capacity is used, all nodes serve reads, and no refused write takes effect. */
async function expectShedding({ clock, rafts }: Cluster, writers: readonly Writer[], factor: number) {
  const reads = rafts.map((raft) => sleep(clock, 0.8 * loadMs).then(() => raft.read()));
  const [tally] = await Promise.all([offer(clock, writers, factor * capacity), ...reads]);
  expect(tally.other).toBe(0);
  expect(tally.ok).toBeGreaterThan(capacity);
  expect(await rafts[0].read()).toBe(1 + tally.ok);
  return tally;
}

const slowOn = (nodes: readonly string[]) => (count: number, node: string) =>
  nodes.includes(node) ? count * applyMs : 0;
const allSlow = slowOn(['n1', 'n2', 'n3']);

it.each([[2, 'blocking apply'] as const, ...kinds.map((kind) => [10, kind] as const)])(
  'sheds %i times the capacity of %s early',
  (factor, kind) =>
    withCluster(kind, allSlow, async (cluster) => {
      const { slowestRefusalMs } = await expectShedding(cluster, cluster.rafts, factor);
      expect(slowestRefusalMs).toBeLessThan(requestTimeoutMs / 4);
      expect(cluster.notices).toContain('slow-apply');
    }),
);

it.each([
  [1, 'async apply'],
  [3, 'async applyBatch'],
] as const)('sheds the excess of %i sessions with %s', (count, kind) =>
  withCluster(kind, allSlow, async (cluster) => {
    const sessions = await Promise.all(cluster.rafts.slice(-count).map((raft) => raft.openSession()));
    await expectShedding(cluster, sessions, 5);
  }),
);

it.each(['n1', 'n2'])('sheds the writes through n2 if only %s is slow', (node) =>
  withCluster('async apply', slowOn([node]), async (cluster) => {
    const { slowestRefusalMs } = await expectShedding(cluster, [cluster.rafts[1]], 3);
    expect(slowestRefusalMs).toBeLessThan(100);
  }),
);

it('refuses a call whose own timeout is too short for the backlog', () =>
  withCluster('async apply', allSlow, async ({ clock, rafts }) => {
    void offer(clock, rafts, 60, 0);
    await sleep(clock, 500);
    await expect(rafts[1].apply(bytes('x'), { timeoutMs: 500 })).rejects.toMatchObject({ code: 'overloaded' });
    await rafts[1].apply(bytes('x'));
  }));

it('refuses writes while `apply` hangs', () => {
  let costMs = 0;
  return withCluster(
    'async apply',
    () => costMs,
    async ({ clock, rafts }) => {
      costMs = 1e6;
      await offer(clock, rafts, 1);
      expect(await offer(clock, rafts, 3, 0)).toMatchObject({ refused: 3 });
    },
  );
});

it('replaces a leader that refuses all writes because its `apply` hangs', () => {
  let costMs = 0;
  return withCluster(
    'async apply',
    (_, node) => (node === 'n1' ? costMs : 0),
    async ({ clock, rafts: [, n2] }) => {
      costMs = 1e6;
      await n2.apply(bytes('x'));
      // New sessions are still stored, but they are no sign of recovery.
      for (let second = 0; second < 9; second++) {
        await Promise.all([n2.openSession(), sleep(clock, 1000)]);
      }
      expect(await offer(clock, [n2], 3, 0)).toMatchObject({ ok: 3 });
    },
  );
});

it.each([
  ['async applyBatch', 90],
  ['async applyBatch', 120],
  ['blocking applyBatch', 30],
] as const)('lets small batches of %s grow after a sync has slowed to %i ms', (kind, syncMs) => {
  let costMs = 1;
  return withCluster(
    kind,
    () => costMs,
    async ({ clock, rafts: [n1] }) => {
      costMs = syncMs;
      await offer(clock, [n1], 2, 0);
      expect(await offer(clock, [n1], 300, 0)).toMatchObject({ ok: 300 });
    },
  );
});

it('lets only the end of a sudden burst time out', () =>
  withCluster('async apply', allSlow, async ({ clock, rafts: [n1] }) => {
    const { ok } = await offer(clock, [n1], 300, 0);
    expect(ok).toBeGreaterThan((0.9 * requestTimeoutMs) / applyMs);
  }));

describe('refuses nothing', () => {
  it('on other nodes because one follower is slow', () =>
    withCluster('async apply', slowOn(['n3']), async ({ clock, rafts }) => {
      expect(await offer(clock, rafts.slice(0, 2), 400, 1000)).toMatchObject({ ok: 400 });
    }));

  it('of a burst that larger batches absorb', () =>
    withCluster(
      'async applyBatch',
      () => applyMs,
      async ({ clock, rafts }) => {
        await offer(clock, rafts, 50, 1000);
        expect(await offer(clock, rafts, 3000, 300)).toMatchObject({ ok: 3000 });
      },
    ));

  it('after a pause in the middle of a backlog', () => {
    let calls = 0;
    const costMs = (_: number, node: string) => (node === 'n1' && ++calls === 50 ? 1000 : 2);
    return withCluster('async apply', costMs, async ({ clock, rafts }) => {
      const tallies = await Promise.all([offer(clock, rafts, 500, 0), offer(clock, rafts, 200, 2000)]);
      expect(tallies).toMatchObject([{ ok: 500 }, { ok: 200 }]);
    });
  });

  it('because of an overload that is over', () => {
    let costMs = applyMs;
    return withCluster(
      'async apply',
      () => costMs,
      async ({ clock, rafts }) => {
        await offer(clock, rafts, 200, 1000);
        costMs = 1;
        await sleep(clock, 1.5 * requestTimeoutMs);
        expect(await offer(clock, rafts, 500, 0)).toMatchObject({ ok: 500 });
      },
    );
  });
});

// A blocked node answers late, so a session resends. No refusal is definite after that.
it('leaves few outcomes unknown for 3 sessions with blocking applyBatch', () =>
  withCluster('blocking applyBatch', allSlow, async ({ clock, rafts }) => {
    const sessions = await Promise.all(rafts.map((raft) => raft.openSession()));
    const { ok, other } = await offer(clock, sessions, 5 * capacity);
    expect(ok).toBeGreaterThan(0.8 * capacity);
    expect(other / (5 * capacity)).toBeLessThan(0.03);
    expect(await rafts[0].read()).toBeLessThanOrEqual(1 + ok + other);
  }));
