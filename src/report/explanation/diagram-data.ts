// The data of the sequence diagram, shared by the report and its script
// (browser/report/diagram.ts).

import type { DiagramRow, Explanation } from '../../system/explanation.ts';

/**
 * The diagram rows of a whole run. To limit the page's size, rows that are far from any of
 * `momentsNs` may be dropped. Times are in nanoseconds since the start of the run.
 */
export interface RunRows {
  /** The rows in chronological order: JSON, compressed with gzip and encoded in base64. */
  readonly packed: string;
  /**
   * The times around which rows are kept: crashes, anomalies, and the starts and ends of faults.
   */
  readonly momentsNs: readonly number[];
  /**
   * A row is kept if it is within this time of one of `momentsNs`. Routine rows (see `isRoutine`)
   * and important ones each have their own radius, which is null if none of them was dropped.
   */
  readonly radiusNs: { readonly important: number | null; readonly routine: number | null };
  /**
   * The time up to which the nodes' traces were read. Null if they were read to their end, and 0 if
   * the run has no traces.
   */
  readonly tracedUntilNs: number | null;
  /**
   * Whether the run has traces that are not shown. Only the module that defines the system can
   * parse them, and a stored run may be rendered without loading that module.
   */
  readonly hasUnreadTraces: boolean;
  /**
   * Whether the traces report elections. If so, the important rows are enough to follow the run,
   * and routine rows are hidden at first.
   */
  readonly hasElectionTraces: boolean;
}

/** The data for the script that draws the diagram. */
export interface DiagramData extends RunRows {
  readonly nodes: readonly string[];
  readonly explanations: readonly ShownExplanation[];
}

export interface ShownExplanation extends Omit<Explanation, 'cause'> {
  /** The page item that is explained, which is an anomaly with an id such as `A1`. */
  readonly item: string;
  readonly kind: string;
  /** The index of the cause in `rows`, or -1. */
  readonly cause: number;
}

/** Priorities go from 1 (essential) to 6. Rows up to this priority count as important. */
export const maxImportantPriority = 3;

/**
 * Whether a row is ordinary traffic, such as a heartbeat, a pre-vote or a client's request that no
 * anomaly cites.
 */
export function isRoutine({ priority, election, from }: DiagramRow): boolean {
  return priority > maxImportantPriority || (election === 'pre-vote' && from !== undefined);
}
