// The input of a run, and the progress that it reports to its caller.

import type { Interrupt } from '../base/interrupt.ts';
import type { Cluster, ClusterMetadata } from '../cluster/cluster.ts';
import type { Operation, RecordOperation } from '../history/operation.ts';
import type { Recall } from '../nemesis/sources/source.ts';
import type { OperationListener } from './clients/clients.ts';
import type { Definitions } from './spec/definitions.ts';
import type { RunSpec } from './spec/run-spec.ts';

export interface RunContext {
  readonly options: RunSpec;
  /** The code of the system, workload and nemeses, which `options` refers to only by name. */
  readonly definitions: Definitions;
  readonly cluster: Cluster;
  /** Where a sweep goes on. A replay does not need it, because the history has the episodes. */
  readonly recall?: Recall | undefined;
  /** Appends to the history. It is first called after `onStart`. */
  readonly record: RecordOperation;
  /** Returns the history with its secrets. After `onStart`, that is one array, which grows. */
  readonly history: () => readonly Operation[];
  /** Called for each operation of the load. Says which resource is running short, if any. */
  readonly findShortage?: () => string | undefined;
  /**
   * Signals that the run should stop early. An interrupted run heals all faults, performs its final
   * reads and returns.
   */
  readonly interrupt: Interrupt;
  readonly onPhase: (phase: Phase) => void;
  /** Says what the run waits for, such as `n2 to catch up`. Empty when the wait is over. */
  readonly onWait?: ((subject: string) => void) | undefined;
  /** Called once the cluster is up and history recording begins. */
  readonly onStart: (start: RunStart) => void;
  readonly onOperation?: OperationListener | undefined;
}

export type Phase =
  | 'starting the cluster'
  | 'running'
  | 'healing'
  | 'recovering'
  | 'quiet time'
  | 'final reads'
  | 'closing load'
  | 'final restart'
  | 'collecting logs'
  | 'checking'
  | 'copying data';

export interface RunStart extends ClockOffsets {
  readonly metadata: ClusterMetadata;
}

export interface ClockOffsets {
  /** The time on the cluster's clock at which the history begins, in nanoseconds. */
  readonly originNs: number;
  /**
   * For each node, the offset in nanoseconds to add to a trace timestamp to convert it to history
   * time.
   */
  readonly traceOffsetsNs: Readonly<{ [node: string]: number }>;
}
