// The description of a run's cluster that the harness passes to a system's functions.

/** A node before it starts. */
export interface NodeDescriptor {
  readonly name: string;
  /**
   * The node's IP address, or a host name in simulations. It may change when a simulated node or a
   * docker-compose container is restarted. Nodes can also reach each other by name.
   */
  readonly host: string;
  /**
   * The node's current IP address on the simulated network. It is set only if the simulator runs a
   * Node.js program on the node, in which case `host` is a DNS name. The nemesis
   * `restart:addresses=new` changes it, possibly to an address that another node had before.
   */
  readonly address?: string;
  /**
   * Tells the system's functions, such as `command`, that a fault has removed the node from the
   * cluster and erased its data. The node must then join the running cluster instead of
   * bootstrapping a new one.
   */
  readonly joins?: boolean;
}

export interface ClusterInfo<Options extends string = string> {
  /**
   * An id that is unique to this run. Use it as a cluster name or join token, so that nodes from
   * different runs cannot join each other.
   */
  readonly id: string;
  readonly nodes: readonly NodeDescriptor[];
  /** The programs that the nodes depend on, such as a database. */
  readonly dependencies: readonly NodeDescriptor[];
  /** The run's seed, for nodes that need random numbers. */
  readonly seed: number;
  /** The system-specific options, including defaults. */
  readonly options: Readonly<Record<Options, string>>;
}
