// Decides which faults a scenario may use: those that the user has named, or else the system's
// *claims*. A claim is a fault that the system says it survives, such as `kill:target=one`. A
// system lists its claims in the field `survives`, which `listedFaults` reads. Without that field,
// it gets default claims.

import type { PowerCutFiles } from '../../base/ports/conditions.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import {
  fitsClusterSize,
  fitsPlatform,
  isModule,
  nemesisKinds,
  nemesisSpec,
  parseNemesis,
  traitsOf,
} from '../../nemesis/spec.ts';
import { hasTiming } from '../../nemesis/timing.ts';
import { nodeActionsOf } from '../../system/actions.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { coordinatorsOf } from '../../system/dependencies.ts';
import { upgradeImageOf } from '../../system/image.ts';
import { listedFaults } from '../../system/scenarios.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import { dependencyNemeses } from './dependency-claims.ts';
import {
  hasSpareReplica,
  machineCountOf,
  type Need,
  need,
  type ScenarioContext,
  type ScenarioRun,
  type SystemConfig,
} from './scenario.ts';
import { repeatSchedule } from './schedules.ts';

/** The nemeses that a system is expected to survive if its definition lists none. */
const defaultTolerated = ['partition', 'kill', 'pause'];

/** The faults that scenarios may use. A scenario must keep their options, such as `target=one`. */
export function allowedFaults(context: ScenarioContext): readonly NemesisSpec[] {
  const { system, given, isRandomized } = context;
  const claimed = withActions(isRandomized ? simulatedFaults(context) : claimedFaults(context), context);
  const named = given.nemeses?.flatMap((spec) => withClaimedOptions(spec, claimed, system));
  // A system that survives damaged files and other faults need not survive both at once.
  const undamaged = claimed.filter((spec) => !traitsOf(spec).damagesFiles);
  const own = undamaged.length > 0 ? undamaged : claimed;
  const fitting = (named ?? [...own, ...dependencyNemeses(system, own)]).filter((spec) => fitsCluster(context, spec));
  // A swarm picks omitted options at random, so set `shape` if `wipe` is the only possible value.
  return fitting.map((spec) =>
    isRandomized && onlyWipes(context, spec) ? nemesisSpec(spec.name, { shape: 'wipe', ...spec.options }) : spec,
  );
}

/**
 * A bare name, such as `--nemesis kill`, inherits the options of the claims for it: the system's,
 * and those of its dependencies. With nothing but `group=`, it inherits those of that group.
 */
function withClaimedOptions(spec: NemesisSpec, claimed: readonly NemesisSpec[], system: SystemDefinition) {
  const { group, ...others } = spec.options;
  if (Object.keys(others).length > 0 || isModule(spec.name)) {
    return [spec];
  }
  const alike = (claims: readonly NemesisSpec[]) =>
    claims.filter((claim) => claim.name === spec.name && !hasTiming(claim));
  const orSpec = (claims: readonly NemesisSpec[]) => (claims.length > 0 ? claims : [spec]);
  if (group === undefined) {
    const own = orSpec(alike(claimed));
    return [...own, ...alike(dependencyNemeses(system, own))];
  }
  const claims = alike(coordinatorsOf(system).has(group) ? dependencyNemeses(system, []) : claimed);
  const ofGroup = claims.filter(({ options }) => !('nodes' in options) && (options['group'] ?? group) === group);
  return orSpec(ofGroup.map((claim) => withNemesisOptions(claim, { group })));
}

/**
 * Whether this is a `membership` nemesis that is limited to one kind of change, `shape=wipe`, which
 * removes a node and brings it back with an empty disk. The other shapes need `changeMembers`.
 */
function onlyWipes({ system: { actions } }: SystemConfig, { name, options }: NemesisSpec): boolean {
  const canReplace = name === 'membership' && actions?.removeMember !== undefined;
  return canReplace && (actions.changeMembers === undefined || options['shape'] === 'wipe');
}

/** Returns the system's claims, without `upgrade` if these options have no image to upgrade to. */
function claimedFaults({ system, options }: SystemConfig): readonly NemesisSpec[] {
  const listed = (listedFaults(system, options) ?? portableFaults(system, options)).map(parseNemesis);
  return listed.filter(({ name }) => name !== 'upgrade' || upgradeImageOf(system, options) !== undefined);
}

/**
 * Adds the `action` nemesis if the system defines actions, because defining an action counts as a
 * claim to survive it.
 */
function withActions(claimed: readonly NemesisSpec[], { system }: SystemConfig): readonly NemesisSpec[] {
  const isMissing = nodeActionsOf(system).size > 0 && !claimed.some(({ name }) => name === 'action');
  return isMissing ? [...claimed, nemesisSpec('action')] : claimed;
}

/**
 * An upgrade that stops halfway goes first, so that the other faults meet mixed versions. Another
 * upgrade would end that state, so a run draws one of them.
 */
export function withOneUpgrade(specs: readonly NemesisSpec[], { random }: ScenarioRun): readonly NemesisSpec[] {
  const upgrades = specs.filter((spec) => traitsOf(spec).changesImage && !hasTiming(spec));
  if (!upgrades.some((spec) => traitsOf(spec).mixesVersions)) {
    return specs;
  }
  const drawn = random.fork('upgrade').pick(upgrades);
  const others = specs.filter((spec) => !upgrades.includes(spec));
  return traitsOf(drawn).mixesVersions ? [drawn, ...others] : [...others, drawn];
}

/** Returns the allowed faults that damage files, such as `disk:files=*.wal`. */
export function allowedDamage(context: ScenarioContext): readonly NemesisSpec[] {
  const specs = context.given.nemeses === undefined ? claimedFaults(context) : allowedFaults(context);
  return specs.filter((spec) => traitsOf(spec).damagesFiles && !hasTiming(spec) && fitsCluster(context, spec));
}

/** Returns the allowed `action` nemeses that have no schedule, such as `action:name=compact`. */
export function allowedActions(context: ScenarioContext): readonly NemesisSpec[] {
  return allowedFaults(context).filter((spec) => spec.name === 'action' && !hasTiming(spec));
}

/** Whether a scenario may use this kind of fault with whatever options it likes. */
export function allows(context: ScenarioContext, nemesis: string): boolean {
  return allowedFaults(context).some(({ name, options }) => name === nemesis && Object.keys(options).length === 0);
}

/**
 * Whether a run may have another number of nodes. A system that sets `nodes` is assumed to need
 * exactly that many, unless it has a lower `minNodes`, or supports membership changes.
 */
export function mayChooseSize(context: ScenarioContext): boolean {
  const { system, given } = context;
  const isFlexible =
    hasSpareReplica(context) &&
    ((system.minNodes ?? context.nodeCount) < context.nodeCount || allows(context, 'membership'));
  return given.nodeCount === undefined && (system.nodes === undefined || isFlexible);
}

/** The need of a scenario that chooses all options of this nemesis. */
export function mayUse(nemesis: string): Need {
  return need(`the nemesis ${nemesis} without options`, (context) => allows(context, nemesis));
}

/** Whether a scenario may use `pause:method=thread`, and choose all other options freely. */
export function allowsThreadPauses(context: ScenarioContext): boolean {
  const isUnrestricted = (spec: NemesisSpec) => traitsOf(spec).holdsThread && Object.keys(spec.options).length === 1;
  return allows(context, 'pause') || allowedFaults(context).some(isUnrestricted);
}

/** Whether the cluster's platform and size make a fault possible. */
export function fitsCluster(config: SystemConfig, spec: NemesisSpec): boolean {
  // These faults destroy a node's data, so the remaining nodes must form a majority.
  if (config.nodeCount < 3 && (onlyWipes(config, spec) || traitsOf(spec).damagesFiles)) {
    return false;
  }
  const isLargeEnough = config.nodeCount >= (traitsOf(spec).minNodes ?? 0);
  return isLargeEnough && fitsPlatform(spec, config.onKubernetes) && fitsClusterSize(spec, machineCountOf(config));
}

/**
 * Whether a system claims to survive a kill of all nodes. If it has no `survives` and the user has
 * `chosen` the nemeses, those count as its claims. The user may have left out `kill` because the
 * system keeps its data only in memory.
 */
export function survivesFullRestart(
  { system, options }: SystemConfig,
  chosen: readonly NemesisSpec[] | undefined,
): boolean {
  const claimed = listedFaults(system, options)?.map(parseNemesis) ?? chosen ?? defaultTolerated.map(parseNemesis);
  return claimed.some((spec) => isCrash(spec) && mayCrashAll(spec));
}

/**
 * A run with power faults ends by cutting the power of all nodes, if the system survives that.
 * Returns which files then lose their unsynced writes, or `{}` if there is no such cut.
 */
export function finalPowerCutOf(
  { system, options }: SystemConfig,
  nemeses: readonly NemesisSpec[],
): { readonly finalPowerCut?: PowerCutFiles } {
  const cuts = nemeses.filter(({ name }) => name === 'power');
  const claimed = listedFaults(system, options)?.map(parseNemesis) ?? cuts;
  if (cuts.length === 0 || !claimed.some((spec) => spec.name === 'power' && mayCrashAll(spec))) {
    return {};
  }
  return { finalPowerCut: cuts.some((cut) => cut.options['files'] === 'all') ? 'all' : 'data' };
}

/**
 * Whether a `kill` or `power` claim covers an abrupt crash of all nodes. It does if its options
 * restrict only timing and files, or if it targets all nodes, other than with a graceful SIGTERM.
 */
function mayCrashAll({ options }: NemesisSpec): boolean {
  const isTargetFree = Object.keys(options).every((name) => ['every', 'for', 'files'].includes(name));
  return isTargetFree || (options['target'] === 'all' && options['signal'] !== 'term' && !('group' in options));
}

/**
 * The default claims of a system without `survives`. They work in containers and in simulations.
 */
function portableFaults(system: SystemDefinition, options: SystemOptions): readonly string[] {
  // Add the nemeses that need a field of the definition, such as `actions.changeMembers`, if the
  // system has that field. Only nemeses that swarms use (those with `randomOptions`) qualify.
  const adminFaults = nemesisKinds.filter(
    ({ missingField, randomOptions }) => randomOptions && missingField?.(system, options) === null,
  );
  return [...defaultTolerated, ...adminFaults.map(({ name }) => name)];
}

/**
 * The faults that a swarm draws from: those in `survives`, or by default all that the system
 * supports.
 */
function simulatedFaults({ system, options }: SystemConfig): readonly NemesisSpec[] {
  const listed = listedFaults(system, options);
  const supported = nemesisKinds.filter((kind) => kind.randomOptions && !kind.missingField?.(system, options));
  if (listed !== undefined) {
    const names = supported.map(({ name }) => name);
    return listed.map(parseNemesis).filter((spec) => names.includes(spec.name) && !traitsOf(spec).holdsThread);
  }
  return supported.filter((kind) => kind.isSwarmDefault?.(system) ?? true).map(({ name }) => nemesisSpec(name));
}

/** Returns a copy of a nemesis spec with these options added or overridden. */
export function withNemesisOptions(spec: NemesisSpec, options: Readonly<Record<string, string | number>>): NemesisSpec {
  return nemesisSpec(spec.name, { ...spec.options, ...options });
}

/**
 * Whether a spec lets only some nodes crash, as `kill:target=one` does. A system with this limit
 * may keep its data only in memory. Such crashes must not overlap: they would hit one node after
 * another, with no time to catch up, and so erase every copy of the data.
 */
export function isLimitedCrash(spec: NemesisSpec): boolean {
  return isCrash(spec) && (spec.options['target'] ?? 'all') !== 'all';
}

const isCrash = (spec: NemesisSpec) => ['crash', 'shutdown'].includes(traitsOf(spec).stopsBy ?? '');

/**
 * By default, the `action` nemesis interrupts its action with a fault, at a moment that the options
 * `before`, `after` and `nth` select. This returns the actions without that fault. They run beside
 * other nemeses, which gives, say, a compaction while a replica is behind. Without `everyS`, the
 * caller schedules them.
 */
export function plainActions(run: ScenarioRun, everyS?: number): readonly NemesisSpec[] {
  return allowedActions(run).map(({ options: { before, after, nth, ...options } }) =>
    nemesisSpec('action', { ...options, fault: 'none', ...(everyS && repeatSchedule(run, everyS, 0.1)) }),
  );
}
