import { checkLinearizability, getModel } from '../../checker/linearizability/check.ts';
import type { Operation } from '../../history/operation.ts';
import { type Completion, type Invocation, programEnded, Refused } from '../../system/tested-node.ts';
import type { LockClient } from '../../system/typed-clients.ts';
import { keyOptionsOf, type ObjectRun, perKey } from '../per-key.ts';
import { kinds, resultOf } from '../results.ts';
import type { IdleClient, OperationGenerator, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';

/** The minimum time a lock is held, in milliseconds. It is long enough for a faulty service to grant the lock to a second client. */
export const holdMs = 200;

export const lockOptions = { keys: 4, operations: 200 };

export const lock: Workload<LockClient> = {
  name: 'lock',
  summary: 'acquires and releases locks; judged by whether one client at a time holds each',
  options: lockOptions,
  start: (context) => new LockRun(context, () => holdMs),
  operations: {
    acquire: async (client, owner: string, { key }) => {
      const holds = resultOf('acquire', await client.acquire(key, owner), kinds.yesOrNo);
      if (!holds) throw new Refused(`${key} was held by another`, 'held');
    },
    release: async (client, owner: string, { key }) => void (await client.release(key, owner)),
  },
  checkers: {
    linearizability: (history, { budget, sideBySide }) =>
      checkLinearizability(withoutGone(history), getModel('mutex'), { budget, checkParallel: sideBySide('mutex') }),
  },
};

/**
 * Returns the history with an unknown outcome for each `acquire` whose client terminated while holding the lock. The service may release such a lock
 * at any time. The checker must therefore not object if another client acquires it.
 */
export function withoutGone(history: readonly Operation[]): readonly Operation[] {
  const gone = ownersGone(history);
  return history.map((operation) => {
    const { type, f, value } = operation;
    return f === 'acquire' && type !== 'invoke' && gone.has(value) ? { ...operation, type: 'info' } : operation;
  });
}

/**
 * Returns the lock owners whose client terminated while holding the lock. Either the client's program died, or the client was closed after an unknown
 * outcome without having released the lock.
 */
function ownersGone(history: readonly Operation[]): ReadonlySet<unknown> {
  const gone = new Set<unknown>();
  const processes = new Map<unknown, Operation['process']>();
  for (const { type, process, f, value, error } of history) {
    if (f === 'acquire' && type === 'ok') processes.set(value, process);
    if (f === 'release' && type !== 'invoke' && type !== 'fail' && error?.code !== programEnded)
      processes.delete(value);
    if (type !== 'info') continue;
    for (const [owner, its] of processes) if (its === process) gone.add(owner);
  }
  return gone;
}

interface Held {
  readonly key: string;
  readonly owner: string;
  /** The time until which the owner holds the lock, in nanoseconds on the run's clock. */
  readonly untilNs: number;
}

/**
 * One run of a lock workload, in which all clients compete for a few locks. A client holds at most one lock, and its next operation is always the
 * release.
 *
 * The reason is that a client is closed after any operation with an unknown outcome. Some systems then release all of that client's locks, including
 * any that the history still shows as held.
 */
export class LockRun implements WorkloadRun {
  readonly #context: WorkloadContext;
  readonly #locks: WorkloadRun;
  readonly #holdMsOf: (acquired: number) => number;
  /** The locks currently held, keyed by client number. */
  readonly #held = new Map<number, Held>();
  #owners = 0;
  #acquired = 0;

  /** `holdMsOf` returns how long to hold a lock, in milliseconds, given the number of acquisitions so far in this run. */
  constructor(context: WorkloadContext, holdMsOf: (acquired: number) => number) {
    this.#context = context;
    this.#holdMsOf = holdMsOf;
    this.#locks = perKey(context, keyOptionsOf(context), (key) => this.#oneLock(key));
  }

  next(client: IdleClient): ReturnType<OperationGenerator> {
    const held = this.#held.get(client.number);
    if (held === undefined) return this.#locks.next(client);
    return this.#context.clock.nowNs() < held.untilNs ? 'later' : releaseOf(held);
  }

  owed(client: number): Invocation | undefined {
    const held = this.#held.get(client);
    return held && releaseOf(held);
  }

  /**
   * Tests whether the system has recovered by acquiring a brand-new lock. An existing lock might still be held, so acquiring it could fail even on a
   * healthy system.
   */
  probe(): Invocation {
    return { ...this.#acquire(), key: `${this.#context.keyPrefix}probe-${this.#owners}` };
  }

  completed(invocation: Invocation, completion: Completion, client: number): void {
    const { f, value } = invocation;
    const key = String(invocation.key);
    this.#locks.completed?.(invocation, completion, client);
    if (f === 'acquire' && completion.type === 'ok') {
      const untilNs = this.#context.clock.nowNs() + this.#holdMsOf(++this.#acquired) * 1e6;
      this.#held.set(client, { key, owner: String(value), untilNs });
    } else if (completion.type === 'info' || (f === 'release' && completion.type === 'ok')) this.#held.delete(client);
  }

  /**
   * The workload for a single lock. After an operation with an unknown outcome, the lock may be stuck with an owner that will never release it. The
   * workload gives up on the lock if another operation then fails while no client is known to hold it.
   */
  #oneLock(lock: string): ObjectRun {
    let isInDoubt = false;
    let isOver = false;
    return {
      next: () => (isOver ? 'over' : this.#acquire()),
      probe: () => this.#acquire(),
      completed: (_invocation, { type }) => {
        if (isInDoubt && type !== 'ok' && ![...this.#held.values()].some(({ key }) => key === lock)) isOver = true;
        if (type === 'info') isInDoubt = true;
      },
    };
  }

  #acquire(): Invocation {
    return { f: 'acquire', value: `owner-${++this.#owners}` };
  }
}

function releaseOf({ key, owner }: Held): Invocation {
  return { f: 'release', key, value: owner };
}
