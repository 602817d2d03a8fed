// The interfaces between the player and the run around it. The controller implements them.

import type { Cluster } from '../cluster/cluster.ts';
import type { RecordOperation } from '../history/operation.ts';
import type { Nemesis, UserNemeses } from './nemesis.ts';

export interface PlayerDeps {
  readonly cluster: Cluster;
  readonly nemeses: readonly Nemesis[];
  readonly userNemeses?: UserNemeses | undefined;
  readonly record: RecordOperation;
  readonly writes: WriteMonitor;
  readonly load: LoadControl;
  /** The shares of the run's rate that clients send while a step needs writes, and otherwise. */
  readonly loadShares: { readonly busy: number; readonly idle: number };
  /** Undefined if the system has no time limit for failover. */
  readonly service?: ServiceMonitor | undefined;
  /** Whether the system promises that a read sees every acknowledged write. */
  readonly hasLinearizableReads: boolean;
  /** If false, a crash is skipped if it would leave no node running. */
  readonly mayKillAll: boolean;
  /**
   * Waits for a healed cluster to make progress, and resolves to true if it does not. No further
   * fault should then be injected, because it could hide the problem. `isCaughtUp` says that the
   * caller has seen all nodes follow one leader.
   */
  readonly staysStuck: (isCaughtUp: boolean) => Promise<boolean>;
  /** Passes time that the system is owed, even if the player is stopped. */
  readonly grace: (durationMs: number) => Promise<void>;
}

/**
 * Restricts the load to the clients of `nodes`. They stop once `maxWrites` writes are acknowledged
 * or pending.
 */
export interface LoadLimit {
  readonly nodes: readonly string[];
  readonly maxWrites?: number;
  /** Clients send no writes. */
  readonly onlyReads?: true;
}

/** Limits and observes the clients' requests. */
export interface LoadControl {
  /** Null restores the usual load. */
  restrict(limit: LoadLimit | null): void;
  /** Sets the share of the run's rate at which operations start, from above 0 to 1. */
  throttle(share: number): void;
  /** Starts the next operation now, on `node`, if one of that node's clients is idle. */
  startNow(node: string): void;
  /** The number of operations that the load has sent to `node`. */
  requestCount(node: string): number;
}

/** Reports whether the cluster accepts writes again after a fault. */
export interface WriteMonitor {
  /** The maximum time to wait for all nodes to acknowledge a write, in milliseconds. */
  readonly timeoutMs: number;
  /**
   * Whether every node that serves clients has acknowledged a write that began after the last fault
   * was healed.
   */
  haveAllWritten(): boolean;
  /** Whether writes once succeeded, but now keep failing, or have hung since the last healing. */
  areStalled(): boolean;
  /** Whether clients have sent reads since `sinceNs`, and none of them has been served. */
  areReadsUnserved(sinceNs: number): boolean;
  acknowledgedWrites(): number;
  /** Returns the latest acknowledged writes, in the order of their responses. */
  acknowledged(): readonly AcknowledgedWrite[];
  /**
   * Returns the writes in flight, and the most recent writes that ended with an unknown outcome.
   */
  open(): readonly Write[];
}

/**
 * A client's write. Times are on the cluster's clock. If the client was redirected, `node` is the
 * node that finally responded.
 */
export interface Write {
  readonly node: string;
  readonly beginNs: number;
}

export interface AcknowledgedWrite extends Write {
  readonly endNs: number;
  readonly keys: readonly string[];
}

/** Reports whether clients are served during a fault. */
export interface ServiceMonitor {
  /**
   * The maximum time to keep a long fault active while waiting for clients to be
   * served, in milliseconds.
   */
  readonly timeoutMs: number;
  /**
   * Whether the nodes unaffected by the fault are serving their clients. `sinceNs` is the fault's
   * start time, and `hit` lists the nodes that it affects.
   */
  isServed(sinceNs: number, hit: readonly string[]): boolean;
  /** Whether a key that is in use keeps failing at the nodes outside `hit`. */
  isKeyFailing(hit: readonly string[]): boolean;
}
