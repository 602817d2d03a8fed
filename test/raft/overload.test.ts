// @module-tag slow

// Open-loop load on three nodes, on the simulated clock.

import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { type Clock, nowMs, sleep } from '../../src/base/ports/clock.ts';
import { Raft, type RaftConfig, type RaftError, type StateMachine } from '../../src/raft/index.ts';
import { routineCodes } from '../../src/raft/notices.ts';
import { Admission } from '../../src/raft/requests/admission.ts';
import { timeSliceMs } from '../../src/raft/time-slice.ts';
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
function withCluster<Result>(
  kind: (typeof kinds)[number],
  costMs: (count: number, node: string) => number,
  work: (cluster: Cluster) => Promise<Result>,
  worldOptions: Parameters<typeof memoryWorld>[1] = {},
  settings: Pick<RaftConfig, 'params' | 'requestTimeoutMs'> = {},
): Promise<Result> {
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
    const config = { peers, self, path: 'data', requestTimeoutMs, stateMachine: machines[kind], ...settings };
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
    await rafts[0].transferLeadership('n1', { timeoutMs: 60_000 });
    await rafts[0].apply(bytes('first'), { timeoutMs: 60_000 });
    return await work({ clock: world.clock, rafts, notices, restart });
  };
  return world.clock.drive(run());
}

const withRoundTrip = (ms: number) => ({ network: { latency: { kind: 'constant', ns: (ms / 2) * 1e6 } } }) as const;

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

/**
 * Checks that the capacity is used, all nodes serve reads, and no refused write takes effect. The
 * onset is a burst, whose results may be late, so the measurement follows it.
 */
async function expectShedding({ clock, rafts }: Cluster, writers: readonly Writer[], factor: number, onsetMs = loadMs) {
  const onset = offer(clock, writers, (factor * onsetMs) / applyMs, onsetMs);
  await sleep(clock, onsetMs);
  const reads = rafts.map((raft) => sleep(clock, 0.8 * loadMs).then(() => raft.read()));
  const [first, tally] = await Promise.all([onset, offer(clock, writers, factor * capacity), ...reads]);
  expect(tally.other).toBe(0);
  expect(tally.ok).toBeGreaterThan(0.9 * capacity);
  expect(await rafts[0].read()).toBe(1 + first.ok + first.other + tally.ok);
}

const slowOn = (nodes: readonly string[]) => (count: number, node: string) =>
  nodes.includes(node) ? count * applyMs : 0;
const allSlow = slowOn(['n1', 'n2', 'n3']);

it.each([[2, 'blocking apply'] as const, ...kinds.map((kind) => [10, kind] as const)])(
  'sheds %i times the capacity of %s, and needs no operator',
  (factor, kind) =>
    withCluster(kind, allSlow, async (cluster) => {
      await expectShedding(cluster, cluster.rafts, factor);
      expect(cluster.rafts[0].metrics().isLeader).toBe(1);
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
      await Promise.all([
        expect(n1.broadcast(bytes('x'), options)).resolves.toBe(2),
        expect(n1.apply(bytes('x'), options)).rejects.toMatchObject({ code: 'result-unknown', position: 3 }),
        expect(session.apply(bytes('x'), options)).rejects.toMatchObject({ code: 'timeout', position: 4 }),
      ]);
    },
  );
});

it.each([
  [20_000, { ok: expect.toSatisfy((count) => count > 100) }],
  [2800, { refused: expect.toSatisfy((count) => count > 0) }],
])('a stop with a timeout of %i ms leaves no outcome unknown', (timeoutMs, expected) =>
  withCluster('async apply', allSlow, async ({ clock, rafts: [n1] }) => {
    const tally = offer(clock, [n1], 150, 500);
    await sleep(clock, 520);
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

it('serves a light caller no worse than the node that is overloaded', () =>
  withCluster('async apply', allSlow, async ({ clock, rafts: [n1, n2] }) => {
    const [heavy, light] = await Promise.all([offer(clock, [n1], 3 * capacity), offer(clock, [n2], 20)]);
    expect(light.ok / 20).toBeGreaterThan(heavy.ok / (3 * capacity));
  }));

/** Runs a job that writes until its leadership ends, and counts its starts and its writes. */
function runJob({ rafts }: Cluster) {
  const job = { starts: 0, writes: 0 };
  for (const raft of rafts) {
    void raft.whileLeading(async ({ signal, apply }) => {
      for (job.starts++; !signal.aborted; job.writes++) {
        await apply(bytes('job'));
      }
    });
  }
  return job;
}

it.each([3, 10])("does not fail a leader's job at %i times the capacity", (factor) =>
  withCluster('async apply', allSlow, async (cluster) => {
    const job = runJob(cluster);
    const { refused } = await offer(cluster.clock, cluster.rafts, 2 * factor * capacity, 2 * loadMs);
    expect(refused).toBeGreaterThan(capacity);
    expect(cluster.notices).not.toContain('job-failed');
    expect(job).toEqual({ starts: 1, writes: expect.toSatisfy((count) => count > 8) });
  }),
);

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

describe('refuses nothing', () => {
  it('on other nodes because one follower is slow', () =>
    withCluster('async apply', slowOn(['n3']), async ({ clock, rafts }) => {
      expect(await offer(clock, rafts.slice(0, 2), 400, 1000)).toMatchObject({ ok: 400 });
    }));

  it('of a burst at an idle follower that is far from its leader', () =>
    withCluster(
      'blocking apply',
      () => 0,
      async ({ clock, rafts: [, n2] }) => {
        const startMs = nowMs(clock);
        const hurried = { apply: (payload: Uint8Array) => n2.apply(payload, { timeoutMs: 1000 }) };
        expect(await offer(clock, [hurried], 200, 0)).toMatchObject({ ok: 200 });
        expect(nowMs(clock) - startMs).toBeLessThan(3 * 80);
      },
      withRoundTrip(80),
    ));

  it('of a bulk load that limits its broadcasts in flight', () =>
    withCluster('async apply', allSlow, async ({ rafts: [n1] }) => {
      const send = async () => {
        for (let count = 0; count < 30; count++) {
          await n1.broadcast(bytes('x'));
        }
      };
      await Promise.all(Array.from({ length: 16 }, send));
      expect(await n1.read()).toBe(1 + 16 * 30);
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

  it('because commits are slow', () =>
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

it('sheds the excess of sessions after the leader has answered late', () => {
  let calls = 0;
  const costMs = (count: number, node: string) => (node === 'n1' && ++calls === 60 ? 280 : count * applyMs);
  return withCluster('blocking applyBatch', costMs, async (cluster) => {
    await expectShedding(cluster, await Promise.all(cluster.rafts.map((raft) => raft.openSession())), 5, 2 * loadMs);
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
});

describe('compared with the same cluster without admission', () => {
  const setting = fc
    .record({
      kind: fc.constantFrom(...kinds),
      roundTripMs: fc.oneof(fc.constantFrom(1, 200), fc.integer({ min: 1, max: 200 })),
      timeoutMs: fc.constantFrom(1000, 2000, 4000, 10_000),
      /** How many messages the state machine applies in a timeout, apart from its fixed costs. */
      messagesPerTimeout: fc.constantFrom(40, 100, 250),
      batchMs: fc.constantFrom(0, 5, 30, 100),
    })
    .map(({ messagesPerTimeout, ...drawn }) => {
      // With longer blocking calls, a node misses its pings, which is a fault.
      const maxCallMs = { 'async applyBatch': 100, 'blocking applyBatch': 30, 'async apply': 0, 'blocking apply': 0 };
      const messageMs = Math.min(drawn.timeoutMs / messagesPerTimeout, drawn.kind.startsWith('async') ? 100 : 25);
      return { ...drawn, messageMs, batchMs: Math.min(drawn.batchMs, maxCallMs[drawn.kind]) };
    });
  type Setting = typeof setting extends fc.Arbitrary<infer Value> ? Value : never;

  function run<Result>(drawn: Setting, work: (cluster: Cluster) => Promise<Result>): Promise<Result> {
    const { kind, roundTripMs, timeoutMs, messageMs, batchMs } = drawn;
    const settings = { requestTimeoutMs: timeoutMs, params: { electionTimeoutMs: [1500, 3000] } } as const;
    return withCluster(kind, (count) => batchMs + count * messageMs, work, withRoundTrip(roundTripMs), settings);
  }

  async function runWithoutAdmission<Result>(drawn: Setting, work: (cluster: Cluster) => Promise<Result>) {
    using _ = vi.spyOn(Admission.prototype, 'tryAdmit').mockReturnValue(true);
    return await run(drawn, work);
  }

  /** Returns a writer that adds each call to `calls` when it ends. */
  function recorded(clock: Clock, raft: Raft, calls: { outcome: string; startMs: number; endMs: number }[]): Writer {
    return {
      async apply(payload) {
        const startMs = nowMs(clock);
        const applying = raft.apply(payload);
        const outcome = await applying.then(
          () => 'ok',
          ({ code }: RaftError) => code,
        );
        calls.push({ outcome, startMs, endMs: nowMs(clock) });
        return await applying;
      },
    };
  }

  it('a load that completes there within half its timeout is not refused', async () => {
    const share = (max: number) => fc.integer({ min: 0, max: 100 * max }).map((percent) => percent / 100);
    // Times are in timeouts. `speedUp` makes the messages cheaper, and the bursts larger.
    const burst = fc.record({ node: fc.nat(2), at: share(1), duration: fc.constantFrom(0, 0.1, 1), work: share(0.6) });
    const load = fc.record({ bursts: fc.array(burst, { minLength: 1, maxLength: 4 }), speedUp: fc.constantFrom(1, 5) });
    let comparedCount = 0;
    await fc.assert(
      fc.property(setting, load, async (slow, { bursts, speedUp }) => {
        const drawn = { ...slow, messageMs: slow.messageMs / speedUp };
        const { timeoutMs, messageMs } = drawn;
        const callsOf = async ({ clock, rafts }: Cluster) => {
          const calls: Parameters<typeof recorded>[2] = [];
          const offers = bursts.map(async ({ node, at, duration, work }) => {
            await sleep(clock, at * timeoutMs);
            const count = Math.ceil((work * timeoutMs) / messageMs);
            await offer(clock, [recorded(clock, rafts[node]!, calls)], count, duration * timeoutMs);
          });
          await Promise.all(offers);
          return calls;
        };
        const reference = await runWithoutAdmission(drawn, callsOf);
        if (reference.every(({ outcome, startMs, endMs }) => outcome === 'ok' && endMs - startMs <= timeoutMs / 2)) {
          comparedCount++;
          expect((await run(drawn, callsOf)).filter(({ outcome }) => outcome !== 'ok')).toEqual([]);
        }
      }),
      { seed: testSeed(), numRuns: scaled(16), endOnFailure: true },
    );
    expect(comparedCount).toBeGreaterThanOrEqual(scaled(2));
  });

  it('lasting overload is refused definitely, while the capacity is used and a job goes on', async () =>
    await fc.assert(
      fc.property(
        setting,
        fc.constantFrom(2, 10),
        fc.subarray([0, 1, 2], { minLength: 1 }),
        async (drawn, factor, nodes) => {
          const { kind, timeoutMs, roundTripMs, messageMs, batchMs } = drawn;
          // A message that has waited for half its timeout needs time for its commit and its batch.
          // A commit through a follower takes two round trips, and many turns of blocked event loops.
          const callsPerBatch = {
            'async applyBatch': 5,
            'blocking applyBatch': 2,
            'async apply': 1,
            'blocking apply': 1,
          };
          const callMs = Math.max(timeSliceMs, callsPerBatch[kind] * (batchMs + messageMs));
          const commitMs = 2 * roundTripMs + (kind.startsWith('blocking') ? 20 * callMs : 0);
          fc.pre(commitMs + callMs <= timeoutMs / 6);
          const perTimeout = await runWithoutAdmission(drawn, async ({ clock, rafts: [n1] }) => {
            const count = Math.ceil((2 * timeoutMs) / messageMs);
            const last = Math.max(
              ...(await Promise.all(Array.from({ length: count }, () => n1.broadcast(bytes('x'))))),
            );
            const startMs = nowMs(clock);
            await n1.applied(last, { timeoutMs: 10 * timeoutMs });
            return (count * timeoutMs) / (nowMs(clock) - startMs);
          });

          await run(drawn, async (cluster) => {
            const { clock, rafts, notices } = cluster;
            const calls: Parameters<typeof recorded>[2] = [];
            const writers = nodes.map((node) => recorded(clock, rafts[node]!, calls));
            // What arrives until the first commits and batches are over is a burst, with late results.
            const onsetMs = 2 * timeoutMs + factor * (4 * roundTripMs + 3 * callMs);
            const measuredMs = 2 * timeoutMs;
            const durationMs = onsetMs + measuredMs;
            const offering = offer(
              clock,
              writers,
              Math.ceil((factor * perTimeout * durationMs) / timeoutMs),
              durationMs,
            );
            await sleep(clock, onsetMs);

            const job = runJob(cluster);
            const fromMs = nowMs(clock);
            while (nowMs(clock) < fromMs + measuredMs) {
              await sleep(clock, timeoutMs / 10);
              const metrics = rafts.map((raft) => raft.metrics());
              expect(Math.max(...metrics.map((each) => each.unappliedMessages))).toBeLessThan(perTimeout);
              expect(Math.max(...metrics.map((each) => each.pendingRequests))).toBeLessThan(factor * perTimeout);
            }
            const ended = calls.filter(({ endMs }) => endMs > fromMs);
            const completed = job.writes + ended.filter(({ outcome }) => outcome === 'ok').length;
            expect(completed).toBeGreaterThanOrEqual((0.9 * perTimeout * measuredMs) / timeoutMs);
            expect(new Set(ended.map(({ outcome }) => outcome))).toEqual(new Set(['ok', 'overloaded']));
            expect(job).toEqual({ starts: 1, writes: expect.toSatisfy((count) => count >= 3) });
            await offering;
            expect(notices).not.toContain('job-failed');
          });
        },
      ),
      { seed: testSeed(), numRuns: scaled(3), endOnFailure: true },
    ));
});
