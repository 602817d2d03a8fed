import { describe, expect, it } from 'vitest';
import { workloadCheckers } from '../../src/controller/check/workload-checkers.ts';
import { ListStore } from '../../src/node/program/list-store.ts';
import { Refused } from '../../src/system/tested-node.ts';
import type {
  BankClient,
  BroadcastClient,
  CounterClient,
  IdClient,
  KeyedRequestClient,
  ListClient,
  LockClient,
  PredicateClient,
  QueueClient,
  RegisterClient,
  RowOperation,
  SessionClient,
  SetClient,
  StockClient,
  TransactionClient,
} from '../../src/system/typed-clients.ts';
import { bank } from '../../src/workload/catalog/bank.ts';
import { broadcast } from '../../src/workload/catalog/broadcast.ts';
import { counter } from '../../src/workload/catalog/counter.ts';
import { lock } from '../../src/workload/catalog/lock.ts';
import { lockSet } from '../../src/workload/catalog/lock-set.ts';
import { log as logWorkload } from '../../src/workload/catalog/log.ts';
import { longFork } from '../../src/workload/catalog/long-fork.ts';
import { indexedPredicates, predicates } from '../../src/workload/catalog/predicates.ts';
import { queue } from '../../src/workload/catalog/queue.ts';
import { register, sessionGuarantees } from '../../src/workload/catalog/register.ts';
import { requests } from '../../src/workload/catalog/requests.ts';
import { sessions } from '../../src/workload/catalog/sessions.ts';
import { set } from '../../src/workload/catalog/set.ts';
import { stock } from '../../src/workload/catalog/stock.ts';
import { append, rwRegister } from '../../src/workload/catalog/transactions.ts';
import { uniqueIds } from '../../src/workload/catalog/unique-ids.ts';
import { watch } from '../../src/workload/catalog/watch.ts';
import type { Workload } from '../../src/workload/workload.ts';
import { workloads } from '../../src/workload/workloads.ts';
import { expectNoPrefixStops, specForChecks } from '../support/prefixes.ts';
import { scaled } from '../support/scale.ts';
import { createLogs, createWatchedStore } from './catalog/log-systems.ts';
import { type InMemoryEnvironment, runInMemory } from './in-memory.ts';

/** Creates a system in memory. `isFaulty` plants its bug. */
type CreateSystem<Typed> = (memory: InMemoryEnvironment, isFaulty: boolean) => (node: string) => Typed;

interface Subject<Typed extends object> {
  readonly workload: Workload<Typed>;
  readonly optionalGuarantees?: readonly string[];
  readonly fault: string;
  /** The kinds of anomalies that reveal the bug. */
  readonly kinds: RegExp;
  readonly createSystem: CreateSystem<Typed>;
}

/** Performs work on the server, between the arrival of the request and the response. */
async function remotely<T>({ networkDelay }: InMemoryEnvironment, work: () => T | Promise<T>): Promise<T> {
  await networkDelay();
  const result = await work();
  await networkDelay();
  return result;
}

function getOr<T>(map: Map<string, T>, key: string, initial: T): T {
  return map.get(key) ?? initial;
}

const registers: Subject<RegisterClient> = {
  workload: register,
  fault: 'n3 serves stale reads',
  kinds: /^(nonlinearizable|stale-read)$/,
  createSystem: (memory, isFaulty) => {
    const values = new Map<string, number>();
    const previous = new Map<string, number | null>();
    const put = (key: string, value: number): void => {
      previous.set(key, getOr<number | null>(values, key, null));
      values.set(key, value);
    };
    return (node) => ({
      read: (key) =>
        remotely(memory, () => getOr<number | null>(isFaulty && node === 'n3' ? previous : values, key, null)),
      write: (key, value) => remotely(memory, () => put(key, value)),
      cas: (key, from, to) =>
        remotely(memory, () => {
          const isSame = values.get(key) === from;
          if (isSame) {
            put(key, to);
          }
          return isSame;
        }),
    });
  },
};

const sessionRegisters: Subject<RegisterClient> = {
  ...registers,
  workload: sessionGuarantees,
  kinds: /^(read-your-writes|monotonic-reads)$/,
};

const messages: Subject<BroadcastClient> = {
  workload: broadcast,
  fault: 'n2 occasionally drops a message',
  kinds: /^(split-brain)$/,
  createSystem: (memory, isFaulty) => {
    const log: string[] = [];
    return (node) => ({
      broadcast: (message) => remotely(memory, () => log.push(message)),
      deliveries: (from) =>
        remotely(memory, () => {
          const delivered = isFaulty && node === 'n2' ? log.filter((_, index) => index % 100 !== 50) : log;
          return { boot: 1, messages: delivered.slice(from - 1) };
        }),
    });
  },
};

const resent: Subject<SessionClient> = {
  workload: sessions,
  fault: 'a message that is retried after a lost response is delivered twice',
  kinds: /^(duplicated)$/,
  createSystem: (memory, isFaulty) => {
    const log: string[] = [];
    let opened = 0;
    return () => ({
      openSession: () => remotely(memory, () => ++opened),
      broadcast: (message) => remotely(memory, () => log.push(message)),
      send: (message) => remotely(memory, () => (isFaulty ? 0 : log.indexOf(message) + 1) || log.push(message)),
      deliveries: (from) => remotely(memory, () => ({ boot: 1, messages: log.slice(from - 1) })),
    });
  },
};

const orders: Subject<KeyedRequestClient> = {
  workload: requests,
  fault: 'the service retries a non-idempotent request',
  kinds: /^(duplicated)$/,
  createSystem: (memory, isFaulty) => {
    const log: string[] = [];
    return () => ({
      request: (key) =>
        remotely(memory, () => {
          log.push(key);
          if (isFaulty && log.length % 50 === 0) {
            log.push(key);
          }
        }),
      effects: (prefix) => remotely(memory, () => ['from-another-run', ...log.filter((key) => key.startsWith(prefix))]),
    });
  },
};

const doubleSubmits: Subject<KeyedRequestClient> = {
  workload: requests,
  optionalGuarantees: ['idempotent'],
  fault: 'two copies of a request both pass the check of their key',
  kinds: /^(duplicated)$/,
  createSystem: (memory, isFaulty) => {
    const log: string[] = [];
    return () => ({
      request: (key) =>
        remotely(memory, async () => {
          if (log.includes(key)) {
            throw new Refused('already placed', 'declined');
          }
          if (isFaulty) {
            await memory.networkDelay();
          }
          log.push(key);
        }),
      effects: () => remotely(memory, () => [...log]),
    });
  },
};

const lists: Subject<ListClient> = {
  workload: append,
  fault: 'a transaction is not atomic',
  kinds: /^(G1b|internal)$/,
  createSystem: (memory, isFaulty) => {
    const values = new Map<string, readonly (string | number | boolean | null)[]>();
    return () => ({
      transact: (operations) =>
        remotely(memory, async () => {
          const done: (typeof operations)[number][] = [];
          for (const operation of operations) {
            const [f, key, value] = operation;
            const list = getOr(values, key, []);
            if (f === 'append') {
              values.set(key, [...list, value]);
            }
            done.push(f === 'append' ? operation : ['r', key, list]);
            if (isFaulty) {
              await memory.networkDelay();
            }
          }
          return done;
        }),
    });
  },
};

/** Registers for transactions. The faulty version reads everything, waits, and then writes. */
function transactions(memory: InMemoryEnvironment, isFaulty: boolean): () => TransactionClient {
  const values = new Map<string, number>();
  return () => ({
    transact: (operations) =>
      remotely(memory, async () => {
        const snapshot = new Map(values);
        if (isFaulty) {
          await memory.networkDelay();
        }
        const visible = isFaulty ? snapshot : values;
        return operations.map((operation) => {
          const [f, key, value] = operation;
          if (f === 'r') {
            return ['r', key, getOr<number | null>(visible, key, null)] as const;
          }
          values.set(key, value);
          snapshot.set(key, value);
          return operation;
        });
      }),
  });
}

const registerTransactions: Subject<TransactionClient> = {
  workload: rwRegister,
  fault: 'transactions read from a snapshot, without conflict detection',
  kinds: /^(G-single|G2-item|lost-update|G-nonadjacent)$/,
  createSystem: transactions,
};

const rows: Subject<PredicateClient> = {
  workload: predicates,
  fault: 'an index lags behind the table',
  kinds: /^(G-single-predicate|G2)/,
  createSystem: (memory, isFaulty) => {
    const table = new ListStore();
    const index = isFaulty ? new ListStore() : table;
    const perform = (operation: RowOperation) => {
      const [f, key, value] = (operation[0] === 'rp' ? index : table).apply([operation])[0]!;
      if (isFaulty && f !== 'rp') {
        memory.clock.setTimer(30, () => index.apply([operation]));
      }
      return [f, key, f === 'r' && Array.isArray(value) ? null : value] as RowOperation;
    };
    return () => ({ transact: (operations) => remotely(memory, () => operations.map(perform)) });
  },
};

const forks: Subject<TransactionClient> = {
  workload: longFork,
  fault: 'each node applies its own writes at once, and those of others later',
  kinds: /^(long-fork)$/,
  createSystem: (memory, isFaulty) => {
    const replicas = new Map<string, Map<string, number>>();
    const correct = transactions(memory, false);
    return (node) => {
      if (!isFaulty) {
        return correct();
      }
      const local = getOr(replicas, node, new Map<string, number>());
      replicas.set(node, local);
      return {
        transact: (operations) =>
          remotely(memory, () =>
            operations.map((operation) => {
              const [f, key, value] = operation;
              if (f === 'r') {
                return ['r', key, getOr<number | null>(local, key, null)] as const;
              }
              local.set(key, value);
              for (const replica of replicas.values()) {
                memory.clock.setTimer(300, () => replica.set(key, value));
              }
              return operation;
            }),
          ),
      };
    };
  },
};

const sets: Subject<SetClient> = {
  workload: set,
  fault: 'concurrent adds overwrite each other',
  kinds: /^(lost)$/,
  createSystem: (memory, isFaulty) => {
    const elements = new Map<string, readonly number[]>();
    return () => ({
      add: (key, element) =>
        remotely(memory, async () => {
          const before = getOr(elements, key, []);
          if (isFaulty && element % 5 === 0) {
            await memory.networkDelay();
          }
          elements.set(key, [...(isFaulty ? before : getOr(elements, key, [])), element]);
        }),
      read: (key) => remotely(memory, () => elements.get(key) ?? null),
    });
  },
};

const counters: Subject<CounterClient> = {
  workload: counter,
  fault: 'increments are not atomic',
  kinds: /^(out-of-bounds)$/,
  createSystem: (memory, isFaulty) => {
    const sums = new Map<string, number>();
    return () => ({
      add: (key, amount) =>
        remotely(memory, async () => {
          const before = getOr(sums, key, 0);
          if (isFaulty) {
            await memory.networkDelay();
          }
          sums.set(key, (isFaulty ? before : getOr(sums, key, 0)) + amount);
        }),
      read: (key) => remotely(memory, () => getOr(sums, key, 0)),
    });
  },
};

const queues: Subject<QueueClient> = {
  workload: queue,
  fault: 'an element is removed only after it was sent',
  kinds: /^(duplicated)$/,
  createSystem: (memory, isFaulty) => {
    const elements: number[] = [];
    const responses = new Map<string, number | null>();
    return () => ({
      enqueue: (element) => remotely(memory, () => elements.push(element)),
      dequeue: (attempt) =>
        remotely(memory, async () => {
          const before = responses.get(attempt);
          if (before !== undefined) {
            return before;
          }
          const [element = null] = elements;
          if (isFaulty) {
            await memory.networkDelay();
          }
          if (element !== null && elements.includes(element)) {
            elements.splice(elements.indexOf(element), 1);
          }
          responses.set(attempt, element);
          return element;
        }),
    });
  },
};

const banks: Subject<BankClient> = {
  workload: bank,
  fault: 'transfers are not atomic',
  kinds: /^(wrong-total)$/,
  createSystem: (memory, isFaulty) => {
    const balances = new Map<string, number>();
    return () => ({
      transfer: (from, to, amount) =>
        remotely(memory, async () => {
          balances.set(from, getOr(balances, from, 0) - amount);
          if (isFaulty) {
            await memory.networkDelay();
          }
          balances.set(to, getOr(balances, to, 0) + amount);
        }),
      read: () => remotely(memory, () => Object.fromEntries(balances)),
    });
  },
};

const existingAccounts: Subject<BankClient> = {
  workload: bank,
  fault: 'a retried transfer is applied twice',
  kinds: /^(wrong-balance)$/,
  createSystem: (memory, isFaulty) => {
    const balances = new Map([
      ['ada', 5000],
      ['grace', 5000],
      ['edsger', 100],
    ]);
    let transfers = 0;
    return () => ({
      transfer: (from, to, amount) =>
        remotely(memory, () => {
          const moved = isFaulty && ++transfers % 20 === 0 ? 2 * amount : amount;
          if (getOr(balances, from, 0) < moved) {
            throw new Refused('not enough money', 'declined');
          }
          balances.set(from, getOr(balances, from, 0) - moved);
          balances.set(to, getOr(balances, to, 0) + moved);
        }),
      read: () => remotely(memory, () => Object.fromEntries(balances)),
    });
  },
};

const overdrafts: Subject<BankClient> = {
  workload: bank,
  optionalGuarantees: ['no-overdrafts'],
  fault: 'two transfers both pass the check of the balance',
  kinds: /^(negative-balance)$/,
  createSystem: (memory, isFaulty) => {
    const balances = new Map(['ada', 'grace', 'edsger'].map((name) => [name, 1_000_000]));
    return () => ({
      transfer: (from, to, amount) =>
        remotely(memory, async () => {
          if (getOr(balances, from, 0) < amount) {
            throw new Refused('not enough money', 'declined');
          }
          if (isFaulty) {
            await memory.networkDelay();
          }
          balances.set(from, getOr(balances, from, 0) - amount);
          balances.set(to, getOr(balances, to, 0) + amount);
        }),
      read: () => remotely(memory, () => Object.fromEntries(balances)),
    });
  },
};

const items: Subject<StockClient> = {
  workload: stock,
  fault: 'two buyers both see the last unit',
  kinds: /^(oversold)$/,
  createSystem: (memory, isFaulty) => {
    const units = new Map<string, number>();
    return () => ({
      create: (item, quantity) => remotely(memory, () => units.set(item, quantity)),
      take: (item) =>
        remotely(memory, async () => {
          if (getOr(units, item, 0) <= 0) {
            return false;
          }
          if (isFaulty) {
            await memory.networkDelay();
          }
          units.set(item, getOr(units, item, 0) - 1);
          return true;
        }),
    });
  },
};

const ids: Subject<IdClient> = {
  workload: uniqueIds,
  fault: 'two nodes use the same counter range',
  kinds: /^(duplicated)$/,
  createSystem: (memory, isFaulty) => {
    const last = new Map<string, number>();
    return (node) => ({
      generate: () =>
        remotely(memory, () => {
          const next = getOr(last, node, 0) + 1;
          last.set(node, next);
          return isFaulty && node !== 'n1' ? next : `${node}-${next}`;
        }),
    });
  },
};

const locks: Subject<LockClient> = {
  workload: lock,
  fault: 'acquire has a check-then-act race',
  kinds: /^(nonlinearizable)$/,
  createSystem: (memory, isFaulty) => {
    const owners = new Map<string, string>();
    return () => ({
      acquire: (key, owner) =>
        remotely(memory, async () => {
          if (owners.has(key)) {
            return owners.get(key) === owner;
          }
          if (isFaulty) {
            await memory.networkDelay();
          }
          owners.set(key, owner);
          return true;
        }),
      release: (key, owner) => remotely(memory, () => owners.get(key) === owner && owners.delete(key)),
    });
  },
};

const leases: Subject<LockClient> = {
  workload: lockSet,
  fault: 'a lease expires while its owner still uses the lock',
  kinds: /^(lost-update)$/,
  createSystem: (memory, isFaulty) => {
    const owners = new Map<string, string>();
    const free = (key: string, owner: string): boolean => owners.get(key) === owner && owners.delete(key);
    return () => ({
      acquire: (key, owner) =>
        remotely(memory, () => {
          if (owners.has(key)) {
            return false;
          }
          owners.set(key, owner);
          if (isFaulty) {
            memory.clock.setTimer(2000, () => free(key, owner));
          }
          return true;
        }),
      release: (key, owner) => remotely(memory, () => free(key, owner)),
    });
  },
};

const seeds = Array.from({ length: scaled(1, 5) }, (_, index) => index + 1);

const subjects = [
  registers,
  sessionRegisters,
  messages,
  resent,
  orders,
  doubleSubmits,
  lists,
  registerTransactions,
  forks,
  rows,
  { ...rows, workload: indexedPredicates },
  sets,
  counters,
  queues,
  { workload: logWorkload, fault: 'n2 stops replicating', kinds: /^not-converged$/, createSystem: createLogs },
  { workload: watch, fault: 'a compaction discards too much', kinds: /^gap$/, createSystem: createWatchedStore },
  banks,
  existingAccounts,
  overdrafts,
  items,
  ids,
  locks,
  leases,
] as const;

it('covers every workload', () => {
  expect(new Set(subjects.map(({ workload }) => workload.name))).toEqual(new Set(workloads.map(({ name }) => name)));
});

describe.each(subjects as readonly Subject<object>[])('$workload.name', (subject) => {
  const { workload, optionalGuarantees, fault, kinds, createSystem } = subject;
  const run = (seed: number, isFaulty: boolean, claims = optionalGuarantees) =>
    runInMemory(workload, seed, (memory) => createSystem(memory, isFaulty), claims);

  it.each(seeds)(`finds that ${fault} (seed %i)`, { tags: 'integration' }, async (seed) => {
    const { valid, anomalies } = await run(seed, true);
    expect(valid).toBe(false);
    expect(anomalies.map(({ kind }) => kind)).toEqual(expect.arrayContaining([expect.stringMatching(kinds)]));
  });

  // The faulty system's history is valid under some of the weaker guarantees.
  it.each(seeds)('is stopped by no prefix of a valid history (seed %i)', { tags: 'integration' }, async (seed) => {
    let validCount = 0;
    for (const isFaulty of [false, true]) {
      const { history } = await run(seed, isFaulty);
      for (const guarantee of workload.guarantees?.slice(0, scaled(3)) ?? [null]) {
        const spec = specForChecks(workload.name, { guarantee, optionalGuarantees: optionalGuarantees ?? [] });
        if (Object.values(workloadCheckers(workload, {}, spec.system)).every((check) => check(history).valid)) {
          expectNoPrefixStops(spec, history);
          validCount++;
        }
      }
    }
    expect(validCount).toBeGreaterThan(0);
  });

  // For every commit, test/workload/built-in-node.test.ts covers this.
  it.each(seeds)('accepts a correct system (seed %i)', { tags: 'slow' }, async (seed) => {
    const results = await runInMemory(workload, seed, (memory) => createSystem(memory, false), optionalGuarantees);
    expect(results.anomalies).toEqual([]);
    expect(results.valid, results.summary).toBe(true);
    // 100 operations per second for ten seconds, minus the time in which clients wait for lost
    // responses.
    expect(results.history.filter(({ type }) => type === 'invoke').length).toBeGreaterThan(900);
  });

  if (optionalGuarantees === undefined) {
    return;
  }
  it(`does not blame a system that never claimed ${optionalGuarantees}`, { tags: 'integration' }, async () => {
    expect((await run(1, true)).valid, 'with that claim').toBe(false);
    const { valid, summary } = await run(1, true, []);
    expect(valid, summary).toBe(true);
  });
});

// Without the claim, transfers are too small to overdraw an account, so the test above has none.
it('accepts overdrafts of a bank that never claimed no-overdrafts', { tags: 'integration' }, async () => {
  const createSystem = (memory: InMemoryEnvironment) => overdrafts.createSystem(memory, true);
  const { anomalies, history } = await runInMemory(bank, 1, createSystem, ['no-overdrafts']);
  expect(anomalies.map(({ kind }) => kind)).toContain('negative-balance');
  expect(workloadCheckers(bank, {})['bank']!(history).valid).toBe(true);
});
