// @module-tag integration

// Open-loop load on three nodes, on the simulated clock.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Clock, nowMs, sleep } from '../../src/base/ports/clock.ts';
import { Raft, type RaftError, type StateMachine } from '../../src/raft/index.ts';
import { routineCodes } from '../../src/raft/notices.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { scaled, testSeed } from '../support/scale.ts';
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
  /** Stops a node, and resolves to a new one on its directory. */
  restart(raft: Raft): Promise<Raft>;
}

/** `costMs` gives the time that a node's state machine takes for a call with `count` messages. */
function withCluster(
  kind: (typeof kinds)[number],
  costMs: (count: number, node: string) => number,
  work: (cluster: Cluster) => Promise<void>,
  worldOptions: Parameters<typeof memoryWorld>[1] = {},
): Promise<void> {
  const world = memoryWorld(1, worldOptions);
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
  const restart = async (raft: Raft) => {
    const self = `n${rafts.indexOf(raft) + 1}`;
    await raft.stop();
    world.host(self).crash();
    const successor = create(self);
    await successor.start();
    return successor;
  };
  const run = async () => {
    await Promise.all(rafts.map((raft) => raft.start()));
    await rafts[0].transferLeadership('n1');
    await rafts[0].apply(bytes('first'));
    await work({ clock: world.clock, rafts, notices, restart });
  };
  return world.clock.drive(run());
}

/** Makes `count` writes, evenly spread over the time and the writers, and counts their outcomes. */
async function offer(clock: Clock, writers: readonly Writer[], count: number, durationMs = loadMs) {
  const tally = { ok: 0, refused: 0, other: 0 };
  const write = async (writer: Writer) => {
    try {
      await writer.apply(bytes('x'));
      tally.ok++;
    } catch (error) {
      const { code, definite } = error as RaftError;
      tally[['overloaded', 'stopped'].includes(code) && definite ? 'refused' : 'other']++;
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
  'sheds %i times the capacity of %s, and needs no operator',
  (factor, kind) =>
    withCluster(kind, allSlow, async (cluster) => {
      await expectShedding(cluster, cluster.rafts, factor);
      expect(cluster.notices).not.toContain('slow-apply');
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

it('sheds the writes through a follower if only it is slow', () =>
  withCluster('async apply', slowOn(['n2']), async (cluster) => {
    await expectShedding(cluster, [cluster.rafts[1]], 3);
  }));

it('replaces a leader that faster followers have outrun', () =>
  withCluster('async apply', slowOn(['n1']), async ({ clock, rafts: [n1, n2], notices }) => {
    const { other } = await offer(clock, [n2], 2000, 3 * requestTimeoutMs);
    expect([other, n1.metrics().isLeader, notices.includes('slow-apply')]).toEqual([0, 0, true]);
  }));

it('keeps the backlog short for callers with a short timeout', () =>
  withCluster('async apply', allSlow, async ({ clock, rafts: [n1] }) => {
    const hurried = { apply: (payload: Uint8Array) => n1.apply(payload, { timeoutMs: 800 }) };
    expect(await offer(clock, [hurried], 3 * capacity)).toMatchObject({ other: 0 });
  }));

it('refuses writes, warns and shows the wait in a metric while `apply` hangs', () => {
  let costMs = 0;
  return withCluster(
    'async apply',
    () => costMs,
    async ({ clock, rafts, notices }) => {
      costMs = 1e6;
      await offer(clock, rafts, 1);
      expect(await offer(clock, rafts, 3, 0)).toMatchObject({ refused: 3 });
      expect(routineCodes).not.toContain('slow-apply');
      expect(notices.filter((code) => code === 'slow-apply')).toHaveLength(3);
      expect(rafts[1].metrics().applyWaitSeconds).toBeGreaterThan(5);
    },
  );
});

it('reports a committed message as committed, although it is not applied in time', () => {
  let costMs = 0;
  return withCluster(
    'async apply',
    () => costMs,
    async ({ rafts: [n1] }) => {
      const session = await n1.openSession();
      const options = { timeoutMs: 500 };
      costMs = 3000;
      expect(await n1.broadcast(bytes('x'), options)).toBe(2);
      await expect(n1.apply(bytes('x'), options)).rejects.toMatchObject({ code: 'result-unknown', position: 3 });
      await expect(session.apply(bytes('x'), options)).rejects.toMatchObject({ code: 'timeout', position: 4 });
    },
  );
});

it.each([
  [20_000, { ok: 90, refused: 0 }],
  [2800, { refused: expect.toSatisfy((count) => count > 0) }],
])('a stop with a timeout of %i ms leaves no outcome unknown', (timeoutMs, expected) =>
  withCluster('async apply', allSlow, async ({ clock, rafts: [n1] }) => {
    const tally = offer(clock, [n1], 90, 0);
    await sleep(clock, 50);
    await n1.stop({ timeoutMs });
    expect(await tally).toMatchObject({ ...expected, other: 0 });
  }),
);

it('keeps the first batch after a start short', () => {
  const sizes: number[] = [];
  const costMs = (count: number, node: string) => {
    sizes.push(node === 'n3' ? count : 0);
    return 3 * count;
  };
  return withCluster('blocking applyBatch', costMs, async ({ clock, rafts: [n1, , n3], restart }) => {
    await offer(clock, [n1], 500, 0);
    await n3.read();
    await (await restart(n3)).read();
    expect(sizes.reduce((sum, size) => sum + size)).toBe(2 * 501);
    expect(3 * Math.max(...sizes)).toBeLessThan(30);
  });
});

it('replaces a leader that refuses all writes because its `apply` hangs', () => {
  let costMs = 0;
  return withCluster(
    'async apply',
    (_, node) => (node === 'n1' ? costMs : 0),
    async ({ clock, rafts: [, n2] }) => {
      costMs = 1e6;
      await n2.apply(bytes('x'));
      await sleep(clock, 9000);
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

it('serves a light caller while another node is overloaded', () =>
  withCluster('async apply', allSlow, async ({ clock, rafts: [n1, n2] }) => {
    const light = { apply: (payload: Uint8Array) => n2.apply(payload, { timeoutMs: 0.8 * requestTimeoutMs }) };
    const [, tally] = await Promise.all([offer(clock, [n1], 3 * capacity), offer(clock, [light], 10)]);
    expect(tally.ok).toBe(10);
  }));

it('lets batches grow again if their fixed cost rises under load', () => {
  let syncMs = 1;
  return withCluster(
    'async applyBatch',
    (count) => syncMs + 2 * count,
    async ({ clock, rafts: [n1] }) => {
      clock.setTimer(1000, () => {
        syncMs = 95;
      });
      expect((await offer(clock, [n1], 3000, 10_000)).ok).toBeGreaterThan(2500);
    },
  );
});

it('applies no refused message of a session after a later one', () =>
  withCluster('async apply', allSlow, async ({ clock, rafts: [n1] }) => {
    const session = await n1.openSession();
    const filling = offer(clock, [session], 100, 0);
    const refused = session.message(bytes('x'));
    await expect(refused.broadcast({ timeoutMs: 1 })).rejects.toMatchObject({ code: 'overloaded' });
    await filling;
    await session.broadcast(bytes('later'));
    await expect(refused.broadcast()).rejects.toMatchObject({ code: 'overtaken', definite: true });
  }));

it('a stop waits for the messages that wait for a place in their session', () =>
  withCluster(
    'async apply',
    () => 1,
    async ({ clock, rafts: [n1] }) => {
      const tally = offer(clock, [await n1.openSession()], 500, 0);
      await n1.stop();
      expect(await tally).toMatchObject({ ok: 500 });
    },
  ));

it('refuses the end of a sudden burst', () =>
  withCluster('async apply', allSlow, async ({ clock, rafts: [n1] }) => {
    const { ok, other } = await offer(clock, [n1], 1500, 0);
    expect(other).toBe(0);
    expect(ok).toBeGreaterThan(requestTimeoutMs / 2 / applyMs);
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

  it('of a burst after light, uneven traffic', () =>
    withCluster(
      'async applyBatch',
      () => 30,
      async ({ clock, rafts: [n1] }) => {
        for (let round = 0; round < 20; round++) {
          await offer(clock, [n1], round % 2 === 0 ? 1 : 7, 0);
        }
        expect(await offer(clock, [n1], 3000, 0)).toMatchObject({ ok: 3000 });
      },
    ));

  it('because commits take longer than the time that counts as recent', () =>
    withCluster(
      'async apply',
      () => 0,
      async ({ clock, rafts: [n1] }) => {
        const hurried = { apply: (payload: Uint8Array) => n1.apply(payload, { timeoutMs: 1200 }) };
        expect(await offer(clock, [hurried], 1000, 10_000)).toMatchObject({ ok: 1000 });
      },
      { disk: { syncLatency: { kind: 'uniform', minNs: 100e6, maxNs: 100e6 } } },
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

it('leaves no outcome unknown in sessions if the leader answers late', () => {
  let calls = 0;
  const costMs = (count: number, node: string) => (node === 'n1' && ++calls === 60 ? 280 : count * applyMs);
  return withCluster('blocking applyBatch', costMs, async ({ clock, rafts }) => {
    const sessions = await Promise.all(rafts.map((raft) => raft.openSession()));
    const { ok, other } = await offer(clock, sessions, 5 * capacity);
    expect(ok).toBeGreaterThan(0.8 * capacity);
    expect(other).toBe(0);
    expect(await rafts[0].read()).toBe(1 + ok);
  });
});

describe('whatever the costs, the bursts, and the times of snapshots and stops', () => {
  const timeMs = fc.integer({ min: 0, max: requestTimeoutMs });
  const node = fc.integer({ min: 0, max: 2 });
  const setting = fc.record({
    kind: fc.constantFrom(...kinds),
    messageMs: fc.constantFrom(0.5, 2, 10, 25),
    batchMs: fc.constantFrom(0, 1, 10, 30),
    inSessions: fc.boolean(),
    bursts: fc.array(fc.record({ atMs: timeMs, node, durationMs: fc.constantFrom(0, 100, 2000) }), {
      minLength: 1,
      maxLength: 4,
    }),
    snapshots: fc.array(fc.record({ atMs: timeMs, node }), { maxLength: 2 }),
    stop: fc.option(fc.record({ atMs: timeMs, node })),
  });
  type Setting = typeof setting extends fc.Arbitrary<infer Value> ? Value : never;

  /** Offers messages that take the state machine `workMs` in all, if each is applied alone. */
  async function tallyOf({ kind, messageMs, batchMs, inSessions, bursts, snapshots, stop }: Setting, workMs: number) {
    const total = { ok: 0, refused: 0, other: 0 };
    // With longer blocking calls, a round trip takes an election timeout, which is a fault.
    const maxCallMs = { 'async applyBatch': batchMs, 'blocking applyBatch': 10, 'async apply': 0, 'blocking apply': 0 };
    const callMs = Math.min(batchMs, maxCallMs[kind]);
    const count = Math.ceil(workMs / (messageMs + callMs) / bursts.length);
    await withCluster(
      kind,
      (size) => callMs + size * messageMs,
      async ({ clock, rafts }) => {
        const writers = inSessions ? await Promise.all(rafts.map((raft) => raft.openSession())) : rafts;
        const at = <Value>(atMs: number, task: () => Promise<Value>) => sleep(clock, atMs).then(task);
        const operations = [
          ...snapshots.map(({ atMs, node }) => at(atMs, () => rafts[node]!.snapshot().catch(() => {}))),
          stop && at(stop.atMs, () => rafts[stop.node]!.stop()),
        ];
        const offers = bursts.map(({ atMs, node, durationMs }) =>
          at(atMs, () => offer(clock, [writers[node]!], count, durationMs)),
        );
        for (const { ok, refused, other } of await Promise.all(offers)) {
          Object.assign(total, { ok: total.ok + ok, refused: total.refused + refused, other: total.other + other });
        }
        await Promise.all(operations);

        const applied = await rafts.find((_, index) => index !== stop?.node)!.read();
        expect(applied - 1).toBeGreaterThanOrEqual(total.ok);
        expect(applied - 1).toBeLessThanOrEqual(total.ok + total.other);
      },
    );
    return total;
  }

  it('a load that fits well within the timeout is never refused', async () =>
    await fc.assert(
      fc.property(setting, async (drawn) => {
        // A stopping node refuses new calls, so the load avoids it.
        const bursts = drawn.bursts.map((burst) => ({
          ...burst,
          node: (1 + (burst.node % 2) + (drawn.stop?.node ?? 0)) % 3,
        }));
        expect(await tallyOf({ ...drawn, bursts }, requestTimeoutMs / 4)).toMatchObject({ refused: 0, other: 0 });
      }),
      { seed: testSeed(), numRuns: scaled(30), endOnFailure: true },
    ));

  it('under 1 % of the outcomes are unknown at any load', async () =>
    await fc.assert(
      fc.property(setting, fc.constantFrom(0.5, 1, 3), async (drawn, timeouts) => {
        const { ok, refused, other } = await tallyOf(drawn, timeouts * requestTimeoutMs);
        expect(other / (ok + refused + other)).toBeLessThan(0.01);
      }),
      { seed: testSeed(), numRuns: scaled(15), endOnFailure: true },
    ));
});
