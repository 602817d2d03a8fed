// The interfaces between a nemesis and the run around it. The controller implements the monitors.
//
// The *failover test* is a run's first fault. It leaves a quorum, and measures how long the cluster
// takes to serve clients again.

import type { Range } from '../base/duration.ts';
import type { CancellableSleep } from '../base/ports/clock.ts';
import type { Random } from '../base/random.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { FaultStepKind } from '../history/episode.ts';
import type { Operation } from '../history/operation.ts';
import type { LoadControl, Nemesis, Schedule, UserNemeses } from './nemesis.ts';

/** The cluster to inject faults into, and the function that records those faults. */
export interface FaultDeps {
  readonly cluster: Cluster;
  readonly userNemeses?: UserNemeses | undefined;
  readonly record: (operation: Pick<Operation, 'type' | 'f' | 'value'>) => void;
  /** Tracks whether clients are served. Undefined if the system has no time limit for failover. */
  readonly service?: ServiceMonitor | undefined;
  /**
   * Tracks acknowledged writes. Needed by nemeses with `every=write`, which inject a fault once
   * every node has acknowledged a write.
   */
  readonly writes?: WriteMonitor;
  /** Lets hard cases choose which clients send requests. */
  readonly load?: LoadControl;
  /**
   * Waits for a healed cluster to make progress, and resolves to true if it does not. No further
   * fault should then be injected, because it could hide the problem. `isCaughtUp` says that the
   * caller has seen all nodes follow one leader.
   */
  readonly staysStuck?: (isCaughtUp: boolean) => Promise<boolean>;
  /** Passes time that the system is owed, even if the nemesis is stopped. */
  readonly grace?: Pick<CancellableSleep, 'sleep'>;
  /** Wraps the injection and the healing of each fault, while a script is recorded. */
  readonly withinFault?: <Result>(work: () => Result) => Result;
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
}

/** Reports whether clients are served during a fault. */
export interface ServiceMonitor {
  /**
   * The maximum time to keep the failover test's fault active while waiting for clients to be
   * served, in milliseconds.
   */
  readonly timeoutMs: number;
  /**
   * Whether the nodes unaffected by the fault are serving their clients. `sinceNs` is the fault's
   * start time, and `hit` lists the nodes that it affects.
   */
  isServed(sinceNs: number, hit: readonly string[]): boolean;
}

/** A nemesis as part of a run. */
export interface ScheduledNemesis<Kind extends Schedule['kind'] = Schedule['kind']> {
  /** The name is unique within the run. The faults are named `name-1`, `name-2` and so on. */
  readonly name: string;
  readonly nemesis: Nemesis;
  readonly schedule: Schedule & { readonly kind: Kind };
  readonly random: Random;
  /** The nemesis may act between these times of the cluster's clock. */
  readonly beginNs: number;
  readonly endNs: number;
  /** How many faults or hard cases the nemesis has begun, including in the failover test. */
  turnCount: number;
}

/** What the schedulers know about their run. */
export interface SchedulerSettings {
  readonly random: Random;
  /** The run may exceed its time limit by this much, to finish its hard cases. */
  readonly maxExtensionMs: number;
  /** Whether the system claims to survive a kill of all nodes at once. */
  readonly mayKillAll: boolean;
  /** The steps that the nemeses allow in episodes. */
  readonly stepKinds: readonly FaultStepKind[];
  /** The system's stated election timeout. If undefined, the failover test measures an election. */
  readonly electionTimeoutMs: Range | undefined;
  /** How long the cluster took to replace a lost leader in the failover test. */
  readonly measuredFailoverMs?: number | undefined;
}

/** An active nemesis. It runs until all its faults have ended or it is stopped. */
export interface RunningNemesis {
  /** Resolves when all faults are healed. Rejects if injecting or healing failed. */
  run(): Promise<void>;
  /** Ends the current faults and prevents new ones from starting. */
  stop(): void;
}
