// The lock workload. Each key is a lock, and each `acquire` uses a new *owner* name. An `acquire`
// may return a fencing token, which the history records as the operation's `version`. A lock is
// *abandoned* if its owner's client terminates while holding it.

import { type ObjectCalls, partitionHistory } from '../../checker/linearizability/calls.ts';
import { checkLinearizability, getModel } from '../../checker/linearizability/check.ts';
import { defaultSemantics } from '../../checker/linearizability/model.ts';
import { withVersionCheck } from '../../checker/linearizability/versions.ts';
import type { Operation } from '../../history/operation.ts';
import { type Completion, clientExitedCode, type Invocation, Refused } from '../../system/tested-node.ts';
import type { LockClient } from '../../system/typed-clients.ts';
import { type KeyRun, keyOptions, perKey } from '../per-key.ts';
import { prefixClosed } from '../prefix-closed.ts';
import { expectSuccess, withoutVersions } from '../versioned-results.ts';
import type { IdleClient, OperationGenerator, Workload, WorkloadContext, WorkloadRun } from '../workload.ts';

/**
 * The minimum time a lock is held, in milliseconds. It is long enough for a faulty service to grant
 * the lock to a second client.
 */
export const holdMs = 200;

export const lockOptions = { keys: 4, operations: 200 };

export const lock: Workload<LockClient> = {
  name: 'lock',
  summary: 'acquires and releases locks; checks mutual exclusion',
  options: lockOptions,
  start: (context) => new LockRun(context, () => holdMs),
  operations: {
    acquire: async (client, owner: string, { key }) => {
      const result = await client.acquire(key, owner);
      return expectSuccess('acquire', result, () => new Refused(`${key} was held by another owner`, 'held'));
    },
    release: async (client, owner: string, { key }) => void (await client.release(key, owner)),
  },
  // A failure with the code `held` is a normal result, not an error.
  traits: { acquire: { mayBlock: true, releasedBy: 'release', declines: ['held'] } },
  // A system may claim that the fencing tokens of all locks come from one sequence.
  optionalGuarantees: ['global-versions'],
  checkers: {
    linearizability: prefixClosed((history, { budget, optionalGuarantees = [], isPrefix }) => {
      const mutex = getModel('mutex');
      const exclusion = checkLinearizability(markAbandonedLocks(withoutVersions(history), isPrefix), mutex, { budget });

      // Check the fencing tokens on the original history. The tokens of abandoned locks matter too,
      // because fencing exists to stop their holders. `parts` has the calls of each lock, and
      // `never-happened` leaves out the refused acquires.
      const { parts } = partitionHistory(history, mutex, { ...defaultSemantics, failedCas: 'never-happened' });
      const terminated = terminatedOwners(history, isPrefix);
      const expiring = parts.map((part) => withExpiries(part, terminated));
      return withVersionCheck(exclusion, expiring, optionalGuarantees.includes('global-versions'), budget);
    }),
  },
};

/**
 * Models lease expiry: if an owner's client terminated while holding a lock, adds a release that
 * may happen at any later time, or never.
 */
function withExpiries(part: ObjectCalls, terminated: ReadonlySet<unknown>): ObjectCalls {
  const entries = part.problem.calls.flatMap((call, index) => {
    const pair = part.pairs[index]!;
    if (pair.invocation.f !== 'acquire' || !terminated.has(pair.invocation.value)) {
      return [{ pair, call }];
    }
    const expiry = { ...call, action: 'release', completed: Number.POSITIVE_INFINITY, required: false };
    return [
      { pair, call },
      { pair, call: expiry },
    ];
  });
  const calls = entries.map(({ call }) => call);
  return { ...part, pairs: entries.map(({ pair }) => pair), problem: { ...part.problem, calls } };
}

/**
 * Returns the history with an unknown outcome for each `acquire` whose client terminated while
 * holding the lock. The service may release such a lock at any time. The checker must therefore not
 * object if another client acquires it.
 */
export function markAbandonedLocks(history: readonly Operation[], isPrefix = false): readonly Operation[] {
  const terminated = terminatedOwners(history, isPrefix);
  return history.map((operation) => {
    const { type, f, value } = operation;
    return f === 'acquire' && type !== 'invoke' && terminated.has(value) ? { ...operation, type: 'info' } : operation;
  });
}

/**
 * Returns the lock owners whose client terminated while holding the lock. Either the client's
 * program died, or the client was closed after an unknown outcome without having released the lock.
 * In a prefix of a history, that may yet turn out to be true of any owner who holds a lock.
 */
function terminatedOwners(history: readonly Operation[], isPrefix = false): ReadonlySet<unknown> {
  const terminated = new Set<unknown>();
  /** The process of each owner that holds a lock. */
  const processes = new Map<unknown, Operation['process']>();
  for (const { type, process, f, value, error } of history) {
    if (f === 'acquire' && type === 'ok') {
      processes.set(value, process);
    }
    const mayHaveReleased = f === 'release' && (type === 'ok' || type === 'info');
    if (mayHaveReleased && error?.code !== clientExitedCode) {
      processes.delete(value);
    }
    if (type !== 'info') {
      continue;
    }
    // An unknown outcome ends the process, so whatever it still holds is abandoned.
    for (const [owner, ownerProcess] of processes) {
      if (ownerProcess === process) {
        terminated.add(owner);
      }
    }
  }
  return isPrefix ? new Set([...terminated, ...processes.keys()]) : terminated;
}

interface HeldLock {
  readonly key: string;
  readonly owner: string;
  /** The time until which the owner holds the lock, in nanoseconds on the run's clock. */
  readonly untilNs: number;
}

/**
 * One run of a lock workload, in which all clients compete for a few locks. A client holds at most
 * one lock, and its next operation is always the release.
 *
 * A client does nothing else while it holds a lock, because it is closed after any operation with
 * an unknown outcome. Some systems then release all of that client's locks, including any that the
 * history still shows as held.
 */
export class LockRun implements WorkloadRun {
  readonly #context: WorkloadContext;
  readonly #locks: WorkloadRun;
  readonly #holdDurationMs: (acquired: number) => number;
  /** The locks currently held, keyed by client number. */
  readonly #held = new Map<number, HeldLock>();
  #ownerCount = 0;
  #acquisitionCount = 0;

  /**
   * `holdDurationMs` returns how long to hold a lock, in milliseconds, given the number of
   * acquisitions so far in this run.
   */
  constructor(context: WorkloadContext, holdDurationMs: (acquired: number) => number) {
    this.#context = context;
    this.#holdDurationMs = holdDurationMs;
    this.#locks = perKey(context, keyOptions(context), (key) => this.#lockWorkload(key));
  }

  next(client: IdleClient): ReturnType<OperationGenerator> {
    const held = this.#held.get(client.number);
    if (held === undefined) {
      return this.#locks.next(client);
    }
    return this.#context.clock.nowNs() < held.untilNs ? 'pending' : releaseOperation(held);
  }

  /** Returns the release that a client must still perform, even if the load ends. */
  pendingCleanup(client: number): Invocation | undefined {
    const held = this.#held.get(client);
    return held && releaseOperation(held);
  }

  /**
   * Tests whether the system has recovered by acquiring a brand-new lock. An existing lock might
   * still be held, so acquiring it could fail even on a healthy system.
   */
  probe(): Invocation {
    return { ...this.#acquire(), key: `${this.#context.keyPrefix}probe-${this.#ownerCount}` };
  }

  completed(invocation: Invocation, completion: Completion, client: number): void {
    const { f, value } = invocation;
    const key = String(invocation.key);
    this.#locks.completed?.(invocation, completion, client);
    if (f === 'acquire' && completion.type === 'ok') {
      this.#acquisitionCount += 1;
      const untilNs = this.#context.clock.nowNs() + this.#holdDurationMs(this.#acquisitionCount) * 1e6;
      this.#held.set(client, { key, owner: String(value), untilNs });
    } else if (completion.type === 'info' || (f === 'release' && completion.type === 'ok')) {
      this.#held.delete(client);
    }
  }

  /**
   * The workload for a single lock. After an operation with an unknown outcome, the lock may be
   * stuck with an owner that will never release it. The workload gives up on the lock if another
   * operation then fails while no client is known to hold it.
   */
  #lockWorkload(lock: string): KeyRun {
    let isInDoubt = false;
    let hasGivenUp = false;
    return {
      next: () => (hasGivenUp ? 'done' : this.#acquire()),
      probe: () => this.#acquire(),
      completed: (_invocation, { type }) => {
        if (isInDoubt && type !== 'ok' && !this.#isHeld(lock)) {
          hasGivenUp = true;
        }
        if (type === 'info') {
          isInDoubt = true;
        }
      },
    };
  }

  #isHeld(lock: string): boolean {
    return [...this.#held.values()].some(({ key }) => key === lock);
  }

  #acquire(): Invocation {
    this.#ownerCount += 1;
    return { f: 'acquire', value: `owner-${this.#ownerCount}` };
  }
}

function releaseOperation({ key, owner }: HeldLock): Invocation {
  return { f: 'release', key, value: owner };
}
