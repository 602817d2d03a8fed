// The protocol between the harness and the probe (node/probe), which runs inside a program that
// uses the Raft library.

/** The probe serves HTTP on this port, which is below the range of ephemeral ports. */
export const probePort = 29_471;

/** In a simulation, the probe writes its trace to `process[simulatedTraceKey]`, not to a file. */
export const simulatedTraceKey = Symbol.for('raft-chaos.trace');

/** The response to `GET /setup` describes how the program has configured the library. */
export interface LibrarySetup {
  readonly self: string;
  /** The `host:port` of each member, as given in `peers`. */
  readonly addresses: Readonly<Record<string, string>>;
  /** The data directories of all nodes that the process has created. */
  readonly paths: readonly string[];
  readonly hasStateMachine: boolean;
}

/** The response to `GET /snapshot` has the state after the message at `position`. */
export interface ProbedSnapshot {
  readonly position: number;
  readonly base64: string;
}
