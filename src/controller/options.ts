import type { Range } from '../base/duration.ts';
import { noSuchName, UsageError } from '../base/errors.ts';
import { nodeNames } from '../base/node-names.ts';
import { seededRandom } from '../base/random.ts';
import { type ClientAddressKind, hostsOf } from '../cluster/cluster.ts';
import { createNemesis, isLoaded, kindNamed } from '../nemesis/spec.ts';
import {
  assertTimesFit,
  completeNodeOptions,
  type GivenNodeOptions,
  type NodeOptions,
  optionsOfOthers,
} from '../node/options.ts';
import { defaultReadyTimeoutMs } from '../system/define-system.ts';
import {
  type ComposeProject,
  canBeSimulated,
  canRunInDocker,
  type Dependency,
  dependenciesOf,
  isProject,
  orBackend,
  type SystemDefinition,
} from '../system/definition.ts';
import { convergenceOption } from '../workload/final-reads.ts';
import type { WorkloadOptions } from '../workload/workload.ts';
import { firstWorkloadOf, requireWorkloadOptions, workloadNamed, workloadsOf } from '../workload/workloads.ts';
import { checkSystem } from './check-system.ts';
import { type PlannedRun, plannedOptions, usualNemeses } from './default-plans.ts';
import { ownBug, ownMachineFaults, ownSystem } from './own-system.ts';
import type { Script } from './script.ts';

export interface RunOptions extends NodeOptions {
  readonly backend: 'docker' | 'sim';
  /** The name of the system under test. `raft` is the built-in Raft node. */
  readonly system: string;
  /** Enough information about a user's system to judge a run without loading the system's module. Null for the built-in Raft node. */
  readonly foreign: ForeignSystem | null;
  /** The names of the nodes that serve clients. `machinesOf` also includes their dependencies. */
  readonly nodes: readonly string[];
  readonly workload: string;
  /** The path to the user's workload module, as given on the command line. Null for built-in workloads. */
  readonly workloadModule: string | null;
  /** The workload's options that were set. Absent if all have their defaults. */
  readonly workloadOptions?: WorkloadOptions;
  /** The nemeses in command-line syntax, such as `partition:shape=halves:every=10`. */
  readonly nemeses: readonly string[];
  /** The name of the default plan that filled in the options the user omitted. Absent if the run had none. */
  readonly plan?: string;
  readonly timeLimitMs: number;
  /** Total operations per second across all clients. */
  readonly rate: number;
  readonly concurrency: number;
  readonly readers: number;
  readonly opTimeoutMs: number;
  /** A longer operation timeout for every other client of each node, in milliseconds. Absent if all clients have the same. */
  readonly patientTimeoutMs?: number;
  readonly recoveryTimeoutMs: number;
  /** How long the recovered system is left alone before the final reads, in milliseconds. Absent if they follow at once. */
  readonly quietMs?: number;
  /** How long final reads are repeated while the system does not catch up, in milliseconds. Absent for the default of the guarantee. */
  readonly convergenceTimeoutMs?: number;
  readonly seed: number;
  /** The addresses of the Docker engines to distribute the nodes across. If empty, only the engine at DOCKER_HOST is used. */
  readonly engines: readonly string[];
  readonly clientAddresses: ClientAddressKind;
  /** Latency ranges for the simulated network and disks. Null if the run is not simulated. */
  readonly world: WorldOptions | null;
  /** Whether an observer checks the nodes for protocol violations after each step. Supported only in simulations. */
  readonly watched: boolean;
  /**
   * A fixed list of faults and operations to replay, usually produced by shrinking a failed run. Null if the nemeses and clients choose at random.
   */
  readonly script: Script | null;
}

export interface ForeignSystem {
  /** The path to the module that defines the system, as given on the command line. */
  readonly module: string;
  /** The system-specific options, with defaults filled in. */
  readonly options: Readonly<Record<string, string>>;
  /** The consistency model that the system promises for the workload. Null if the workload is not checked against a consistency model. */
  readonly promise: string | null;
  /** The maximum time a healthy majority may take to resume serving clients after a fault. Null if the system makes no such promise. */
  readonly failoverMs: number | null;
  /** The names of the programs that the nodes depend on. Absent if there are none. */
  readonly dependencies?: readonly string[];
}

/** All nodes in a run: the nodes that serve clients, plus their dependencies. */
export function machinesOf({ nodes, foreign }: Pick<RunOptions, 'nodes' | 'foreign'>): readonly string[] {
  return [...nodes, ...(foreign?.dependencies ?? [])];
}

export interface LoadedSystem {
  readonly module: string;
  readonly definition: SystemDefinition;
}

/** Simulated latencies in microseconds, each given as a minimum and a maximum. */
export interface WorldOptions {
  readonly linkLatencyUs: Range;
  readonly syncLatencyUs: Range;
  readonly readLatencyUs: Range;
}

/** The options specified by the user. Omitted options get their defaults, except in a swarm, which randomizes them across many runs. */
export interface GivenOptions
  extends GivenNodeOptions,
    Partial<
      Omit<
        RunOptions,
        'backend' | 'system' | 'foreign' | 'nodes' | 'concurrency' | 'readers' | keyof NodeOptions | 'world' | 'script'
      >
    > {
  readonly backend: RunOptions['backend'];
  /** The user's system. If absent, the built-in Raft node is tested. */
  readonly system?: LoadedSystem;
  readonly systemOptions?: Readonly<Record<string, string>>;
  readonly nodeCount?: number;
  readonly concurrency?: Concurrency;
  readonly readers?: Concurrency;
  readonly linkLatencyUs?: Range;
  readonly syncLatencyUs?: Range;
  readonly readLatencyUs?: Range;
}

export type Concurrency = { readonly count: number } | { readonly perNode: number };

export const defaultTimeLimitMs = 30_000;
export const mostNodes = 100;
/** The maximum rate, in operations per second. */
export const highestRate = 100_000;

/**
 * The default time, in milliseconds, within which a user's system must resume serving clients after a fault. Databases commonly take up to 10 seconds
 * to detect a dead leader and elect a new one.
 */
const defaultFailoverMs = 15_000;

/**
 * The default operation timeout for a user's system, in milliseconds. Many systems leave requests hanging while the leader is dead. If the timeout
 * were close to the 5 seconds that a fault lasts, every client could be blocked for the whole fault. No new value would be written, so stale reads
 * could not be detected.
 */
const foreignOpTimeoutMs = 2000;

/** Typical latencies for a LAN and an SSD. */
const defaultWorld: WorldOptions = {
  linkLatencyUs: [50, 500],
  syncLatencyUs: [200, 2000],
  readLatencyUs: [5, 50],
};

/** Fills in defaults for the options that the user omitted. Throws a UsageError if options conflict. */
export function completeOptions(asked: GivenOptions, seed: number): RunOptions {
  const system = asked.system?.definition ?? ownSystem;
  requireBackend(asked.backend, system);
  const bug = asked.bug == null ? null : ownBug(asked.bug);
  const dependencies = [...dependenciesOf(system).keys()];
  const nodes =
    asked.backend === 'docker' && isProject(system.image)
      ? servicesOf(system.image, dependencies, asked.nodeCount)
      : nodeNames(asked.nodeCount ?? system.nodes ?? 5);
  const nodeCount = nodes.length;
  const workload = asked.workload ?? bug?.workload ?? firstWorkloadOf(system).name;
  const foreign = foreignSystem(asked, workload, [...nodes, ...dependencies]);
  const given = isPlanned(asked) ? withPlan(asked, { system, workload, nodeCount, seed }) : asked;
  const { timeLimitMs = defaultTimeLimitMs, quietMs = 0 } = given;
  const clients = countOf(given.concurrency ?? defaultConcurrency(given, nodeCount), nodeCount);
  const more = given.backend === 'docker' && given.system === undefined ? ownMachineFaults(given) : [];
  const options: RunOptions = {
    backend: given.backend,
    system: system.name,
    foreign,
    nodes,
    workload,
    workloadModule: given.workloadModule ?? null,
    ...(given.workloadOptions === undefined ? {} : { workloadOptions: given.workloadOptions }),
    nemeses: given.nemeses ?? bug?.nemeses ?? usualNemeses(system, nodeCount, timeLimitMs, more),
    ...(given.plan === undefined ? {} : { plan: given.plan }),
    timeLimitMs,
    rate: given.rate ?? 100,
    concurrency: clients,
    readers: countOf(given.readers ?? { perNode: clients < nodeCount ? 0 : 1 }, nodeCount),
    opTimeoutMs: given.opTimeoutMs ?? (given.system === undefined ? 5000 : foreignOpTimeoutMs),
    ...(given.patientTimeoutMs === undefined ? {} : { patientTimeoutMs: given.patientTimeoutMs }),
    recoveryTimeoutMs: given.recoveryTimeoutMs ?? defaultRecoveryTimeoutMs(given),
    ...(quietMs === 0 ? {} : { quietMs }),
    ...convergenceOption(workloadNamed(workload), given.convergenceTimeoutMs),
    seed,
    ...(given.system === undefined
      ? completeNodeOptions({ ...bug?.nodeOptions, ...given })
      : optionsOfOthers(given.system.module, given)),
    engines: given.engines ?? [],
    clientAddresses: given.clientAddresses ?? 'auto',
    world: worldOf(given, system),
    watched: given.backend === 'sim' && system.observer?.watch !== undefined,
    script: null,
  };
  assertSound(options);
  assertSystemCan(options, system);
  assertForContainers(options, system);
  return options;
}

/** Whether a run gets a plan. Plans are for a user's system in Docker, and only if the user leaves the faults to the harness. */
export function isPlanned({ backend, system, nemeses }: GivenOptions): boolean {
  return backend === 'docker' && system !== undefined && nemeses === undefined;
}

/** Fills in the options that the user omitted from the run's plan. */
function withPlan(given: GivenOptions, run: Omit<PlannedRun, 'timeLimitMs'>): GivenOptions {
  const { patientTimeoutMs, ...planned } = plannedOptions({ ...run, timeLimitMs: given.timeLimitMs });
  // A timeout that the user gave holds for all clients.
  const patience = patientTimeoutMs === undefined || given.opTimeoutMs !== undefined ? {} : { patientTimeoutMs };
  const both = { ...planned, ...patience, ...given };
  if (planned.workloadOptions === undefined) return both;
  return { ...both, workloadOptions: { ...planned.workloadOptions, ...given.workloadOptions } };
}

/** Throws a UsageError if the system cannot run on the given backend. */
function requireBackend(backend: RunOptions['backend'], system: SystemDefinition): void {
  if (backend === 'docker' && !canRunInDocker(system)) {
    const found = `the system ${system.name} cannot run in Docker: ${lacking(system, 'image', 'program')}`;
    throw new UsageError('bad-option', found, {
      remedy: `Add it, as docs/your-own-system.md describes.${orBackend('sim', system)}`,
    });
  }
  if (backend === 'sim' && !canBeSimulated(system)) {
    const found = `the system ${system.name} cannot be simulated: ${lacking(system, 'program', 'simulate')}`;
    throw new UsageError('bad-option', found, {
      remedy: `docs/services.md says which programs can be simulated.${orBackend('docker', system)}`,
    });
  }
}

/** Describes the first of the system's programs that has none of the given fields. This is either the main program or a dependency. */
function lacking(system: SystemDefinition, ...fields: readonly ('image' | 'program' | 'simulate')[]): string {
  const lacksAll = (program: Dependency): boolean => fields.every((field) => program[field] === undefined);
  const dependency = [...dependenciesOf(system)].find(([, each]) => lacksAll(each))?.[0];
  return `${lacksAll(system) ? 'its module' : `its dependency ${dependency}`} has no \`${fields[0]}\``;
}

/**
 * The default number of clients: two per node. A user's system with fewer than five nodes gets ten clients instead. With fewer than that, operations
 * would rarely conflict, so transaction isolation would go untested.
 */
function defaultConcurrency({ system }: GivenOptions, nodeCount: number): Concurrency {
  return system !== undefined && nodeCount < 5 ? { count: 10 } : { perNode: 2 };
}

/**
 * The default timeout for recovery after the last fault, in milliseconds. For a user's system in Docker, it is at least the node startup timeout,
 * because killed nodes have to restart. Simulated nodes start instantly and need no such allowance.
 */
function defaultRecoveryTimeoutMs({ backend, system }: GivenOptions): number {
  if (backend === 'sim' || system === undefined) return 30_000;
  return Math.max(30_000, system.definition.ready?.nodeTimeoutMs ?? defaultReadyTimeoutMs);
}

function foreignSystem(
  { backend, system, systemOptions = {} }: GivenOptions,
  workload: string,
  nodes: readonly string[],
): ForeignSystem | null {
  const { module, definition } = system ?? { module: ownSystem.name, definition: ownSystem };
  const options = ownOptions(module, definition, systemOptions);
  if (system === undefined) return null;
  checkSystem(definition, { backend, module, options, nodes, workload: workloadNamed(workload) });
  const { promises = [], client = workload } = workloadNamed(workload);
  const promised = definition.promises?.(options) ?? {};
  // If the system makes no consistency promise for this workload, use its promise for the workload whose client this one reuses. That applies only if
  // this workload can check the promised model.
  const promise = promised[workload] ?? promises.find((known) => known === promised[client]);
  // A system that is a Node.js program (`program`) promises no failover time unless it sets `failoverMs`. Many such services rely on a single
  // instance or database, and cannot serve clients while that is down.
  const { program, failoverMs = program === undefined ? defaultFailoverMs : null } = definition;
  const dependencies = [...dependenciesOf(definition).keys()];
  return {
    ...{ module, options, promise: promise ?? promises[0] ?? null, failoverMs },
    ...(dependencies.length === 0 ? {} : { dependencies }),
  };
}

function ownOptions(
  module: string,
  { options: known = {} }: SystemDefinition,
  given: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  for (const [name, value] of Object.entries(given)) {
    const option = Object.hasOwn(known, name) ? known[name] : undefined;
    if (option === undefined && Object.keys(known).length === 0) {
      throw new UsageError('bad-option', `--option ${name}=${value}: ${module} has no options of its own`, {
        remedy: 'Leave out --option, or name the system with --system FILE.',
      });
    }
    if (option === undefined) throw noSuchName('bad-option', `option of ${module}`, name, Object.keys(known));
    if (option.values?.includes(value) === false)
      throw noSuchName('bad-option', `--option ${name} with the value`, value, option.values);
  }
  return Object.fromEntries(Object.entries(known).map(([name, option]) => [name, given[name] ?? option.default]));
}

function countOf(asked: Concurrency, nodeCount: number): number {
  return 'count' in asked ? asked.count : asked.perNode * nodeCount;
}

/** The docker-compose services that serve clients. `--nodes` cannot change how many there are. */
function servicesOf(
  { compose, services }: ComposeProject,
  dependencies: readonly string[],
  nodeCount: number | undefined,
): readonly string[] {
  const serving = services.filter((service) => !dependencies.includes(service));
  if (serving.length === 0) {
    throw new UsageError('bad-system', `all services of ${compose} are dependencies, so none has clients`, {
      remedy: 'Name a service that clients use in `services`, and leave it out of `dependencies`.',
    });
  }
  if (nodeCount === undefined || nodeCount === serving.length) return serving;
  throw new UsageError(
    'bad-option',
    `--nodes ${nodeCount}: the system names ${serving.length} services of ${compose} that have clients`,
    { remedy: 'Leave out --nodes.' },
  );
}

/** Throws a UsageError if container options are used with a simulation or a docker-compose project. */
function assertForContainers(
  { backend, clientAddresses, engines, thread }: RunOptions,
  system: SystemDefinition,
): void {
  const { image } = system;
  const bad = (found: string, remedy: string) => new UsageError('bad-option', found, { remedy });
  if (backend === 'sim' && (clientAddresses !== 'auto' || engines.length > 0)) {
    throw bad(
      '--client-addresses and --engines: a simulation has no containers',
      `Leave them out.${orBackend('docker', system)}`,
    );
  }
  if (backend === 'sim' && thread === true) {
    throw bad('--thread requires --backend docker: threads cannot be simulated', 'Leave out --thread, or use Docker.');
  }
  if (engines.length > 0 && isProject(image)) {
    throw bad(`--engines: the containers of ${image.compose} run already, in one engine`, 'Leave out --engines.');
  }
  if (new Set(engines).size < engines.length) throw bad(`--engines ${engines}: one is named twice`, 'Name each once.');
}

function worldOf(
  { backend, linkLatencyUs, syncLatencyUs, readLatencyUs }: GivenOptions,
  system: SystemDefinition,
): WorldOptions | null {
  if (backend === 'sim') {
    return {
      linkLatencyUs: linkLatencyUs ?? defaultWorld.linkLatencyUs,
      syncLatencyUs: syncLatencyUs ?? defaultWorld.syncLatencyUs,
      readLatencyUs: readLatencyUs ?? defaultWorld.readLatencyUs,
    };
  }
  if ((linkLatencyUs ?? syncLatencyUs ?? readLatencyUs) === undefined) return null;
  throw new UsageError('bad-option', '--link-latency, --sync-latency and --read-latency are those of a simulation', {
    remedy: `Leave them out.${orBackend('sim', system)}`,
  });
}

/** Throws a UsageError if options conflict. */
export function assertSound(options: RunOptions): void {
  const { workload, workloadModule, nemeses, seed, concurrency } = options;
  if (workloadModule === null) requireWorkloadOptions(workloadNamed(workload), options.workloadOptions ?? {});
  const nodes = machinesOf(options);
  const hosts = hostsOf(nodes, options.engines);
  // Create each nemesis and discard it, because creation throws if its schedule is invalid. Scripted runs skip this check, because their fault times
  // are fixed.
  for (const spec of nemeses.filter((each) => options.script === null && isLoaded(each.replace(/:.*/, ''))))
    createNemesis(spec, { random: seededRandom(seed), nodes, hosts }, options.timeLimitMs);
  if (options.timing !== null) assertTimesFit(options, options.timing);
  if (concurrency < 1 || concurrency > 10_000) {
    throw new UsageError('bad-option', `--concurrency: ${concurrency} clients, but 1 to 10000 are possible`, {
      remedy: 'Give a number (10) or a multiple of the nodes (2n).',
    });
  }
}

function assertSystemCan({ backend, foreign, workload, nemeses }: RunOptions, system: SystemDefinition): void {
  const workloads = workloadsOf(system).map((each) => each.name);
  const cannot = (what: string, remedy: string) =>
    new UsageError('bad-option', `--system ${foreign?.module ?? system.name} ${what}`, { remedy });
  if (!workloads.includes(workload)) {
    throw cannot(`has no client for --workload ${workload}`, `It has one for ${workloads.join(' and ')}.`);
  }
  for (const spec of nemeses) {
    const { name, takes } = kindNamed(spec.replace(/:.*/, ''));
    if (takes === 'upgradeTo' && backend === 'sim' && foreign !== null) {
      throw cannot(
        'cannot be simulated with the nemesis upgrade: administration.upgradeTo is an image',
        'Choose other faults with --nemesis, or use --backend docker.',
      );
    }
    if (takes === undefined || system.administration?.[takes] !== undefined) continue;
    throw cannot(
      `has no administration.${takes}, which --nemesis ${name} calls`,
      'Add that function to the module of the system, or leave out the nemesis.',
    );
  }
}
