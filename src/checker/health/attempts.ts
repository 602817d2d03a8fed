// The calls from which `progress.ts` judges a run. A long run has millions, so only their places in
// the history are kept, and they are read again for each period that is searched.

import { IntervalIndex } from '../../base/interval-index.ts';
import { distinct } from '../../base/multimap.ts';
import { TimeList } from '../../base/time-list.ts';
import { eventsOf, firstEvent } from '../../history/events.ts';
import { GroupTable } from '../../history/group-table.ts';
import type { History } from '../../history/history.ts';
import type { Operation } from '../../history/operation.ts';
import { type CallOutcome, isServed, type TraitTable, traitsOf } from '../../history/operation-traits.ts';
import { PendingInvocations } from '../pending-invocations.ts';
import type { Period } from './excuses.ts';

/**
 * A client operation that counts as evidence for or against progress. Operations that a node can
 * serve without contacting other nodes do not count.
 */
export interface Attempt {
  readonly invocation: Operation;
  readonly isWrite: boolean;
  /** See `OperationTraits.mayBlock`. */
  readonly mayBlock: boolean;
  /** The distinct keys that it names. */
  readonly keys: readonly string[];
  /** The groups that held those keys when it began. Empty if it may need any group. */
  readonly groups: readonly string[];
  readonly beginNs: number;
  /** The completion time, or Infinity if the operation never completed. */
  readonly endNs: number;
  /**
   * `declined` is a normal refusal, such as a failed compare-and-set. `failed` covers other errors
   * and timeouts, and `unsent` means that the harness could not send the operation.
   */
  readonly outcome: CallOutcome;
  readonly error: Operation['error'];
  /**
   * The last node that the client contacted, if the operation completed with `info`. A healthy node
   * may have redirected the client to a faulted one, and a timeout there is no evidence that
   * the whole cluster is out.
   */
  readonly hungAt: string | undefined;
}

/** How the sent attempts of one kind of operation ended. */
export interface Tally extends Record<Exclude<CallOutcome, 'unsent'>, number> {
  lastError?: Operation['error'];
}

/** The attempts that clients made before the run's recovery phase began, in order of invocation. */
export class Attempts {
  /** By the name of the operation. */
  readonly tallies = new Map<string, Tally>();
  readonly #history: History;
  readonly #traits: TraitTable;
  /** The indices of each call's operations. `#groups` and `#byTime` use the same numbers. */
  readonly #invocations = new TimeList();
  readonly #completions = new TimeList();
  readonly #groups: (readonly string[])[] = [];
  readonly #byTime: IntervalIndex<number>;

  constructor(history: History, maxOutageNs: number) {
    this.#history = history;
    this.#traits = traitsOf(history);
    const kinds = this.#pairCalls(history.slice(0, firstEvent(history, 'recovery')?.index));
    const isWait = waitTest(kinds, this.#traits, maxOutageNs);
    const groupsOf = holderFinder(history, this.#traits);

    const counted: number[] = [];
    const [begins, ends] = [new TimeList(), new TimeList()];
    for (let call = 0; call < this.#invocations.length; call++) {
      this.#groups.push(groupsOf(history.at(this.#invocations.at(call)!)!));
      const attempt = this.#read(call);
      begins.push(attempt.beginNs);
      ends.push(attempt.endNs);
      if (!isWait(attempt)) {
        counted.push(call);
        this.#count(attempt);
      }
    }
    this.#byTime = new IntervalIndex(counted, (call) => [begins.at(call)!, ends.at(call)!]);
  }

  /** The attempts that overlap a period. */
  allIn({ beginNs, endNs }: Period): Attempt[] {
    return this.#byTime.overlapping(beginNs, endNs).map((call) => this.#read(call));
  }

  /** Like `allIn`, without those that the harness could not send. */
  sentIn(period: Period): Attempt[] {
    return this.allIn(period).filter(isSent);
  }

  /** Returns the name of each kind of operation, and whether it was ever served. */
  #pairCalls(load: History): ReadonlyMap<string, boolean> {
    const kinds = new Map<string, boolean>();
    const pending = new PendingInvocations<number>();
    const begin = (invocation: Operation): number => {
      kinds.getOrInsert(invocation.f, false);
      this.#invocations.push(invocation.index);
      return this.#invocations.length - 1;
    };
    for (const operation of load) {
      const { index, type, process, f } = operation;
      if (process === 'nemesis' || this.#traits.isLocal(operation)) {
        continue;
      }
      if (type === 'invoke') {
        pending.begin(operation, begin(operation));
        continue;
      }
      // In a history without invocations, a completion stands for its whole call.
      const call = pending.complete(operation) ?? (type === 'info' ? undefined : begin(operation));
      if (call !== undefined) {
        this.#completions.set(call, index);
        kinds.set(f, kinds.get(f) || isServed(this.#traits.outcomeOf(operation)));
      }
    }
    return kinds;
  }

  #read(call: number): Attempt {
    const traits = this.#traits;
    const invocation = this.#history.at(this.#invocations.at(call)!)!;
    const end = this.#completions.at(call);
    const completion = end === undefined ? undefined : this.#history.at(end);
    return {
      invocation,
      isWrite: traits.isClusterWrite(invocation),
      mayBlock: traits.mayBlock(invocation),
      keys: distinct(traits.keysOf(invocation)),
      groups: this.#groups[call]!,
      beginNs: invocation.time ?? 0,
      endNs: completion?.time ?? Number.POSITIVE_INFINITY,
      outcome: completion === undefined ? 'failed' : traits.outcomeOf(completion),
      error: completion?.error,
      hungAt: completion?.type === 'info' ? completion.node : undefined,
    };
  }

  #count({ invocation, outcome, error }: Attempt): void {
    if (outcome !== 'unsent') {
      const tally = this.tallies.getOrInsertComputed(invocation.f, () => ({ succeeded: 0, declined: 0, failed: 0 }));
      tally[outcome]++;
      tally.lastError = error ?? tally.lastError;
    }
  }
}

export function isSent({ outcome }: Attempt): boolean {
  return outcome !== 'unsent';
}

/**
 * Returns a function that finds the groups that held an invocation's keys. It must get the
 * invocations in order. Equal lists are one array, to save memory.
 */
function holderFinder(history: History, traits: TraitTable): (invocation: Operation) => readonly string[] {
  const changes = eventsOf(history, 'group').reverse();
  const table = new GroupTable();
  const known = new Map<string, readonly string[]>();
  return (invocation) => {
    while ((changes.at(-1)?.index ?? Infinity) < invocation.index) {
      table.apply(changes.pop()!.value);
    }
    const groups = table.holdersOfAll(distinct(traits.keysOf(invocation)));
    return known.getOrInsert(JSON.stringify(groups), groups);
  };
}

/**
 * Returns a test of whether an attempt may have been waiting for another client, so that it does
 * not show an outage. It must get all attempts, in order. These are waits:
 * - failed attempts to acquire a lock that was held;
 * - timeouts of other blocking operations, if that kind of operation was served at least once.
 *
 * A failed acquire or release leaves it unknown whether the lock is held, so it is assumed to be
 * held for another `maxOutageNs`. `traits` describes the workload's operations: one that acquires a
 * lock has `releasedBy`, the name of the operation that releases the lock.
 */
function waitTest(wasServed: ReadonlyMap<string, boolean>, traits: TraitTable, maxOutageNs: number) {
  const releases = new Set(wasServed.keys().map((f) => traits.of({ f }).releasedBy));
  const holders = new Map<Operation['key'], { readonly owner: unknown; readonly untilNs: number }>();
  return ({ invocation, mayBlock, beginNs, endNs, outcome, error }: Attempt): boolean => {
    const { f, key, value } = invocation;
    const isAcquire = traits.of(invocation).releasedBy !== undefined;
    if (!isAcquire && !releases.has(f)) {
      return mayBlock && error?.code === 'timeout' && wasServed.get(f) === true;
    }

    const holder = holders.get(key);
    if (isAcquire && outcome === 'failed' && beginNs < (holder?.untilNs ?? 0)) {
      return true;
    }
    if (outcome === 'failed' || (!isAcquire && outcome === 'unsent')) {
      holders.set(key, { owner: value, untilNs: endNs + maxOutageNs });
    } else if (isAcquire && outcome === 'succeeded') {
      holders.set(key, { owner: value, untilNs: Number.POSITIVE_INFINITY });
    } else if (!isAcquire && holder?.owner === value) {
      holders.delete(key);
    }
    return false;
  };
}
