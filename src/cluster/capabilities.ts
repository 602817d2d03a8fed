// Describes a cluster's capabilities and their costs. Code above this layer uses them instead of
// comparing the backend's name.

import type { Cluster } from './cluster.ts';

export interface Capabilities {
  /** Waiting costs nothing, and a busy machine delays no node. */
  readonly hasVirtualTime: boolean;
  /** The same spec gives the same history, so a run can be repeated instead of stored. */
  readonly isDeterministic: boolean;
  /** A node runs as soon as it is started. A container takes longer than an election. */
  readonly startsInstantly: boolean;
  /** A fault is in place as soon as its injection begins, and needs no verification. */
  readonly injectsInstantly: boolean;
  /** A node's starts, disk syncs, messages and errors are seen as they happen. */
  readonly seesEvents: boolean;
  /** The harness decides the latencies of links and disks, and the fate of each packet or write. */
  readonly controlsHardware: boolean;
  /** Nodes are real processes, which have images, threads, users and log files. */
  readonly runsProcesses: boolean;
}

const byBackend: Readonly<Record<Cluster['backend'], Capabilities>> = {
  docker: {
    hasVirtualTime: false,
    isDeterministic: false,
    startsInstantly: false,
    injectsInstantly: false,
    seesEvents: false,
    controlsHardware: false,
    runsProcesses: true,
  },
  sim: {
    hasVirtualTime: true,
    isDeterministic: true,
    startsInstantly: true,
    injectsInstantly: true,
    seesEvents: true,
    controlsHardware: true,
    runsProcesses: false,
  },
};

/** Takes a cluster, or the spec or request of one that has yet to be created. */
export function capabilitiesOf({ backend }: Pick<Cluster, 'backend'>): Capabilities {
  return byBackend[backend];
}
