// What checkers return. An *anomaly* is one violation, with the operations that prove it. A
// `CheckerResult` is one checker's verdict with its anomalies. `Results` combines all checkers of a
// history, and groups anomalies with one cause into findings.
//
// A verdict is true only if everything was checked. A checker that cannot decide says `unknown`.
//
// To keep results small, only the first few anomalies of each kind are *listed*, that is, described
// in full. The others are only counted.

import { sumOf } from '../base/numbers.ts';
import type { DiscardedChange } from '../base/ports/conditions.ts';
import type { Caveat } from '../history/event-values.ts';
import type { FaultEffect } from '../history/fault-events.ts';
import { countAnomalies, type Severity } from './anomaly-kinds.ts';

/**
 * A verdict: true if everything was checked and found valid, false if there is an anomaly, and
 * `unknown` otherwise.
 */
export type Validity = true | false | 'unknown';

/** A violation of a guarantee made by the system under test. */
export interface Anomaly {
  /** A standard term, such as `lost`, `duplicated`, `phantom` or `split-brain`. */
  readonly kind: string;
  /** A description for readers who know the system but not the checker. No code reads it. */
  readonly sentence: string;
  /**
   * The history indices of the operations that prove the anomaly. The `fail` completion of an
   * operation is listed only if the anomaly is that the operation took effect despite failing.
   */
  readonly operations: readonly number[];
  /**
   * The line numbers of `operations` in the history file. Absent if the history was not read from a
   * file.
   */
  readonly lines?: readonly number[] | undefined;
  /** The nodes that exhibit the anomaly, if it is specific to certain nodes. */
  readonly nodes?: readonly string[] | undefined;
  /** Additional machine-readable details, such as the message and its positions. */
  readonly details?: Readonly<Record<string, unknown>> | undefined;
  /**
   * What the proof assumes about operations that it does not cite, as JSON without history indices.
   * For example, a counter is too high only because no more than 7 had been added. `shrink` makes
   * no removal that changes this value, since that would prove something else. Defaults to
   * `details`.
   */
  readonly premises?: Readonly<Record<string, unknown>> | undefined;
  /** Set if the anomaly appeared only after this event at the end of the run. */
  readonly after?: 'final-restart' | 'final-power-cut' | undefined;
}

export interface CheckerResult {
  readonly valid: Validity;
  /**
   * One sentence that explains why the verdict is invalid or unknown, or what a valid verdict
   * proves.
   */
  readonly reason: string;
  readonly anomalies: readonly Anomaly[];
  /**
   * Set if the run gave the check nothing to test. The verdict stays valid, but the check does not
   * count as passed.
   */
  readonly untested?: boolean | undefined;
  /** Set if the reason qualifies a valid verdict, so that summaries must show it. */
  readonly hasCaveat?: boolean | undefined;
  /** The number of additional anomalies omitted from the list, by kind. */
  readonly unlisted?: Readonly<Record<string, number>> | undefined;
  /** The number of acknowledged writes, elements or messages, out of which some may be `lost`. */
  readonly acknowledgedWrites?: number | undefined;
  /**
   * An anomaly's *mark* is the history index of the operation at which a timeline shows it. These
   * are the marks by kind of anomaly, beginning with those of the entries in `anomalies`. If
   * absent, each anomaly is shown at its last operation. `results.json` omits this field, because
   * `Finding.operations` has the marks.
   */
  readonly marks?: Readonly<Record<string, readonly number[]>> | undefined;
  /**
   * A run may read its final state several times, for example again after restarting all nodes.
   * Each is checked, and the first invalid result is reported. These are the other
   * results that were not valid, with the kinds of their anomalies.
   */
  readonly otherFinalStates?: readonly (Pick<CheckerResult, 'valid' | 'stats'> & {
    readonly kinds: readonly string[];
  })[];
  /** Counts and other facts for the report. */
  readonly stats?: Readonly<Record<string, unknown>> | undefined;
}

export type CheckOutcome = Validity | 'untested';

export const checkMarks = { true: '✓', false: '✗', unknown: '?', untested: '–' } as const;

/** Returns a check's verdict, or `untested` if it is valid only because it had nothing to test. */
export function checkOutcome({ valid, untested }: CheckerResult): CheckOutcome {
  return valid === true && untested === true ? 'untested' : valid;
}

/** A fault in a history, with evidence of its effect. */
export interface FaultRecord {
  /** The name of the nemesis, such as `partition`. */
  readonly nemesis: string;
  /** A human-readable description of the fault, such as `n1 n2 | n3 n4 n5`. */
  readonly description: string;
  /** A sentence that says what was done. Defaults to `nemesis` followed by `description`. */
  readonly title?: string | undefined;
  /** If set, the title is this verb followed by the nodes in `hit`, as in `isolate n1`. */
  readonly verb?: string | undefined;
  /** Its effects on the cluster. Absent or empty for the faults of other tools. */
  readonly effects?: readonly FaultEffect[] | undefined;
  /**
   * Set if counters prove that the fault touched no packet, request or disk call, so that it cannot
   * excuse a failure. A fault that is merely not `effective` may have had an effect that nobody
   * saw.
   */
  readonly unnoticed?: true | undefined;
  /** For a power cut, the unsynced changes that it has undone on each of its nodes. */
  readonly discarded?: Readonly<Record<string, readonly DiscardedChange[]>> | undefined;
  /** The system's reactions to the fault that violate no guarantee, but may indicate a bug. */
  readonly warnings?: readonly Caveat[] | undefined;
  /**
   * The start and end of injection, followed by the start and end of healing, in nanoseconds since
   * the start of the run. The last two are absent if the fault was never healed.
   */
  readonly startTime: number;
  readonly injectedTime?: number | undefined;
  readonly stopTime?: number | undefined;
  readonly endTime?: number | undefined;
  /** Whether the fault was observed to have an effect. */
  readonly effective: boolean;
  /**
   * Whether a majority of nodes remained functional throughout the fault. If so, the system is
   * expected to make progress. Absent for Jepsen's faults, which do not say.
   */
  readonly leavesQuorum?: boolean;
  /** Set if the nemesis ran an operator's action, such as a snapshot. */
  readonly action?:
    | {
        readonly name: string;
        readonly node: string;
        /** Null if the action succeeded, and absent if it was interrupted. */
        readonly error?: string | null | undefined;
        /**
         * The fault to inject during the action, such as `kill`. `reached` says whether the node
         * reached the breakpoint at which that fault was planned.
         */
        readonly fault?: string | undefined;
        readonly reached: boolean;
        /** That breakpoint in a few words, such as `before rename /data/db`. */
        readonly point?: string | undefined;
      }
    | undefined;
  /** The nodes that the fault stopped or cut off from the largest group; absent if unknown. */
  readonly hit?: readonly string[] | undefined;
  /**
   * The node that acted as the only bridge between the other nodes during the fault. Absent if
   * there was no such node.
   */
  readonly hub?: string | undefined;
  /** The leader when the fault began. Null if there was no leader, and absent if unknown. */
  readonly leader?: string | null | undefined;
  /** The shard or coordinator that the fault was aimed at, and that `leader` led. */
  readonly group?: string | undefined;
  /** Number of nodes that served clients. */
  readonly nodeCount?: number | undefined;
  /**
   * Of the periods in which clients were busy and got no result, at all or for one key or group,
   * the length of the longest that overlaps the fault. Absent if the history does not show one.
   */
  readonly longestPauseNs?: number;
  /** Observations that prove the fault took effect, one sentence each. */
  readonly evidence: readonly string[];
  /** The indices of the nemesis operations that started and ended the fault. */
  readonly operations: readonly number[];
}

/** A situation that is hard for a replicated system, and that a run tried to bring about. */
export interface HardCaseRecord {
  /** Such as `lagging-candidate`. */
  readonly name: string;
  /** The situation in a few words, such as `n1 lags, then campaigns`. */
  readonly title: string;
  /** Whether the nodes' status showed the situation. */
  readonly reached: boolean;
  /** Set if the faults were injected, but nothing showed whether the situation arose. */
  readonly isTried?: true | undefined;
  /** The cluster's reaction, such as `rejected`, or else why the situation was not reached. */
  readonly outcome: string;
  /** Set if the run ended during the attempt. */
  readonly isOutOfTime?: true | undefined;
  /** Indices into `Results.faults`, in the order of injection. */
  readonly faults: readonly number[];
}

/** Anomalies that have one cause. Every output lists findings, not anomalies. */
export interface Finding {
  /** The kind of the anomaly that users notice, such as `lost`. */
  readonly kind: string;
  /** The most severe class among its anomalies. Those of `liveness` mostly depend on a timeout. */
  readonly severity: Severity;
  /**
   * A statement of what broke and how often, such as `196 of 2,595 acknowledged writes were lost`.
   */
  readonly title: string;
  /**
   * The number of anomalies of `kind`, including those that `Results.anomalies` omits. If `kind` is
   * a transaction anomaly, such as `G1c`, the transaction anomalies in `related` are counted too.
   */
  readonly count: number;
  /**
   * The counts of the finding's other kinds of anomalies: the consequences of `kind`, and the
   * violated invariant behind it.
   */
  readonly related?: Readonly<Record<string, number>> | undefined;
  /**
   * Indices into `Results.anomalies`: those of that kind, and then the related ones. The first is
   * the best example.
   */
  readonly anomalies: readonly number[];
  /**
   * One history index for each of the `count` anomalies, the listed ones first: the operation at
   * which a timeline marks it. An anomaly without operations, such as a line in a log, has none.
   */
  readonly operations: readonly number[];
  /**
   * Indices into `Results.faults`: the effective faults that were active at any of those
   * operations, or else just before.
   */
  readonly faults: readonly number[];
  /**
   * The faults that may be to blame if `faults` is empty. `when` says how they were chosen:
   * - `between`: they were active between the first and the last operation of the first anomaly.
   * - `before`: the only fault is the last one before that anomaly.
   * - `final-power-cut`: they were active during the finding's operations, but the anomalies
   *   appeared only after the power cut at the end of the run.
   */
  readonly nearby?:
    | { readonly when: 'between' | 'before' | 'final-power-cut'; readonly faults: readonly number[] }
    | undefined;
  /** Set if the run has faults, but one of the anomalies occurred before the first fault. */
  readonly precedesFaults?: boolean | undefined;
  /** The first episode in or after which an anomaly showed. An earlier one may have caused it. */
  readonly episode?:
    | {
        readonly number: number;
        /** When the anomaly's proof was complete. Absent if unknown, as for a line in a log. */
        readonly shownNs?: number | undefined;
        /** Whether the episode had ended by then. */
        readonly hasEnded: boolean;
        /**
         * The steps until then. They begin with this episode, or, if it had injected no fault yet,
         * with the last one that had. `firstNumber` is the number of that one.
         */
        readonly firstNumber: number;
        readonly steps: readonly { readonly timeNs: number; readonly sentence: string }[];
      }
    | undefined;
  /** Each node's last power cut that discarded something before the anomaly showed. */
  readonly powerCuts?: readonly PowerCutLoss[] | undefined;
}

/** The changes that a power cut discarded on one node. `timeNs` counts from the run's start. */
export interface PowerCutLoss {
  readonly node: string;
  readonly timeNs: number;
  readonly changes: readonly DiscardedChange[];
}

/**
 * A period in which clients sent requests and almost none succeeded. Times are in nanoseconds since
 * the start of the run.
 */
export interface Outage {
  readonly fromNs: number;
  readonly toNs: number;
  /** How many operations got a result within the period. */
  readonly served: number;
  /** The nodes to which requests were sent in vain. Absent if that is true of all nodes. */
  readonly nodes?: readonly string[] | undefined;
  /** Whether service resumed at `toNs`. If not, the clients stopped sending requests. */
  readonly hasEnded: boolean;
  /**
   * Indices into `Results.faults`: the faults that overlap the period, or else those that ended
   * just before it.
   */
  readonly faults: readonly number[];
}

/**
 * The numbers of operations by outcome. `info` means that the outcome is unknown, and includes
 * operations that never completed.
 */
export interface OutcomeCounts {
  ok: number;
  fail: number;
  info: number;
}

/**
 * The figures of a history, which all outputs quote. An operation is a client's invocation together
 * with its completion.
 */
export interface HistoryStats extends Readonly<OutcomeCounts> {
  /** All operations, including final reads: `ok + fail + info`. */
  readonly operations: number;
  /** `ok / operations`, or null without operations. */
  readonly okRate: number | null;
  /**
   * `ok` operations per second of load: from the first client event to the last before the final
   * recovery. Null without timestamps.
   */
  readonly throughput: number | null;
  /** The latencies of `ok` operations, by nearest rank. Null without timestamps. */
  readonly latencyNs: Readonly<Record<'p50' | 'p95' | 'p99' | 'max', number>> | null;
  readonly byFunction: Readonly<Record<string, Readonly<OutcomeCounts>>>;
  /**
   * For each kind of fault, how many requests were sent during it, and how many of them succeeded.
   */
  readonly duringFaults: Readonly<Record<string, { readonly ok: number; readonly all: number }>>;
  /** The last timestamp of the history, or null if it has none. */
  readonly durationNs: number | null;
  /** How long the host was too busy to run the test properly. Absent for imported histories. */
  readonly machineTooBusyNs?: number | undefined;
}

/** The operations that ended in the same error. */
export interface ErrorGroup {
  /** The client's error and the one that the service logged, with `#` in place of numbers. */
  readonly message: string;
  /** The first of these errors with its numbers, if `message` hides any. */
  readonly example?: string | undefined;
  /** The status, if the response was a 5xx. */
  readonly status?: number | undefined;
  /** In a simulation, the line of the user's code behind a 5xx, such as `src/db.ts:12`. */
  readonly source?: string | undefined;
  readonly count: number;
  /** How many of them ended after the final restart had begun. Absent if none did. */
  readonly afterFinalRestart?: number | undefined;
  /** How many coincided with neither a fault nor the final restart. Absent if none. */
  readonly unexplained?: number | undefined;
}

/** Something that the user should know about a run, but that does not change its verdict. */
export interface Warning {
  /**
   * - `behaviour`: something happened that may be a bug, or that limits what any run can test.
   * - `restarts`: a supervisor restarted crashed nodes.
   * - `coverage`: the run tested less than it could have, which other seeds may make up for.
   * - `missed-target`: likewise, a kind of fault never hit some nodes.
   * - `unavailable-fault`: the machine cannot inject a default fault.
   */
  readonly kind: 'behaviour' | 'restarts' | 'coverage' | 'missed-target' | 'unavailable-fault';
  readonly sentence: string;
  /** Identifies the warning across runs, if its sentence differs between them. */
  readonly topic?: string;
}

export function toWarnings(kind: Warning['kind'], caveats: readonly Caveat[]): Warning[] {
  return caveats.map((caveat) => (typeof caveat === 'string' ? { kind, sentence: caveat } : { kind, ...caveat }));
}

/** Returns the sentences of the warnings of some kinds. */
export function warningsOf({ warnings = [] }: Results, ...kinds: readonly Warning['kind'][]): string[] {
  return warnings.filter(({ kind }) => kinds.includes(kind)).map(({ sentence }) => sentence);
}

/** The contents of `results.json`, apart from its version in the field `format`. */
export interface Results {
  readonly valid: Validity;
  /** A summary of the verdict, at most a few sentences long. */
  readonly summary: string;
  /** The checkers that the summary of an unknown verdict names, together with their reasons. */
  readonly quotedCheckers?: readonly string[] | undefined;
  readonly checkers: Readonly<Record<string, CheckerResult>>;
  readonly anomalies: readonly Anomaly[];
  readonly findings: readonly Finding[];
  readonly faults: readonly FaultRecord[];
  /** Absent if the run attempted no hard case. */
  readonly hardCases?: readonly HardCaseRecord[] | undefined;
  readonly outages: readonly Outage[];
  /** All errors of clients, the most frequent first. Absent for the built-in node. */
  readonly errors?: readonly ErrorGroup[] | undefined;
  /**
   * Warnings about the run: restarts after crashes, gaps in fault coverage, and features that the
   * cluster lacks. Absent for imported histories.
   */
  readonly warnings?: readonly Warning[];
  /**
   * For each dependency that several kinds of server can simulate, the kind that this run used,
   * such as `db: installed`.
   */
  readonly servers?: readonly string[] | undefined;
  /**
   * The situations that the run did not reach, such as a snapshot, each with the way to reach it.
   */
  readonly notTried?: readonly string[] | undefined;
  /** The default faults that were not tested because the machine cannot inject them, and why. */
  readonly unavailableFaults?: readonly { readonly faults: readonly string[]; readonly reason: string }[] | undefined;
  readonly stats: HistoryStats;
}

/**
 * Combines verdicts: false if any is false, otherwise unknown if any is unknown, otherwise true.
 */
export function mergeValidity(parts: Iterable<Validity>): Validity {
  const all = new Set(parts);
  if (all.has(false)) {
    return false;
  }
  return all.has('unknown') ? 'unknown' : true;
}

/**
 * Returns the last non-blank line of a node's output, without its timestamp or trailing period.
 * Returns null if there is none.
 */
export function lastOutputLine(output: string): string | null {
  const line = output.split('\n').findLast((candidate) => candidate.trim() !== '');
  const timestampOrPeriod = /^\d{4}-\d\d-\d\d[T ]\S+ |\.$/g;
  return line === undefined ? null : line.trim().replace(timestampOrPeriod, '');
}

export const maxListedPerKind = 10;

type Collected = Pick<CheckerResult, 'anomalies' | 'unlisted' | 'marks' | 'acknowledgedWrites'>;

/** Collects anomalies, listing the first few of each kind and only counting the rest. */
export class AnomalyCollector {
  /** See `CheckerResult.acknowledgedWrites`. */
  acknowledgedWrites = 0;
  readonly anomalies: Anomaly[] = [];
  readonly #counts = new Map<string, number>();
  readonly #marks = new Map<string, number[]>();

  /**
   * Adds an anomaly. `mark` is the index of the operation that went wrong, such as the
   * acknowledgement of a lost write rather than the read that missed it much later. `describe` is
   * called only if the anomaly is listed; without it, the anomaly is only counted.
   */
  add(kind: string, mark: number | undefined, describe?: () => Omit<Anomaly, 'kind'>): void {
    const count = this.count(kind) + 1;
    this.#counts.set(kind, count);
    if (mark !== undefined && mark >= 0) {
      this.#addMark(kind, mark);
    }
    if (describe !== undefined && count <= maxListedPerKind) {
      this.anomalies.push({ kind, ...describe() });
    }
  }

  /**
   * Adds all anomalies from another checker's result, including those that it only counted and did
   * not describe.
   */
  addAll({ anomalies, unlisted = {}, marks, acknowledgedWrites = 0 }: Collected): void {
    // Checkers of one history count the same writes.
    this.acknowledgedWrites = Math.max(this.acknowledgedWrites, acknowledgedWrites);
    for (const anomaly of anomalies) {
      // If the result has `marks`, they cover its listed anomalies too, and are copied below.
      this.add(anomaly.kind, marks ? undefined : anomaly.operations.at(-1), () => anomaly);
    }
    for (const [kind, omitted] of Object.entries(unlisted)) {
      this.#counts.set(kind, this.count(kind) + omitted);
    }
    for (const [kind, indices] of Object.entries(marks ?? {})) {
      for (const mark of indices) {
        this.#addMark(kind, mark);
      }
    }
  }

  /** Pages import this file's types, so it is also checked for browsers without `getOrInsert`. */
  #addMark(kind: string, mark: number): void {
    const marks = this.#marks.get(kind) ?? [];
    marks.push(mark);
    this.#marks.set(kind, marks);
  }

  marks(kind: string): readonly number[] {
    return this.#marks.get(kind) ?? [];
  }

  /** Number of anomalies of this kind, listed or not. */
  count(kind: string): number {
    return this.#counts.get(kind) ?? 0;
  }

  /** The anomaly kinds found so far, in order of first appearance. */
  get kinds(): string[] {
    return [...this.#counts.keys()];
  }

  get total(): number {
    return sumOf(this.#counts.values(), (count) => count);
  }

  counts(): Record<string, number> {
    return Object.fromEntries(this.#counts);
  }

  /**
   * Returns the listed anomalies and the per-kind counts of unlisted ones, in the shape that
   * `CheckerResult` uses.
   */
  result(): Collected {
    const unlisted = new Map<string, number>();
    for (const [kind, count] of this.#counts) {
      const listed = this.anomalies.filter((anomaly) => anomaly.kind === kind).length;
      if (count > listed) {
        unlisted.set(kind, count - listed);
      }
    }
    return {
      anomalies: this.anomalies,
      unlisted: unlisted.size === 0 ? undefined : Object.fromEntries(unlisted),
      marks: this.#marks.size === 0 ? undefined : Object.fromEntries(this.#marks),
      acknowledgedWrites: this.acknowledgedWrites || undefined,
    };
  }

  /**
   * Builds a checker's result. The verdict is false if there are any anomalies. Otherwise,
   * `defaultVerdict` supplies the verdict and its reason.
   */
  verdict(
    stats: NonNullable<CheckerResult['stats']>,
    defaultVerdict: () => readonly [valid: true | 'unknown', reason: string],
  ): CheckerResult {
    if (this.total > 0) {
      return { valid: false, reason: `anomalies: ${this.formatCounts()}`, ...this.result(), stats };
    }
    const [valid, reason] = defaultVerdict();
    return { valid, reason, ...this.result(), stats };
  }

  /** Formats the count for each kind, such as `2 lost writes, 1 stale read`. */
  formatCounts(): string {
    return [...this.#counts].map(([kind, count]) => countAnomalies(kind, count)).join(', ');
  }
}

/**
 * Sorts and deduplicates operation indices. Drops negative indices, which represent the time before
 * the history began.
 */
export function sortedIndices(...indices: readonly (number | readonly number[])[]): number[] {
  return [...new Set(indices.flat())].filter((index) => index >= 0).sort((a, b) => a - b);
}
