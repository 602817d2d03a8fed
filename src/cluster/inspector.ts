import type { CrashOrigins } from '../checker/health/crashes.ts';
import type { ServerErrors } from '../checker/health/failed-requests.ts';
import type { RuleViolation } from '../checker/protocol.ts';
import type { ShutdownValue } from '../history/event-values.ts';
import type { NodeStatus } from '../system/node-status.ts';
import type { Trigger } from '../system/observer.ts';

/**
 * Gives direct access to the state of the nodes, which is possible only in a simulation. No call
 * sends a request or takes virtual time.
 *
 * Some methods need a *monitor*: a part of the system's observer that sees the nodes' protocol
 * state and checks it against the protocol's rules.
 */
export interface Inspector {
  /**
   * Returns the current leader. The property is null unless a monitor sees the nodes' state;
   * without one, callers must query the nodes.
   */
  readonly leader: (() => string | null) | null;
  /**
   * Returns a node's status, or null if the node is not running. The property is null unless a
   * monitor provides statuses.
   */
  readonly status: ((node: string) => NodeStatus | null) | null;

  /**
   * Calls the listener whenever a node does something that can trigger a fault, such as becoming a
   * candidate or taking a snapshot. Returns a function that removes the listener.
   *
   * Without a monitor, only process starts and disk syncs are reported. Callers can then still
   * infer some of the other events from the statuses that the nodes report.
   */
  onTrigger(listener: (trigger: Trigger) => void): () => void;
  /** Calls the listener with each line that a program adds to its trace. Returns its removal. */
  onTraceLine(node: string, listener: (line: string) => void): () => void;
  /** Calls the listener once for each protocol rule that the monitor finds violated. */
  onRuleViolation(listener: (violation: RuleViolation) => void): void;
  /** Calls the listener when a program with an HTTP server has exited after SIGTERM. */
  onShutdown(listener: (shutdown: ShutdownValue) => void): void;

  /** Returns all lines that a node has printed. */
  output(node: string): Iterable<string>;
  /** Returns a part of a node's trace, from character `start`. Only the last ends within a line. */
  trace(node: string, start: number): string;
  /** Makes each program record in its trace what it is still waiting for. */
  endTraces(): void;
  /** Returns the 5xx responses of each node, with their times since `originNs`. */
  serverErrors(originNs: number): ServerErrors;
  crashOrigins(): CrashOrigins;
  /** Returns a service's unanswered requests and running cron jobs. */
  pendingWork(): readonly PendingWork[];
  /** Describes a half-open connection that may block a node. */
  findHalfOpenConnection(node: string): string | undefined;
  /** Whether one of a node's connections is half-open, or waits for a retransmission. */
  hasStalledConnection(node: string): boolean;
  /** Whether a node runs a program that has served HTTP/1 requests, and listens for SIGTERM. */
  handlesSigterm(node: string): boolean;
}

/** A request that a node is handling, or one execution of a cron job. */
export interface PendingWork {
  readonly node: string;
  /** Such as `POST /orders`. Undefined for a cron job. */
  readonly request?: string | undefined;
  /** The time of its start, on the cluster's clock. */
  readonly startNs: number;
  isPending(): boolean;
}

/**
 * Whether a monitor sees the nodes' state, so that leaders and triggers are known without polling.
 */
export function isMonitored({ inspector }: { readonly inspector: Inspector | null }): boolean {
  return inspector !== null && inspector.leader !== null;
}
