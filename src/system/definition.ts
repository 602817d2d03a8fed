// What users write to describe a system under test, and the queries that the harness makes on it.
// The comments on the types are the API reference. A system consists of these programs:
//
// - Nodes all run the same program, and serve clients.
// - Dependencies, such as a database, serve only other programs. Each has a machine of its own.
// - A worker is a dependency that is itself under test, and a cron job a worker that runs
//   repeatedly.
// - A stub is a dependency that stands in for an outside host, such as api.stripe.com.

import type { GenericContainer } from 'testcontainers';
import type { Clock } from '../base/ports/clock.ts';
import type { Disk } from '../base/ports/disk.ts';
import type { EventLoop } from '../base/ports/event-loop.ts';
import type { FileSystem } from '../base/ports/file-system.ts';
import type { Network, RequestClient, RequestServer } from '../base/ports/network.ts';
import type { Sockets } from '../base/ports/sockets.ts';
import type { Random } from '../base/random.ts';
import { isTexts } from '../base/value-checks.ts';
import type { CrashOrigin } from '../checker/health/crashes.ts';
import type { AppliedState, NodeStatus, SystemMember } from './node-status.ts';
import type { SystemObserver } from './observer.ts';
import type { Obstacles } from './obstacles.ts';
import type { ServerLog } from './server-log.ts';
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
   * It runs in the folder of its `package.json`. The image has a copy of that folder with
   * `node_modules`, and of its `dependencies` in folders above, without `.git`, `runs` and the
   * paths in `.dockerignore`. Its Node.js is version 22, or this machine's if no registry can be
   * reached; `RAFT_CHAOS_BASE_IMAGE` selects another. Native add-ons are copied as installed, so on
   * macOS and Windows they need a Dockerfile.
   *
   * A simulation uses UTC and `en-US` unless `environment` sets `TZ`, `LC_ALL` or `LANG`. It
   * rejects variables that Node.js reads at startup, except for `--import` and `--require` in
   * `NODE_OPTIONS`, and `files` inside the package. It loads ES modules as leniently as `tsx`.
   * `crypto.generateKey` and `generateKeyPair` stay nondeterministic, so keep their keys out of
   * responses.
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
  /** The number of nodes, unless overridden by `--nodes`. Defaults to 5. */
  readonly nodes?: number;
  /**
   * The size of the smallest cluster that keeps the guarantees. Fewer nodes are refused. If it is
   * less than `nodes`, the scenario `smallest-cluster` tests it in Docker.
   */
  readonly minNodes?: number;
  /**
   * Programs that the nodes need but that serve no clients, such as a database, a worker or a cron
   * job. Nodes reach each dependency by its name. The nodes are not required to work while a
   * dependency is faulted or cut off. If the nodes are docker-compose services or pods, a list of
   * names is enough.
   *
   * A dependency with a host name such as `api.stripe.com` is the stub of an outside service. It
   * serves plain HTTP on its `port`. Programs reach it through a proxy on ports 80 and 443, whose
   * certificate they trust unless they pin their own, and which injects `http-errors`. The proxy
   * speaks HTTP/1.1, without WebSockets. Containers have the certificates in
   * /etc/raft-chaos/stubs.pem, which `NODE_EXTRA_CA_CERTS` and `SSL_CERT_FILE` name.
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
   * Native add-ons that the system's programs may load in a simulation, by package name, or by file
   * name without `.node` if they are in no package. argon2, bcrypt, their `@node-rs` versions and
   * sharp need no entry. Virtual time stands still during each call, and all nodes share one
   * instance. So list only add-ons whose results follow from their arguments: nothing keeps them
   * from the real disk, network or clock. Docker loads all add-ons.
   */
  readonly addOns?: readonly string[];
  /**
   * Commands, such as `ffmpeg`, that the system's programs run but do not need. In a simulation
   * they fail as if they were not installed, like probes such as `git --version`. Any other child
   * process ends a simulation with the UsageError `not-simulated`. Docker runs those that the image
   * has.
   */
  readonly optionalCommands?: readonly string[];

  readonly ready?: Readiness<Options>;
  /**
   * Returns a node's status, or rejects if the node does not respond. If this function is provided,
   * a run starts once there is a leader, faults can target leaders, and the report shows which
   * nodes were leader.
   */
  readonly status?: (node: TestedNode, cluster: ClusterInfo<Options>) => Promise<NodeStatus>;
  /** Returns the system's version for the report. Called once, on a single node. */
  readonly version?: (node: TestedNode, cluster: ClusterInfo<Options>) => Promise<string>;
  /**
   * Selects which files in `/data` are kept with a run. It is matched against paths relative to
   * `/data`. By default, Docker keeps all files and a simulation keeps none.
   */
  readonly keepFiles?: RegExp;
  /**
   * Patterns for lines of node output that make a run invalid. Common crash messages are recognized
   * without a pattern.
   */
  readonly failurePatterns?: readonly RegExp[];
  /** Patterns for lines that look like crash messages but are harmless. */
  readonly ignorePatterns?: readonly RegExp[];
  /**
   * Patterns for the errors that a service may return without a fault, such as
   * `/status 503.*could not serialize/`. They are matched against messages as summaries show them.
   * Any other 5xx, lost connection or timeout that no fault explains makes a run invalid.
   *
   * A system is a service if it has no `status`, and two of these: a `program`, `dependencies`,
   * and at most two `nodes`. This field makes any system one, even if it is empty.
   */
  readonly expectedErrors?: readonly RegExp[];
  /**
   * Invariants of the final state, keyed by a description such as `no seat has two owners`. They
   * are checked after the final reads, and again after the final restart. A check is repeated until
   * it finds no violation or `convergenceMs` has passed, so background work can finish.
   */
  readonly finalChecks?: Readonly<Record<string, FinalCheck<Options>>>;

  /** The things that an operator does to a running cluster. Default runs mix them in. */
  readonly actions?: Actions<Options>;

  /**
   * Starts a node on a simulated machine. Resolves once the node is serving clients on `port`.
   * Intended for programs whose clock, disk and network are injected, such as those built on the
   * Raft library. Each node gets its own copy of the module, and crashes on an uncaught exception.
   */
  readonly simulate?: (machine: SimulatedMachine) => Promise<unknown>;
  /**
   * Sets up the simulated machine that all clients share. Resolves to a version of this definition
   * whose functions run on that machine, in virtual time. Users do not write this function; the
   * harness adds it to their definitions.
   */
  readonly simulateClients?: (
    machine: SimulatedMachine,
    clock: Clock,
    staysConnected: () => boolean,
  ) => Promise<SimulatedClients>;
  readonly observer?: SystemObserver;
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
   * The nemeses that the system is expected to survive. A run has no others unless `--nemesis` is
   * given. A name such as `kill` covers all its faults, including the kill of all nodes at once;
   * `kill:target=one` covers only those. Defaults to `partition`, `kill`, `pause` and what
   * `actions` allows; in a swarm, to every nemesis that the system supports.
   */
  readonly survives?: readonly string[];
  /**
   * The maximum time for a healthy majority to resume serving clients after a fault, in
   * milliseconds. A run that exceeds it is invalid. Defaults to 15,000, except that a system with a
   * `program` has no limit by default.
   */
  readonly failoverMs?: number;
  /**
   * How long final reads that miss data are retried while the replicas make no progress, in
   * milliseconds. Defaults to 120,000, or to 30,000 if the system is linearizable, but at least to
   * the recovery timeout. Final checks always get the longer default, and commit indexes the
   * shorter. In a simulation of a system with dependencies, the longer default is 20 minutes.
   */
  readonly convergenceMs?: number;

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
   * connections. A worker defaults to all that affect a machine. `restart` means that it keeps its
   * data through SIGTERM.
   */
  readonly survives?: readonly string[];
  /**
   * Declares that the nodes can do without this dependency, as with a cache:
   * `{ ...redis(), optional: true }`. While it is down, paused or cut off, requests may fail only
   * for `failoverMs`, or else 3 seconds. Swarms also erase its data, except that of `postgres()`.
   */
  readonly optional?: boolean;
  /**
   * Whether the bytes of one write to a client acknowledge a commit. `network:fault=drop-commits`
   * resets the connection instead, in simulations.
   */
  readonly acknowledgesCommit?: (response: Uint8Array) => boolean;
  /**
   * Returns the kind of server that simulates this dependency in a run, if there are several, as
   * for `postgres()`. Throws to refuse the run. The kind is stored with the run, named in its
   * verdict, and passed to `simulate` as `machine.serverKind`.
   */
  readonly chooseServer?: (request: ServerRequest) => string;
  /**
   * Does work on the real machine before the dependency starts, as `postgres()` does for
   * migrations. Virtual time stands still meanwhile. Resolves to fields that replace the
   * dependency's. It may be called for every start, so it should cache its result.
   */
  readonly prepare?: (request: PrepareRequest) => Promise<Pick<Dependency, 'files' | 'simulate'>>;
}

/**
 * The hashes of the data that a command has produced outside the simulation, and of the project's
 * files at that time. The same files need not give the same data.
 * @hidden
 */
export interface DumpDigests {
  readonly project: string;
  readonly data: string;
}

export interface PrepareRequest {
  /** The name of the dependency. */
  readonly name: string;
  /** The folder of the system's module. */
  readonly folder: string;
  /**
   * The system's `environment` for its first node. It is the same for every seed and backend: hosts
   * are names.
   */
  readonly environment: Readonly<Record<string, string>>;
}

export interface ServerRequest {
  /** The name of the dependency. */
  readonly name: string;
  /** The run's nemeses that name the dependency in their option `nodes`. */
  readonly faults: readonly { readonly name: string; readonly options: Readonly<Record<string, string>> }[];
  /**
   * The kind that the original run used, in a replay or while shrinking. No other kind may be
   * returned then.
   */
  readonly recorded?: string | undefined;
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

export interface SystemOption {
  readonly summary: string;
  readonly default: string;
  /** The allowed values. By default, any string is allowed. */
  readonly values?: readonly string[];
}

export type ImageSource =
  /**
   * The name of a container image. The container engine pulls the image from a registry if it is
   * not available locally.
   */
  | string
  /** An image built from Debian packages. */
  | ({ readonly packages: readonly string[] } & ImageSetup)
  /**
   * An image with conda-forge packages, such as `mongodb=4.2.6`, installed in /opt/conda. Old
   * versions of many databases are available on conda-forge. Requires `micromamba` on this machine.
   */
  | ({ readonly conda: readonly string[] } & ImageSetup)
  /**
   * An image with a Go program, such as `github.com/nats-io/nats-server/v2@v2.12.1`, compiled
   * without cgo into /usr/local/bin. Requires `go` on this machine.
   */
  | ({ readonly go: string } & ImageSetup)
  /** A Debian image with programs of your own. */
  | (Required<Pick<ImageSetup, 'files'>> & ImageSetup)
  /**
   * An image built from a Dockerfile. Paths are relative to the system's module.
   *
   * `context` is the build context, and defaults to the Dockerfile's folder. It is either a folder
   * or a map such as `{ app: '../dist' }`, which puts a local file or folder at a given path in the
   * context.
   *
   * If the Dockerfile declares `ARG BASE_IMAGE`, that argument is set to a Debian image with
   * Node.js.
   */
  | {
      readonly dockerfile: string;
      readonly context?: string | Readonly<Record<string, string>>;
      readonly buildArgs?: Readonly<Record<string, string>>;
    }
  /**
   * Containers already started by docker-compose. Each listed service becomes a node with the same
   * name. After the run, all faults are healed, but data is not restored. Each run uses fresh keys;
   * a client for a workload without keys can separate runs by `cluster.id`.
   *
   * `command`, `environment` and `files` do not apply, and only files that match `keepFiles` are
   * stored. Services with `network_mode`, `pid` or IPv6 addresses are rejected. The nemeses `disk`
   * and `power` need a restart with `raft-chaos.override.yml`, which the first such run writes.
   * Only data in volumes survives that, and disk faults are not injected into replicas.
   */
  | { readonly compose: string; readonly services: readonly string[] }
  /**
   * Pods that already run in the Kubernetes namespace `kubernetes`. Each becomes a node with the
   * same name, as for docker-compose. A run must name the context, with
   * `--kubernetes CONTEXT/NAMESPACE`. `containerName` selects the container to pause and kill, by
   * default the one that kubectl chooses.
   *
   * Pods with `hostNetwork`, `hostPID`, `shareProcessNamespace` or IPv6 addresses are rejected.
   * `keepFiles` sees only volumes in `/data`.
   */
  | { readonly kubernetes: string; readonly pods: readonly string[]; readonly containerName?: string }
  /**
   * A container from `testcontainers` or one of its modules. The harness uses the container's
   * image, command, environment and files.
   */
  | { readonly container: (node: NodeDescriptor, cluster: ClusterInfo) => GenericContainer };

/** The files and commands that complete an image after its packages are installed. */
export interface ImageSetup {
  /**
   * Local files and folders to copy, keyed by absolute path in the image, such as
   * `{ '/usr/local/bin/server': './build/server' }`. Local paths are relative to the system's
   * module. Executable bits are kept, and so are symbolic links inside folders.
   */
  readonly files?: Readonly<Record<string, string>>;
  /** Shell commands to run after the files are copied. */
  readonly run?: readonly string[];
}

export type ComposeProject = Extract<ImageSource, { readonly compose: string }>;

export function isComposeProject(image: SystemDefinition['image']): image is ComposeProject {
  return typeof image === 'object' && 'compose' in image;
}

export type KubernetesPods = Extract<ImageSource, { readonly kubernetes: string }>;

export function isKubernetesPods(image: SystemDefinition['image']): image is KubernetesPods {
  return typeof image === 'object' && 'kubernetes' in image;
}

/**
 * Returns the nodes that run before the harness starts, and their Compose project or Kubernetes
 * namespace. Null if the harness starts the nodes.
 */
export function existingNodesOf({ image }: SystemDefinition) {
  if (isComposeProject(image)) {
    return { kind: 'services', group: image.compose, names: image.services };
  }
  return isKubernetesPods(image) ? { kind: 'pods', group: image.kubernetes, names: image.pods } : null;
}

/**
 * Returns a system's image for the given options, or undefined if the system runs a `program` in an
 * image built by the harness.
 */
export function imageOf({ image }: SystemDefinition, options: ClusterInfo['options']): ImageSource | undefined {
  return typeof image === 'function' ? image(options) : image;
}

export function upgradeImageOf(
  { upgradeTo }: SystemDefinition,
  options: ClusterInfo['options'],
): ImageSource | undefined {
  return typeof upgradeTo === 'function' ? upgradeTo(options) : upgradeTo;
}

/**
 * Returns a system's dependencies, keyed by name, with an entry for each instance of a worker.
 * Dependencies given as a plain list of names get empty descriptions.
 */
export function dependenciesOf({
  dependencies = {},
}: Pick<SystemDefinition, 'dependencies'>): ReadonlyMap<string, Dependency> {
  if (isTexts(dependencies)) {
    return new Map(dependencies.map((name) => [name, {}]));
  }
  return new Map(Object.entries(dependencies).flatMap(instancesOf));
}

/** Returns a warning for each dependency that has a `prepare`, but was running already. */
export function skippedPreparations(system: SystemDefinition, backend: 'docker' | 'sim'): readonly string[] {
  if (backend === 'sim' || existingNodesOf(system) === null) {
    return [];
  }
  return [...dependenciesOf(system)]
    .filter(([, { prepare }]) => prepare !== undefined)
    .map(([name]) => `${name} ran as it was deployed, so its \`migrations\` or \`prepare\` did not run`);
}

const workerFaults = ['kill', 'pause', 'power', 'restart', 'clock', 'disk'];

function instancesOf([name, dependency]: [string, Dependency]): readonly (readonly [string, Dependency])[] {
  if (!isWorker(dependency)) {
    return [[name, dependency]];
  }
  const { instances = 1, survives = workerFaults, port, ready } = dependency;
  // Without a port there is nothing to wait for, unless the user says what.
  const readiness = port === undefined ? { ready: { node: async () => {}, ...ready } } : {};
  const instance = { ...dependency, ...readiness, survives, instances: 1 };
  if (instances === 1) {
    return [[name, instance]];
  }
  return Array.from({ length: instances }, (_, index) => [`${name}-${index + 1}`, instance]);
}

export function isWorker({ program, port, instances }: Dependency): boolean {
  return instances !== undefined || (program !== undefined && port === undefined);
}

/** The names of a system's workers and cron jobs. */
export function workersOf(system: SystemDefinition): readonly string[] {
  return [...dependenciesOf(system)].filter(([, dependency]) => isWorker(dependency)).map(([name]) => name);
}

export function optionalDependenciesOf(system: SystemDefinition): readonly string[] {
  return [...dependenciesOf(system)].filter(([, { optional }]) => optional).map(([name]) => name);
}

/** Whether every error of a system needs an explanation. See `expectedErrors`. */
export function isService(system: SystemDefinition): boolean {
  const { expectedErrors, status, program, nodes } = system;
  if (expectedErrors !== undefined || optionalDependenciesOf(system).length > 0) {
    return true;
  }
  const dependencyCount = dependenciesOf(system).size;
  const nodeCount = nodes ?? (existingNodesOf(system)?.names.length ?? Infinity) - dependencyCount;
  const signs = [program !== undefined, dependencyCount > 0, nodeCount <= 2];
  return status === undefined && signs.filter(Boolean).length >= 2;
}

/** Whether the program on this machine is restarted after it has exited with an error. */
export function isSupervised(system: Pick<SystemDefinition, 'restart' | 'dependencies'>, node: string): boolean {
  return system.restart !== undefined || dependenciesOf(system).get(node)?.intervalMs !== undefined;
}

/** Whether a dependency is expected to survive the faults of a nemesis, such as `kill`. */
export function survives(dependency: Dependency, nemesis: string): boolean {
  return dependency.survives?.includes(nemesis) === true;
}

/**
 * Returns the definition of the program that runs on the machine named `node`. For a regular node,
 * this is the system's own definition. For a dependency, it is the dependency's description,
 * converted to a system definition with no clients.
 */
export function programOf(system: SystemDefinition, node: string): SystemDefinition & Pick<Dependency, 'intervalMs'> {
  const dependency = dependenciesOf(system).get(node);
  if (dependency === undefined) {
    return system;
  }

  // A dependency's program shares the nodes' environment, except for their port.
  const environment: Dependency['environment'] = (...args) => {
    const { PORT: _, ...shared } = system.environment?.(...args) ?? {};
    return { ...shared, ...dependency.environment?.(...args) };
  };
  // The stub of an outside host is no part of the project, and would only be slowed by the modules
  // that the nodes' environment preloads.
  const isStub = node.includes('.');
  const sharesEnvironment = dependency.program !== undefined && !isStub;

  return {
    addOns: system.addOns ?? [],
    optionalCommands: system.optionalCommands ?? [],
    ...dependency,
    port: dependency.port ?? system.port,
    ...(sharesEnvironment && { environment }),
    ...(isSupervised(system, node) && { restart: 'on-failure' }),
    name: `${system.name}-${node}`,
    clients: {},
  };
}

/** Returns the descriptions of a system's node program and all of its dependencies. */
function allPrograms(system: SystemDefinition): readonly Pick<SystemDefinition, 'program' | 'image' | 'simulate'>[] {
  return [system, ...dependenciesOf(system).values()];
}

/** Whether a system's nodes and dependencies can run in containers. */
export function canRunInDocker(system: SystemDefinition): boolean {
  return (
    existingNodesOf(system) !== null ||
    allPrograms(system).every(({ image, program }) => (image ?? program) !== undefined)
  );
}

/** Whether a system's nodes and dependencies can run in a simulation. */
export function canBeSimulated(system: SystemDefinition): boolean {
  return allPrograms(system).every(({ simulate, program }) => (simulate ?? program) !== undefined);
}

/**
 * Returns a hint to use another backend, with a leading space, for the end of an error's remedy.
 * Returns an empty string if that backend cannot run the system.
 */
export function suggestBackend(backend: 'docker' | 'sim', system: SystemDefinition): string {
  if (backend === 'sim') {
    return canBeSimulated(system) ? ' Or simulate the system: --backend sim.' : '';
  }
  return canRunInDocker(system) ? ' Or run the system in Docker: --backend docker.' : '';
}

/** A node before it starts. */
export interface NodeDescriptor {
  readonly name: string;
  /**
   * The node's IP address, or a host name in simulations. It may change when a simulated node or a
   * docker-compose container is restarted. Nodes can also reach each other by name.
   */
  readonly host: string;
  /**
   * Only for a simulated `program`, whose `host` is a DNS name that follows the node: the node's
   * current address on the simulated network. It changes with `restart:addresses=new`, and may be
   * one that another node had before.
   */
  readonly address?: string;
  /**
   * True in `command`, `environment` and `files` once the node has been wiped (see `removeMember`).
   * It must then join the running cluster, and not found a new one.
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

/** The clients of a simulated system. Their code runs in virtual time. */
export interface SimulatedClients {
  /** The system's definition, with functions that run on the clients' simulated machine. */
  readonly system: SystemDefinition;
  /**
   * Sends the clients' HTTP requests to the nodes. Null if the nodes use `SimulatedMachine.server`
   * instead of serving HTTP.
   */
  readonly http: RequestClient | null;
  /**
   * The clock of the code that is running: that of the clients' machine in a function of `system`,
   * and otherwise the harness's. Only in events of the former is `Date.now` virtual.
   */
  callerClock(): Clock;
}

/** How long a SQL write waits, and whether it does so before it runs or before it commits. */
export interface WriteDelay {
  readonly before: 'run' | 'commit';
  readonly delayMs: number;
}

/**
 * A simulated node's machine, as seen by the node's program. Each start of the node creates a new
 * object, but the files on disk persist.
 */
export interface SimulatedMachine {
  /** The name of the node. */
  readonly node: string;
  /** The number of times the node has started; 1 on the first start. */
  readonly incarnation: number;
  /** The result of the dependency's `chooseServer` for this run. */
  readonly serverKind?: string | undefined;
  /** The current addresses of all nodes. */
  readonly cluster: ClusterInfo;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly network: Network;
  /** TCP sockets that behave like operating system sockets. */
  readonly sockets: Sockets;
  /**
   * An OS-style file system API on top of `disk`, for programs that were not written against the
   * `Disk` interface.
   */
  readonly files: FileSystem;
  readonly random: Random;
  /** Serves requests from clients and other nodes. */
  readonly server: RequestServer;
  /** Sends requests to other nodes' servers. */
  readonly client: RequestClient;
  /**
   * Runs code that was not written for virtual time, such as ordinary Node.js programs. Each
   * simulated event, such as a timer firing, runs in a separate turn of the real event loop. The
   * promise callbacks that it triggers therefore finish before the next event.
   */
  readonly eventLoop: EventLoop;
  /** Appends a line to the node's output. */
  readonly log: (line: string) => void;
  /**
   * Records that the node has reached a named, rarely seen state. A swarm (many random simulations)
   * counts the runs that reach each. Null if this run is not part of a swarm.
   */
  readonly onRareState: ((state: string) => void) | null;
  /**
   * Adds a message to the run's warnings. Call it when a limitation of the simulation kept the run
   * from testing something, such as overlapping transactions.
   */
  readonly warn: (message: string) => void;
  /** @hidden */
  readonly recordDump?: ((digests: DumpDigests) => void) | undefined;
  /** @hidden */
  readonly obstacles: Obstacles;
  /** @hidden */
  readonly serverLog?: ServerLog;
  /**
   * Reports an HTTP request from the host `peer`, such as `GET /a`, so that a hang can be found.
   * @hidden
   */
  readonly watchRequest?: (peer: string, text: string, isPending: () => boolean) => void;
  /**
   * Returns a value that outlasts the node's restarts, such as a handle to something on the real
   * machine. The node's first call creates it with `create`, and `dispose` is called when the run
   * ends.
   */
  readonly runScoped: <Resource>(create: () => Resource, dispose: (resource: Resource) => void) => Resource;
  /**
   * Writes the node's trace. `append` accepts whole lines, each with a timestamp from `nowNs`. Null
   * if no trace is needed.
   */
  readonly trace: {
    nowNs(): number;
    append(lines: string): void;
    /**
     * Like the machine's `log` and `exit`, but also tell the report which line of the user's code
     * is responsible, such as `src/db.ts:12`.
     */
    readonly log?: (line: string, source: string | undefined) => void;
    readonly exit?: (error: Error, origin: CrashOrigin | undefined) => void;
    /** Sets a function that appends the last lines, if the process lives until the run ends. */
    readonly onRunEnd?: (listener: () => void) => void;
  } | null;
  /**
   * The object through which the node's program reports to the system's observer. It is the value
   * that `ClusterMonitor.onNodeStart` returned for this node, or null if no observer is watching
   * the cluster.
   */
  readonly nodeObserver: unknown;
  /**
   * Returns the delay that the nemesis `late-writes` gives a write, or null if there is none. A
   * database that lists this nemesis in `survives` calls it for each write, with the points at
   * which that can wait.
   */
  readonly nextWriteDelay?: ((points: readonly WriteDelay['before'][]) => WriteDelay | null) | undefined;
  /**
   * Only for a stub: returns the status with which the nemesis `http-errors` fails a request at
   * this point, or null.
   */
  readonly nextHttpError?: ((when: 'before' | 'after') => number | null) | undefined;
  /** Terminates the node's process with an error. */
  readonly exit: (error: Error) => void;
  /**
   * Registers a handler for termination requests, like a SIGTERM handler. The process exits when
   * the handler's promise resolves. Without a handler, the process exits immediately.
   */
  readonly onTerminate: (handler: () => Promise<unknown>) => void;
}

/**
 * Defines when a system is ready. A function that rejects is retried until it resolves. Durations
 * are in milliseconds.
 */
export interface Readiness<Options extends string = string> {
  /**
   * Resolves when the node is ready. Without this function, a node is ready when its port accepts
   * connections.
   */
  readonly node?: (node: TestedNode, cluster: ClusterInfo<Options>) => Promise<unknown>;
  /**
   * The time limit for a node to start, in milliseconds. Defaults to 60,000, and is extended up to
   * tenfold on an overloaded machine.
   */
  readonly nodeTimeoutMs?: number;
  /**
   * Called once all nodes are ready and before the first fault, for example to create tables or to
   * wait for replicas.
   */
  readonly cluster?: (nodes: readonly TestedNode[], cluster: ClusterInfo<Options>) => Promise<unknown>;
  /** The time limit for `cluster`, in milliseconds. Defaults to 60,000. */
  readonly clusterTimeoutMs?: number;
}

export type { AppliedState, NodeStatus, SystemMember };

/**
 * Something that an operator does to one node, such as a compaction. It resolves when it is done,
 * and has 10 seconds, or `failoverMs` if that is longer. It must be safe at any time and on any
 * node, but may reject, as on a follower. A run warns of an action that never succeeds.
 */
export type Action<Options extends string = string> = (
  node: TestedNode,
  cluster: ClusterInfo<Options>,
) => Promise<unknown>;

/**
 * An operator's actions by name. Apart from the `ClusterChanges`, each is an `Action`, which the
 * nemesis `action` runs and interrupts with faults.
 */
export interface Actions<Options extends string = string> extends ClusterChanges<Options> {
  // `CallableFunction` admits the other signatures, and leaves the parameters' types to `Action`.
  readonly [name: string]: Action<Options> | CallableFunction | undefined;
}

/** The actions that the `membership` and `transfer` nemeses call, with further arguments. */
export interface ClusterChanges<Options extends string = string> {
  /**
   * Changes the cluster's membership to `members`. `node` is the node that receives the request:
   * the leader if it is known, otherwise any running node.
   */
  readonly changeMembers?: (
    node: TestedNode,
    members: { readonly voters: readonly NodeDescriptor[]; readonly learners: readonly NodeDescriptor[] },
    cluster: ClusterInfo<Options>,
  ) => Promise<unknown>;
  /**
   * Removes `member` through `node`, which is the leader if `status` shows one. With this action,
   * `membership` replaces nodes: it removes one, wipes its disk, calls `addMember`, and starts it
   * with `joins`. The member may be running or down. Each call has 3 seconds, and calls are
   * repeated, so it must also resolve if the member is gone already. It must not resolve before
   * the removal is committed.
   */
  readonly removeMember?: (node: TestedNode, member: NodeDescriptor, cluster: ClusterInfo<Options>) => Promise<unknown>;
  /**
   * Adds a wiped `member`, which starts afterwards. It is repeated like `removeMember`, so it must
   * also resolve if an earlier call has added it. Omit it if new nodes join by themselves.
   */
  readonly addMember?: (node: TestedNode, member: NodeDescriptor, cluster: ClusterInfo<Options>) => Promise<unknown>;
  readonly transferLeadership?: (
    leader: TestedNode,
    to: NodeDescriptor,
    cluster: ClusterInfo<Options>,
  ) => Promise<unknown>;
}
