// Stops unmodified programs at chosen points, as failpoints do in a special build.
//
// An *event* is a file operation or a line of output, as text: `write PATH`, `sync PATH`,
// `truncate PATH`, `rename NEW-PATH`, `remove PATH` or `log LINE`.
//
// Containers have two more, which a breakpoint must ask for:
//
// - `create PATH` precedes the event of a write to an empty file. Only a pattern that begins with
//   `create` matches it, so that `*` counts each call once.
// - `send #3 from port 2888 to HOST` or `send #1 to port 2380 of HOST` is one of a connection's
//   first six writes. Only those to `peers` count.

/** A point in the execution of a node. */
export interface Breakpoint {
  readonly when: 'before' | 'after';
  /**
   * A pattern for a whole event, in which `*` stands for any text: `write`, `sync`, `truncate`,
   * `rename` or `remove` and a path, or `log` and a line of output. For example, `sync *.wal`.
   */
  readonly event: string;
  /** Patterns for events that do not count, although they match `event`. */
  readonly except?: readonly string[] | undefined;
  /** Which occurrence of the event triggers the breakpoint. The default is 1, the first. */
  readonly nth?: number | undefined;
}

export interface Breakpoints {
  /** Begins to record a node's events. `peers` are the addresses to which a `send` counts. */
  record(node: string, peers?: readonly string[]): Promise<Watch>;
  /**
   * Sets a breakpoint, and calls `onReached` once if the node reaches it. In a simulation, the call
   * comes at that instant. In a container, it comes during the next `Watch.take`, and the node's
   * file operations and output block from the breakpoint until `Watch.end`.
   */
  set(
    node: string,
    breakpoint: Breakpoint,
    onReached: (event: string) => void,
    peers?: readonly string[],
  ): Promise<Watch>;
  /**
   * Blocks only the thread that is about to cause the event, until `Watch.end`. The node's other
   * threads keep running. A thread that waits at a breakpoint of `set` counts. This is null in a
   * simulation, whose nodes have no threads.
   */
  readonly holdThread: ((node: string, point: Omit<Breakpoint, 'when'>) => Promise<Watch>) | null;
}

/** A handle to an active recording or breakpoint. */
export interface Watch {
  /**
   * Returns the events since the last call. For a breakpoint, that is only the event that triggered
   * it.
   */
  take(): Promise<readonly string[]>;
  /** Ends the recording or removes the breakpoint, and lets a blocked node continue. */
  end(): Promise<void>;
}
