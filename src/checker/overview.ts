// Collects what is needed of a history whichever checkers run: its faults, its timestamps and the
// counts of its calls. It reads one operation at a time, and keeps no client's operation beyond the
// end of its call, so the history need not fit in memory.

import { distinct } from '../base/multimap.ts';
import { TimeList } from '../base/time-list.ts';
import { isEvent, isEventEnd } from '../history/events.ts';
import { faultEventOf } from '../history/fault-events.ts';
import { GroupTable } from '../history/group-table.ts';
import type { Operation, OperationError } from '../history/operation.ts';
import { importedTraits, TraitTable } from '../history/operation-traits.ts';
import { type BegunCall, CallStats, type Phase } from './call-stats.ts';
import { PendingInvocations } from './pending-invocations.ts';

/** An operation that had no effect, according to its client. */
interface Refusal {
  readonly node: string | undefined;
  readonly error: OperationError;
}

export interface Overview {
  /** The timestamp of each operation, by index. */
  readonly times: TimeList;
  /** The nemesis's operations, by index. */
  readonly nemesis: ReadonlyMap<number, Operation>;
  /** The failures that a client may have misjudged as definite, by the index of the completion. */
  readonly refusals: ReadonlyMap<number, Refusal>;
  readonly calls: CallStats;
}

export function buildOverview(history: Iterable<Operation>): Overview {
  const builder = new OverviewBuilder();
  for (const operation of history) {
    builder.add(operation);
  }
  return builder.finish();
}

export class OverviewBuilder {
  readonly #overview = {
    times: new TimeList(),
    nemesis: new Map<number, Operation>(),
    refusals: new Map<number, Refusal>(),
    calls: new CallStats(),
  };
  readonly #pending = new PendingInvocations<BegunCall>();
  readonly #groups = new GroupTable();
  #traits = importedTraits;
  #phase: Phase = 'load';
  /** The kind of each fault that is injected, and whose healing has not begun. */
  #activeFaults: readonly string[] = [];
  #hasNemesisInvocations = false;

  add(operation: Operation): void {
    const { index, process, time, type } = operation;
    if (time !== undefined) {
      this.#overview.times.set(index, time);
      this.#overview.calls.addTime(operation, time, this.#phase);
    }

    if (process === 'nemesis') {
      this.#addEvent(operation);
    } else if (type === 'invoke') {
      // A process makes one call at a time, so an earlier one will never complete.
      this.#abandon(this.#pending.complete(operation));
      this.#pending.begin(operation, this.#begin(operation));
    } else {
      this.#addCompletion(operation);
    }
  }

  /** Call it once, after the last operation. */
  finish(): Overview {
    for (const call of this.#pending.values()) {
      this.#abandon(call);
    }
    this.#overview.calls.finish();
    return this.#overview;
  }

  #addEvent(operation: Operation): void {
    this.#overview.nemesis.set(operation.index, operation);
    this.#trackFaults(operation);
    if (isEventEnd(operation, 'operation-traits')) {
      this.#traits = TraitTable.fromEventValue(operation.value);
    } else if (isEventEnd(operation, 'group')) {
      this.#groups.apply(operation.value);
    } else if (isEvent(operation, 'recovery') && this.#phase === 'load') {
      this.#phase = 'recovery';
    } else if (isEvent(operation, 'closing') || isEvent(operation, 'final-restart')) {
      this.#phase = 'closing';
    } else if (isEventEnd(operation, 'broken-rule') && typeof operation.value.timeNs === 'number') {
      // A violation in a trace is added to the history only after the run. The time at which it
      // occurred associates it with the faults of that moment.
      this.#overview.times.set(operation.index, operation.value.timeNs);
    }
  }

  #trackFaults(operation: Operation): void {
    // Jepsen's nemesis records no invocations, so the start of healing would never be seen.
    this.#hasNemesisInvocations ||= operation.type === 'invoke';
    const event = faultEventOf(operation);
    if (event?.phase === 'injected' && this.#hasNemesisInvocations) {
      this.#activeFaults = [...this.#activeFaults, event.nemesis];
    } else if (event?.phase === 'healing') {
      const healed = this.#activeFaults.indexOf(event.nemesis);
      this.#activeFaults = this.#activeFaults.filter((_, index) => index !== healed);
    }
  }

  #begin(invocation: Operation): BegunCall {
    const isLocal = this.#traits.isLocal(invocation);
    const keys = distinct(this.#traits.keysOf(invocation));
    const groups = this.#groups.holdersOfAll(keys);
    return { invocation, isLocal, keys, groups, phase: this.#phase, faults: this.#activeFaults };
  }

  #abandon(call: BegunCall | undefined): void {
    if (call !== undefined) {
      this.#overview.calls.add(call, null);
    }
  }

  #addCompletion(completion: Operation): void {
    const { index, type, node, error } = completion;
    // In a history without invocations, a completion stands for its whole call.
    const call = this.#pending.complete(completion) ?? (type === 'info' ? undefined : this.#begin(completion));
    if (call !== undefined) {
      this.#overview.calls.add(call, { completion, outcome: this.#traits.outcomeOf(completion), phase: this.#phase });
    }

    // A declared refusal, such as a failed compare-and-set, is a definite result. An aborted
    // transaction is not, because the client may be wrong about the abort.
    const { access, declines = [] } = this.#traits.of(completion);
    if (type === 'fail' && error !== undefined && (access === 'transaction' || !declines.includes(error.code))) {
      this.#overview.refusals.set(index, { node, error });
    }
  }
}
