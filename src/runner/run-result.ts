import type { Results } from '../checker/verdict.ts';
import type { DetachedNode } from '../cluster/cluster.ts';
import type { Signature } from '../controller/signature.ts';
import type { SweepMemory } from '../nemesis/sweep/memory.ts';
import type { RunDigest } from '../report/digest.ts';
import type { Milestone } from './many/milestones.ts';
import type { ErrorJson } from './status.ts';

/** The result of one run. Its `status` is the exit status that `raft-chaos run` would return. */
export type RunResult = CheckedRun | FailedRun;

/** A run that has a history and a folder. */
export interface CheckedRun extends Results {
  readonly kind: 'checked';
  readonly status: number;
  readonly backend: 'docker' | 'sim';
  readonly folder: string;
  /** The path of the HTML report. */
  readonly report: string;
  readonly seed: number;
  /** The name of the run's scenario (a preset of faults and load), if it had one. */
  readonly scenario?: string;
  /** The command that repeats the run. */
  readonly command: string;
  /** The hash of `history.jsonl`. Two simulated runs with the same hash are identical. */
  readonly historySha256: string;
  readonly interrupted: boolean;
  /**
   * The signatures that identify the run's failures across runs, the most severe first. Empty
   * unless the run is invalid, or the cluster elected no first leader.
   */
  readonly signatures: readonly Signature[];
  /** The programming errors that nodes logged and survived. They do not affect the verdict. */
  readonly loggedErrors: readonly Signature[];
  /** What the run has seen the system do, such as installing a snapshot. */
  readonly milestones: readonly Milestone[];
  /**
   * Describes the event that caused the first reported anomaly, in the words of the report. Absent
   * if the traces show no cause.
   */
  readonly cause?: string;
  /** The rule of Raft whose violation `cause` quotes, if it does. */
  readonly causeRule?: string | undefined;
  /** The few lines of the nodes' logs that say most about the first finding. */
  readonly logLines?: readonly string[];
  /**
   * The memory that the sweep of this run adds, for later runs.
   *
   * @internal
   */
  readonly swept?: SweepMemory;
  /** The lines with which the terminal and the report sum up the run. */
  readonly digest: RunDigest;
  /** The failure of the harness, or the interruption, that ended the run. */
  readonly error?: ErrorJson;
  /** The nodes that were left running. */
  readonly detached?: readonly DetachedNode[];
}

/**
 * A run that failed before recording any history, for example because the cluster did not start.
 */
export interface FailedRun {
  readonly kind: 'failed';
  readonly status: number;
  readonly seed: number;
  readonly valid: 'unknown';
  readonly error: ErrorJson;
  /** Identifies the crash if nodes crashed during startup. Empty otherwise. */
  readonly signatures: readonly Signature[];
}
