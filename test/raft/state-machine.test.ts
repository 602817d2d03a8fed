// The contract of state machines, as their authors see it. Time is virtual.

import { buffer } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { nowMs, sleep } from '../../src/base/ports/clock.ts';
import { resolveConfig } from '../../src/raft/config-validation.ts';
import { stoppedError } from '../../src/raft/errors.ts';
import { type CallContext, type ChaosError, Raft, type RaftConfig, type StateMachine } from '../../src/raft/index.ts';
import { LocalApplication } from '../../src/raft/local-application.ts';
import { type HostPorts, memoryWorld } from '../../src/simulator/world/world.ts';
import { scaled, testSeed } from '../support/scale.ts';
import { at, names } from './nodes.ts';
import { bytes, received, storedAt } from './rafts.ts';

const payload = bytes('x');
const compaction = { snapshotEvery: 10, keptEntries: 0 };
const noState = { snapshot: () => bytes(''), restore: () => {} };
const idle = { ...noState, apply: () => {} };

const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, offset) => from + offset);
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    ({ code }: ChaosError) => code,
  );

function cluster(count: number, seed: number) {
  const world = memoryWorld(seed);
  const peers = at(...names.slice(0, count));
  const failures: ChaosError[] = [];
  const callbacks = { onNotice: () => {}, onFailure: (error: ChaosError) => void failures.push(error) };
  const wait = (ms: number) => sleep(world.clock, ms);
  const start = async (self: string, more: Partial<RaftConfig>, ports: HostPorts = world.host(self).start()) => {
    const raft = new Raft({ peers, self, path: 'data', ...callbacks, ...more }, ports);
    await raft.start();
    return raft;
  };
  const exit = async (raft: Raft) => {
    const { self } = raft.status();
    await raft.stop();
    world.host(self).crash();
  };
  /** Starts n1 and n2, which compact 12 messages, so that n3 will need a snapshot. */
  const startAhead = async (machine: () => StateMachine) => {
    const [n1] = await Promise.all(
      ['n1', 'n2'].map((self) => start(self, { compaction, stateMachine: machine(), assumeNew: ['n3'] })),
    );
    await write(n1!, 12);
    await wait(200);
  };
  return { world, failures, wait, start, exit, startAhead };
}

type Cluster = ReturnType<typeof cluster>;

function simulate<T>(count: number, work: (tools: Cluster) => Promise<T>, seed = 1): Promise<T> {
  const tools = cluster(count, seed);
  return tools.world.clock.drive(work(tools), 600e9);
}

async function write(raft: Raft, count: number): Promise<void> {
  for (let written = 0; written < count; written++) {
    await raft.broadcast(payload);
  }
}

describe('asynchronous methods', () => {
  /** Like a query builder, it runs its query again for each call of `then`. */
  function thenable<T>(run: () => Promise<T>): PromiseLike<T> {
    // biome-ignore lint/suspicious/noThenProperty: this is the subject of the test
    return { then: (onValue, onError) => void run().then(onValue, onError) as never };
  }

  it.each([
    ['promises', <T>(run: () => Promise<T>): PromiseLike<T> => run()],
    ['thenables', thenable],
  ])('may return %s, which are awaited once', (_, wrap) =>
    simulate(1, async ({ start, exit, wait, failures }) => {
      const later = <T>(get: () => T | Promise<T>) => wrap(() => wait(5).then(get));
      let count = 0;
      let isComplete = true;
      const stateMachine: StateMachine = {
        apply: () => later(() => ++count),
        snapshot: () => later(() => bytes(`${count}`)),
        restore: (snapshot) =>
          later(async () => {
            count = Number(await snapshot.text());
          }),
        storedPosition: () => later(() => (isComplete ? count : null)),
        setStoredPosition: (position) =>
          later(() => {
            isComplete = position !== null;
          }),
        storedResult: (position) => later(() => `stored ${position}`),
      };
      let raft = await start('n1', { stateMachine, compaction });
      await write(raft, 11);
      const stamp = { session: (await raft.openSession()).id, sequence: 1, acknowledged: 0 };
      expect(await raft.apply(payload, { stamp })).toEqual({ position: 12, result: 12 });
      await wait(200);
      expect(raft.status().snapshotIndex).toBeGreaterThan(0);

      for (const [stored, result] of [
        [12, 'stored 12'],
        [0, 12],
      ] as const) {
        await exit(raft);
        count = stored;
        raft = await start('n1', { stateMachine, compaction: null });
        expect(await raft.apply(payload, { stamp })).toEqual({ position: 12, result });
        const query = vi.fn(() => count);
        expect(await raft.read(() => later(query))).toBe(12);
        expect(query).toHaveBeenCalledOnce();
      }
      expect(failures).toEqual([]);
    }),
  );

  it('do not delay heartbeats if they only compute', () =>
    simulate(3, async ({ world, start }) => {
      const ports = world.host('n1').start();
      const stateMachine = { ...noState, apply: async () => ports.eventLoop.block(5) };
      const params = { electionTimeoutMs: [150, 300] } as const;
      const [n1, n2] = await Promise.all([
        start('n1', { params, stateMachine }, ports),
        start('n2', { params }),
        start('n3', { params }),
      ]);
      await n1.read();
      await n1.transferLeadership('n1');
      const { term } = n1.status();
      await Promise.all(range(1, 200).map(() => n1.apply(payload)));
      await n2.read();
      expect(n2.status()).toMatchObject({ term, leader: 'n1', position: 200 });
    }));

  it('fail the start if the stored position is rejected', () =>
    simulate(1, async ({ start }) => {
      const stateMachine = { ...idle, ...storedAt(0), storedPosition: () => Promise.reject(new Error('locked')) };
      expect(await codeOf(start('n1', { stateMachine }))).toBe('state-machine-failed');
    }));

  it('may all listen to their signal without a warning', () =>
    simulate(1, async ({ start }) => {
      const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
      onTestFinished(() => emitWarning.mockRestore());
      const raft = await start('n1', { stateMachine: idle });
      await Promise.all(
        range(1, 50).map(() => raft.read((_, { signal }) => signal.addEventListener('abort', () => {}))),
      );
      expect(emitWarning).not.toHaveBeenCalled();
    }));
});

describe('applyBatch', () => {
  /** A store that takes 20 ms for a commit of any size. */
  function batching(wait: Cluster['wait'], stored = 0) {
    const batches: number[][] = [];
    const restores: { readonly declared: number; readonly contained: number }[] = [];
    const stateMachine: StateMachine = {
      applyBatch: async (messages) => {
        await wait(20);
        batches.push(messages.map(({ position }) => position));
        return messages.map(({ position }) => `result ${position}`);
      },
      snapshot: () => bytes(`${batches.flat().at(-1)}`),
      restore: async (snapshot, declared) => restores.push({ declared, contained: Number(await snapshot.text()) }),
      ...storedAt(stored),
    };
    return { batches, restores, stateMachine };
  }

  it('gets single messages from one client, and more under load', () =>
    simulate(1, async ({ start, wait }) => {
      const { batches, stateMachine } = batching(wait);
      const raft = await start('n1', { stateMachine });
      await raft.apply(payload);
      await raft.apply(payload);
      expect(batches.splice(0)).toEqual([[1], [2]]);
      const applied = await Promise.all(range(3, 202).map((ms) => wait(ms).then(() => raft.apply(payload))));
      expect(applied).toEqual(range(3, 202).map((position) => ({ position, result: `result ${position}` })));
      expect(batches.flat()).toEqual(range(3, 202));
      expect(batches.length).toBeLessThan(15);
    }));

  it('never reaches beyond a snapshot that is due', () =>
    simulate(1, async ({ start, exit, wait }) => {
      const raft = await start('n1', {
        stateMachine: batching(wait).stateMachine,
        compaction: { snapshotEvery: 50, keptEntries: 0 },
      });
      await raft.read();
      await Promise.all(range(1, 80).map((ms) => wait(ms).then(() => write(raft, 1))));
      await wait(200);
      await exit(raft);
      const { batches, restores, stateMachine } = batching(wait);
      await (await start('n1', { stateMachine })).read();
      const { declared, contained } = restores[0]!;
      expect(contained).toBe(declared);
      expect(batches.flat()).toEqual(range(declared + 1, 80));
    }));

  it('begins after the stored position, with at most 1,000 messages', () =>
    simulate(1, async ({ start, exit, wait }) => {
      const raft = await start('n1', {});
      await Promise.all(range(1, 300).map(() => write(raft, 4)));
      await exit(raft);
      const { batches, stateMachine } = batching(wait, 7);
      await (await start('n1', { stateMachine })).read();
      expect(batches.flat()).toEqual(range(8, 1200));
      expect(Math.max(...batches.map(({ length }) => length))).toBeLessThanOrEqual(1000);
    }));

  it('gives each session its own result, also for a retry', () =>
    simulate(1, async ({ start, wait }) => {
      const { batches, stateMachine } = batching(wait);
      const raft = await start('n1', { stateMachine });
      const sessions = await Promise.all(range(1, 20).map(() => raft.openSession()));
      const send = () =>
        Promise.all(
          sessions.map(({ id }) => raft.apply(payload, { stamp: { session: id, sequence: 1, acknowledged: 0 } })),
        );
      const expected = range(1, 20).map((position) => ({ position, result: `result ${position}` }));
      expect([await send(), await send()]).toEqual([expected, expected]);
      expect(batches.flat()).toEqual(range(1, 20));
    }));

  it.each<[string, () => unknown, string]>([
    ['nothing', () => {}, 'one result for each'],
    ['too few results', async () => [], 'one result for each'],
    ['too many results', () => [1, 2], 'one result for each'],
    ['promises as results', () => [Promise.reject(new Error('no'))], 'a result is a promise'],
    ['a rejection', () => Promise.reject(new Error('no space')), 'positions 1 to 1: no space'],
  ])('stops the node if it returns %s', (_, applyBatch, message) =>
    simulate(1, async ({ start, wait, failures }) => {
      const raft = await start('n1', { stateMachine: { ...noState, applyBatch: applyBatch as never } });
      await expect(raft.apply(payload)).rejects.toMatchObject({ definite: false });
      await wait(1);
      expect(failures).toMatchObject([{ code: 'state-machine-failed', message: expect.stringContaining(message) }]);
    }),
  );
});

describe('a query', () => {
  /** Begins to apply a message. A node's read would wait for that one before it asks for the lock. */
  function applying({ world }: Cluster, apply: () => Promise<void>) {
    const application = new LocalApplication(world.clock, { ...noState, apply });
    const deliver = async () =>
      await application.deliver([{ index: 1, position: 1, payload, isInSession: false }], () => false);
    const query = vi.fn((position: number) => position);
    const read = async (timeoutMs: number, signal?: AbortSignal) => await application.query(query, timeoutMs, signal);
    return { outcome: codeOf(deliver()), query, read };
  }

  it('that times out or is aborted while it waits never runs', () =>
    simulate(0, async (tools) => {
      const { query, read } = applying(tools, () => tools.wait(100));
      const abort = new AbortController();
      const outcomes = Promise.all([codeOf(read(50)), codeOf(read(1000, abort.signal)), read(1000)]);
      abort.abort();
      expect(await outcomes).toEqual(['timeout', 'aborted', 1]);
      expect(query).toHaveBeenCalledOnce();
    }));

  it('never sees what a rejected apply has left', () =>
    simulate(0, async (tools) => {
      const { outcome, query, read } = applying(tools, () => tools.wait(100).then(() => expect.unreachable()));
      expect([await codeOf(read(1000)), await outcome, await codeOf(read(1000))]).toEqual([
        'stopped',
        'state-machine-failed',
        'stopped',
      ]);
      expect(query).not.toHaveBeenCalled();
    }));

  it('that times out while it runs still keeps messages waiting, and may reject later', () =>
    simulate(1, async ({ start, wait, failures }) => {
      const events: string[] = [];
      const raft = await start('n1', { stateMachine: { ...noState, apply: () => events.push('apply') } });
      await raft.read();
      const query = async () => {
        await wait(200);
        events.push('query');
        throw new Error('too late');
      };
      events.push(await codeOf(raft.read(query, { timeoutMs: 50 })));
      await raft.apply(payload);
      expect({ events, failures }).toEqual({ events: ['timeout', 'query', 'apply'], failures: [] });
    }));

  it('does not use up the time slice of the messages that wait for it', () =>
    simulate(1, async ({ world, start, wait }) => {
      const raft = await start('n1', { stateMachine: idle });
      await raft.read();
      const latenciesMs = await Promise.all(
        range(1, 100).map(async (number) => {
          await wait(5 * number);
          const startMs = nowMs(world.clock);
          await Promise.all([raft.read(() => wait(20)), raft.apply(payload)]);
          return nowMs(world.clock) - startMs;
        }),
      );
      expect(Math.max(...latenciesMs)).toBeLessThan(150);
    }));
});

describe('a stop', () => {
  const aborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener('abort', resolve));

  it.each<[string, (wait: Cluster['wait'], onEnd: () => void) => StateMachine['snapshot']]>([
    [
      'a stream that it closes',
      (wait, onEnd) =>
        async function* () {
          try {
            for (;;) {
              yield bytes('row');
              await wait(50);
            }
          } finally {
            await wait(50).then(onEnd);
          }
        },
    ],
    [
      'a stream that ends at the signal',
      (_, onEnd) =>
        async function* ({ signal }) {
          yield bytes('row');
          await aborted(signal).then(onEnd);
        },
    ],
    [
      'bytes that are returned at the signal',
      (_, onEnd) =>
        ({ signal }) =>
          aborted(signal)
            .then(onEnd)
            .then(() => bytes('row')),
    ],
  ])('does not store %s as a snapshot', (_, snapshotOf) =>
    simulate(1, async ({ start, exit, wait, failures }) => {
      const [onEnd, restore] = [vi.fn(), vi.fn()];
      const raft = await start('n1', { compaction, stateMachine: { ...idle, snapshot: snapshotOf(wait, onEnd) } });
      await raft.read();
      await Promise.all(range(1, 12).map(() => write(raft, 1)));
      await wait(200);
      await exit(raft);
      expect(onEnd).toHaveBeenCalledOnce();
      expect(await (await start('n1', { stateMachine: { ...idle, restore } })).read()).toBe(12);
      expect(restore).not.toHaveBeenCalled();
      expect(failures).toEqual([]);
    }),
  );

  it('makes a closed stream throw, even if the storage is still open', () =>
    simulate(0, async ({ world }) => {
      const application = new LocalApplication(world.clock, { ...idle, snapshot: () => [payload, payload] });
      const chunks = (await application.snapshot()) as AsyncIterable<Uint8Array>;
      application.end(stoppedError(null, true));
      expect(await codeOf(buffer(chunks))).toBe('stopped');
    }));
});

describe('a restore in place', () => {
  type Database = { position: number | null; keys: number[] };
  const newDatabase = (): Database => ({ position: 0, keys: [] });

  /** `step` runs before each write of a restore, and after the last one. */
  function store(database = newDatabase(), step = async (_: CallContext) => {}): StateMachine {
    return {
      storedPosition: async () => database.position,
      setStoredPosition: async (position, context) => {
        await step(context);
        database.position = position;
        await step(context);
      },
      apply: async ({ position }) => {
        database.keys.push(position);
        database.position = position;
      },
      snapshot: () => [bytes(JSON.stringify(database.keys))],
      restore: async (snapshot, _, context) => {
        database.keys = [];
        const keys: number[] = JSON.parse(await snapshot.text());
        for (const part of [keys.slice(0, 3), keys.slice(3)]) {
          await step(context);
          database.keys.push(...part);
        }
      },
    };
  }

  /** Starts n3, which needs a snapshot, and ends it at the step with this number. */
  async function interrupt({ world, start, exit, wait }: Cluster, database: Database, point: number, end: string) {
    const host = world.host('n3');
    const ports = host.start();
    let [begun, ended] = [0, 0];
    const step = async ({ signal }: CallContext) => {
      await sleep(ports.clock, ++begun === point ? 1000 : 0);
      ended++;
      signal.throwIfAborted();
    };
    const n3 = await start('n3', { stateMachine: store(database, step) }, ports);
    while (begun < point) {
      await wait(0.5);
    }
    if (end === 'stop') {
      await exit(n3);
      expect(ended).toBe(begun);
    } else if (end === 'crash') {
      host.crash();
    } else {
      host.powerLoss('all');
    }
  }

  it.each(['stop', 'crash', 'power cut'])('is completed after a %s at any point', async (end) => {
    for (const point of range(1, 6)) {
      await simulate(3, async (cluster) => {
        await cluster.startAhead(() => store());
        const database = newDatabase();
        // The first restore is of the leader's snapshot, and the second of the copy on disk.
        await interrupt(cluster, database, point, end);
        if (point < 6) {
          await interrupt(cluster, database, point, end);
        }
        const n3 = await cluster.start('n3', { stateMachine: store(database) });
        expect(await n3.read(() => database.keys), `at step ${point}`).toEqual(range(1, 12));
        expect(cluster.failures).toEqual([]);
      });
    }
  });

  it('leaves a store that a replacement either refuses or can trust, at any point', async () => {
    const outcomes = [];
    for (const point of range(1, 6)) {
      const outcome = await simulate(3, async (cluster) => {
        await cluster.startAhead(() => store());
        const database = newDatabase();
        await interrupt(cluster, database, point, 'crash');

        const n3 = await cluster.start('n3', { stateMachine: store() });
        const config = { peers: at('n1', 'n4'), join: true, stateMachine: store(database) };
        const replace = async (n4: Raft) => {
          await n3.addMember('n4', config.peers.n4!);
          return await n4.read(() => database.keys);
        };
        return await cluster.start('n4', config).then(replace, ({ code }: ChaosError) => code);
      });
      outcomes.push(outcome);
    }
    expect(outcomes).toEqual([range(1, 12), ...Array(4).fill('state-machine-failed'), 'cluster-mismatch']);
  });

  it('is not needed by a store that is at the position of the snapshot', () =>
    simulate(1, async ({ start, exit }) => {
      const database = newDatabase();
      const stateMachine = store(database);
      const restore = vi.spyOn(stateMachine, 'restore');
      const raft = await start('n1', { stateMachine });
      await raft.apply(payload);
      expect(await raft.snapshot()).toBe(1);
      await exit(raft);

      const restarted = await start('n1', { stateMachine });
      expect(await restarted.read(() => database.keys)).toEqual([1]);
      expect(restore).not.toHaveBeenCalled();
    }));

  it.each([
    ['writes', 10],
    ['deletes', 0],
  ])('stops its node if it %s the position, even without an interruption', (_, position) =>
    simulate(3, async ({ start, startAhead, wait, failures }) => {
      await startAhead(() => store());
      const database = newDatabase();
      const restore: StateMachine['restore'] = (snapshot) =>
        snapshot.bytes().then(() => Object.assign(database, { position }));
      await start('n3', { stateMachine: { ...store(database), restore } });
      await wait(3000);
      expect(failures).toMatchObject([{ code: 'state-machine-failed', message: expect.stringContaining('null') }]);
    }),
  );

  it('gets the whole snapshot, even if it transfers each chunk', () =>
    simulate(3, async ({ start, startAhead }) => {
      const large = { ...idle, snapshot: () => new Uint8Array(200_000) };
      await startAhead(() => large);
      let length = 0;
      const restore: StateMachine['restore'] = async (snapshot) => {
        for await (const chunk of snapshot) {
          length += structuredClone(chunk, { transfer: [chunk.buffer as ArrayBuffer] }).length;
        }
      };
      await (await start('n3', { stateMachine: { ...large, restore } })).read();
      expect(length).toBe(200_000);
    }));

  const twoChunks = { ...idle, snapshot: () => new Uint8Array(100_000) };

  async function readChunks(snapshot: AsyncIterable<Uint8Array>, count: number): Promise<void> {
    let left = count;
    for await (const _ of snapshot) {
      if (--left === 0) {
        break;
      }
    }
  }

  it.each<[string, StateMachine, StateMachine['restore']]>([
    ['stop after the last chunk', twoChunks, (snapshot) => readChunks(snapshot, 2)],
    ['ignore an empty snapshot', idle, () => {}],
  ])('may %s', (_, machine, restore) =>
    simulate(3, async ({ start, startAhead }) => {
      await startAhead(() => machine);
      expect(await (await start('n3', { stateMachine: { ...machine, restore } })).read()).toBe(12);
    }),
  );

  it.each<[string, StateMachine['restore']]>([
    ['returned before it had read', (snapshot) => void codeOf(snapshot.text())],
    ['returned before it had read', (snapshot) => void codeOf(buffer(snapshot))],
    ['returned before it had read', () => {}],
    ['returned before it had read', (snapshot) => readChunks(snapshot, 1)],
    ['can be read only once', (snapshot) => snapshot.text().then(() => snapshot.bytes())],
  ])('stops its node with "%s", and leaves the store incomplete', (message, restore) =>
    simulate(3, async ({ start, startAhead, wait, failures }) => {
      await startAhead(() => twoChunks);
      const database = newDatabase();
      await start('n3', { stateMachine: { ...store(database), restore } });
      await wait(3000);
      expect(database.position).toBeNull();
      expect(failures).toMatchObject([{ code: 'state-machine-failed', message: expect.stringContaining(message) }]);
    }),
  );
});

describe('a node without a state machine', () => {
  it('never compacts its log', () => {
    expect(resolveConfig({ peers: at('n1'), self: 'n1', path: 'data' }).compaction).toBeNull();
  });

  it('stops rather than skip the messages of a snapshot, also after a restart', () =>
    simulate(3, async ({ world, start, startAhead }) => {
      await startAhead(() => idle);
      for (const _ of range(1, 2)) {
        const n3 = await start('n3', {});
        await expect(received(n3, 1)).rejects.toMatchObject({ code: 'stopped', cause: { code: 'bad-config' } });
        world.host('n3').crash();
      }
    }));
});

describe('under random delays', () => {
  const allowedOverlaps = ['apply stream', 'read read', 'read snapshot', 'read stream'];

  /** A counter that is wrong during every update. Adds its calls and their overlaps to `seen`. */
  function watchedCounter({ world, wait }: Cluster, seen: Set<string>, maxStreamMs: number) {
    const running: string[] = [];
    let count = 0;
    const enter = (call: string) => {
      for (const what of [call, ...running.map((other) => [call, other].sort().join(' '))]) {
        seen.add(what);
      }
      running.push(call);
      return () => void running.splice(running.indexOf(call), 1);
    };
    /** Ends at once, after a microtask, or after a time. */
    const during = <T>(call: string, end: () => T): T | Promise<T> => {
      const leave = enter(call);
      const finish = () => {
        leave();
        return end();
      };
      const delayMs = world.random.pick([null, 0, 1, 4, 15]);
      return delayMs === null ? finish() : (delayMs === 0 ? Promise.resolve() : wait(delayMs)).then(finish);
    };
    const add = <T>(amount: number, result: (first: number) => T) => {
      const before = count;
      count = Number.NaN;
      return during('apply', () => {
        count = before + amount;
        return result(before + 1);
      });
    };
    async function* stream() {
      const [state, leave] = await during('snapshot', () => [count, enter('stream')] as const);
      try {
        yield bytes(' ');
        await wait(world.random.pick([1, 50, maxStreamMs]));
        yield bytes(`${state}`);
      } finally {
        await wait(5).then(leave);
      }
    }
    const applying: Partial<StateMachine> = world.random.pick([false, true])
      ? { applyBatch: ({ length }) => add(length, (first) => range(first, count)) }
      : { apply: () => add(1, (first) => first) };
    const stateMachine: StateMachine = {
      ...applying,
      snapshot: () => (world.random.fraction() < 0.3 ? stream() : during('snapshot', () => bytes(`${count}`))),
      restore: async (snapshot) => {
        const leave = enter('restore');
        count = Number.NaN;
        await wait(world.random.integer(0, 50));
        count = Number(await snapshot.text());
        leave();
      },
    };
    return { stateMachine, query: (position: number) => during('read', () => ({ position, result: count })) };
  }

  /** Runs clients on all nodes, while n3 is cut off for a time. Returns what the counters saw. */
  async function run(tools: Cluster): Promise<string[]> {
    const { world, start, wait, failures } = tools;
    const seen = new Set<string>();
    // The others compact their logs while n3 is away, and its own stream may last until it is back.
    const counters = [100, 100, 4000].map((maxStreamMs) => watchedCounter(tools, seen, maxStreamMs));
    const rafts = await Promise.all(
      counters.map(({ stateMachine }, index) => start(names[index]!, { stateMachine, compaction })),
    );
    let acknowledged = 0;
    const client = async (index: number) => {
      while (nowMs(world.clock) < 8000) {
        await wait(world.random.integer(1, 150));
        const [raft, known] = [rafts[index]!, acknowledged];
        const options = { timeoutMs: world.random.pick([10, 500]) };
        const call =
          world.random.fraction() < 0.4 ? raft.apply(payload, options) : raft.read(counters[index]!.query, options);
        if ((await codeOf(call)) === 'ok') {
          const { position, result } = await call;
          expect(result).toBe(position);
          expect(position).toBeGreaterThanOrEqual(known);
          acknowledged = Math.max(acknowledged, position);
        }
      }
    };
    const setLinks = (action: 'cut' | 'heal') => {
      for (const other of ['n1', 'n2']) {
        world.network[action]('n3', other);
        world.network[action](other, 'n3');
      }
    };
    const faults = [wait(2000).then(() => setLinks('cut')), wait(5000).then(() => setLinks('heal'))];
    await Promise.all([...faults, ...range(0, 8).map((number) => client(number % 3))]);
    // No lock was left behind.
    await Promise.all(rafts.map((raft) => raft.applied(acknowledged, { timeoutMs: 60_000 })));
    expect(failures).toEqual([]);
    return [...seen];
  }

  it('only the allowed calls overlap, and a query sees the state at its position', {
    tags: 'integration',
  }, async () => {
    const allowed = ['apply', 'read', 'snapshot', 'stream', 'restore', ...allowedOverlaps];
    // Fixed seeds, as many as it takes, show that these runs reach everything that is allowed.
    let seen = new Set<string>();
    for (let seed = 1; seed <= 20 && seen.size < allowed.length; seed++) {
      seen = new Set([...seen, ...(await simulate(3, run, seed))]);
    }
    expect(seen).toEqual(new Set(allowed));
    for (const offset of range(1, scaled(2))) {
      expect(allowed).toEqual(expect.arrayContaining(await simulate(3, run, (testSeed() + offset) % 2 ** 31)));
    }
  });
});
