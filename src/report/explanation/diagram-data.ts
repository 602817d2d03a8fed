// The data of the sequence diagram, shared by the report and its script
// (browser/report/diagram.ts).

import type { Explanation, ExplanationStep } from '../../system/explanation.ts';

/**
 * The steps of a whole run, as far as they fit in the page. Times are in nanoseconds since the
 * start of the run.
 */
export interface RunSteps {
  /** The steps in chronological order: JSON, compressed with gzip and encoded in base64. */
  readonly packed: string;
  /** The starts and ends of faults, the crashes and the anomalies around which steps are kept. */
  readonly momentsNs: readonly number[];
  /** For each level of steps, how far from such a moment they are kept. Null if all are. */
  readonly radiusNs: { readonly important: number | null; readonly routine: number | null };
  /**
   * The time up to which the nodes' traces were read. Null for all of them, and 0 if there are
   * none.
   */
  readonly tracedUntilNs: number | null;
  /**
   * Whether the traces report elections. If so, the important steps explain the run, and routine
   * steps are hidden at first.
   */
  readonly tracesRoles: boolean;
}

/** The data for the script that draws the diagram. */
export interface DiagramData extends RunSteps {
  readonly nodes: readonly string[];
  readonly explanations: readonly ShownExplanation[];
}

export interface ShownExplanation extends Omit<Explanation, 'cause'> {
  /** The anomaly's id on the page, such as `A1`. */
  readonly item: string;
  readonly kind: string;
  /** The index of the cause in `steps`, or -1. */
  readonly cause: number;
}

/** Priorities go from 1 (essential) to 6. Steps up to this one count as important. */
export const maxImportantPriority = 3;

/**
 * Whether a step is ordinary traffic, such as a heartbeat, a pre-vote or a client's request that no
 * anomaly cites.
 */
export function isRoutine({ priority, election, from }: ExplanationStep): boolean {
  return priority > maxImportantPriority || (election === 'pre-vote' && from !== undefined);
}
