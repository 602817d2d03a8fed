// The types with which users describe a system under test. Their comments are the API
// reference. A system consists of these programs:
//
// - Nodes all run the same program, and serve clients.
// - Dependencies, such as a database, serve only other programs. Each has a machine of its own.
// - A worker is a dependency that is itself under test. A cron job is a worker that runs
//   repeatedly.
// - A stub is a dependency that stands in for an outside host, such as api.stripe.com.

import type { Actions } from './actions.ts';
import type { ClusterInfo, NodeDescriptor } from './cluster-info.ts';
import type { ImageSource } from './image.ts';
import type { GroupedStatus, NodeStatus } from './node-status.ts';
import type { SystemObserver } from './observer.ts';
import type { SimulatedMachine } from './simulated-machine.ts';
import type { TestedNode } from './tested-node.ts';
import type { SystemTuning } from './tuning.ts';
import type { WorkloadClients } from './typed-clients.ts';

/**
 * Describes a system under test: how its nodes are created, when they are ready, how clients use
 * them, and what the system guarantees. This project's Raft node is described the same way, in
 * src/node.
 */
export interface SystemDefinition<Options extends string = string> {
  /**
   * The system's name, which may contain letters, digits and hyphens. It is used to name reports
   * and run folders.
   */
  readonly name: string;
  /**
   * The nodes of a `replicated` system may fail requests without a fault, as in an election, but
   * those of a `service` must not. There, an error that no fault excuses is an anomaly. Defaults to
   * `replicated` if there is a `status` or `raftLibrary`, and otherwise to `service`.
   */
  readonly kind?: 'replicated' | 'service';
  /**
   * Options specific to this system. Users set them with `--option name=value`, and the
   * definition's functions read them from `cluster.options`.
   */
  readonly options?: Readonly<Record<Options, SystemOption>>;
  /**
   * The names of options, environment variables and HTTP headers whose values are redacted from all
   * output, such as `['LICENSE']`. Names like `password` and `API_TOKEN` need not be listed.
   */
  readonly secrets?: readonly string[];

  /**
   * The path to the Node.js program that each node runs, relative to the system's module. The
   * program may be JavaScript or TypeScript, and runs unmodified. In Docker, it runs in an image
   * built from its package unless `image` is set.
   *
   * The program runs in the folder of its `package.json`. The image has a copy of that folder,
   * including `node_modules` and any npm dependencies installed in folders above. It omits `.git`,
   * `runs` and the paths in `.dockerignore`. The image has this machine's major version of Node.js,
   * unless `RAFT_CHAOS_BASE_IMAGE` selects another. Native add-ons are copied as installed. If an
   * npm dependency's add-on cannot load in the image, as when it was built for macOS, the run is
   * refused: use a Dockerfile.
   *
   * A simulation uses UTC and `en-US` unless `environment` sets `TZ`, `LC_ALL` or `LANG`. It
   * rejects environment variables that Node.js reads at startup, except that `NODE_OPTIONS` may
   * have `--import` and `--require`. It also rejects entries of `files` whose paths are inside the
   * package. It loads ES modules as leniently as `tsx`. `crypto.generateKey` and `generateKeyPair`
   * stay nondeterministic, so keep their keys out of responses.
   */
  readonly program?: string;
  /**
   * The container image for the nodes. Any image works, and nothing needs to be installed in it.
   * Optional if `program` or `simulate` is set. If this is a function, it receives the system's own
   * options, so that `--option version=4.2.6` can select the image. It may block to compile or
   * download the server. Its result is reused for the same options.
   */
  readonly image?: ImageSource | ((options: Readonly<Record<Options, string>>) => ImageSource);
  /**
   * The image of a newer version, for the `upgrade` nemesis. Nodes are restarted with it one at a
   * time, and keep their files in `/data`. A function returns undefined if these options have no
   * newer version. Docker only.
   */
  readonly upgradeTo?: ImageSource | ((options: Readonly<Record<Options, string>>) => ImageSource | undefined);
  /**
   * The command that a container runs: a program and its arguments. If the image has an entrypoint,
   * the whole command is passed to it as arguments, as in a Compose file. If `program` is set, the
   * whole command is passed as arguments to that program.
   */
  readonly command?: (node: NodeDescriptor, cluster: ClusterInfo<Options>) => readonly string[];
  /**
   * A node's environment variables. If `program` is set, each node also gets `PORT` (the system's
   * port), `NODE_NAME` (its own name) and `NODES` (a comma-separated list of all node names),
   * unless they are overridden here. Dependencies with a `program`, other than stubs, get these
   * variables too, except `PORT`. Their own `environment` overrides them.
   */
  readonly environment?: (node: NodeDescriptor, cluster: ClusterInfo<Options>) => Readonly<Record<string, string>>;
  /**
   * The contents of text files to create in the container or on the simulated disk of a `program`,
   * keyed by absolute path.
   */
  readonly files?: (node: NodeDescriptor, cluster: ClusterInfo<Options>) => Readonly<Record<string, string>>;
  /** The port that clients connect to. */
  readonly port: number;
  /**
   * The number of nodes, unless overridden by `--nodes`. Defaults to 5. With `--seeds` or
   * `nightly`, some runs have more, if a replicated system has a lower `minNodes` or can change its
   * members.
   */
  readonly nodes?: number;
  /**
   * The size of the smallest cluster that keeps the guarantees. Fewer nodes are refused. If it is
   * less than `nodes`, the scenario `crash-points` tests it in Docker, and so do swarms.
   */
  readonly minNodes?: number;
  /**
   * Programs that the nodes need but that serve no clients, such as a database, a worker or a cron
   * job. Nodes reach each dependency by its name. The nodes are not required to work while a
   * dependency is faulted or cut off. If the nodes are docker-compose services or pods, a list of
   * names is enough.
   *
   * A dependency with a host name such as `api.stripe.com` is the stub of an outside service. It
   * serves plain HTTP on its `port`. Programs reach it through a proxy on ports 80 and 443, which
   * injects the faults of the `http-errors` nemesis. They trust the proxy's certificate unless
   * they pin their own. The proxy speaks HTTP/1.1, without WebSockets. Containers have the
   * certificates in /etc/raft-chaos/stubs.pem, which `NODE_EXTRA_CA_CERTS` and `SSL_CERT_FILE`
   * name. If you point such a variable to one of your `files`, they are appended to that file. A
   * file of the image is left unchanged, so a program that reads only that one rejects the proxy.
   */
  readonly dependencies?: readonly string[] | Readonly<Record<string, Dependency>>;

  /**
   * Makes the harness restart nodes, for systems that exit on errors and rely on a supervisor. A
   * node that exits with an error is restarted after 1 s, 2 s and then every 4 s, and the verdict
   * warns about it. The run is invalid if it keeps crashing after the faults are healed. By
   * default, no node may exit on its own.
   */
  readonly restart?: 'on-failure';

  /**
   * Native add-ons that the system's programs may load in a simulation, by package name, or by
   * file name without `.node` if they are in no package. The packages argon2, bcrypt, their
   * `@node-rs` versions and sharp need no entry. Virtual time stands still during each call, and
   * all nodes share one instance. So list only add-ons whose results follow from their arguments:
   * the simulator cannot stop an add-on from using the real disk, network or clock. Docker loads
   * all add-ons.
   */
  readonly addOns?: readonly string[];
  /**
   * Commands, such as `ffmpeg`, that the system's programs run but do not need. In a simulation
   * they fail as if they were not installed, as version checks such as `git --version` always do.
   * Any other child process ends a simulation with the UsageError `not-simulated`. In Docker, this
   * list has no effect.
   */
  readonly optionalCommands?: readonly string[];

  /**
   * Declares that each node is a Node.js program that runs one instance of this package's `Raft`
   * class. The harness then preloads a module into the program, the probe, which provides
   * `status`, traces, and the actions `transferLeadership` and `changeMembers`. It also makes the
   * library take snapshots early, and compares the replicas' states. The system's own `status` and
   * `actions` take precedence over the probe's.
   */
  readonly raftLibrary?: true | RaftLibraryOptions;

  /** The steps that set the system up, and that say when it is ready. */
  readonly ready?: Readiness<Options>;
  /**
   * Returns a node's status, or rejects if the node does not respond. If this function is provided,
   * a run starts once there is a leader, faults can target leaders, and the report shows which
   * nodes were leader. A sharded system returns the node's state in each of its `groups`.
   */
  readonly status?: (node: TestedNode, cluster: ClusterInfo<Options>) => Promise<NodeStatus | GroupedStatus>;
  /** Returns the system's version for the report. Called once, on a single node. */
  readonly version?: (node: TestedNode, cluster: ClusterInfo<Options>) => Promise<string>;
  /**
   * Selects which files in `/data` are kept with a run that is not valid. It is matched against
   * paths relative to `/data`. By default, containers that the harness creates keep all files, and
   * other nodes none.
   */
  readonly keepFiles?: RegExp;
  /**
   * Patterns for lines of node output that make a run invalid. The crash reports of common runtimes
   * are recognized without a pattern.
   */
  readonly failurePatterns?: readonly RegExp[];
  /**
   * Makes a run invalid if a node logs the stack trace of a programming error, such as a null
   * dereference, and goes on. By default, a run only warns of it, and a nightly run lists it as a
   * failure.
   */
  readonly failOnLoggedErrors?: boolean;
  /**
   * Patterns for harmless lines, which then cause neither an anomaly nor a warning. For a stack
   * trace, they are matched against its root cause, and against the line before the trace.
   */
  readonly ignorePatterns?: readonly RegExp[];
  /**
   * Patterns for the errors that the system may return without a fault, such as
   * `/status 503.*could not serialize/`. They are matched against the error messages as they
   * appear in a run's summary. In a service, any other 5xx, lost connection or timeout that no
   * fault excuses is an anomaly.
   */
  readonly expectedErrors?: readonly RegExp[];
  /**
   * Invariants of the final state, keyed by a description such as `no seat has two owners`. They
   * are checked after the final reads, and again after the final restart. A check is repeated until
   * it finds no violation or `convergenceMs` has passed, so background work can finish.
   */
  readonly finalChecks?: Readonly<Record<string, FinalCheck<Options>>>;

  /**
   * The things that an operator does to a running cluster. By default, a run performs them in
   * addition to its faults.
   */
  readonly actions?: Actions<Options>;
  /**
   * Replicates about `bytes` bytes through the leader `node`, where no client reads them. A sweep
   * in containers calls it until the server does what it only does with much data, such as starting
   * a new log. If possible, overwrite one key, so that the data stays small.
   */
  readonly ballast?: (node: TestedNode, bytes: number, cluster: ClusterInfo<Options>) => Promise<unknown>;

  /**
   * Starts a node on a simulated machine. Resolves once the node is serving clients on `port`.
   * Intended for programs whose clock, disk and network are injected, such as those built on the
   * Raft library. Each node gets its own copy of the module, and crashes on an uncaught exception.
   */
  readonly simulate?: (machine: SimulatedMachine) => Promise<unknown>;
  /** Inspects what clients cannot see, such as the nodes' traces. */
  readonly observer?: SystemObserver;
  /** Adapts the harness to the system's internals, such as its election timeout. */
  readonly tuning?: SystemTuning;

  /**
   * The guarantees for each workload: a consistency model, as in
   * `{ append: 'snapshot-isolation' }`, optional guarantees, or both, as in
   * `{ requests: ['eventual', 'idempotent'] }`. The model defaults to the strongest (`eventual` for
   * `bank`).
   */
  readonly guarantees?: (
    options: Readonly<Record<Options, string>>,
  ) => Readonly<Record<string, string | readonly string[]>>;
  /**
   * The nemeses that the system is expected to survive. A run uses no others unless `--nemesis` is
   * given. A name such as `kill` covers all faults of that nemesis, including the kill of all nodes
   * at once; `kill:target=one` covers only kills of one node. The default is `partition`, `kill`,
   * `pause` and the nemeses that `actions` enables. In a swarm, it is every nemesis that the system
   * supports. List the most important first, because a short run of a replicated system has no time
   * for all.
   */
  readonly survives?: readonly string[] | ((options: Readonly<Record<Options, string>>) => readonly string[]);
  /** More scenarios for swarms. One with the name of a built-in scenario replaces it. */
  readonly scenarios?:
    | readonly ScenarioDefinition[]
    | ((options: Readonly<Record<Options, string>>) => readonly ScenarioDefinition[]);
  /**
   * The maximum time for a healthy majority to resume serving clients after a fault, in
   * milliseconds. A run that exceeds it is invalid. Defaults to 15,000, except that a service with
   * a `program` and no coordinator has no limit by default. It holds for each key and group too.
   */
  readonly failoverMs?: number;
  /**
   * How long final reads that miss data are retried while the replicas make no progress, in
   * milliseconds. It also limits the waits for `finalChecks` and for lagging commit indexes.
   *
   * The default is 30,000 for commit indexes and for the reads of a linearizable system. For other
   * reads and for `finalChecks` it is 120,000, or 20 minutes in a simulation of a system with
   * dependencies. The default is never less than the recovery timeout.
   */
  readonly convergenceMs?: number;
  /**
   * Set this if each new leader appends an entry at once, as in section 8 of the Raft paper. A
   * leader whose `commitIndex` stays below its `lastIndex` until a client writes is then a failure,
   * and otherwise a warning. It needs `status` with both fields.
   */
  readonly noOpEntry?: boolean;
  /**
   * Declares that the nodes, or each of their groups, run Raft. A `term` or `commitIndex` in
   * `status` then must not fall, and a term must survive a restart. `raftLibrary`, `raftTraces` and
   * `noOpEntry: true` imply it.
   */
  readonly isRaft?: true;

  /** The functions that open a client for a node, keyed by workload. */
  readonly clients: SystemClients<Options>;
}

/**
 * A program that a system's nodes depend on. It is described like the system itself and runs on its
 * own machine. It starts before the nodes and stops after them.
 *
 * A dependency is a *worker* if it has `instances`, or a `program` but no `port`. Workers are code
 * under test: they start together with the nodes, and get the same faults.
 */
export interface Dependency
  extends Pick<SystemDefinition, 'program' | 'image' | 'command' | 'environment' | 'files' | 'keepFiles' | 'simulate'> {
  /**
   * The port on which the nodes reach the program. Required except for workers and docker-compose
   * services.
   */
  readonly port?: number;
  /**
   * The number of copies of a worker, each on its own machine. Defaults to 1. Several are named
   * `NAME-1`, `NAME-2` and so on.
   */
  readonly instances?: number;
  /**
   * Returns an instance's status. It makes the dependency a *coordinator*, such as etcd: its
   * instances form a group, and the nodes owe service while a majority of them is healthy.
   */
  readonly status?: (node: TestedNode, cluster: ClusterInfo) => Promise<NodeStatus>;
  /** Declares that a coordinator runs Raft, as the system's `isRaft` does. It needs `status`. */
  readonly isRaft?: true;
  /**
   * Makes a worker a cron job: it runs to completion, and starts again this many milliseconds after
   * its last start, or at once if it took longer. At most 60,000, because runs are short. A job
   * that exits with an error is retried as with `restart: 'on-failure'`. Its image needs `sh`.
   */
  readonly intervalMs?: number;
  /** By default, the program is ready when its port, if it has one, accepts connections. */
  readonly ready?: Pick<Readiness, 'node' | 'nodeTimeoutMs'>;
  /**
   * The nemeses, such as `kill`, that this dependency is expected to survive. Only these may target
   * the dependency itself. Defaults to none, in which case faults only cut, slow or disrupt its
   * connections. For a worker, the default is `kill`, `pause`, `power`, `restart`, `clock` and
   * `disk`. Listing `restart` claims that the dependency keeps its data through SIGTERM. Options
   * limit a claim, as in the system's `survives`: `kill:target=one` kills one instance at a time.
   */
  readonly survives?: readonly string[];
  /**
   * Declares that the nodes can do without this dependency, as with a cache:
   * `{ ...redis(), optional: true }`. While it is down, paused or cut off, requests may fail only
   * for the system's `failoverMs`, or for 3 seconds if that is not set. Swarms also erase an
   * optional dependency's data, unless it is a `postgres()` database.
   */
  readonly optional?: boolean;
  /**
   * Whether a response of this dependency acknowledges a commit. In simulations,
   * `network:fault=drop-commits` resets the connection instead of delivering such a response.
   */
  readonly acknowledgesCommit?: (response: Uint8Array) => boolean;
  /**
   * Does work on the real machine before the dependency starts, as `postgres()` does for
   * migrations. Virtual time stands still meanwhile. Resolves to fields that replace the
   * dependency's. It may be called for every start, so it should cache its result.
   */
  readonly prepare?: (request: PrepareRequest) => Promise<Pick<Dependency, 'files' | 'simulate'>>;
}

export interface RaftLibraryOptions {
  /**
   * By default, the snapshots of replicas that have applied the same messages must have the same
   * bytes. If equal states may differ in their bytes, give a function that returns a canonical
   * form, of any length. `false` turns the comparison off.
   */
  readonly digest?: false | ((snapshot: Uint8Array) => string | Uint8Array);
}

export interface PrepareRequest {
  /** The name of the dependency. */
  readonly name: string;
  /** The folder of the system's module. */
  readonly folder: string;
  /**
   * The system's `environment` for its first node. It has node names in place of addresses, so it
   * is the same for every seed and backend.
   */
  readonly environment: Readonly<Record<string, string>>;
}

/**
 * Resolves to the violations of an invariant, such as the rows of a SQL query, or to an empty array
 * if it holds. `node` returns a node or a dependency by name. If the check keeps rejecting, exceeds
 * `--recovery-timeout` or returns anything else, the verdict is unknown.
 */
export type FinalCheck<Options extends string = string> = (
  node: (name: string) => TestedNode,
  cluster: ClusterInfo<Options>,
) => Promise<readonly unknown[]>;

export type SystemClients<Options extends string = string> = {
  readonly [Workload in keyof WorkloadClients]?: ClientFactory<WorkloadClients[Workload], Options>;
} & { readonly [workload: string]: ClientFactory<object, Options> | undefined };

/**
 * Opens a client for a node. If this function rejects or throws, the client's first operation
 * counts as never sent. Each logical process opens its own client, which is closed after an
 * indeterminate operation. A consuming operation, such as `dequeue`, must acknowledge the element
 * before it returns.
 *
 * With Docker Desktop or a remote engine, `node.host` and `node.port` are a forwarded port, which
 * accepts and then resets connections to a dead node. If a server redirects clients to other
 * containers' addresses, translate them with `node.mappedAddress`, or connect to each node
 * directly.
 */
export type ClientFactory<Client, Options extends string = string> = (
  node: TestedNode,
  cluster: ClusterInfo<Options>,
) => Client | Promise<Client>;

/**
 * The faults, load and options for a share of a swarm's runs. The user's own options take
 * precedence. For a replicated system, the scenario applies only with at least three nodes.
 */
export interface ScenarioDefinition {
  readonly name: string;
  /** How often the scenario runs, where the built-in `mixed` has 3. Zero turns it off. */
  readonly weight: number;
  /**
   * Each run gets one nemesis from each list, such as `[['kill', 'pause'], ['transfer']]`. Their
   * faults are short and overlap, unless one has `at` or `every`, which puts all on timers.
   * The system must survive them, whatever `survives` says. Omit this field to change only the
   * weight of the built-in scenario of the same name.
   */
  readonly faults?: readonly (readonly string[])[];
  /** Values for the system's own options. */
  readonly options?: Readonly<Record<string, string>>;
  /** The name of a built-in workload. By default, each run draws one. */
  readonly workload?: string;
  /** Operations per second. Defaults to between one and three for each election timeout. */
  readonly rate?: number;
  readonly clientsPerNode?: number;
  /**
   * Defaults to 40 election timeouts, or to 18 s if the system's `tuning` states no election
   * timeout.
   */
  readonly timeLimitMs?: number;
}

export interface SystemOption {
  readonly summary: string;
  readonly default: string;
  /** The allowed values. By default, any string is allowed. */
  readonly values?: readonly string[];
}

/**
 * Sets a system up, and defines when it is ready. A function that rejects is called again until it
 * resolves, and no call is cut short. Store what the functions learn, such as a token, in
 * `cluster.secrets`.
 */
export interface Readiness<Options extends string = string> {
  /**
   * Called after every start of a node, whatever caused it. It can do what an operator does then,
   * such as unsealing the node, and resolves when the node is ready. Without this function, a node
   * is ready when its port accepts connections.
   */
  readonly node?: (node: TestedNode, cluster: ClusterInfo<Options>) => Promise<unknown>;
  /**
   * The time limit for a node's first start, and for each request of `node`, in milliseconds.
   * Defaults to 60,000. The first is extended up to tenfold on an overloaded machine.
   */
  readonly nodeTimeoutMs?: number;
  /**
   * Called once all nodes are ready and before the first fault, for example to log in, create
   * tables or wait for replicas. It is called again whenever a rolling restart, an upgrade or a
   * replacement waits for the cluster, so it must also resolve if its work is already done.
   */
  readonly cluster?: (nodes: readonly TestedNode[], cluster: ClusterInfo<Options>) => Promise<unknown>;
  /** The time limit for `cluster` and its requests, in milliseconds. Defaults to 60,000. */
  readonly clusterTimeoutMs?: number;
}
