// How the library treats the user's code in each of its forms: when it reads their bytes, in which
// context it calls them, how long it lets them block the event loop, and that `stop` waits for them.

import { AsyncLocalStorage } from 'node:async_hooks';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { type Clock, sleep } from '../../src/base/ports/clock.ts';
import { realClock } from '../../src/base/real/clock.ts';
import { Raft, type RaftConfig, type StateMachine } from '../../src/raft/index.ts';
import { LocalApplication } from '../../src/raft/local-application.ts';
import { SessionResults } from '../../src/raft/session-results.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { bytes, readAll } from './rafts.ts';

const payload = bytes('x');
const noState = { snapshot: () => payload, restore: readAll };
const idle = { ...noState, apply: () => {} };

const times = <T>(count: number, make: (index: number) => T) =>
  Array.from({ length: count }, (_, index) => make(index));
const delivery = (position: number) => ({ index: position, position, payload, isInSession: false });

/** Like a query builder, this does nothing until its `then` is called. */
function thenable<T>(work: () => T | Promise<T>): PromiseLike<T> {
  // biome-ignore lint/suspicious/noThenProperty: the library must accept thenables.
  return { then: (resolve, reject) => Promise.resolve(work()).then(resolve, reject) };
}

interface Tools {
  /** Creates the only node of a cluster. Later calls get the same directory. */
  readonly create: (machine: Partial<StateMachine>, more?: Partial<RaftConfig>) => Raft;
  readonly crash: () => void;
  readonly wait: (durationMs: number) => Promise<void>;
}

function simulate(scenario: (tools: Tools) => Promise<void>): Promise<void> {
  const world = memoryWorld(1);
  const host = world.host('n1');
  const config = { self: 'n1', peers: { n1: 'n1:7000' }, path: 'data', compaction: null };
  return world.clock.drive(
    scenario({
      create: (machine, more) =>
        new Raft(
          { ...config, stateMachine: { ...('applyBatch' in machine ? noState : idle), ...machine }, ...more },
          host.start(),
        ),
      crash: () => host.crash(),
      wait: (durationMs) => sleep(world.clock, durationMs),
    }),
  );
}

describe('a snapshot that is a view of the state', () => {
  const forms: [string, (state: Uint8Array) => ReturnType<StateMachine['snapshot']>][] = [
    ['bytes', (state) => state],
    ['a promise', async (state) => state],
    ['a thenable', (state) => thenable(() => state)],
    ['an array', (state) => [state]],
    [
      'a generator',
      function* (state) {
        yield state;
      },
    ],
    [
      'an async generator',
      async function* (state) {
        yield state;
      },
    ],
    ['a stream', (state) => Readable.from([state])],
  ];

  it.each(forms)('has no later message, if it is %s', (_, snapshotOf) =>
    simulate(async ({ create, crash, wait }) => {
      const state = new Uint8Array(1);
      const counter: Partial<StateMachine> = {
        apply: ({ position }) => {
          state[0]!++;
          // Messages queue up before and behind the snapshot.
          return position === 1 ? wait(700) : null;
        },
        snapshot: () => snapshotOf(state),
        restore: async (snapshot) => state.set(await snapshot.bytes()),
      };
      const before = create(counter);
      await before.start();
      await before.read();
      const calls: Promise<unknown>[] = times(50, () => before.apply(payload));
      await wait(200);
      calls.push(before.snapshot());
      await wait(200);
      await Promise.all([...calls, ...times(50, () => before.apply(payload))]);
      await before.stop();
      crash();

      const after = create(counter);
      await after.start();
      expect(await after.read(() => state[0])).toBe(100);
    }),
  );

  it.each(forms)("has no later message in the probe's copy, if it is %s", async (_, snapshotOf) => {
    const state = new Uint8Array(1);
    const machine = { ...idle, apply: () => state[0]!++, snapshot: () => snapshotOf(state) };
    const application = new LocalApplication(realClock(), machine);
    const [copy] = await Promise.all([application.copyState(0), application.deliver([delivery(1)], () => false)]);
    expect(copy).toEqual({ position: 0, chunks: [Uint8Array.of(0)] });
  });
});

describe('the context of `AsyncLocalStorage`', () => {
  it.each(['apply', 'applyBatch'])(
    "is the caller's in queries and jobs, and otherwise the constructor's (%s)",
    (method) =>
      simulate(async ({ create, crash, wait }) => {
        const storage = new AsyncLocalStorage<string>();
        const seen: Record<string, Set<string | undefined>> = {};
        const note = (name: string): void => {
          seen[name] = (seen[name] ?? new Set()).add(storage.getStore());
        };
        const slowly = <T>(name: string, result: T) => {
          note(name);
          return thenable(() => {
            note(name);
            return wait(1).then(() => result);
          });
        };
        let storedPosition: number | null = 0;
        const machine: Partial<StateMachine> = {
          ...(method === 'apply'
            ? { apply: () => slowly(method, null) }
            : {
                applyBatch: (messages) =>
                  slowly(
                    method,
                    messages.map(() => null),
                  ),
              }),
          *snapshot() {
            for (const chunk of [payload, payload, payload]) {
              note('snapshot');
              yield chunk;
            }
          },
          restore: (snapshot) => readAll(snapshot).then(() => slowly('restore', null)),
          storedResult: () => slowly('storedResult', null),
          setStoredPosition: (position) => {
            storedPosition = position;
            return slowly('setStoredPosition', null);
          },
          storedPosition: ({ signal }) => {
            signal.addEventListener('abort', () => note("the node's signal"));
            return slowly('storedPosition', storedPosition);
          },
        };
        const start = async (more: Partial<StateMachine> = {}) => {
          const callbacks = {
            onNotice: () => note('onNotice'),
            onLeaderChange: () => note('onLeaderChange'),
            onFailure: () => note('onFailure'),
          };
          const raft = storage.run('node', () => create({ ...machine, ...more }, callbacks));
          await storage.run('start', () => raft.start());
          return raft;
        };

        const raft = await start();
        void storage.run('job', () =>
          raft.whileLeading(async ({ signal }) => {
            signal.addEventListener('abort', () => note("a job's signal"));
            const isFirst = seen.job === undefined;
            note('job');
            expect(isFirst, 'the first call fails, which gives a notice').toBe(false);
          }),
        );
        await wait(5000);
        const serve = async (tenant: string) => {
          for (let round = 0; round < 20; round++) {
            await raft.apply(payload);
            expect(await raft.read(() => storage.getStore())).toBe(tenant);
            expect(await raft.read(() => thenable(() => storage.getStore()))).toBe(tenant);
          }
          await raft.snapshot();
        };
        await Promise.all(times(12, (index) => wait(index).then(() => storage.run(`${index}`, serve, `${index}`))));
        storedPosition = await (await raft.openSession()).broadcast(payload);
        await storage.run('stop', () => raft.stop());
        crash();

        const restarted = await start();
        await restarted.read();
        await restarted.stop();
        crash();

        storedPosition = 0;
        const failing = await start({ snapshot: () => expect.unreachable() });
        await failing.read();
        await expect(storage.run('request', () => failing.snapshot())).rejects.toMatchObject({ code: 'stopped' });

        const inNodeContext = [
          ...[method, 'snapshot', 'restore', 'storedPosition', 'setStoredPosition', 'storedResult'],
          ...['onNotice', 'onLeaderChange', 'onFailure', "the node's signal"],
        ];
        const expected = Object.fromEntries(inNodeContext.map((name) => [name, new Set(['node'])]));
        expect(seen).toEqual({ ...expected, job: new Set(['job']), "a job's signal": new Set(['job']) });
      }),
  );
});

describe('the event loop turns after each time slice', () => {
  const count = 100;
  type Loop = (
    create: (machine: Partial<StateMachine>) => LocalApplication<unknown>,
    compute: () => void,
  ) => Promise<unknown>;

  it.each<[string, Loop]>([
    [
      'a snapshot of small chunks',
      async (create, compute) => {
        function* snapshot() {
          for (let index = 0; index < count; index++) {
            compute();
            yield payload;
          }
        }
        await buffer((await create({ snapshot }).snapshot()) as AsyncIterable<Uint8Array>);
      },
    ],
    [
      'a restore',
      (create, compute) => {
        const restore: StateMachine['restore'] = async (snapshot) => {
          for await (const _ of snapshot) {
            compute();
          }
        };
        const data = new SessionResults().snapshot(new Uint8Array(count * 64 * 1024));
        return create({ restore }).restore(Readable.from([data]), 1);
      },
    ],
    [
      'queries that are due at once',
      (create, compute) => {
        const application = create({});
        return Promise.all(times(count, () => application.query(compute, 60_000)));
      },
    ],
    [
      'a loop over `deliveries`',
      async (create, compute) => {
        const { deliveries } = create({});
        deliveries.add(times(count, (index) => delivery(index + 1)));
        for await (const { position } of deliveries.iterateFrom(1, null)) {
          compute();
          if (position === count) {
            break;
          }
        }
      },
    ],
  ])('of %s', async (_, loop) => {
    // Only `compute` takes time, 3 ms for each call, so the machine's load does not matter.
    const callsByTurn: number[] = [];
    let [calls, callsInTurn] = [0, 0];
    const clock: Clock = { ...realClock(), nowNs: () => calls * 3e6 };
    const compute = (): void => {
      calls++;
      if (callsInTurn++ === 0) {
        setImmediate(() => {
          callsByTurn.push(callsInTurn);
          callsInTurn = 0;
        });
      }
    };
    await loop((machine) => new LocalApplication(clock, { ...idle, ...machine }), compute);
    expect(calls).toBe(count);
    expect(Math.max(...callsByTurn, callsInTurn)).toBe(4);
  });
});

describe.each([true, false])('a stop (graceful: %s) waits for', (graceful) => {
  type Work = () => Promise<void>;

  /** `use` must make the node call `work`, which takes 5 s and ignores its signal. */
  const expectStopToWait = (
    machineOf: (work: Work) => Partial<StateMachine>,
    use: (raft: Raft, work: Work) => Promise<unknown>,
  ) =>
    simulate(async ({ create, wait }) => {
      let [begun, ended] = [0, 0];
      const work = async (): Promise<void> => {
        begun++;
        await wait(5000);
        ended++;
      };
      const raft = create(machineOf(work));
      await raft.start();
      await raft.read();
      void use(raft, work).catch(() => {});
      await wait(100);
      expect(begun).toBe(1);

      await raft.stop({ graceful, timeoutMs: 60_000 });
      const begunAtStop = begun;
      expect(ended).toBe(begun);
      await wait(20_000);
      expect(begun).toBe(begunAtStop);
    });

  // stop.test.ts has the same calls with promises.
  it.each<[string, Parameters<typeof expectStopToWait>[0], Parameters<typeof expectStopToWait>[1]]>([
    ['`apply`', (work) => ({ apply: () => thenable(work) }), (raft) => raft.apply(payload)],
    [
      '`applyBatch`',
      (work) => ({ applyBatch: () => thenable(() => work().then(() => [null])) }),
      (raft) => raft.apply(payload),
    ],
    ['a query', () => ({}), (raft, work) => raft.read(() => thenable(work))],
    ['a query that has timed out', () => ({}), (raft, work) => raft.read(() => thenable(work), { timeoutMs: 50 })],
    ['a job', () => ({}), (raft, work) => raft.whileLeading(() => thenable(work) as Promise<void>)],
  ])('the thenable of %s', (_, machineOf, use) => expectStopToWait(machineOf, use));

  async function* rows(work: Work) {
    try {
      for (;;) {
        yield payload;
        await work();
      }
    } finally {
      await work();
    }
  }

  /** A database cursor, which takes a while to close. */
  function cursor(work: Work, rowCount: number) {
    let left = rowCount;
    return new Readable({
      read() {
        this.push(left-- > 0 ? payload : null);
      },
      destroy: (error, done) => void work().then(() => done(error)),
    });
  }

  it.each<[string, (work: Work) => ReturnType<StateMachine['snapshot']>]>([
    ['a thenable', (work) => thenable(() => work().then(() => payload))],
    ['an async generator with cleanup', rows],
    ['an async generator that is returned after the stop', (work) => work().then(() => rows(work))],
    ['a Node.js stream of a generator', (work) => Readable.from(rows(work), { highWaterMark: 1 })],
    ['a Node.js stream that has ended', (work) => cursor(work, 1)],
    ['a Node.js stream that is returned after the stop', (work) => work().then(() => cursor(work, 1e9))],
    [
      'a web stream that is returned after the stop',
      (work) => work().then(() => new ReadableStream({ pull: (stream) => stream.enqueue(payload), cancel: work })),
    ],
    [
      'an iterator with `return`',
      (work) => ({
        [Symbol.asyncIterator]: () => ({
          next: () => work().then(() => ({ value: payload })),
          return: () => work().then(() => ({ done: true, value: undefined })),
        }),
      }),
    ],
  ])('a snapshot that is %s', (_, snapshotOf) =>
    expectStopToWait(
      (work) => ({ snapshot: () => snapshotOf(work) }),
      (raft) => raft.snapshot(),
    ),
  );

  it('the cleanup of a generator', () =>
    simulate(async ({ create, wait }) => {
      let isOpen = false;
      function* snapshot() {
        try {
          for (isOpen = true; ;) {
            yield new Uint8Array(2 * 1024 * 1024);
          }
        } finally {
          isOpen = false;
        }
      }
      const raft = create({ snapshot });
      await raft.start();
      await raft.read();
      void raft.snapshot().catch(() => {});
      while (!isOpen) {
        await wait(0.01);
      }
      await raft.stop({ graceful });
      expect(isOpen).toBe(false);
    }));
});
