// The interfaces between a nemesis and the run around it. The controller implements the monitors.

import type { Cluster } from '../cluster/cluster.ts';
import type { Operation } from '../history/operation.ts';
import type { LoadControl, UserNemeses } from './nemesis.ts';
/** The cluster to inject faults into, and the function that records those faults. */
export interface FaultDeps {
  readonly cluster: Cluster;
  readonly userNemeses?: UserNemeses | undefined;
  readonly record: (operation: Pick<Operation, 'type' | 'f' | 'value'>) => void;
  /** The test of the run's first failover, or undefined if the run has no such test. */
  readonly failoverTest?: FailoverTest | undefined;
  /**
   * Tracks acknowledged writes. Needed by nemeses with `every=write`, which inject a fault once
   * every node has acknowledged one.
   */
  readonly writes?: WriteMonitor;
  /** Needed by sequences of faults. */
  readonly load?: LoadControl;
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
  acknowledgedWrites(): number;
}

/**
 * Gives the cluster one undisturbed chance to fail over. The run's first fault stays active until
 * clients are served again or `timeoutMs` has passed. No other fault starts in the meantime. If the
 * fault were healed sooner, a slow failover would look the same as one that never happens.
 */
export interface FailoverTest {
  /**
   * The maximum time to keep the first fault active while waiting for clients to be served, in
   * milliseconds.
   */
  readonly timeoutMs: number;
  /**
   * Whether the nodes unaffected by the fault are serving their clients. `sinceNs` is the fault's
   * start time.
   */
  isServed(sinceNs: number, hit: readonly string[]): boolean;
  /**
   * Whether the failover test is finished, so that other faults may start. Set once the run's first
   * fault is healed, even if that fault left no majority and so tested no failover.
   */
  isDone: boolean;
}

/** An active nemesis. It runs until all its faults have ended or it is stopped. */
export interface RunningNemesis {
  /** Resolves when all faults are healed. Rejects if injecting or healing failed. */
  run(): Promise<void>;
  /** Ends the current faults and prevents new ones from starting. */
  stop(): void;
}
