// Lists the built-in nemeses, and turns text such as `kill:target=leader` into a nemesis that can
// run. `parseNemesis` turns the text into a `NemesisSpec`, the plain data that a run stores.
// `createNemesis` validates the spec against its `NemesisKind`, such as the definition of `kill`,
// and creates the `Nemesis`.

import { didYouMean, UsageError, unknownNameError } from '../base/errors.ts';
import { shellQuote } from '../base/escape.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { SystemDefinition } from '../system/definition.ts';
import type { FaultTraits } from '../system/fault-traits.ts';
import { kindOf } from '../system/kind.ts';
import { maySurvive } from '../system/scenarios.ts';
import type { SystemOptions } from '../system/tuning.ts';
import { groupsFor, namedGroupOf } from './aim.ts';
import { action } from './faults/action.ts';
import { clock } from './faults/clock.ts';
import { deletePod } from './faults/delete-pod.ts';
import { disconnect } from './faults/disconnect.ts';
import { disk } from './faults/disk.ts';
import { httpErrors } from './faults/http-errors.ts';
import { kill } from './faults/kill.ts';
import { lateWrites } from './faults/late-writes.ts';
import { membership } from './faults/membership.ts';
import { network } from './faults/network.ts';
import { partition } from './faults/partition.ts';
import { pause } from './faults/pause.ts';
import { power } from './faults/power.ts';
import { restart } from './faults/restart.ts';
import { transfer } from './faults/transfer.ts';
import { upgrade } from './faults/upgrade.ts';
import type { Nemesis, NemesisContext, NemesisKind, NemesisSpec, UserNemeses } from './nemesis.ts';
import { formatNemesis, refuseIf } from './options.ts';
import { parseTiming, timingOptions } from './timing.ts';

/**
 * The nemeses that act on the nodes and the links between them. `nemesisKinds` adds those that need
 * a dependency such as a database, custom actions in the system's definition or Kubernetes, and
 * the one that acts on clients.
 */
export const nodeNemesisKinds: readonly NemesisKind[] = [
  partition,
  pause,
  kill,
  power,
  network,
  disk,
  clock,
  membership,
  transfer,
  upgrade,
  restart,
];

export const nemesisKinds: readonly NemesisKind[] = [
  ...nodeNemesisKinds,
  action,
  lateWrites,
  httpErrors,
  deletePod,
  disconnect,
];

const palette = 'partition kill pause network clock power disk membership transfer restart upgrade';
/** The kinds that have a colour of their own in reports, in the order of the colours. */
export const colouredKinds = palette.split(' ');

export function nemesisSpec(name: string, options: Readonly<Record<string, string | number>> = {}): NemesisSpec {
  return { name, options: Object.fromEntries(Object.entries(options).map(([key, value]) => [key, String(value)])) };
}

/**
 * Parses a string such as `partition:shape=halves:every=10`. Throws a UsageError for bad syntax.
 * `createNemesis` checks the names and values.
 */
export function parseNemesis(text: string): NemesisSpec {
  const [name = '', ...pairs] = text.split(':');
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const equalsIndex = pair.indexOf('=');
    if (equalsIndex < 0) {
      throw syntaxError(text, `${JSON.stringify(pair)} has no value`);
    }
    const option = pair.slice(0, equalsIndex);
    if (options.has(option)) {
      throw syntaxError(text, `${option} is given twice`);
    }
    options.set(option, pair.slice(equalsIndex + 1));
  }
  return { name, options: Object.fromEntries(options) };
}

function syntaxError(text: string, problem: string): UsageError {
  const remedy = 'Specify each option once, as in kill:target=leader:for=2.';
  return new UsageError('bad-nemesis', `nemesis ${text}: ${problem}`, { remedy });
}

export { formatNemesis };

/** Formats nemeses as the value of `--nemesis`. */
export function formatNemeses(specs: readonly NemesisSpec[]): string {
  return specs.length === 0 ? 'none' : specs.map(formatNemesis).join(',');
}

/**
 * Whether `name` refers to user code, such as `./fill-memory.ts`, rather than to something built
 * in. A caller of the API may give an object instead of a module's path. Such an object gets a name
 * in angle brackets.
 */
export function isModule(name: string): boolean {
  return /[./\\<]/.test(name);
}

/**
 * Whether a cluster of this size is large enough for a nemesis. A partition, for example,
 * needs at least two nodes.
 */
export function fitsClusterSize({ name }: NemesisSpec, nodeCount: number): boolean {
  return nodeCount > 1 || isModule(name) || getNemesisKind(name).needsMultipleNodes !== true;
}

/** Throws a UsageError if the spec is invalid or the run is too short to fit a fault. */
export function createNemesis(
  spec: NemesisSpec,
  context: NemesisContext,
  timeLimitMs = Number.POSITIVE_INFINITY,
): Nemesis {
  const kind = getNemesisKind(spec.name, context.userNemeses);
  const { name } = kind;
  const known = Object.keys({ ...timingOptions, ...kind.options });
  const unknown = Object.keys(spec.options).find((option) => !known.includes(option));
  if (unknown !== undefined) {
    throw new UsageError('bad-nemesis', `nemesis ${name} has no option ${JSON.stringify(unknown)}`, {
      remedy: `${didYouMean(unknown, known)}Valid options: ${known.join(', ')}.`,
    });
  }
  if (kind.needsMultipleNodes && context.nodes.length < 2) {
    throw new UsageError('bad-nemesis', `nemesis ${name} needs more than one node`, {
      remedy: 'Add nodes (--nodes 5), or use another nemesis (--nemesis kill).',
    });
  }
  const namesBoth = namedGroupOf(kind, spec.options) !== undefined && 'nodes' in spec.options;
  refuseIf(spec, namesBoth, 'may have either group= or nodes=');

  const { stopsBy, holdsThread, erasesData } = traitsOf(spec);
  const chooseTarget = kind.create(spec.options, context);
  return {
    name,
    spec,
    timing: parseTiming(formatNemesis(spec), spec.options, timeLimitMs),
    groupsIn: (cluster) => groupsFor(kind, spec.options, cluster),
    choose: async (cluster, first, turn) => {
      const { group } = cluster.view;
      const target = await chooseTarget(cluster, first, turn);
      // Another step may have moved the focus meanwhile.
      cluster.groups.focus(group);
      return { target, fault: kind.createFault(target, cluster) };
    },
    // An erasure may have to spare its node, so it cannot be relied on to test a failover.
    stopsNodes: stopsBy !== undefined && !holdsThread && !erasesData,
    impact: kind.impact ?? (kind.injectsFaults?.(spec.options) === false ? 'planned-change' : 'outage'),
  };
}

/** Returns what a nemesis will do. A user-defined one declares no traits. */
export function traitsOf({ name, options }: NemesisSpec): FaultTraits {
  const declared = nemesisKinds.find((kind) => kind.name === name)?.traits?.(options);
  return { name, nodes: options['nodes']?.split('+'), isOnce: 'at' in options, ...declared };
}

/** The hard cases that `case=` names. A user-defined nemesis may mean something else by it. */
export function namedCases({ name, options }: NemesisSpec): readonly string[] {
  return isModule(name) ? [] : (options['case']?.split('+') ?? []);
}

/**
 * Whether a node must still have its data after a restart. The system must claim to survive kills,
 * and no nemesis may wipe a node. A user-defined one may, and so may a change of members that uses
 * the action `removeMember`. In a service, an erasure hits only dependencies.
 */
export function keepsData(system: SystemDefinition, options: SystemOptions, specs: readonly NemesisSpec[]): boolean {
  const mayWipe = (spec: NemesisSpec) =>
    isModule(spec.name) ||
    (system.actions?.removeMember && traitsOf(spec).changesMembers) ||
    (kindOf(system) === 'replicated' && traitsOf(spec).erasesData);
  return maySurvive(system, options, kill.name) && !specs.some(mayWipe);
}

/** Whether the cluster supports this nemesis. */
export function isInjectable(spec: NemesisSpec, cluster: Cluster, userNemeses?: UserNemeses): boolean {
  return getNemesisKind(spec.name, userNemeses).isInjectable?.(cluster, spec.options) ?? true;
}

/** Looks up a nemesis by its name or module. Throws a UsageError if there is none. */
export function getNemesisKind(name: string, userNemeses?: UserNemeses): NemesisKind {
  const kind =
    userNemeses?.get(name) ??
    [...nemesisKinds, ...(userNemeses?.values() ?? [])].find((candidate) => candidate.name === name);
  if (kind !== undefined) {
    return kind;
  }

  if (isModule(name)) {
    throw new UsageError('unknown-nemesis', `the module ${name} has not been loaded`, {
      remedy: `If you trust it, pass --nemesis ${shellQuote(name)}.`,
    });
  }
  const known = nemesisKinds.map((candidate) => candidate.name);
  throw unknownNameError('unknown-nemesis', 'nemesis', name, known, 'See `raft-chaos list nemeses`.');
}

/** Whether a fault can be injected on the run's platform. */
export function fitsPlatform(spec: NemesisSpec, onKubernetes = false): boolean {
  return !traitsOf(spec)[onKubernetes ? 'needsOwnContainer' : 'deletesPods'];
}
