import { hasTargets, type NemesisSpec, nemesisKinds, nemesisSpec, parseNemesis } from '../../nemesis/spec.ts';
import { dependenciesOf, type SystemDefinition, survives } from '../../system/definition.ts';
import type { SystemOptions } from '../../system/tuning.ts';

/* Decides which faults a system gets if the user names none. Plans, swarms and nightly runs only choose among these, and schedule them. */

/** The nemeses that a system is expected to survive if its definition lists none. */
const survivedByDefault = ['partition', 'kill', 'pause'];

export interface FaultSubject {
  readonly system: SystemDefinition;
  readonly options: SystemOptions;
  readonly nodeCount: number;
}

/** The faults of a single run. Pauses are left to the plans, except where there is nothing to partition. */
export function faultsOfRun(subject: FaultSubject, backend: 'docker' | 'sim'): readonly NemesisSpec[] {
  const { system, options, nodeCount } = subject;
  const machineCount = nodeCount + dependenciesOf(system).size;
  const usual = survivedByDefault.filter((name) => name !== 'pause' || machineCount === 1);
  const more = backend === 'docker' ? (system.tuning?.dockerFaults?.(options) ?? []) : [];
  return [...(system.survives ?? usual), ...more].map(parseNemesis).filter((spec) => hasTargets(spec, machineCount));
}

/** Whether a plan may inject any fault of this kind. A claim with options, such as `kill:target=one`, covers only some of them. */
export function allowsInPlan({ system, nodeCount }: FaultSubject, spec: NemesisSpec): boolean {
  const isClaimed = (system.survives ?? survivedByDefault).includes(spec.name);
  return isClaimed && hasTargets(spec, nodeCount + dependenciesOf(system).size);
}

/** The faults that a nightly run tests one by one in Docker. */
export function faultsOfNightly({ system, options, nodeCount }: FaultSubject): readonly NemesisSpec[] {
  const planned = nemesisKinds.filter(({ takes, draw }) => draw && takes && system.administration?.[takes]);
  const all = [
    ...survivedByDefault,
    ...planned.map(({ name }) => name),
    ...(system.tuning?.dockerFaults?.(options) ?? []),
  ];
  const machineCount = nodeCount + dependenciesOf(system).size;
  return (system.survives ?? all).map(parseNemesis).filter((spec) => hasTargets(spec, machineCount));
}

/**
 * The faults that a swarm draws from: those that the system lists, or else all that it supports. `disk` then requires `observer.damage`, because many
 * programs store nothing on disk.
 */
export function faultsOfSwarm({ system, options }: FaultSubject): readonly NemesisSpec[] {
  const { administration, observer, tuning } = system;
  const unsafe = tuning?.unsafeFaults?.(options) ?? [];
  const supported = nemesisKinds
    .filter(({ takes }) => takes === undefined || administration?.[takes] !== undefined)
    .map(({ name }) => name)
    .filter((name) => !unsafe.includes(name));
  if (system.survives !== undefined)
    return system.survives.map(parseNemesis).filter(({ name }) => supported.includes(name));
  return supported.filter((name) => name !== 'disk' || observer?.damage !== undefined).map((name) => nemesisSpec(name));
}

/**
 * The faults of a system's dependencies, such as a database. Null if it has none, or lists what it survives. Lost responses force the nodes to retry,
 * which exposes most bugs in such systems. Slow links make more requests overlap. `kill` is null unless some dependency is durable.
 */
export function faultsOfDependencies(system: SystemDefinition) {
  const dependencies = [...dependenciesOf(system)];
  if (dependencies.length === 0 || system.survives !== undefined) return null;
  const nodes = dependencies.map(([name]) => name).join('+');
  const durable = dependencies.filter(([, dependency]) => survives(dependency, 'kill')).map(([name]) => name);
  return {
    lostResponses: nemesisSpec('network', { fault: 'answers', nodes }),
    delay: nemesisSpec('network', { fault: 'delay', nodes }),
    kill: durable.length === 0 ? null : nemesisSpec('kill', { nodes: durable.join('+') }),
  };
}

/** Adds options to a spec. */
export function withNemesisOptions(spec: NemesisSpec, options: Readonly<Record<string, string | number>>): NemesisSpec {
  return nemesisSpec(spec.name, { ...spec.options, ...options });
}
