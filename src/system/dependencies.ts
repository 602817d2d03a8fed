// Answers questions about a system's dependencies, the programs other than its nodes. They include
// databases, *workers* (background programs that are themselves under test) and *stubs* (stand-ins
// for outside services).

import { isTexts } from '../base/value-checks.ts';
import type { Dependency, SystemDefinition } from './definition.ts';
import type { FaultTraits } from './fault-traits.ts';
import { existingNodesOf } from './image.ts';

/**
 * A dependency with an internal hook. `postgres()`, the ready-made PostgreSQL dependency, sets it.
 */
export interface HookedDependency extends Dependency {
  /**
   * Chooses which kind of server backs this dependency in a simulation, for example a locally
   * installed PostgreSQL or one in a container. Throws to refuse the run. The kind is stored with
   * the run, named in its verdict, and passed to the dependency's `simulate` function as
   * `machine.serverKind`.
   */
  readonly chooseServer?: (request: ServerRequest) => string;
}

/** The part of a dependency that runs on one machine. */
interface Instance extends HookedDependency {
  /**
   * The coordinator or worker of which this is one instance. A simulated system lists its instances
   * as its dependencies, and they must stay together.
   */
  readonly instanceOf?: string;
}

export interface ServerRequest {
  /** The name of the dependency. */
  readonly name: string;
  /** The run's nemeses that name the dependency in their option `nodes`. */
  readonly faults: readonly FaultTraits[];
  /**
   * The kind that the original run used, in a replay or while shrinking. No other kind may be
   * returned then.
   */
  readonly recorded?: string | undefined;
}

/**
 * Returns a system's dependencies, keyed by name, with an entry for each instance of a worker.
 * Dependencies given as a plain list of names get empty descriptions.
 */
export function dependenciesOf({
  dependencies = {},
}: Pick<SystemDefinition, 'dependencies'>): ReadonlyMap<string, Instance> {
  if (isTexts(dependencies)) {
    return new Map(dependencies.map((name) => [name, {}]));
  }
  return new Map(Object.entries(dependencies).flatMap(instancesOf));
}

/**
 * Returns a warning for each dependency whose setup hook `prepare` is skipped, because the run uses
 * an existing deployment on Compose or Kubernetes.
 */
export function skippedPreparations(system: SystemDefinition, backend: 'docker' | 'sim'): readonly string[] {
  if (backend === 'sim' || existingNodesOf(system) === null) {
    return [];
  }
  return [...dependenciesOf(system)]
    .filter(([, { prepare }]) => prepare !== undefined)
    .map(([name]) => `${name} ran as it was deployed, so its \`migrations\` or \`prepare\` did not run`);
}

/** The faults that a worker is expected to survive by default. */
const workerFaults = ['kill', 'pause', 'power', 'restart', 'clock', 'disk'];

function instancesOf([name, dependency]: [string, Dependency]): readonly (readonly [string, Dependency])[] {
  if (dependency.status !== undefined) {
    const member = { instanceOf: name, ...dependency, instances: 1 };
    return instanceNames(name, dependency).map((each) => [each, member]);
  }
  if (!isWorker(dependency)) {
    return [[name, dependency]];
  }
  const { survives = workerFaults, port, ready } = dependency;
  // A worker without a port is ready at once, unless it defines `ready.node`.
  const readiness = port === undefined ? { ready: { node: async () => {}, ...ready } } : {};
  const instance = { instanceOf: name, ...dependency, ...readiness, survives, instances: 1 };
  return instanceNames(name, dependency).map((each) => [each, instance]);
}

function instanceNames(name: string, { instances = 1 }: Dependency): string[] {
  return instances === 1 ? [name] : Array.from({ length: instances }, (_, index) => `${name}-${index + 1}`);
}

export function isWorker({ program, port, instances, status }: Dependency): boolean {
  return status === undefined && (instances !== undefined || (program !== undefined && port === undefined));
}

/** Returns the machines of each dependency that has a `status`, by the dependency's name. */
export function coordinatorsOf(system: Pick<SystemDefinition, 'dependencies'>): Map<string, string[]> {
  const coordinators = new Map<string, string[]>();
  for (const [machine, { instanceOf, status }] of dependenciesOf(system)) {
    if (instanceOf !== undefined && status !== undefined) {
      coordinators.getOrInsert(instanceOf, []).push(machine);
    }
  }
  return coordinators;
}

/** The names of a system's workers and cron jobs. */
export function workersOf(system: SystemDefinition): readonly string[] {
  return [...dependenciesOf(system)].filter(([, dependency]) => isWorker(dependency)).map(([name]) => name);
}

export function optionalDependenciesOf(system: SystemDefinition): readonly string[] {
  return [...dependenciesOf(system)].filter(([, { optional }]) => optional).map(([name]) => name);
}

/**
 * Whether the program on this machine is restarted after it has exited with an error. That is
 * always so for a cron job, which is a worker with `intervalMs`.
 */
export function isSupervised(system: Pick<SystemDefinition, 'restart' | 'dependencies'>, node: string): boolean {
  return system.restart !== undefined || dependenciesOf(system).get(node)?.intervalMs !== undefined;
}

/** Whether a dependency is expected to survive all faults of a nemesis, such as `kill`. */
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
  // A stub is named after the host that it replaces, such as `api.stripe.com`. It does not get the
  // nodes' environment, because that may preload modules which would only slow the stub down.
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

/**
 * The default time within which a service must notice that an optional dependency, such as a cache,
 * has become unavailable or available again.
 */
export const optionalFailoverMs = 3000;

/** Job systems commonly retry a dead worker's job after 15 minutes. This wait adds a margin. */
export const longWaitMs = 20 * 60_000;
