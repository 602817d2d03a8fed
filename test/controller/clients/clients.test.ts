import { describe, expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import type { Clock } from '../../../src/base/ports/clock.ts';
import { seededRandom, seekableRandom } from '../../../src/base/random.ts';
import { Bursts } from '../../../src/controller/clients/bursts.ts';
import { type ClientSettings, Clients } from '../../../src/controller/clients/clients.ts';
import type { NewOperation } from '../../../src/history/operation.ts';
import { importedTraits } from '../../../src/history/operation-traits.ts';
import { type VirtualClock, virtualClock } from '../../../src/simulator/world/clock.ts';
import { type Client, type Completion, type Invocation, Refused } from '../../../src/system/tested-node.ts';
import { register } from '../../../src/workload/catalog/register.ts';
import { typedClient } from '../../../src/workload/typed-client.ts';
import type { WorkloadRun } from '../../../src/workload/workload.ts';

interface Recorded extends NewOperation {
  readonly atNs: number;
}

/** The duration and the result of an operation. */
type Outcome = (invocation: Invocation, node: string) => { readonly afterMs: number; readonly completion: Completion };

const seconds = 1e9;
const okAfter =
  (afterMs: number): Outcome =>
  () => ({ afterMs, completion: { type: 'ok' } });

/**
 * The clients of a workload with numbered operations. `outcome` decides how each operation ends.
 */
class Load {
  readonly clock: VirtualClock = virtualClock();
  readonly recorded: Recorded[] = [];
  readonly clients: Clients;
  underWay = 0;

  constructor(settings: Partial<ClientSettings>, outcome: Outcome, lateMs = 0, more: Partial<WorkloadRun> = {}) {
    const { clock } = this;
    let last = 0;
    const workload: WorkloadRun = {
      next: () => ({ f: 'work', value: ++last }),
      probe: () => ({ f: 'probe' }),
      ...more,
    };
    const open = (node: string): Client => ({
      invoke: (invocation, done) => {
        this.underWay++;
        const { afterMs, completion } = outcome(invocation, node);
        clock.setTimer(afterMs, () => {
          this.underWay--;
          done(completion);
        });
      },
      close: () => {},
    });
    const late: Clock = { ...clock, setTimer: (delayMs, fire) => clock.setTimer(delayMs + lateMs, fire) };
    this.clients = new Clients(
      {
        clock: late,
        random: seededRandom(7),
        record: (operation) => void this.recorded.push({ ...operation, atNs: clock.nowNs() }),
        workload,
        traits: importedTraits,
        bursts: new Bursts(seekableRandom(8)),
        openClient: open,
        describeNodes: () => [],
      },
      { nodes: ['n1', 'n2', 'n3'], rate: 100, concurrency: 5, readers: 0, ...settings },
    );
  }

  ofType(type: NewOperation['type']): Recorded[] {
    return this.recorded.filter((operation) => operation.type === type);
  }

  async stopped(): Promise<void> {
    await this.clock.drive(this.clients.stop());
  }
}

/** The operations of each process in order. */
function byProcess(recorded: readonly Recorded[]): Map<number, Recorded[]> {
  const processes = new Map<number, Recorded[]>();
  for (const operation of recorded) {
    const process = Number(operation.process);
    processes.set(process, [...(processes.get(process) ?? []), operation]);
  }
  return processes;
}

/**
 * Every third operation ends with an unknown outcome, every fifth fails, and they take 1 to 90 ms.
 */
const mixed: Outcome = ({ value }) => {
  const number = Number(value);
  const error = { code: 'timeout', message: 'no answer' };
  const afterMs = 1 + ((number * 37) % 90);
  if (number % 3 === 0) {
    return { afterMs, completion: { type: 'info', error } };
  }
  if (number % 5 === 0) {
    return { afterMs, completion: { type: 'fail', error } };
  }
  return { afterMs, completion: { type: 'ok', value: -number } };
};

describe('process numbers', () => {
  it('are kept after ok and fail; after info the worker uses the old number + concurrency', async () => {
    const load = new Load({ rate: 200 }, mixed);
    load.clients.start();
    await load.clock.run(20 * seconds);
    await load.stopped();
    const processes = byProcess(load.recorded);
    expect(load.ofType('info').length).toBeGreaterThan(100);
    const used = new Set(processes.keys());
    for (const [process, operations] of processes) {
      const info = operations.findIndex(({ type }) => type === 'info');
      // A process ends with an `info`. Without one it is used until the end.
      expect(info === -1 || info === operations.length - 1, `process ${process}`).toBe(true);
      if (info === -1) {
        expect(used.has(process + 5), `process ${process}`).toBe(false);
      }
      if (process >= 5) {
        expect(processes.get(process - 5)?.at(-1)?.type, `process ${process}`).toBe('info');
      }
    }
    for (const type of ['ok', 'fail'] as const) {
      const gone = [...processes.values()].filter((operations) => operations.at(-1)?.type === type);
      expect(gone.length, `at most every worker's last process ends with ${type}`).toBeLessThanOrEqual(5);
    }
  });

  it('belong to one worker, which always uses the same node', async () => {
    const load = new Load({}, mixed);
    load.clients.start();
    await load.clock.run(10 * seconds);
    await load.stopped();
    for (const { process, node } of load.recorded) {
      expect(node).toBe(['n1', 'n2', 'n3'][(Number(process) % 5) % 3]);
    }
    expect(new Set(load.recorded.map(({ process }) => Number(process) % 5)).size).toBe(5);
  });

  it('have one operation at a time, with matching invocation and completion', async () => {
    const load = new Load({ rate: 1000 }, mixed);
    load.clients.start();
    await load.clock.run(10 * seconds);
    await load.stopped();
    expect(load.recorded.length).toBeGreaterThan(500);
    for (const [process, operations] of byProcess(load.recorded)) {
      for (const [index, { type, f, value, node }] of operations.entries()) {
        expect(type === 'invoke', `process ${process}, operation ${index}`).toBe(index % 2 === 0);
        if (type === 'invoke') {
          continue;
        }
        const invoked = present(operations[index - 1], 'an invocation before it');
        expect({ f, node }).toEqual({ f: invoked.f, node: invoked.node });
        // A completion without its own value has the value of the invocation.
        expect(value).toBe(type === 'ok' ? -Number(invoked.value) : invoked.value);
      }
      expect(operations.length % 2).toBe(0);
    }
  });
});

describe('a cleanup operation', () => {
  /**
   * A workload whose clients must return everything that they have taken. `returned` is the result
   * of doing so.
   */
  const load = (returned: Completion, settings: Partial<ClientSettings> = {}): Load => {
    const taken = new Set<number>();
    const cleanups = (client: number): Invocation | undefined =>
      taken.has(client) ? { f: 'give', value: client } : undefined;
    return new Load(settings, ({ f }) => ({ afterMs: 5, completion: f === 'give' ? returned : { type: 'ok' } }), 0, {
      next: ({ number }) => cleanups(number) ?? { f: 'take', value: number },
      completed: ({ f }, { type }, client) => {
        if (f !== 'give') {
          taken.add(client);
        } else if (type !== 'fail') {
          taken.delete(client);
        }
      },
      pendingCleanup: cleanups,
    });
  };

  it('is performed on the same node, even after the load', async () => {
    // Two clients rotate through three nodes.
    const each = load({ type: 'ok' }, { concurrency: 2 });
    await each.clock.drive(each.clients.perform('n3', { f: 'probe' }));
    each.clients.start();
    await each.clock.run(seconds);
    await each.stopped();
    for (const operations of byProcess(each.recorded).values()) {
      const invoked = operations.filter(({ type }) => type === 'invoke');
      expect(invoked.length % 2).toBe(0);
      for (const [index, { f, node }] of invoked.entries()) {
        expect(f === 'give').toBe(index % 2 === 1);
        if (f === 'give') {
          expect(node).toBe(invoked[index - 1]?.node);
        }
      }
    }
    expect(new Set(each.recorded.map(({ node }) => node)).size).toBe(3);
  });

  it('is recorded with an unknown outcome if the client is closed first', async () => {
    const each = load({ type: 'fail', error: { code: 'no-leader', message: '' } });
    await each.clock.drive(each.clients.perform('n3', { f: 'probe' }));
    await each.stopped();
    const codes = each.recorded.map(({ type, f, error }) => [type, f, error?.code]);
    expect(codes.slice(2)).toEqual([
      ['invoke', 'give', undefined],
      ['fail', 'give', 'no-leader'],
      ['invoke', 'give', undefined],
      ['info', 'give', 'client-closed'],
    ]);
    expect(each.recorded.at(-1)?.process).not.toBe(each.recorded[0]?.process);
  });
});

describe('the load', () => {
  it.each([0, 4])('has the requested mean rate, even if timers are %i ms late', async (lateMs) => {
    const load = new Load({ rate: 100, concurrency: 20 }, okAfter(2), lateMs);
    load.clients.start();
    await load.clock.run(100 * seconds);
    const invoked = load.ofType('invoke');
    expect(invoked.length).toBeGreaterThan(9700);
    expect(invoked.length).toBeLessThan(10_300);
    const gaps = invoked.slice(1).map(({ atNs }, index) => (atNs - (invoked[index]?.atNs ?? 0)) / 1e6);
    expect(Math.max(...gaps)).toBeLessThanOrEqual(20 + lateMs + 0.001);
    if (lateMs === 0) {
      expect(gaps.filter((gap) => gap < 5).length / gaps.length).toBeCloseTo(0.25, 1);
    }
  });

  it('waits if all workers are busy, without a burst afterwards', async () => {
    let slow = true;
    const load = new Load({ rate: 100, concurrency: 2 }, () => ({
      afterMs: slow ? 10_000 : 1,
      completion: { type: 'ok' },
    }));
    load.clients.start();
    await load.clock.run(9 * seconds);
    expect(load.ofType('invoke')).toHaveLength(2);
    slow = false;
    await load.clock.run(11 * seconds);
    // Two pending operations may start immediately. A burst would have about 900.
    expect(load.ofType('invoke').length).toBeGreaterThan(50);
    expect(load.ofType('invoke').length).toBeLessThan(160);
  });

  it('stops after the pending operations', async () => {
    const load = new Load({}, okAfter(700));
    load.clients.start();
    await load.clock.run(1 * seconds);
    expect(load.underWay).toBeGreaterThan(1);
    const invoked = load.ofType('invoke').length;
    let stopped = false;
    const stopping = load.clients.stop().then(() => {
      stopped = true;
    });
    const lastNs = Math.max(...load.ofType('invoke').map(({ atNs }) => atNs)) + 0.7 * seconds;
    await load.clock.run(lastNs - 1);
    expect(load.underWay).toBeGreaterThan(0);
    expect(stopped).toBe(false);
    await load.clock.drive(stopping);
    expect(load.underWay).toBe(0);
    expect(load.clock.nowNs()).toBe(lastNs);
    await load.clock.run(10 * seconds);
    expect(load.ofType('invoke')).toHaveLength(invoked);
    expect(load.recorded).toHaveLength(2 * invoked);
  });

  it('stops immediately without pending operations', async () => {
    const load = new Load({}, okAfter(1));
    await load.stopped();
    expect(load.clock.nowNs()).toBe(0);
  });
});

describe('a single requested operation', () => {
  it('is performed immediately by an idle worker on the requested node', async () => {
    const load = new Load({}, () => ({ afterMs: 3, completion: { type: 'ok', value: 'read' } }));
    const completion = await load.clock.drive(load.clients.perform('n2', { f: 'read', key: 'k', value: null }));
    expect(completion).toEqual({ type: 'ok', value: 'read' });
    const { process } = present(load.recorded[0], 'an invocation');
    expect(load.recorded).toEqual([
      { type: 'invoke', process, f: 'read', key: 'k', value: null, node: 'n2', atNs: 0 },
      { type: 'ok', process, f: 'read', key: 'k', value: 'read', node: 'n2', atNs: 3e6 },
    ]);
  });

  it('waits for an idle worker in order of request', async () => {
    const error = { code: 'timeout', message: 'no answer' };
    const load = new Load({ concurrency: 2 }, ({ value }) => ({
      afterMs: Number(value) * 10,
      completion: { type: 'info', error },
    }));
    const all = [3, 5, 1, 1, 1].map((value) => load.clients.perform('n1', { f: 'read', value }));
    expect(load.ofType('invoke').map(({ value }) => value)).toEqual([3, 5]);
    await load.clock.drive(Promise.all(all));
    expect(load.ofType('invoke').map(({ value, atNs }) => [value, atNs / 1e6])).toEqual([
      [3, 0],
      [5, 0],
      [1, 30],
      [1, 40],
      [1, 50],
    ]);
    expect(new Set(load.ofType('invoke').map(({ process }) => process)).size).toBe(5);
  });
});

describe('read-only clients', () => {
  const nextRead = () => ({ f: 'read' });

  it('keep reading from a node that accepts no writes', async () => {
    const outcome: Outcome = ({ f }) => ({ afterMs: f === 'read' ? 2 : 5000, completion: { type: 'ok' } });
    const load = new Load({ concurrency: 3, readers: 3 }, outcome, 0, { nextRead });
    load.clients.start();
    await load.clock.run(4 * seconds);
    const invoked = load.ofType('invoke');
    expect(invoked.filter(({ f }) => f === 'work')).toHaveLength(3);
    for (const node of ['n1', 'n2', 'n3']) {
      expect(invoked.filter((operation) => operation.f === 'read' && operation.node === node).length).toBeGreaterThan(
        80,
      );
    }
  });

  it('do not exist if the workload has no reads', async () => {
    const load = new Load({ concurrency: 3, readers: 3 }, okAfter(1));
    load.clients.start();
    await load.clock.run(1 * seconds);
    expect(new Set(load.ofType('invoke').map(({ f }) => f))).toEqual(new Set(['work']));
  });
});

describe('a node that refuses connections', () => {
  const refused: Completion = { type: 'fail', error: { code: 'ECONNREFUSED', message: 'nobody listens' } };
  /** The node `n1` is dead between 1 s and 6 s. */
  const deadForAWhile =
    (load: () => Load): Outcome =>
    (_, node) => {
      const isDead = node === 'n1' && Math.abs(load().clock.nowNs() - 3.5 * seconds) < 2.5 * seconds;
      return { afterMs: 1, completion: isDead ? refused : { type: 'ok' } };
    };

  it.each([6, 2])(
    'gets exponential backoff, and is retried soon after it recovers (%i clients)',
    async (concurrency) => {
      const load: Load = new Load(
        { concurrency },
        deadForAWhile(() => load),
      );
      load.clients.start();
      await load.clock.run(8 * seconds);
      const failed = load.ofType('fail');
      expect(failed.length).toBeGreaterThanOrEqual(5);
      expect(failed.length).toBeLessThan(20);
      const back = load.ofType('ok').find(({ node, atNs }) => node === 'n1' && atNs > 6 * seconds);
      expect(back?.atNs).toBeLessThan(7.2 * seconds);
      // The other nodes take over the operations.
      expect(load.ofType('ok').length).toBeGreaterThan(700);
    },
  );

  it.each([
    ['cannot open a client', () => Promise.reject(new Error('the database system is starting up'))],
    ['reports it only in the message', () => ({ read: () => Promise.reject(new Refused('Connection refused')) })],
  ])('also gets backoff if the driver %s', async (_, open) => {
    const clock = virtualClock();
    const recorded: NewOperation[] = [];
    const read = () => ({ f: 'read', key: 'k1' });
    const ports = {
      clock,
      describeNodes: () => [],
      random: seededRandom(7),
      traits: importedTraits,
      bursts: new Bursts(seekableRandom(8)),
      workload: { next: read, probe: read },
      record: (operation: NewOperation) => void recorded.push(operation),
      openClient: (node: string) => typedClient(register, { clock, node, timeoutMs: 1000, open }),
    };
    const clients = new Clients(ports, { nodes: ['n1'], rate: 100, concurrency: 5, readers: 0 });
    clients.start();
    await clock.run(5 * seconds);
    const failed = recorded.filter(({ type }) => type === 'fail').length;
    expect(failed).toBeGreaterThanOrEqual(5);
    expect(failed).toBeLessThan(50);
  });

  it('is different from a node that rejects an operation', async () => {
    const mismatch: Completion = { type: 'fail', error: { code: 'cas-mismatch', message: 'another value' } };
    const load = new Load({}, () => ({ afterMs: 1, completion: mismatch }));
    load.clients.start();
    await load.clock.run(2 * seconds);
    expect(load.ofType('fail').length).toBeGreaterThan(150);
  });
});

it('only reads under such a limit, and records that as a pause', async () => {
  const load = new Load({}, okAfter(1), 0, { nextRead: () => ({ f: 'read' }) });
  load.clients.restrict({ nodes: ['n1'], onlyReads: true });
  load.clients.start();
  await load.clock.run(10 * seconds);
  expect(new Set(load.ofType('ok').map(({ f }) => f))).toEqual(new Set(['read']));

  load.clients.restrict(null);
  expect(load.ofType('info')).toMatchObject([{ f: 'load-pause' }]);
});

describe('a lock is released', () => {
  /** Applies load to one lock. An acquire that finds it held waits for 15 s, and then fails. */
  function contend() {
    let holder: number | null = null;
    let isLocked = false;
    const release = (client: number) => (client === holder ? { f: 'release' } : undefined);
    const outcome: Outcome = ({ f }) => {
      if (f === 'acquire' && isLocked) {
        return { afterMs: 15_000, completion: { type: 'fail', error: { code: 'held', message: 'held' } } };
      }
      isLocked = f === 'acquire';
      return { afterMs: 100, completion: { type: 'ok' } };
    };
    const load = new Load({}, outcome, 0, {
      next: ({ number }) => release(number) ?? { f: 'acquire' },
      pendingCleanup: release,
      completed: ({ f }, { type }, client) => {
        if (type === 'ok') {
          holder = f === 'acquire' ? client : null;
        }
      },
    });
    load.clients.resume({ nodes: ['n1', 'n2', 'n3'], eagerCount: 0 });
    return load;
  }

  it('while a nemesis allows only reads', async () => {
    const load = contend();
    await load.clock.run(0.09 * seconds);

    load.clients.restrict({ nodes: ['n1'], onlyReads: true });
    await load.clock.run(1 * seconds);
    expect(load.ofType('ok').map(({ f }) => f)).toEqual(['acquire', 'release']);
  });
});
