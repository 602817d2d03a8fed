// The summary of many runs, and what a ledger keeps of it. `docs/summary.schema.json` is generated
// from `Summary`, including its comments.
//
// The ledger is the file that tracks failures from night to night. A signature identifies a failure
// across runs. A retest repeats a run that failed on an earlier night. A situation is something
// that a run can cover, such as a workload or a kind of fault.

import type { ErrorGroup, OutcomeCounts, Validity } from '../../checker/verdict.ts';
import type { Signature } from '../../controller/signature.ts';
import type { SweepMemory } from '../../nemesis/sweep/memory.ts';
import type { SweepProgress } from '../../nemesis/sweep/progress.ts';
import type { SystemKind } from '../../system/kind.ts';
import type { RunRecord, SuccessTally } from './record.ts';
import type { Situation } from './situations.ts';

export const summaryFormat = 4;

/**
 * The results of `nightly` or of `run --seeds`, stored as `summary.json`. The page, `junit.xml` and
 * `summary.md` are generated from it, and from the results of earlier nightly runs.
 */
export interface Summary {
  readonly format: typeof summaryFormat;
  /** Whether failures are tracked from night to night. If not, all have the state `new`. */
  readonly hasLedger: boolean;
  /** The name of the summary's folder, which is its start time, such as `20261218T230000Z`. */
  readonly id: string;
  /** When the runs started, in ISO 8601 format. */
  readonly startedAt: string;
  readonly endedAt: string;
  /** False if a failure is new, ongoing or regressed, and unknown if tests are missing. */
  readonly valid: Validity;
  /** The headline, such as `2 new failures.` It also says why there is no verdict. */
  readonly summary: string;
  /** Caveats that do not change the verdict, such as a fault that never took effect. */
  readonly warnings: readonly string[];
  /** What no run has tested, because a bug that depends on it cannot have been found. */
  readonly notTested: readonly string[];
  /** The repository commit that was tested. Null outside a repository. */
  readonly commit: string | null;
  readonly versions: Readonly<Record<string, string>>;
  /**
   * Machine descriptions, such as `2 cores, 24 GB`. A nightly run merged from shards may have
   * several.
   */
  readonly machines: readonly string[];
  /** A command that starts equivalent runs. */
  readonly command: string;
  readonly tests: readonly TestResult[];
  /**
   * Planned tests that had no runs, either because time ran out or because they belong to another
   * shard.
   */
  readonly skippedTests: readonly string[];
  /**
   * Set if the results are those of one shard, such as `2/4`. Their verdict is then not that of the
   * nightly run.
   */
  readonly shard: string | null;
  /** Shards that were missing when the nightly run was merged, such as `2/4`. */
  readonly missingShards: readonly string[];
  /**
   * All known failures: new and regressed ones first, and last those that did not occur. A symptom
   * of several workloads is one failure.
   */
  readonly failures: readonly Failure[];
  readonly accept: readonly Acceptance[];
  /** For each system, the workloads that had a valid run. */
  readonly passedWorkloads: Readonly<Record<string, readonly string[]>>;
  /** For each system, the workloads that had an invalid run. */
  readonly failedWorkloads: Readonly<Record<string, readonly string[]>>;
  /** Runs that had no verdict, grouped by reason. */
  readonly inconclusive: readonly InconclusiveReason[];
  /** The situations that were planned or reached. */
  readonly coverage: readonly CoverageEntry[];
  /** How far the sweep of each test in containers has got, together with earlier nightly runs. */
  readonly sweeps: readonly TestSweep[];
}

export interface TestSweep extends SweepProgress {
  /** The name of the test. */
  readonly test: string;
}

/** The part of a nightly run that one machine executes. The shards are merged afterwards. */
export interface Shard {
  /** This shard's number, from 1 to `count`. */
  readonly number: number;
  readonly count: number;
}

/** How many runs with a verdict reached a situation. A fault counts only if it took effect. */
export interface CoverageEntry extends Situation {
  /** The number of runs in containers. */
  readonly docker: number;
  /** The number of simulated runs. */
  readonly sim: number;
  /** Whether any of the last seven nightly runs reached it, including this one. */
  readonly reachedRecently: boolean;
}

/** The workload and scenario of a run in containers. */
export interface VariantName {
  readonly workload: string;
  readonly scenario: string;
}

export interface VariantResult extends VariantName {
  readonly counts: RunCounts;
}

/** A test is a single combination of options, which is run with many seeds. */
export interface TestLabels {
  /** A unique name, such as `redis register, 3 nodes, partition,kill`. */
  readonly name: string;
  readonly backend: 'docker' | 'sim';
  readonly system: string;
  /** The workload. Null if it differs between runs. */
  readonly workload: string | null;
  /** The faults, in `--nemesis` format. Null if they differ between runs. */
  readonly nemesis: string | null;
  /** The number of nodes. Null if each run chooses it at random. */
  readonly nodes: number | null;
  /** The name of the bug that was deliberately enabled with `--bug`. Null if there is none. */
  readonly bug: string | null;
  readonly kind: SystemKind;
  /** How dependencies are provided, such as `db: installed` for a locally installed server. */
  readonly servers: readonly string[];
}

export interface TestResult extends TestLabels {
  readonly counts: RunCounts;
  /** How many of the invalid runs had only accepted failures. Absent if none had. */
  readonly acceptedRuns?: number;
  /** Why the runs without a verdict leave the whole test without one. Null if they do not. */
  readonly unknownReason: string | null;
  /** The number of runs with a verdict that reached each milestone, such as `determinism`. */
  readonly milestones: Readonly<Record<string, number>>;
  /** The operations of all runs, by outcome. */
  readonly outcomes: OutcomeCounts;
  /** Their errors, the most frequent first, each with the lowest seed that shows it. */
  readonly errors: readonly (ErrorGroup & { readonly seed: number })[];
  /** The results by workload and scenario, for a test in containers. */
  readonly variants?: readonly VariantResult[];
  /**
   * For each checked run, the time from the last fault until every node served clients again, in
   * milliseconds.
   */
  readonly recoveryMs: readonly number[];
  /**
   * For each kind of fault, how many operations clients started during it and how many of those
   * succeeded.
   */
  readonly duringFaults: Readonly<Record<string, SuccessTally>>;
  /** Links to the reports of this test's runs. Non-valid runs come first, unless accepted. */
  readonly reports: readonly ReportLink[];
}

export interface RunCounts {
  readonly valid: number;
  readonly invalid: number;
  /**
   * Runs that had no verdict, because the machine was too busy, the harness failed, or there were
   * too few operations.
   */
  readonly inconclusive: number;
}

export interface ReportLink {
  readonly seed: number;
  readonly valid: Validity;
  /** Set if the run is invalid, but all its failures are accepted. */
  readonly isAccepted?: true;
  /**
   * The slash-separated path relative to the summary's folder, such as
   * `runs/redis-register/20261218T230102.123Z/report.html`.
   */
  readonly path: string;
}

export const failureStates = ['new', 'regressed', 'ongoing', 'accepted', 'fixed'] as const;
export type FailureState = (typeof failureStates)[number];

/** An accepted failure is listed, but does not fail the job. */
export interface Acceptance {
  /** The signature's id, as reports print it, or its symptom, which covers all workloads. */
  readonly signature: string;
  readonly reason: string;
  /** Limits the acceptance to one of several systems. */
  readonly system?: string;
}

/** The options of one run, by their names in the API. */
export type StoredOptions = Readonly<Record<string, string | string[] | true>>;

/** The ledger has one entry for each signature of each system. */
export interface LedgerEntry {
  readonly system: string;
  readonly signature: Signature;
  readonly state: FailureState;
  /** The nightly run in which the failure got its state. */
  readonly since: NightlyRef;
  readonly firstSeen: NightlyRef;
  readonly lastSeen: NightlyRef;
  /**
   * The last nightly run that passed this workload before the failure appeared or regressed. If
   * none did, the last in which it failed only in other ways.
   */
  readonly lastGood: NightlyRef | null;
  /** The commits between `lastGood` and the failure. In a shallow clone, only their range. */
  readonly commits: readonly string[];
  /** Runs that failed. Later nightly runs repeat them. Empty without a ledger. */
  readonly retests: readonly StoredOptions[];
  /**
   * The release of raft-chaos in which the retests failed. In another one, their seeds may give
   * other runs.
   */
  readonly release: string;
  /** The names of the system options that the user had set. Retests use their current values. */
  readonly configured: readonly string[];
  readonly proof: Proof;
}

/** The evidence for a fix: `needed` runs of this test and workload must pass under these faults. */
export interface Proof {
  readonly test: string;
  /** Empty if the workload of the failed run is not known. */
  readonly workload: string;
  readonly faults: readonly string[];
  readonly passed: number;
  readonly needed: number;
  /** Set once another release has repeated the retests, so that their passing proves nothing. */
  readonly hasStaleSeeds?: true;
}

/** An entry of the ledger, with the results of one nightly run. */
export interface Failure extends LedgerEntry {
  /** Explains the state, as in `3 runs failed in this way`. */
  readonly status: string;
  /** The reason for which it is accepted, if it is. */
  readonly reason: string | null;
  /** The number of runs that had this failure. A run can count for several failures. */
  readonly failedRuns: number;
  /** The names of the tests that had this failure. */
  readonly tests: readonly string[];
  /** The ids of the other signatures that at least half of its runs have. */
  readonly oftenOccursWith: readonly string[];
  readonly example: RunRecord | null;
  /**
   * Set if several workloads have the symptom, with an entry for each. The signature's id is then
   * the symptom, the runs and tests are those of all entries, and the rest is that of the first.
   */
  readonly entries?: readonly Failure[];
}

export interface NightlyRef {
  readonly id: string;
  readonly startedAt: string;
  readonly commit: string | null;
}

/** A reason why runs had no verdict. */
export interface InconclusiveReason {
  /** `busy-machine`, `no-verdict`, or a harness error code such as `ENOSPC` or `no-image`. */
  readonly code: string;
  readonly sentence: string;
  readonly remedy: string | null;
  readonly runs: number;
  readonly tests: readonly string[];
}

/** What is remembered from night to night. */
export interface Ledger {
  /** The nightly runs, oldest first. */
  readonly nights: readonly PastNightly[];
  readonly failures: readonly LedgerEntry[];
  /** The memory of the sweep of each test, the most recent last. */
  readonly sweeps?: readonly { readonly test: string; readonly memory: SweepMemory }[];
}

/** The ledger keeps these figures of a nightly run, even after its folder is deleted. */
export interface PastNightly extends NightlyRef {
  readonly valid: Validity;
  readonly counts: RunCounts;
  readonly failures: readonly { readonly key: string; readonly state: FailureState; readonly failedRuns: number }[];
  readonly passedWorkloads: Summary['passedWorkloads'];
  readonly failedWorkloads: Summary['failedWorkloads'];
  /** Set once all its runs have reported, and have counted towards fixes. */
  readonly isComplete?: boolean;
  /** The size of its file of records. If the file is larger, the ledger lacks some of its runs. */
  readonly recordBytes?: number;
  /** Set if it was merged from shards. */
  readonly merged?: MergedShards;
  /** The number of runs of each test, and of each of its variants. */
  readonly runs?: Readonly<Record<string, number>>;
  /** The situations that were reached, such as `fault: kill`. */
  readonly reached?: readonly string[];
  /** Recovery times in milliseconds. Null if no run measured them. */
  readonly recoveryMs: { readonly median: number; readonly max: number } | null;
  readonly duringFaults: Readonly<Record<string, SuccessTally>>;
}

/** Identifies the shards of a nightly run, so that merging them again does not add another. */
export interface MergedShards {
  /** What all its shards have in common, such as the seed. */
  readonly plan: string;
  readonly shards: readonly { readonly number: number; readonly id: string }[];
}
