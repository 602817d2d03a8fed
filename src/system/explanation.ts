import type { RuleViolation } from '../checker/protocol.ts';
import type { Anomaly } from '../checker/verdict.ts';
import type { Operation, Pair } from '../history/operation.ts';

/** The anomaly to explain. Times are in nanoseconds since the run began. */
export interface AnomalyFocus {
  readonly anomaly: Anomaly;
  readonly fromNs: number;
  readonly untilNs: number;
  /** The protocol rule that the nodes violated. Null for other kinds of anomaly. */
  readonly rule: RuleViolation | null;
  /**
   * The client operations that the explanation shows: those that the anomaly cites, plus the most recent writes to the same key that are needed to explain
   * the values read.
   */
  readonly operations: readonly Pair[];
  /** The indices of the invocations that the anomaly cites. */
  readonly cited: ReadonlySet<number>;
}

/** One step of an explanation: an event on a node, or a message between two nodes. Times are in nanoseconds since the run began. */
export interface ExplanationStep {
  readonly timeNs: number;
  readonly kind: 'event' | 'message' | 'lost' | 'crash' | 'start';
  /** The nodes affected by the step. For a message, this is the receiver. */
  readonly nodes: readonly string[];
  /** The sender, if the step is a message. */
  readonly from?: string;
  /** The time at which the message was sent. */
  readonly sentNs?: number;
  readonly text: string;
  /** The step's importance, from 1 (essential) to 6 (routine). */
  readonly priority: 1 | 2 | 3 | 4 | 5 | 6;
  /** Whether this step is something that a correct system would not do. */
  readonly isViolation?: boolean;
  /** Whether the anomaly is about this step. */
  readonly isCited?: boolean;
  readonly election?: 'pre-vote' | 'started' | 'won';
  /** The history index of the client operation that this step links to. Set only if the report lists that operation in the anomaly's table. */
  readonly operation?: number;
  /** The fault's index in the page's fault list. */
  readonly fault?: number;
  /**
   * A key for grouping repetitive steps, such as successive election attempts. If the explanation is too long, it keeps only the first and last in a series
   * of steps with the same key.
   */
  readonly groupKey?: string;
}

/** The events that explain an anomaly. The page shows `steps`, which are in chronological order. */
export interface Explanation {
  readonly steps: readonly ExplanationStep[];
  /** The number of steps in the same period that the page does not show. */
  readonly omitted: { readonly messages: number; readonly others: number };
}

/** Whether an operation is read-only. */
export function isRead({ f, value }: Operation): boolean {
  if (f === 'read' || f === 'deliveries') return true;
  return f === 'txn' && Array.isArray(value) && value.every((part) => Array.isArray(part) && part[0] === 'r');
}
