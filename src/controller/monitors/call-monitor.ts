import type { Clock } from '../../base/ports/clock.ts';
import { isEvent } from '../../history/events.ts';
import { faultEventOf } from '../../history/fault-events.ts';
import type { NewOperation } from '../../history/operation.ts';
import { type CallOutcome, isServed, type TraitTable } from '../../history/operation-traits.ts';
import type { FaultMonitor } from './fault-monitor.ts';

const maxBaselineSize = 2000;

/** An operation that a client has invoked. Times are on the cluster's clock. */
export interface PendingClientCall {
  readonly invocation: NewOperation;
  /** The node to which the client first sent the operation. */
  readonly node: string;
  readonly f: string;
  /** Whether it may change data that the nodes share. */
  readonly isWrite: boolean;
  readonly beginNs: number;
}

/** A client's completed operation. */
export interface ClientCall extends PendingClientCall {
  readonly completion: NewOperation;
  readonly keys: readonly string[];
  readonly outcome: CallOutcome;
  readonly endNs: number;
}

/**
 * Sees the calls of the whole run, except for local ones, such as moving a consumer's cursor. Those
 * depend on only one node or client, and so do not show that the cluster works.
 */
export interface CallObserver {
  onInvocation?(call: PendingClientCall): void;
  onCompletion(call: ClientCall): void;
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
  /** When the healing of a fault last began or ended. Earlier calls show no recovery. */
  healedNs = 0;
  /** The last calls of the load that completed before the first fault. */
  readonly baseline: ClientCall[] = [];
  readonly observers: CallObserver[] = [];

  readonly #clock: Clock;
  readonly #traits: TraitTable;
  readonly #faults: FaultMonitor;
  readonly #pending = new Map<NewOperation['process'], PendingClientCall>();
  readonly #servedKinds = new Set<string>();
  /** The kinds of which a call of the load timed out before the first fault. */
  readonly #lateKinds = new Set<string>();
  /** The time of the first response since the last fault or failure. Infinity if there is none. */
  #servedSinceNs = Infinity;
  #isBaselineOver = false;
  /** Receives each completed call after the main load has ended. Null until then. */
  #listener: ((call: ClientCall) => void) | null = null;

  constructor(clock: Clock, traits: TraitTable, faults: FaultMonitor) {
    this.#clock = clock;
    this.#traits = traits;
    this.#faults = faults;
  }

  observe(operation: NewOperation): void {
    if (operation.process === 'nemesis') {
      this.#observeEvent(operation);
    } else if (operation.type === 'invoke') {
      this.#invoke(operation);
    } else {
      this.#complete(operation);
    }
  }

  /**
   * Whether a call has timed out, and its kind may be slow by design. The rule is that of
   * `checker/health/slow-operations.ts`.
   */
  mayBeSlow({ f, completion }: ClientCall): boolean {
    return completion.error?.code === 'timeout' && (!this.#servedKinds.has(f) || this.#lateKinds.has(f));
  }

  pendingWrites(): PendingClientCall[] {
    return [...this.#pending.values()].filter(({ isWrite }) => isWrite);
  }

  /**
   * Stops collecting statistics, and passes calls to `listener`. Returns a function that
   * unsubscribes.
   */
  subscribe(listener: (call: ClientCall) => void): () => void {
    this.#listener = listener;
    return () => {
      this.#listener = () => {};
    };
  }

  #observeEvent(operation: NewOperation): void {
    const phase = faultEventOf(operation)?.phase;
    this.#isBaselineOver ||= phase === 'injecting' || isEvent(operation, 'recovery');
    if (phase === 'injecting') {
      this.#servedSinceNs = Infinity;
    } else if (phase === 'healing' || phase === 'healed') {
      this.healedNs = this.#clock.nowNs();
    } else if (isEvent(operation, 'first-operations')) {
      // The load may never use the kinds of operation that have verified the clients.
      this.loadKinds.clear();
      this.#lateKinds.clear();
      this.baseline.length = 0;
    }
  }

  #invoke(invocation: NewOperation): void {
    const { process, f, node = '' } = invocation;
    const isWrite = this.#traits.isClusterWrite(invocation);
    const call = { invocation, node, f, isWrite, beginNs: this.#clock.nowNs() };
    this.#pending.set(process, call);
    for (const observer of this.#traits.isLocal(call) ? [] : this.observers) {
      observer.onInvocation?.(call);
    }
  }

  #complete(completion: NewOperation): void {
    const { invocation, node, f, isWrite, beginNs } = this.#pending.get(completion.process)!;
    this.#pending.delete(completion.process);
    const keys = this.#traits.keysOf(invocation);
    const outcome = this.#traits.outcomeOf(completion);
    const call = { invocation, node, f, isWrite, beginNs, completion, keys, outcome, endNs: this.#clock.nowNs() };
    for (const observer of this.#traits.isLocal(call) ? [] : this.observers) {
      observer.onCompletion(call);
    }

    if (isServed(outcome)) {
      this.#servedKinds.add(f);
    } else if (!this.#isBaselineOver && completion.error?.code === 'timeout') {
      this.#lateKinds.add(f);
    }
    if (!this.#isBaselineOver && this.baseline.push(call) > maxBaselineSize) {
      this.baseline.shift();
    }
    if (this.#listener !== null) {
      this.#listener(call);
      return;
    }
    this.loadCount++;
    if (outcome === 'succeeded') {
      this.loadKinds.add(f);
    }
    this.#trackRemission(call);
  }

  #trackRemission({ completion, outcome, beginNs, endNs }: ClientCall): void {
    if (outcome === 'failed' && !this.#traits.mayBlock(completion)) {
      this.longestRemissionNs = Math.max(this.longestRemissionNs, beginNs - this.#servedSinceNs);
      this.#servedSinceNs = Infinity;
    } else if (isServed(outcome) && this.#faults.active.size === 0) {
      this.#servedSinceNs = Math.min(this.#servedSinceNs, endNs);
    }
  }
}
