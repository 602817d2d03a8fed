import { getOrCreate } from '../../base/multimap.ts';
import type { Clock } from '../../base/ports/clock.ts';
import { isEvent } from '../../history/events.ts';
import { faultEventOf } from '../../history/fault-events.ts';
import type { NewOperation } from '../../history/operation.ts';
import { type CallOutcome, isServed, type TraitTable } from '../../history/operation-traits.ts';

/** A client's completed operation. */
export interface Call {
  readonly invocation: NewOperation;
  readonly completion: NewOperation;
  /** The node to which the client first sent the operation. */
  readonly node: string;
  readonly f: string;
  readonly keys: readonly string[];
  readonly outcome: CallOutcome;
  /** The time of the invocation, on the cluster's clock. */
  readonly beginNs: number;
}

/**
 * Pairs invocations with completions during a run. During the *load*, the main phase with clients
 * and faults, it collects statistics. Afterwards it passes each call to a subscriber.
 */
export class CallMonitor {
  /** The number of operations that completed during the load. */
  loadCount = 0;
  /** The names (`f`) of the operations that succeeded at least once during the load. */
  readonly loadKinds = new Set<string>();
  /**
   * The longest *remission* during the load: a period without faults in which operations were
   * served, and which ended with a failure. The closing phase must go without failures for longer
   * than this, or the apparent recovery might be just another remission.
   */
  longestRemissionNs = 0;

  readonly #clock: Clock;
  readonly #traits: TraitTable;
  readonly #pending = new Map<
    NewOperation['process'],
    { readonly invocation: NewOperation; readonly beginNs: number }
  >();
  readonly #activeFaults = new Set<string>();
  /** The time of the first response since the last fault or failure. Infinity if there is none. */
  #servedSinceNs = Infinity;
  /** Receives each completed call after the main load has ended. Null until then. */
  #listener: ((call: Call) => void) | null = null;
  /** The `loadCount` at the first and the last write of each key. */
  readonly #writes = new Map<string, { readonly first: number; last: number }>();

  constructor(clock: Clock, traits: TraitTable) {
    this.#clock = clock;
    this.#traits = traits;
  }

  observe(operation: NewOperation): void {
    const { process, type, f } = operation;
    // This event marks the start and the end of the trial operations that verify the clients before
    // the load. Forget their names, because the load may never use such operations.
    if (isEvent(operation, 'first-operations')) {
      this.loadKinds.clear();
    }
    if (process === 'nemesis') {
      this.#trackFaults(operation);
      return;
    }
    if (type === 'invoke') {
      this.#pending.set(process, { invocation: operation, beginNs: this.#clock.nowNs() });
      return;
    }

    const { invocation, beginNs } = this.#pending.get(process)!;
    this.#pending.delete(process);
    if (this.#listener === null) {
      this.#countLoad(invocation, operation);
      this.#trackRemission(operation, beginNs);
      return;
    }
    this.#listener({
      invocation,
      completion: operation,
      node: invocation.node ?? '',
      f,
      keys: this.#traits.keysOf(invocation),
      outcome: this.#traits.outcomeOf(operation),
      beginNs,
    });
  }

  /**
   * Stops collecting statistics, and passes calls to `listener`. Returns a function that
   * unsubscribes.
   */
  subscribe(listener: (call: Call) => void): () => void {
    this.#listener = listener;
    return () => {
      this.#listener = () => {};
    };
  }

  /** The keys that were written both in the first and in the last quarter of the load. */
  longLivedKeys(): string[] {
    const quarter = this.loadCount / 4;
    return [...this.#writes].filter(([, { first, last }]) => first < quarter && last > 3 * quarter).map(([key]) => key);
  }

  #trackFaults(operation: NewOperation): void {
    const event = faultEventOf(operation);
    if (event?.phase === 'injecting') {
      this.#activeFaults.add(event.fault);
      this.#servedSinceNs = Infinity;
    } else if (event?.phase === 'healed') {
      this.#activeFaults.delete(event.fault);
    }
  }

  #trackRemission(completion: NewOperation, beginNs: number): void {
    const outcome = this.#traits.outcomeOf(completion);
    if (outcome === 'failed' && !this.#traits.mayBlock(completion)) {
      this.longestRemissionNs = Math.max(this.longestRemissionNs, beginNs - this.#servedSinceNs);
      this.#servedSinceNs = Infinity;
    } else if (isServed(outcome) && this.#activeFaults.size === 0) {
      this.#servedSinceNs = Math.min(this.#servedSinceNs, this.#clock.nowNs());
    }
  }

  #countLoad(invocation: NewOperation, { type, f }: NewOperation): void {
    const count = ++this.loadCount;
    if (type === 'ok') {
      this.loadKinds.add(f);
    }
    for (const key of this.#traits.isRead(invocation) ? [] : this.#traits.keysOf(invocation)) {
      getOrCreate(this.#writes, key, () => ({ first: count, last: count })).last = count;
    }
  }
}
