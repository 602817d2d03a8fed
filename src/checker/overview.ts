import { getOrCreate } from '../base/multimap.ts';
import { quantile } from '../base/quantile.ts';
import { TimeList } from '../base/time-list.ts';
import { recordOf } from '../base/value-checks.ts';
import { isEvent, isEventEnd } from '../history/events.ts';
import { faultEventOf } from '../history/fault-events.ts';
import type { Operation, OperationError } from '../history/operation.ts';
import { importedTraits, isServed, isUnsent, TraitTable } from '../history/operation-traits.ts';
import { extractFaults } from './health/faults.ts';
import { longWaitNs, type RequestTimes } from './health/outages.ts';
import { PendingInvocations } from './pending-invocations.ts';
import type { FaultRecord, HistoryStats, OutcomeCounts } from './verdict.ts';

/**
 * The names of operations that add something durable, such as an element or a message. An
 * acknowledged addition that later goes missing is `lost`.
 */
const additiveOperations: readonly unknown[] = ['add', 'enqueue', 'broadcast', 'request', 'send', 'write'];

/** An operation that had no effect, according to its client. */
interface Refusal {
  /**
   * The operation's name in messages, based on its history index: for example, `T417` for a
   * transaction and `Operation #417` for anything else.
   */
  readonly name: string;
  readonly node: string | undefined;
  readonly error: OperationError;
}

function countWrites({ f, value }: Operation): number {
  const steps = ['txn', 'send', 'poll'].includes(f) && Array.isArray(value) ? value.filter(Array.isArray) : [];
  if (steps.length > 0) {
    return steps.filter(([name]) => ['w', 'append', 'send'].includes(name)).length;
  }
  if (f === 'update') {
    // An `update` may change several keys, but watchers see it as one entry of the log of changes.
    // So it counts as one write, or as none if it changed nothing.
    return Math.min(1, Object.keys(recordOf(recordOf(value)['changes'])).length);
  }
  return additiveOperations.includes(f) ? 1 : 0;
}

/** The number of operations that began during one kind of fault, and how many of them succeeded. */
interface SuccessTally {
  ok: number;
  all: number;
}

/**
 * A summary of a history that is needed whichever checkers run: its faults, its operation counts,
 * and whether operations succeeded before the faults were healed. Consumes the history one
 * operation at a time. Of the clients' operations, it retains only counts, timestamps and errors.
 */
export class Overview {
  /**
   * The number of operations that put the system to the test: those sent before the final healing
   * of all faults. Operations that a node serves without contacting other nodes are not counted.
   */
  attempted = 0;
  /**
   * How many of the `attempted` operations succeeded. This includes operations that completed only
   * after all faults were healed, for example after waiting for a lock.
   */
  succeeded = 0;
  /**
   * How many operations a working system declined, such as failed compare-and-sets, by operation
   * name.
   */
  readonly declined = new Map<string, number>();
  /**
   * Whether any operation that involves several nodes completed successfully before the final
   * healing of all faults.
   */
  hasSucceededBeforeHeal = false;
  /** The number of acknowledged writes (see `HistoryStats.acknowledged`). */
  acknowledged = 0;

  /** The timestamp of each operation, by index. */
  readonly times = new TimeList();
  /** The times from which outages are found. */
  readonly requests: RequestTimes = {
    began: new TimeList(),
    ended: new TimeList(),
    served: new TimeList(),
    unserved: new TimeList(),
  };
  readonly #latenciesNs = new TimeList();
  /**
   * The timestamps of the first and the last client event before the final recovery, and the
   * successes between them.
   */
  #clientsFromNs: number | undefined;
  #clientsToNs: number | undefined;
  #okUnderLoad = 0;

  /** The nemesis's operations, by index. */
  readonly nemesis = new Map<number, Operation>();
  /** The operations that had no effect according to their clients, keyed by completion index. */
  readonly refusals = new Map<number, Refusal>();
  readonly #pending = new PendingInvocations<Operation>();
  readonly byFunction = new Map<string, OutcomeCounts>();

  readonly #duringFaults = new Map<string, SuccessTally>();
  /** The kinds of all active faults. A kind may appear more than once. */
  readonly #activeFaults: string[] = [];
  /**
   * For each process, the success counters of the fault kinds that were active when its current
   * operation began. They are updated when the operation completes.
   */
  readonly #pendingTallies = new Map<Operation['process'], readonly SuccessTally[]>();

  /**
   * Describes each kind of operation, for example whether it is *local*: served without contacting
   * other nodes. The defaults for imported histories apply unless the history has its own table.
   */
  #traits = importedTraits;
  #completed = 0;
  /**
   * The index of the operation that marks all faults as healed. Infinity until that operation has
   * been read.
   */
  #healedIndex = Number.POSITIVE_INFINITY;
  /**
   * Whether the closing phase or the final restart has begun. Later requests are not used to find
   * outages, because these phases interrupt the load on purpose.
   */
  #isClosing = false;
  #hasNemesisInvocations = false;
  /**
   * The last timestamp in the history, in nanoseconds, or null if the history has no timestamps.
   */
  endTime: number | null = null;
  /** The first timestamp in the history, in nanoseconds. */
  startTime: number | undefined;

  add(operation: Operation): void {
    const { process, time, type } = operation;
    this.startTime ??= time;
    if (time !== undefined) {
      this.#recordTime(operation, time);
    }

    if (process === 'nemesis') {
      this.#addNemesisOperation(operation);
    } else if (type === 'invoke') {
      this.#begin(operation);
    } else {
      this.#addCompletion(operation, type);
    }
  }

  #addNemesisOperation(operation: Operation): void {
    if (isEventEnd(operation, 'operation-traits')) {
      this.#traits = TraitTable.fromEventValue(operation.value);
    }
    if (isEvent(operation, 'recovery')) {
      this.#healedIndex = Math.min(this.#healedIndex, operation.index);
    }
    if (isEvent(operation, 'closing') || isEvent(operation, 'final-restart')) {
      this.#isClosing = true;
    }
    // A violation in a trace is added to the history only after the run. Use the time at which it
    // occurred, so that it is associated with the faults of that moment.
    if (isEventEnd(operation, 'broken-rule') && typeof operation.value.timeNs === 'number') {
      this.times.set(operation.index, operation.value.timeNs);
    }
    this.#trackFaults(operation);
    this.nemesis.set(operation.index, operation);
  }

  #addCompletion(completion: Operation, type: keyof OutcomeCounts): void {
    if (type === 'fail') {
      this.#recordFailure(completion);
    }
    // In a history without invocations, a completion also counts as an invocation.
    if (!this.#pending.has(completion) && type !== 'info') {
      this.#begin(completion);
    }

    const invocation = this.#pending.complete(completion);
    if (invocation !== undefined) {
      this.#countOutcome(invocation, completion, type);
      this.#measure(invocation, completion);
    }
  }

  #recordTime({ index, process, type }: Operation, time: number): void {
    this.endTime = time;
    this.times.set(index, time);
    if (process === 'nemesis' || index > this.#healedIndex) {
      return;
    }
    if (type === 'ok') {
      this.#okUnderLoad++;
    }
    this.#clientsFromNs ??= time;
    this.#clientsToNs = time;
  }

  /**
   * Records a call's acknowledged writes, its latency, and the times from which outages are found.
   */
  #measure(invocation: Operation, completion: Operation): void {
    const { type, time } = completion;
    if (type === 'ok') {
      this.acknowledged += countWrites(completion);
    }
    if (time === undefined || invocation.time === undefined) {
      return;
    }
    if (type === 'ok' && invocation !== completion) {
      this.#latenciesNs.push(Math.max(0, time - invocation.time));
    }

    if (this.#isClosing || this.#traits.isLocal(invocation) || isUnsent(completion)) {
      return;
    }
    this.requests.began.push(invocation.time);
    this.requests.ended.push(time);
    const wasServed = isServed(this.#traits.outcomeOf(completion));
    if (wasServed) {
      this.requests.served.push(time);
    }
    if (!wasServed || time - invocation.time >= longWaitNs) {
      this.requests.unserved.push(invocation.time);
    }
  }

  #recordFailure(completion: Operation): void {
    const { index, f, node, error } = completion;
    if (this.#traits.outcomeOf(completion) === 'declined') {
      this.declined.set(f, (this.declined.get(f) ?? 0) + 1);
    }
    // Remember failures that the client may have misjudged as having had no effect. A declined
    // operation, such as a failed compare-and-set, is a definite result and is left out. An aborted
    // transaction is kept, because the client may be wrong about the abort.
    const { access, declines = [] } = this.#traits.of(completion);
    if (error === undefined || (access !== 'transaction' && declines.includes(error.code))) {
      return;
    }
    this.refusals.set(index, { name: f === 'txn' ? `T${index}` : `Operation #${index}`, node, error });
  }

  /** Counts a call as `info`, which it stays unless a completion follows. */
  #begin(operation: Operation): void {
    this.#pending.begin(operation, operation);
    this.#outcomesOf(operation.f).info++;
    if (this.#isUnderLoad(operation)) {
      this.attempted++;
    }
    if (this.#activeFaults.length > 0 && !this.#traits.isLocal(operation)) {
      this.#beginDuringFaults(operation);
    }
  }

  /** A fault is active from the moment its injection completes until healing begins. */
  #trackFaults(operation: Operation): void {
    // Do not track faults in Jepsen's histories. Its nemesis records no invocations, so the start
    // of healing would never be seen.
    this.#hasNemesisInvocations ||= operation.type === 'invoke';
    const event = faultEventOf(operation);
    if (event?.phase === 'injected' && this.#hasNemesisInvocations) {
      this.#activeFaults.push(event.nemesis);
    }
    const index = event?.phase === 'healing' ? this.#activeFaults.indexOf(event.nemesis) : -1;
    if (index >= 0) {
      this.#activeFaults.splice(index, 1);
    }
  }

  #beginDuringFaults({ process }: Operation): void {
    const tallies = [...new Set(this.#activeFaults)].map((kind) =>
      getOrCreate(this.#duringFaults, kind, () => ({ ok: 0, all: 0 })),
    );
    for (const tally of tallies) {
      tally.all++;
    }
    this.#pendingTallies.set(process, tallies);
  }

  faults(): FaultRecord[] {
    return extractFaults([...this.nemesis.values()]);
  }

  stats(): HistoryStats {
    const { ok, fail, info } = this.#totalOutcomes();
    const operations = ok + fail + info;

    // Without timestamps, both ends are undefined, and there is no throughput.
    const seconds = ((this.#clientsToNs ?? 0) - (this.#clientsFromNs ?? 0)) / 1e9;

    return {
      operations,
      ok,
      fail,
      info,
      acknowledged: this.acknowledged,
      okRate: operations === 0 ? null : ok / operations,
      throughput: seconds > 0 ? this.#okUnderLoad / seconds : null,
      latencyNs: latencyQuantiles(this.#latenciesNs),
      byFunction: Object.fromEntries(this.byFunction),
      duringFaults: Object.fromEntries(this.#duringFaults),
      durationNs: this.endTime,
    };
  }

  /**
   * Says which operations `attempted` counts, as a phrase to follow their number. Empty if it
   * counts all.
   */
  describeAttempted(): string {
    const { ok, fail, info } = this.#totalOutcomes();
    return ok + fail + info === this.attempted ? '' : ' sent under load';
  }

  /**
   * Explains why the history cannot be checked. Returns null if at least one client operation
   * completed.
   */
  emptyReason(): string | null {
    if (this.#completed > 0) {
      return null;
    }
    if (this.byFunction.size > 0) {
      return 'the history contains only invocations and no completions';
    }
    return this.nemesis.size > 0 ? 'the history contains only nemesis operations' : 'the history is empty';
  }

  #isUnderLoad(invocation: Operation): boolean {
    return invocation.index < this.#healedIndex && !this.#traits.isLocal(invocation);
  }

  /**
   * Corrects the counts of `#begin`, which assumed a call that was sent and never completes. A call
   * counts as unsent if it failed because of the harness or its machine, not the system under test.
   */
  #countOutcome(invocation: Operation, completion: Operation, type: keyof OutcomeCounts): void {
    const wasSent = !isUnsent(completion);
    const outcomes = this.#outcomesOf(invocation.f);
    this.#completed++;
    outcomes.info--;
    outcomes[type]++;

    if (this.#isUnderLoad(invocation)) {
      if (type === 'ok') {
        this.succeeded++;
      }
      if (type === 'ok' && this.#healedIndex === Number.POSITIVE_INFINITY) {
        this.hasSucceededBeforeHeal = true;
      }
      if (!wasSent) {
        this.attempted--;
      }
    }

    const tallies = this.#pendingTallies.get(invocation.process);
    if (tallies === undefined) {
      return;
    }
    this.#pendingTallies.delete(invocation.process);
    for (const tally of tallies) {
      if (type === 'ok') {
        tally.ok++;
      }
      if (!wasSent) {
        tally.all--;
      }
    }
  }

  #totalOutcomes(): OutcomeCounts {
    const total = { ok: 0, fail: 0, info: 0 };
    for (const { ok, fail, info } of this.byFunction.values()) {
      total.ok += ok;
      total.fail += fail;
      total.info += info;
    }
    return total;
  }

  #outcomesOf(f: string): OutcomeCounts {
    return getOrCreate(this.byFunction, f, () => ({ ok: 0, fail: 0, info: 0 }));
  }
}

function latencyQuantiles(latenciesNs: TimeList): HistoryStats['latencyNs'] {
  if (latenciesNs.length === 0) {
    return null;
  }
  const sorted = latenciesNs.sort();
  const at = (q: number): number => quantile(sorted, q)!;
  return { p50: at(0.5), p95: at(0.95), p99: at(0.99), max: at(1) };
}

export function buildOverview(history: Iterable<Operation>): Overview {
  const overview = new Overview();
  for (const operation of history) {
    overview.add(operation);
  }
  return overview;
}
