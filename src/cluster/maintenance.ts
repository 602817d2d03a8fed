// The port for wiping a node's disk or changing its files. The node must stay down meanwhile, but
// other faults continue, and healing them restarts nodes. So the node is *held down*: all requests
// to start it are ignored.

/** A regular file in a node's `/data`. */
export interface DataFile {
  readonly path: string;
  readonly content: Uint8Array;
  /** Durably replaces the content. The node must be held down. */
  write(content: Uint8Array): Promise<void>;
}

export interface Maintenance {
  /** The nodes that are held down. Adding a running node to this set does not stop it. */
  readonly heldDown: Set<string>;
  /**
   * The nodes that are allowed to exit. Such an exit is not reported as a crash, and the node stays
   * down until `Cluster.restart` is called.
   */
  readonly mayExit: Set<string>;
  /**
   * Replaces the disk of a held-down node with an empty one. From then on, the node is started with
   * `NodeDescriptor.joins` set, which tells it to join the existing cluster instead of founding a
   * new one. Resolves to the node's writable mounts, such as host folders, which keep their data.
   */
  wipe(node: string): Promise<readonly string[]>;
  /** Reads the files whose absolute paths match, in the order of their paths. */
  readFiles(node: string, pattern: RegExp): Promise<readonly DataFile[]>;
}
