// The types with which a system's observer explains an anomaly, for the report's sequence diagram.

import type { RuleViolation } from '../checker/protocol.ts';
import type { Anomaly } from '../checker/verdict.ts';
import type { Pair } from '../history/operation.ts';
import type { TraitTable } from '../history/operation-traits.ts';

/**
 * The anomaly to explain, and the period to show. The report also has a diagram of the whole run,
 * for which `anomaly` is an empty placeholder. Times are in nanoseconds since the run began.
 */
export interface AnomalyFocus {
  readonly anomaly: Anomaly;
  readonly fromNs: number;
  readonly untilNs: number;
  /** The protocol rule that the nodes violated. Null for other kinds of anomaly. */
  readonly rule: RuleViolation | null;
  /**
   * The client operations that the explanation shows: those that the anomaly cites, plus the most
   * recent writes to the same key that are needed to explain the values read.
   */
  readonly operations: readonly Pair[];
  /** The indices of the invocations and completions that the anomaly cites. */
  readonly cited: ReadonlySet<number>;
  /** What the workload says about its operations, such as whether one is read-only. */
  readonly traits: Pick<TraitTable, 'isRead' | 'isLocal'>;
  /** The nodes whose process ended while the anomaly developed, and so lost their memory. */
  readonly stoppedNodes?: readonly string[];
  /** Present if the anomaly is a lack of progress. */
  readonly stall?: Stall | undefined;
}

/** A period in which nodes made no progress. Times are in nanoseconds since the run began. */
export interface Stall {
  readonly fromNs: number;
  readonly untilNs: number;
  /** The nodes that the anomaly names, if it names any. */
  readonly stuck?: readonly string[];
  /** The shards and coordinators that the anomaly is about, if that is known. */
  readonly groups?: readonly string[];
  /** The nodes that served clients, but lacked data. */
  readonly lagging: readonly string[];
  /** The nodes that were not expected to make progress, because a fault affected them. */
  readonly faulted: readonly string[];
}

/** The reason for a stall: a sentence without a full stop, and the nodes that it is about. */
export interface StallCause extends Pick<DiagramRow, 'nodes' | 'text'> {
  /**
   * Whether this is the whole explanation, so that the report need not add crashes or client
   * errors.
   */
  readonly isConclusive?: boolean;
}

/**
 * One row of a report's sequence diagram: an event on a node, or a message between two nodes. Times
 * are in nanoseconds since the run began.
 */
export interface DiagramRow {
  readonly timeNs: number;
  /**
   * A `late` message was sent before the anomaly and arrived after it. For `late` and `lost`
   * messages, `timeNs` is the time of sending.
   */
  readonly kind: 'event' | 'message' | 'late' | 'lost' | 'crash' | 'start';
  /** The nodes affected by the row. For a message, this is the receiver. */
  readonly nodes: readonly string[];
  /** The sender, if the row is a message. */
  readonly from?: string;
  /** The time at which the message was sent. */
  readonly sentNs?: number;
  readonly text: string;
  /** The row's importance, from 1 (essential) to 6 (routine). */
  readonly priority: 1 | 2 | 3 | 4 | 5 | 6;
  /** Whether this row shows something that a correct system would not do. */
  readonly isViolation?: boolean;
  /** The rule of Raft whose recorded violation this row quotes. */
  readonly rule?: string;
  /** Set if the row shows a write to a file, without a sync. */
  readonly write?: { readonly path: string; readonly bytes: number } | undefined;
  /** Whether, in this row, a node finds that a power cut has lost a file's unsynced data. */
  readonly isDataLoss?: boolean;
  /** Whether the anomaly is about this row. */
  readonly isCited?: boolean;
  /** The stage of an election that this row belongs to, if any. */
  readonly election?: 'pre-vote' | 'started' | 'won';
  /** The history index of the client's invocation or completion that this row shows. */
  readonly operation?: number;
  /** Set if the row is a client's request to a node, or a node's successful response. */
  readonly client?: 'request' | 'response';
  /** If the row is about a fault, that fault's index in the report's list of faults. */
  readonly fault?: number;
  /** The nodes on which that fault has any effect, even if it stops or cuts off none. */
  readonly touched?: readonly string[] | undefined;
  /**
   * A key for grouping repetitive rows, such as successive election attempts. The diagram shows
   * only the first and last in a series of rows with the same key.
   */
  readonly groupKey?: string;
  /**
   * The line of the user's code that caused this event, as `file:line` relative to the project.
   * Absent if it is not known.
   */
  readonly source?: string | undefined;
  /**
   * The headers of an HTTP request or response, as names and values. Credentials are already
   * redacted.
   */
  readonly headers?: readonly (readonly [name: string, value: string])[] | undefined;
}

/** The events that explain an anomaly. The page shows `rows`, which are in chronological order. */
export interface Explanation {
  readonly rows: readonly DiagramRow[];
  /** The one of `rows` that caused the anomaly. Null if the traces show none. */
  readonly cause: DiagramRow | null;
  /**
   * The index of the fault that exposed the cause, such as the power cut after a missing fsync. In
   * contrast, `cause.fault` is set only if that row itself describes a fault.
   */
  readonly fault?: number | undefined;
  /** The number of rows in the same period that the page does not show. */
  readonly omitted: { readonly messages: number; readonly others: number };
}
