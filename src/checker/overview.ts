import { getOrCreate } from '../base/multimap.ts';
import type { Operation, OperationError } from '../history/operation.ts';
import { extractFaults } from './health/faults.ts';
import { isUnsent } from './health/unsent.ts';
import type { FaultRecord } from './verdict.ts';

/** The names of operations that a node serves locally, without contacting other nodes. Their success says nothing about the system as a whole. */
const localOperations: ReadonlySet<string> = new Set(['deliveries']);

/**
 * The names of operations that add something durable, such as an element or a message. An acknowledged addition that later goes missing is `lost`.
 */
const additiveOperations: readonly unknown[] = ['add', 'enqueue', 'broadcast', 'send', 'write'];

/**
 * Error codes that a working system uses to report a normal result, such as an empty queue. An operation that fails with any other error counts as
 * refused.
 */
const normalResultCodes: readonly string[] = ['cas-mismatch', 'held', 'empty'];

/** An operation that had no effect, according to its client. */
interface Refusal {
  /** The operation's name in messages, based on its history index: for example, `T417` for a transaction and `Operation 417` for anything else. */
  readonly name: string;
  readonly node: string | undefined;
  readonly error: OperationError;
}

/** Whether a node serves the operation locally, without contacting other nodes. */
export function isLocal({ f }: Pick<Operation, 'f'>): boolean {
  return localOperations.has(f);
}

/** Outcome counts for one operation name. `info` includes operations that never completed. */
interface OutcomeCounts {
  ok: number;
  fail: number;
  info: number;
}

/** The number of operations that began during one kind of fault, and how many of them succeeded. */
interface SuccessTally {
  ok: number;
  all: number;
}

/**
 * A summary of a history that is needed whichever checkers run: its faults, its operation counts, and whether operations succeeded before the faults
 * were healed. Consumes the history one operation at a time, and retains only the nemesis operations.
 */
export class Overview {
  /**
   * The number of operations that put the system to the test: those sent before the final healing of all faults. Operations that a node serves
   * without contacting other nodes are not counted.
   */
  attempted = 0;
  /**
   * How many of the `attempted` operations succeeded. This includes operations that completed only after all faults were healed, for example after
   * waiting for a lock.
   */
  succeeded = 0;
  /** How many operations a working system declined, such as failed compare-and-sets, by operation name. */
  readonly declined = new Map<string, number>();
  /** Whether any operation that involves several nodes completed successfully before the final healing of all faults. */
  hasSucceededBeforeHeal = false;
  /** The number of acknowledged elements, messages and writes. Transaction checkers keep their own count. */
  acknowledged = 0;
  /** The nemesis's operations, by index. */
  readonly nemesis = new Map<number, Operation>();
  /** The operations that had no effect according to their clients, keyed by completion index. */
  readonly refusals = new Map<number, Refusal>();
  readonly #pending = new Map<Operation['process'], Operation>();
  readonly byFunction = new Map<string, OutcomeCounts>();
  readonly #duringFaults = new Map<string, SuccessTally>();
  /** The kinds of all active faults. A kind may appear more than once. */
  readonly #activeFaults: string[] = [];
  /**
   * For each process, the success counters of the fault kinds that were active when its current operation began. They are updated when the operation
   * completes.
   */
  readonly #pendingTallies = new Map<Operation['process'], readonly SuccessTally[]>();
  #completed = 0;
  /** The index of the operation that marks all faults as healed. Infinity until that operation has been read. */
  #healedIndex = Number.POSITIVE_INFINITY;
  /** The last timestamp in the history, in nanoseconds, or null if the history has no timestamps. */
  endTime: number | null = null;
  /** The first timestamp in the history, in nanoseconds. */
  startTime: number | undefined;

  add(operation: Operation): void {
    const { process, time, type, f } = operation;
    this.startTime ??= time;
    if (time !== undefined) this.endTime = time;
    if (process === 'nemesis') {
      if (f === 'recovery') this.#healedIndex = Math.min(this.#healedIndex, operation.index);
      this.#trackFaults(operation);
      this.nemesis.set(operation.index, operation);
    } else if (type === 'invoke') this.#begin(operation);
    else {
      if (type === 'fail') this.#recordFailure(operation);
      // In a history without invocations, a completion also counts as an invocation.
      if (!this.#pending.has(process) && type !== 'info') this.#begin(operation);
      const invocation = this.#pending.get(process);
      if (invocation === undefined) return;
      this.#pending.delete(process);
      this.#complete(invocation, type, !isUnsent(operation));
    }
  }

  #recordFailure({ index, f, node, error }: Operation): void {
    // Other tools record a held lock or an empty queue as a failure without an error.
    const isResult = error
      ? [...normalResultCodes, 'declined'].includes(error.code)
      : ['acquire', 'dequeue'].includes(f);
    if (isResult || f === 'cas') this.declined.set(f, (this.declined.get(f) ?? 0) + 1);
    if (error === undefined || normalResultCodes.includes(error.code)) return;
    this.refusals.set(index, { name: f === 'txn' ? `T${index}` : `Operation ${index}`, node, error });
  }

  #begin(operation: Operation): void {
    this.#pending.set(operation.process, operation);
    this.#outcomesOf(operation.f).info++;
    if (this.#isUnderLoad(operation)) this.attempted++;
    if (this.#activeFaults.length > 0 && !isLocal(operation)) this.#beginDuringFaults(operation);
  }

  /** A fault is active from the moment its injection completes until healing begins. */
  #trackFaults({ f, type }: Operation): void {
    if (f.startsWith('start-') && type !== 'invoke') this.#activeFaults.push(f.slice('start-'.length));
    if (!f.startsWith('stop-') || type !== 'invoke') return;
    const index = this.#activeFaults.indexOf(f.slice('stop-'.length));
    if (index >= 0) this.#activeFaults.splice(index, 1);
  }

  #beginDuringFaults({ process }: Operation): void {
    const tallies = [...new Set(this.#activeFaults)].map((kind) =>
      getOrCreate(this.#duringFaults, kind, () => ({ ok: 0, all: 0 })),
    );
    for (const tally of tallies) tally.all++;
    this.#pendingTallies.set(process, tallies);
  }

  faults(): FaultRecord[] {
    return extractFaults([...this.nemesis.values()]);
  }

  /** Returns the history's statistics for `results.json`. An invocation and its completion count as one operation. */
  stats(): Record<string, unknown> {
    let [operations, ok] = [0, 0];
    for (const outcomes of this.byFunction.values()) {
      operations += outcomes.ok + outcomes.fail + outcomes.info;
      ok += outcomes.ok;
    }
    const okRate = operations === 0 ? null : ok / operations;
    const duringFaults = Object.fromEntries(this.#duringFaults);
    const byFunction = Object.fromEntries(this.byFunction);
    return { operations, ok, okRate, byFunction, duringFaults, durationNs: this.endTime };
  }

  /** Explains why the history cannot be checked. Returns null if at least one client operation completed. */
  emptyReason(): string | null {
    if (this.#completed > 0) return null;
    if (this.byFunction.size > 0) return 'the history contains only invocations and no completions';
    return this.nemesis.size > 0 ? 'the history contains only nemesis operations' : 'the history is empty';
  }

  #isUnderLoad(invocation: Operation): boolean {
    return invocation.index < this.#healedIndex && !isLocal(invocation);
  }

  #complete(invocation: Operation, type: keyof OutcomeCounts, wasSent: boolean): void {
    const outcomes = this.#outcomesOf(invocation.f);
    this.#completed++;
    outcomes.info--;
    outcomes[type]++;
    if (type === 'ok' && additiveOperations.includes(invocation.f)) this.acknowledged++;
    if (this.#isUnderLoad(invocation)) {
      if (type === 'ok') this.succeeded++;
      if (type === 'ok' && this.#healedIndex === Number.POSITIVE_INFINITY) this.hasSucceededBeforeHeal = true;
      if (!wasSent) this.attempted--;
    }
    const tallies = this.#pendingTallies.get(invocation.process);
    if (tallies === undefined) return;
    this.#pendingTallies.delete(invocation.process);
    for (const tally of tallies) {
      if (type === 'ok') tally.ok++;
      if (!wasSent) tally.all--;
    }
  }

  #outcomesOf(f: string): OutcomeCounts {
    return getOrCreate(this.byFunction, f, () => ({ ok: 0, fail: 0, info: 0 }));
  }
}

export function buildOverview(history: Iterable<Operation>): Overview {
  const overview = new Overview();
  for (const operation of history) overview.add(operation);
  return overview;
}
