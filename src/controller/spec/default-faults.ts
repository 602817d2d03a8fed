import { httpErrors } from '../../nemesis/faults/http-errors.ts';
import { lateWrites } from '../../nemesis/faults/late-writes.ts';
import { fitsClusterSize, type NemesisSpec, nemesisKinds, nemesisSpec, parseNemesis } from '../../nemesis/spec.ts';
import { dependenciesOf, isWorker, type SystemDefinition, survives } from '../../system/definition.ts';
import { stubsOf } from '../../system/stubs.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import { fitsPlatform } from './kubernetes.ts';

/*
 * Decides which faults a system gets if the user names none. Profiles, swarms and nightly runs only
 * choose among these, and schedule them.
 */

/** The nemeses that a system is expected to survive if its definition lists none. */
const defaultTolerated = ['partition', 'kill', 'pause'];

export interface SystemConfig {
  readonly system: SystemDefinition;
  readonly options: SystemOptions;
  readonly nodeCount: number;
  readonly onKubernetes?: boolean;
}

/**
 * The default nemeses for a run outside a swarm. `pause` is a default only on a single machine,
 * where there is nothing to partition.
 */
export function singleRunFaults(config: SystemConfig, backend: 'docker' | 'sim'): readonly NemesisSpec[] {
  const { system, options, nodeCount } = config;
  const machineCount = nodeCount + dependenciesOf(system).size;
  const defaults = defaultTolerated.filter((name) => name !== 'pause' || machineCount === 1);
  const extra = backend === 'docker' ? (system.tuning?.dockerFaults?.(options) ?? []) : [];
  return [...(system.survives ?? defaults), ...extra]
    .map(parseNemesis)
    .filter((spec) => fitsPlatform(spec, config.onKubernetes))
    .filter((spec) => fitsClusterSize(spec, machineCount) && (backend === 'sim' || spec.name !== lateWrites.name));
}

/**
 * Whether a profile may inject any fault of this kind. A `survives` entry with options, such as
 * `kill:target=one`, covers only some of them.
 */
export function isAllowedInProfile({ system, nodeCount, onKubernetes }: SystemConfig, spec: NemesisSpec): boolean {
  const isTolerated = (system.survives ?? defaultTolerated).includes(spec.name);
  return (
    isTolerated && fitsPlatform(spec, onKubernetes) && fitsClusterSize(spec, nodeCount + dependenciesOf(system).size)
  );
}

/**
 * Whether a system claims to survive a kill of all nodes. One that lists no faults may live in
 * memory, so it claims only those that the user has `chosen`.
 */
export function survivesFullRestart({ system }: SystemConfig, chosen: readonly NemesisSpec[] | undefined): boolean {
  const claimed = system.survives?.map(parseNemesis) ?? chosen ?? defaultTolerated.map(parseNemesis);
  return claimed.some(({ name, options }) => {
    const hasAnyTarget = Object.keys(options).every((option) => ['every', 'for', 'from', 'until'].includes(option));
    const killsAll = hasAnyTarget || (options['target'] === 'all' && options['signal'] !== 'term');
    return killsAll && (name === 'kill' || name === 'power');
  });
}

/** The faults that a nightly run tests one by one in Docker. */
export function nightlyFaults({ system, options, nodeCount, onKubernetes }: SystemConfig): readonly NemesisSpec[] {
  const adminFaults = nemesisKinds.filter(
    ({ requiredAdminAction, randomOptions }) =>
      randomOptions && requiredAdminAction && system.administration?.[requiredAdminAction],
  );
  const all = [
    ...defaultTolerated,
    ...adminFaults.map(({ name }) => name),
    ...(system.tuning?.dockerFaults?.(options) ?? []),
  ];
  const machineCount = nodeCount + dependenciesOf(system).size;
  return (system.survives ?? all)
    .map(parseNemesis)
    .filter(
      (spec) =>
        fitsPlatform(spec, onKubernetes) && fitsClusterSize(spec, machineCount) && spec.name !== lateWrites.name,
    );
}

/**
 * The faults that a swarm draws from: those that the system lists, or else all that it supports.
 * `disk` then requires `observer.corruption`, because many programs store nothing on disk.
 */
export function swarmFaults({ system, options }: SystemConfig): readonly NemesisSpec[] {
  const { administration, observer, tuning } = system;
  const unsafe = tuning?.unsafeFaults?.(options) ?? [];
  const supported = nemesisKinds
    .filter(
      ({ requiredAdminAction }) =>
        requiredAdminAction === undefined || administration?.[requiredAdminAction] !== undefined,
    )
    .map(({ name }) => name)
    .filter((name) => !unsafe.includes(name) && fitsPlatform(nemesisSpec(name)));
  if (system.survives !== undefined) {
    return system.survives.map(parseNemesis).filter(({ name }) => supported.includes(name));
  }
  return supported
    .filter((name) => name !== lateWrites.name)
    .filter((name) => name !== httpErrors.name || stubsOf(system).length > 0)
    .filter((name) => name !== 'disk' || observer?.corruption !== undefined)
    .map((name) => nemesisSpec(name));
}

/**
 * The default faults for a system's dependencies, such as a database. Null if there are none, or if
 * the system sets `survives`. Lost responses force retries, which expose most bugs in such systems.
 * Slow links make more requests overlap. `kill` is null unless a dependency is durable.
 */
export function dependencyFaults(system: SystemDefinition) {
  const dependencies = [...dependenciesOf(system)];
  if (dependencies.length === 0 || system.survives !== undefined) {
    return null;
  }
  const nodes = dependencies.map(([name]) => name).join('+');
  // Workers stay up, so that they have to cope with the outage.
  const durable = dependencies
    .filter(([, dependency]) => !isWorker(dependency) && survives(dependency, 'kill'))
    .map(([name]) => name);
  return {
    lostResponses: nemesisSpec('network', { fault: 'drop-responses', nodes }),
    delay: nemesisSpec('network', { fault: 'delay', nodes }),
    stubErrors: stubsOf(system).length === 0 ? [] : [nemesisSpec(httpErrors.name)],
    kill: durable.length === 0 ? null : nemesisSpec('kill', { nodes: durable.join('+') }),
  };
}

/** Returns a copy of a nemesis spec with these options added or overridden. */
export function withNemesisOptions(spec: NemesisSpec, options: Readonly<Record<string, string | number>>): NemesisSpec {
  return nemesisSpec(spec.name, { ...spec.options, ...options });
}
