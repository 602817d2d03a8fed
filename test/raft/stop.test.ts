import { describe, expect, it } from 'vitest';
import { nowMs, sleep } from '../../src/base/ports/clock.ts';
import { Raft, type RaftConfig, type StateMachine } from '../../src/raft/index.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { bytes, readAll } from './rafts.ts';

const idle: StateMachine = { apply: () => {}, snapshot: () => bytes('x'), restore: readAll };

class Cluster {
  readonly world = memoryWorld(1);
  readonly jobErrors: unknown[] = [];
  /** The number of calls of `work` in progress. */
  working = 0;
  readonly names: string[];

  constructor(count: number) {
    this.names = ['n1', 'n2', 'n3'].slice(0, count);
  }

  create(self: string, machine: Partial<StateMachine> = {}, more: Partial<RaftConfig> = {}): Raft {
    const config: RaftConfig = {
      self,
      peers: Object.fromEntries(this.names.map((name) => [name, `${name}:7000`])),
      path: 'data',
      stateMachine: { ...idle, ...machine },
      compaction: { snapshotEvery: 5, keptEntries: 0 },
      onNotice: (_, { code, cause }) => code === 'job-failed' && this.jobErrors.push(cause),
    };
    return new Raft({ ...config, ...more }, this.world.host(self).start());
  }

  /** Starts the nodes, and makes the first one the leader. */
  async start(rafts = this.names.map((name) => this.create(name))) {
    await Promise.all(rafts.map((raft) => raft.start()));
    await rafts[0]!.transferLeadership('n1');
    await this.wait(100);
    return rafts as [Raft, ...Raft[]];
  }

  wait(durationMs: number): Promise<void> {
    return sleep(this.world.clock, durationMs);
  }

  /** User code that takes 5 s, and ignores its signal. */
  readonly work = async (): Promise<void> => {
    this.working++;
    await this.wait(5000);
    this.working--;
  };

  aborted(signal: AbortSignal): Promise<unknown> {
    return this.world.clock.promise((resolve) => signal.addEventListener('abort', resolve));
  }
}

function simulate(count: number, scenario: (cluster: Cluster) => Promise<void>): Promise<void> {
  const cluster = new Cluster(count);
  return cluster.world.clock.drive(scenario(cluster));
}

/** Returns a node that is in the middle of the user code with this name. */
async function busyWith(name: string, cluster: Cluster): Promise<Raft> {
  const { work } = cluster;
  const machines: Record<string, Partial<StateMachine>> = {
    '`storedPosition`': { storedPosition: () => work().then(() => 0), setStoredPosition: () => {} },
    '`restore`': { restore: work },
    '`apply`': { apply: work },
    '`snapshot`': { snapshot: () => work().then(() => bytes('x')) },
    "a snapshot's iterator": {
      async *snapshot() {
        for (;;) {
          yield bytes('x');
          await work();
        }
      },
    },
  };
  const [leader] = await cluster.start(['n1', 'n2'].map((self) => cluster.create(self, {}, { assumeNew: ['n3'] })));
  for (let count = 0; count < 20; count++) {
    await leader.broadcast(bytes('x'));
  }

  const raft = cluster.create('n3', machines[name]);
  const starting = raft.start().catch((error) => expect(error.code).toBe('stopped'));
  if (name === 'a query of `read`') {
    void starting.then(() => raft.read(work));
  } else if (name === 'a job of `whileLeading`') {
    void raft.whileLeading(work);
    await cluster.wait(2000);
    await leader.transferLeadership('n3');
  }
  while (cluster.working === 0) {
    await leader.broadcast(bytes('x'));
    await cluster.wait(50);
  }
  return raft;
}

describe.each([
  '`storedPosition`',
  '`restore`',
  '`apply`',
  '`snapshot`',
  "a snapshot's iterator",
  'a query of `read`',
  'a job of `whileLeading`',
])('a stop during %s', (name) => {
  it.each([true, false])('waits for it in every call (graceful: %s)', (graceful) =>
    simulate(3, async (cluster) => {
      const raft = await busyWith(name, cluster);
      await Promise.race([raft.stop({ graceful }), raft.stop()]);
      expect(cluster.working).toBe(0);
      await cluster.wait(1000);
      expect(cluster.working).toBe(0);
    }),
  );

  it('names it when the time runs out, and can wait again', () =>
    simulate(3, async (cluster) => {
      const raft = await busyWith(name, cluster);
      await expect(raft.stop({ timeoutMs: 100 })).rejects.toThrow(`but ${name} still ran after 100 ms`);
      expect(raft.metrics().up).toBe(0);
      const signal = AbortSignal.abort('hurry');
      await expect(raft.stop({ signal })).rejects.toMatchObject({ code: 'still-running', cause: 'hurry' });
      await raft.stop();
      expect(cluster.working).toBe(0);
    }));
});

describe('a stop', () => {
  it('lets a job commit its last message before the handover', () =>
    simulate(3, async (cluster) => {
      const rafts = await cluster.start();
      const startPositions: number[] = [];
      for (const raft of rafts) {
        void raft.whileLeading(async ({ apply }) => {
          startPositions.push(raft.status().position);
          await cluster.work();
          await apply(bytes('done'));
        });
      }
      await cluster.wait(100);
      await rafts[0].stop();
      await cluster.wait(100);
      expect(startPositions).toEqual([0, 1]);
    }));

  it('aborts `storedPosition`, and fails the start', () =>
    simulate(1, async (cluster) => {
      const raft = cluster.create('n1', {
        setStoredPosition: () => {},
        storedPosition: ({ signal }) => cluster.aborted(signal).then(() => Promise.reject(new Error('aborted'))),
      });
      await Promise.all([expect(raft.start()).rejects.toMatchObject({ code: 'stopped' }), raft.stop()]);
    }));

  it('lets a backup finish', () =>
    simulate(1, async (cluster) => {
      const [raft] = await cluster.start();
      for (let count = 0; count < 20; count++) {
        await raft.apply(bytes('x'));
      }
      expect(await Promise.race([raft.backup('backup').then(() => 'copied'), raft.stop()])).toBe('copied');
    }));

  it('may be awaited in `onFailure`, and waits for the job', () =>
    simulate(1, async (cluster) => {
      let workingAfterStop: number | null = null;
      const onFailure = async () => {
        await raft.stop();
        workingAfterStop = cluster.working;
      };
      const raft = cluster.create('n1', { apply: () => Promise.reject(new Error('poison')) }, { onFailure });
      void raft.whileLeading(cluster.work);
      await cluster.start([raft]);
      await expect(raft.apply(bytes('x'))).rejects.toThrow('poison');
      await cluster.wait(6000);
      expect(workingAfterStop).toBe(0);
    }));

  it('that a job awaits times out, and tells the operator', () =>
    simulate(1, async (cluster) => {
      const [raft] = await cluster.start();
      await raft.whileLeading(() => raft.stop());
      expect(cluster.jobErrors).toMatchObject([{ remedy: expect.stringContaining('must not await `stop`') }]);
    }));
});

describe('a failed job', () => {
  const error = new Error('the mail server is down');
  const slow: Partial<RaftConfig> = {
    params: { electionTimeoutMs: [15_000, 20_000], heartbeatIntervalMs: 3000 },
    requestTimeoutMs: 100_000,
  };

  it('reaches the only node on which it works, and other jobs end before each handover', () =>
    simulate(3, async (cluster) => {
      const runs: string[] = [];
      const overlaps: number[] = [];
      for (const raft of await cluster.start()) {
        const { self } = raft.status();
        void raft.whileLeading(async () => {
          runs.push(self);
          if (self !== 'n3') {
            throw error;
          }
        });
        void raft.whileLeading(async ({ signal }) => {
          overlaps.push(cluster.working);
          await cluster.aborted(signal).then(cluster.work);
        });
      }
      await cluster.wait(20_000);
      expect(runs).toEqual(['n1', 'n2', 'n3']);
      expect(overlaps).toEqual([0, 0, 0]);
      expect(cluster.jobErrors).toEqual([error, error]);
    }));

  it.each([
    ['there is no other node', 1, false],
    ['another job does not end', 3, true],
  ])('runs again in the same term if %s', (_, count, abortsOther) =>
    simulate(count, async (cluster) => {
      const [raft] = await cluster.start();
      const { term } = raft.status();
      const terms: number[] = [];
      const otherSignals: AbortSignal[] = [];
      void raft.whileLeading(({ signal }) => new Promise(() => otherSignals.push(signal)));
      void raft.whileLeading(async (leadership) => {
        if (terms.push(leadership.term) === 1) {
          throw error;
        }
      });
      await cluster.wait(15_000);
      expect(terms).toEqual([term, term]);
      expect(otherSignals.map(({ aborted }) => aborted)).toEqual([abortsOther]);
    }),
  );

  it.each([1, 3])('backs off to once a minute if it fails on all of %i nodes', (count) =>
    simulate(count, async (cluster) => {
      const rafts = await cluster.start(cluster.names.map((name) => cluster.create(name, {}, slow)));
      const timesMs: number[] = [];
      const jobs = rafts.map((raft) =>
        raft.whileLeading(async () => {
          timesMs.push(nowMs(cluster.world.clock));
          throw error;
        }),
      );
      while (timesMs.length < 2 * count + 2) {
        await cluster.wait(1000);
      }
      expect((timesMs.at(-1)! - timesMs.at(-2)!) / 1000).toBeCloseTo(60, 0);
      await Promise.all([...rafts.map((raft) => raft.stop({ timeoutMs: 1000 })), ...jobs]);
    }),
  );
});

it.each(['read', 'apply', 'session'] as const)('a graceful stop of a follower lets a pending %s finish', (kind) =>
  simulate(3, async (cluster) => {
    const rafts = cluster.names.map((name) => cluster.create(name, { apply: () => cluster.wait(20) }));
    const follower = (await cluster.start(rafts))[1]!;
    const writer = kind === 'session' ? await follower.openSession() : follower;
    await Promise.all([kind === 'read' ? follower.read() : writer.apply(bytes('x')), follower.stop()]);
  }),
);

it("a stop that cannot wait for a session's committed message gives no definite error", () =>
  simulate(3, async (cluster) => {
    const follower = (
      await cluster.start(cluster.names.map((name) => cluster.create(name, { apply: cluster.work })))
    )[1]!;
    const applying = (await follower.openSession()).apply(bytes('x'));
    const rejected = expect(applying).rejects.toMatchObject({ code: 'stopped', definite: false, position: 1 });
    await Promise.all([rejected, follower.stop({ timeoutMs: 100 }).catch(() => follower.stop())]);
  }));
