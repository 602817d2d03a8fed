// The harness and the probe inside a program on the Raft library (src/probe) both import this file.

/** The probe serves HTTP on this port, which is below the range of ephemeral ports. */
export const probePort = 29_471;

/** In a simulation, this property of `process` is the writer that replaces the trace file. */
export const simulatedTraceKey = Symbol.for('raft-chaos.trace');

/** The response to `GET /setup` describes how the program has configured the library. */
export interface LibrarySetup {
  readonly self: string;
  /** The `host:port` of each member, as given in `peers`. */
  readonly addresses: Readonly<Record<string, string>>;
  /** The data directories of all nodes that the process has created. */
  readonly paths: readonly string[];
  readonly stateMachine: 'none' | 'plain' | 'streamed';
}

/** The response to `GET /snapshot` has the state after the message at `position`. */
export interface ProbedSnapshot {
  readonly position: number;
  readonly base64: string;
}
