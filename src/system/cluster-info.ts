// The description of a run's cluster that the harness passes to a system's functions.

import { noteSecret } from '../base/secrets/secrets.ts';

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
   * Tells the system's functions, such as `command`, that a fault has erased the node's data. The
   * node must then join the running cluster instead of bootstrapping a new one.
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
  /** The values that the system's functions have learned in this run, such as a token. */
  readonly secrets: ClusterSecrets;
}

/**
 * Passes values from a system's set-up to its clients and to later starts of its nodes. Each run
 * has its own store. The values are redacted from the run's output, unless they are shorter than
 * ten characters.
 */
export interface ClusterSecrets {
  /** Stores a value. Throws if it is not a string, as when a response lacks the expected field. */
  set(name: string, value: string): void;
  has(name: string): boolean;
  /**
   * Returns a value, and throws if there is none. A function of `ready` is then retried, so it
   * waits for the one that stores the value.
   */
  get(name: string): string;
}

export function emptySecrets(): ClusterSecrets {
  const values = new Map<string, string>();
  return {
    set: (name, value) => {
      if (typeof value !== 'string') {
        throw new Error(`the secret ${name} must be a string, but is ${value === null ? 'null' : typeof value}`);
      }
      noteSecret(value, true);
      values.set(name, value);
    },
    has: (name) => values.has(name),
    get: (name) => {
      const value = values.get(name);
      if (value === undefined) {
        throw new Error(`the secret ${name} has not been set`);
      }
      return value;
    },
  };
}
