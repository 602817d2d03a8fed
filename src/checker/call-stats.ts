// Counts and times the clients' calls. Each call is added once, when its outcome is final.

import { distinct } from '../base/multimap.ts';
import { quantilesOf, sumOf } from '../base/numbers.ts';
import { TimeList } from '../base/time-list.ts';
import type { Operation } from '../history/operation.ts';
import { type CallOutcome, isServed } from '../history/operation-traits.ts';
import { minFailures } from './health/liveness.ts';
import { longWaitNs, type RequestTimes } from './health/outages.ts';
import { isSingledOut, type Streak, Streaks } from './health/streaks.ts';
import type { HistoryStats, OutcomeCounts } from './verdict.ts';

/**
 * `load` lasts until all faults are healed for good. `closing` begins with the closing phase or the
 * final restart, which interrupt the load on purpose.
 */
export type Phase = 'load' | 'recovery' | 'closing';

/** An invocation, and the circumstances in which it was made. */
export interface BegunCall {
  readonly invocation: Operation;
  /** See `OperationTraits.local`. */
  readonly isLocal: boolean;
  readonly keys: readonly string[];
  /** The groups that hold those keys, if that is known. */
  readonly groups: readonly string[];
  readonly phase: Phase;
  /** The kinds of the active faults. A kind may appear more than once. */
  readonly faults: readonly string[];
}

interface CallEnd {
  readonly completion: Operation;
  readonly outcome: CallOutcome;
  readonly phase: Phase;
}

export class CallStats {
  /**
   * The calls that put the system to the test: those that were sent under load, and are not local.
   * A call may succeed only after the load, for example after waiting for a lock.
   */
  readonly underLoad = { attempted: 0, succeeded: 0, hasSucceededBeforeHeal: false };
  /** The number of all calls, and of those that have a completion. */
  operations = 0;
  completed = 0;
  readonly byFunction = new Map<string, OutcomeCounts>();
  /** How many calls a working system declined, such as failed compare-and-sets, by name. */
  readonly declined = new Map<string, number>();
  /** The times from which outages are found. */
  readonly requests: RequestTimes = {
    began: new TimeList(),
    ended: new TimeList(),
    served: new TimeList(),
    unserved: new TimeList(),
    unservedByNode: new Map(),
    partialGaps: [],
  };
  /** The first and the last timestamp of the history, or null if it has none. */
  span: { readonly fromNs: number; toNs: number } | null = null;

  /** The same for the clients' operations under load, and how many of those are `ok`. */
  #load: { readonly fromNs: number; toNs: number; ok: number } | null = null;
  readonly #duringFaults = new Map<string, { ok: number; all: number }>();
  readonly #latenciesNs = new TimeList();
  readonly #keyStreaks = new Streaks((streak) => this.#addGap(streak, isSingledOut(streak)));
  /** One or two failures may have gone to a faulted node, while the group worked. */
  readonly #groupStreaks = new Streaks((streak) =>
    this.#addGap(streak, streak.failures === 0 || streak.failures >= minFailures),
  );

  addTime({ process, type }: Operation, timeNs: number, phase: Phase): void {
    this.span ??= { fromNs: timeNs, toNs: timeNs };
    this.span.toNs = timeNs;
    if (process !== 'nemesis' && phase === 'load') {
      this.#load ??= { fromNs: timeNs, toNs: timeNs, ok: 0 };
      this.#load.toNs = timeNs;
      this.#load.ok += Number(type === 'ok');
    }
  }

  /** `end` is null for a call that never completes, which counts as `info`. */
  add(call: BegunCall, end: CallEnd | null): void {
    const { f } = call.invocation;
    const type = end?.completion.type;
    const outcomes = this.byFunction.getOrInsertComputed(f, () => ({ ok: 0, fail: 0, info: 0 }));
    this.operations++;
    outcomes[type === 'ok' || type === 'fail' ? type : 'info']++;
    if (end?.outcome === 'declined') {
      this.declined.set(f, (this.declined.get(f) ?? 0) + 1);
    }

    // Only a call that was sent, and that needs other nodes, says whether the cluster works.
    const testsCluster = !call.isLocal && end?.outcome !== 'unsent';
    if (testsCluster) {
      this.#countAttempt(call, end);
    }
    if (end !== null) {
      this.completed++;
      this.#measure(call, end, testsCluster);
    }
  }

  /** Call it once, after the last call. */
  finish(): void {
    this.#keyStreaks.finish();
    this.#groupStreaks.finish();
  }

  #addGap({ beginNs, endNs }: Streak, isUnserved: boolean): void {
    if (isUnserved && endNs - beginNs >= longWaitNs) {
      this.requests.partialGaps.push({ beginNs, endNs });
    }
  }

  #countAttempt({ phase, faults }: BegunCall, end: CallEnd | null): void {
    const isOk = end?.outcome === 'succeeded';
    if (phase === 'load') {
      this.underLoad.attempted++;
      this.underLoad.succeeded += Number(isOk);
      this.underLoad.hasSucceededBeforeHeal ||= isOk && end.phase === 'load';
    }
    for (const kind of distinct(faults)) {
      const tally = this.#duringFaults.getOrInsertComputed(kind, () => ({ ok: 0, all: 0 }));
      tally.all++;
      tally.ok += Number(isOk);
    }
  }

  #measure(
    { invocation, keys, groups }: BegunCall,
    { completion, outcome, phase }: CallEnd,
    testsCluster: boolean,
  ): void {
    const beginNs = invocation.time;
    const endNs = completion.time;
    if (beginNs === undefined || endNs === undefined) {
      return;
    }
    if (outcome === 'succeeded' && invocation !== completion) {
      this.#latenciesNs.push(Math.max(0, endNs - beginNs));
    }

    if (!testsCluster || phase === 'closing') {
      return;
    }
    this.requests.began.push(beginNs);
    this.requests.ended.push(endNs);
    if (isServed(outcome)) {
      this.requests.served.push(endNs);
    }

    this.#keyStreaks.add(keys, { beginNs, endNs }, isServed(outcome));
    this.#groupStreaks.add(groups, { beginNs, endNs }, isServed(outcome));

    const isInVain = !isServed(outcome) || endNs - beginNs >= longWaitNs;
    if (isInVain) {
      this.requests.unserved.push(beginNs);
    }
    // A request that followed a redirect was sent to both nodes.
    const { node: last = invocation.node } = completion;
    for (const node of last === invocation.node ? [last] : [invocation.node, last]) {
      const times = this.requests.unservedByNode.getOrInsertComputed(node, () => ({
        began: new TimeList(),
        ended: new TimeList(),
      }));
      if (isInVain) {
        times.began.push(beginNs);
        times.ended.push(endNs);
      }
    }
  }

  summarize(): HistoryStats {
    const total = (type: keyof OutcomeCounts) => sumOf(this.byFunction.values(), (counts) => counts[type]);
    const { operations } = this;
    const ok = total('ok');
    const load = this.#load;
    return {
      operations,
      ok,
      fail: total('fail'),
      info: total('info'),
      okRate: operations === 0 ? null : ok / operations,
      throughput: load !== null && load.toNs > load.fromNs ? load.ok / ((load.toNs - load.fromNs) / 1e9) : null,
      latencyNs: quantilesOf(this.#latenciesNs.sort()),
      byFunction: Object.fromEntries(this.byFunction),
      duringFaults: Object.fromEntries(this.#duringFaults),
      durationNs: this.span?.toNs ?? null,
    };
  }
}
