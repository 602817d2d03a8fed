// The port for work on a node's machine: wiping it, or changing its files. Other faults go on
// meanwhile, and their healing restarts nodes. So a node is held down while it is worked on.

/** A regular file in a node's `/data`. */
export interface DataFile {
  readonly path: string;
  readonly content: Uint8Array;
  /** Durably replaces the content. The node must be held down. */
  write(content: Uint8Array): Promise<void>;
}

export interface Maintenance {
  /** The nodes that nothing starts, not even `restart`. Adding a node does not stop it. */
  readonly heldDown: Set<string>;
  /** The nodes that may exit. That is no crash, and they stay down until `restart`. */
  readonly mayExit: Set<string>;
  /** Gives a node that is held down a fresh disk. From then on, it starts with `joins`. */
  wipe(node: string): Promise<void>;
  /** Reads the files whose absolute paths match, in the order of their paths. */
  readFiles(node: string, pattern: RegExp): Promise<readonly DataFile[]>;
}
