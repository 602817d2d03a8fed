import { didYouMean, noSuchName, UsageError } from '../base/errors.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { type NemesisDefinition, nemesisKindOf } from './define-nemesis.ts';
import { clock } from './faults/clock.ts';
import { directory } from './faults/directory.ts';
import { disk } from './faults/disk.ts';
import { kill } from './faults/kill.ts';
import { membership } from './faults/membership.ts';
import { network } from './faults/network.ts';
import { partition } from './faults/partition.ts';
import { pause } from './faults/pause.ts';
import { power } from './faults/power.ts';
import { restart } from './faults/restart.ts';
import { transfer } from './faults/transfer.ts';
import { upgrade } from './faults/upgrade.ts';
import type { ChosenFault, FaultTarget, Nemesis, NemesisContext, NemesisKind } from './nemesis.ts';
import { defaultEvery, requireTime, scheduleOf, scheduleOptions } from './schedule.ts';

export const nemesisKinds: readonly NemesisKind[] = [
  partition,
  pause,
  kill,
  power,
  network,
  disk,
  clock,
  directory,
  membership,
  transfer,
  upgrade,
  restart,
];

/** User-defined nemeses, keyed by the path of the defining module. */
const ownKinds = new Map<string, NemesisKind>();

/**
 * Registers a user-defined nemesis, so that its `module` path can be used as a nemesis name. Throws a UsageError if the name of the nemesis or of one
 * of its options is already taken.
 */
export function addNemesis<Seen>(module: string, definition: NemesisDefinition<Seen>): void {
  const kind = nemesisKindOf(definition);
  const others = [...ownKinds].flatMap(([other, { name }]) => (other === module ? [] : [name]));
  if ([...nemesisKinds.map(({ name }) => name), ...others].includes(kind.name)) {
    throw new UsageError('bad-nemesis', `${module}: there is another nemesis ${kind.name}`, {
      remedy: 'Give it another name.',
    });
  }
  const taken = Object.keys(definition.options ?? {}).find((option) => Object.hasOwn(scheduleOptions, option));
  if (taken !== undefined) {
    throw new UsageError('bad-nemesis', `${module}: every nemesis has the option ${taken} already`, {
      remedy: 'Give your option another name.',
    });
  }
  ownKinds.set(module, kind);
}

/** Whether `name` is the path of a user module rather than the name of a built-in nemesis. */
export function isModule(name: string): boolean {
  return /[./\\]/.test(name);
}

/**
 * Whether the nemesis is built in or its user module has been loaded. Replaying a stored run requires this, but checking the run's history does not.
 */
export function isLoaded(name: string): boolean {
  return !isModule(name) || ownKinds.has(name);
}

/** Whether a cluster of this size is large enough for the nemesis. A partition, for example, needs at least two nodes. */
export function hasTargets(spec: string, nodeCount: number): boolean {
  return nodeCount > 1 || parseSpec(spec).kind.needsSeveralNodes !== true;
}

/**
 * Creates a nemesis from a spec such as `partition:shape=halves:every=10:for=5`. Throws a UsageError if the spec is invalid or `timeLimitMs` is too
 * short to fit a fault.
 */
export function createNemesis(spec: string, context: NemesisContext, timeLimitMs = Number.POSITIVE_INFINITY): Nemesis {
  const { kind, options } = parseSpec(spec);
  const { name } = kind;
  if (kind.needsSeveralNodes && context.nodes.length < 2) {
    throw new UsageError('bad-nemesis', `nemesis ${name}: it cannot hurt a single node`, {
      remedy: 'Use several nodes, preferably five: --nodes 5. Or use another fault: --nemesis kill.',
    });
  }
  if (!options.has('every') && !options.has('for') && !options.has('at'))
    options.set('every', defaultEvery(timeLimitMs));
  const chooseTarget = kind.create(options, context);
  const given = scheduleOf(options);
  const schedule = kind.fromStart?.(options, context.nodes) ? { atMs: 0, forMs: given.forMs } : given;
  requireTime(spec, schedule, timeLimitMs);
  const choose = async (cluster: Cluster, first?: string, round?: number): Promise<ChosenFault> => {
    const target = await chooseTarget(cluster, first, round);
    return { target, fault: kind.aim(target, cluster) };
  };
  return { name, schedule, choose };
}

/**
 * Returns the target of a fault that is active from the start of the run, or null if the nemesis has no such fault. Throws a UsageError if the spec
 * is invalid.
 */
export function targetFromStart(spec: string, nodes: readonly string[]): FaultTarget | null {
  const { kind, options } = parseSpec(spec);
  return kind.fromStart?.(options, nodes) ?? null;
}

/** Whether the cluster supports this nemesis. Throws a UsageError if the spec is invalid. */
export function isInjectable(spec: string, cluster: Cluster): boolean {
  const { kind, options } = parseSpec(spec);
  return kind.isInjectable?.(cluster, options) ?? true;
}

/** Whether this nemesis needs the `disks` or `power` port. */
export function hurtsDisks(spec: string): boolean {
  return kindNamed(spec.split(':')[0] ?? '').hurtsDisks === true;
}

/** Whether this nemesis needs the `clocks` port. */
export function hurtsClocks(spec: string): boolean {
  return kindNamed(spec.split(':')[0] ?? '') === clock;
}

/** The number of faults that these nemeses are to inject together, or null unless each has the option `times`. */
export function faultsAsked(specs: readonly string[]): number | null {
  const sum = specs.reduce((count, spec) => count + Number(/:times=(\d+)/.exec(spec)?.[1]), 0);
  return sum > 0 ? sum : null;
}

function parseSpec(spec: string): { readonly kind: NemesisKind; readonly options: Map<string, string> } {
  const [name = '', ...pairs] = spec.split(':');
  const kind = kindNamed(name);
  const known = { ...scheduleOptions, ...kind.options };
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [option, value] = splitOnce(pair, '=');
    if (!Object.hasOwn(known, option) || value === undefined) {
      const all = Object.keys(known).map((key) => `${key}=...`);
      throw new UsageError('bad-nemesis', `nemesis ${kind.name}: ${JSON.stringify(pair)} is not one of its options`, {
        remedy: `${didYouMean(option, Object.keys(known))}It takes ${all.join(', ')}, separated by colons.`,
      });
    }
    if (options.has(option)) {
      throw new UsageError('bad-nemesis', `nemesis ${spec}: ${option} is given twice`, { remedy: 'Give it once.' });
    }
    options.set(option, value);
  }
  return { kind, options };
}

/** Looks up a nemesis kind by name. Throws a UsageError if the name is unknown. */
export function kindNamed(name: string): NemesisKind {
  const own = [...ownKinds.values()].find((candidate) => candidate.name === name);
  const kind = nemesisKinds.find((candidate) => candidate.name === name) ?? own ?? ownKinds.get(name);
  if (kind !== undefined) return kind;
  if (isModule(name)) {
    throw new UsageError('unknown-nemesis', `the module ${name} has not been loaded`, {
      remedy: `Name it, if you trust it: --nemesis ${name}.`,
    });
  }
  const known = nemesisKinds.map((candidate) => candidate.name);
  throw noSuchName('unknown-nemesis', 'nemesis', name, known, '`raft-chaos list nemeses` explains them.');
}

function splitOnce(text: string, separator: string): [string, string | undefined] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
}
