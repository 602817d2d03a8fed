import { defaultEvery } from '../nemesis/schedule.ts';
import { hasTargets } from '../nemesis/spec.ts';
import { dependenciesOf, type SystemDefinition, survives } from '../system/definition.ts';
import { append, rwRegister } from '../workload/catalog/transactions.ts';
import type { WorkloadOptions } from '../workload/workload.ts';

/** The options of a run that a plan sets. */
interface PlanSettings {
  readonly timeLimitMs: number;
  readonly rate?: number;
  readonly concurrency?: { readonly count: number };
  readonly readers?: { readonly count: number };
  readonly opTimeoutMs?: number;
  readonly patientTimeoutMs?: number;
  readonly quietMs?: number;
}

/** The defaults for one run of a user's system in Docker. No single run can expose every kind of bug, so consecutive seeds get different plans. */
interface DefaultPlan {
  readonly name: string;
  readonly summary: string;
  readonly settings: PlanSettings;
  /** The options of the transaction workloads. */
  readonly transactions?: WorkloadOptions;
  /**
   * Returns the nemeses for a run of `seconds`. A system gets only the kinds that it claims to survive, so a plan may also list kinds that few
   * systems do. Absent if the plan has the usual nemeses.
   */
  readonly nemeses?: (seconds: number) => readonly string[];
}

const usualPlan: DefaultPlan = {
  name: 'usual',
  summary: 'the usual faults, which overlap',
  settings: { timeLimitMs: 30_000 },
};

const plans: readonly DefaultPlan[] = [
  usualPlan,
  {
    // Races between transactions need many of them. Some occur only among rows that were just inserted, so keys are replaced quickly.
    name: 'full-speed',
    summary: 'many busy clients and short-lived keys, while no node is hurt',
    settings: {
      timeLimitMs: 60_000,
      rate: 2000,
      concurrency: { count: 20 },
      readers: { count: 0 },
      opTimeoutMs: 10_000,
    },
    transactions: { keys: 6, writes: 4 },
    nemeses: () => [],
  },
  {
    // A client must still be waiting when its node resumes, or nobody sees what the node does with an expired lease. But patient clients
    // may all end up waiting for a paused leader. So the other half give up early: they write to its successor, and then ask the old leader again.
    name: 'pauses',
    summary: 'the leader, or else any node, pauses for longer than a lease, and half of the clients wait for it',
    settings: { timeLimitMs: 60_000, concurrency: { count: 24 }, patientTimeoutMs: 15_000 },
    nemeses: (seconds) => [`pause:target=leader:${repeated(seconds, 8, 6)}`],
  },
  {
    // A young cluster may not have stored its first state yet. Some systems clean up half a minute after an election, and only then lose data.
    name: 'crashes',
    summary: 'all nodes are killed at once, first soon after the start; a quiet time precedes the final reads',
    settings: { timeLimitMs: 40_000, rate: 300, quietMs: 35_000 },
    nemeses: (seconds) => [
      ...[3, 20, 36].map((at) => `kill:target=all:${once(seconds / 40, at, 1)}`),
      `power:target=all:${once(seconds / 40, 28, 1)}`,
    ],
  },
  {
    // Six faults are enough for every shape. Long lists stay in use from before a partition until after it.
    name: 'partitions',
    summary: 'partitions of every shape, and long-lived keys',
    settings: { timeLimitMs: 60_000, rate: 200 },
    transactions: { keys: 3, writes: 200 },
    nemeses: (seconds) => [`partition:${repeated(seconds, 9, 6)}`],
  },
];

/** The number of consecutive seeds that cover all plans. Seed 1 has the first. */
export const planCount = plans.length;

/** Describes the plan of a run, such as `pauses (3 of 5): nodes pause ...`. A plan of another version has only its name. */
export function planInWords(name: string): string {
  const place = plans.findIndex((plan) => plan.name === name);
  return place < 0 ? name : `${name} (${place + 1} of ${planCount}): ${plans[place]?.summary}`;
}

export interface PlannedRun {
  readonly system: SystemDefinition;
  readonly workload: string;
  readonly nodeCount: number;
  readonly seed: number;
  /** The time limit that the user gave, if any. */
  readonly timeLimitMs: number | undefined;
}

export interface PlannedOptions extends PlanSettings {
  readonly plan: string;
  readonly nemeses?: readonly string[];
  readonly workloadOptions?: WorkloadOptions;
}

/** Returns the options of the seed's plan. If the system does not claim to survive any of that plan's faults, returns those of the usual plan. */
export function plannedOptions({ system, workload, nodeCount, seed, ...given }: PlannedRun): PlannedOptions {
  const { name, settings, transactions, nemeses } = plans[(seed + planCount - 1) % planCount] ?? usualPlan;
  const { timeLimitMs = settings.timeLimitMs } = given;
  const wanted = nemeses?.(timeLimitMs / 1000);
  const own = wanted?.filter((spec) => isClaimed(spec, system) && canHit(spec, system, nodeCount));
  if (own === undefined || (own.length === 0 && wanted?.length !== 0)) {
    return { ...usualPlan.settings, plan: usualPlan.name };
  }
  const hasTransactions = transactions !== undefined && [append.name, rwRegister.name].includes(workload);
  return {
    ...settings,
    quietMs: Math.min(settings.quietMs ?? 0, timeLimitMs),
    ...(hasTransactions ? { workloadOptions: transactions } : {}),
    plan: name,
    nemeses: withDependencyFaults(own, system, timeLimitMs),
  };
}

/** The nemeses of a run that names none, unless its plan has others. `more` are used besides those that the system lists. */
export function usualNemeses(
  system: SystemDefinition,
  nodeCount: number,
  timeLimitMs: number,
  more: readonly string[],
): readonly string[] {
  const isAlone = nodeCount + dependenciesOf(system).size === 1;
  const claimed = system.survives ?? (isAlone ? ['kill', 'pause'] : ['partition', 'kill']);
  const specs = [...claimed, ...more].filter((spec) => canHit(spec, system, nodeCount));
  const momentOf = (spec: string): number | undefined => briefFaultsAtS[spec.replace(/:.*/, '')];
  const hasOthers = specs.some((spec) => momentOf(spec) === undefined);
  const scheduled = specs.map((spec) => {
    const atS = momentOf(spec);
    const isBrief = atS !== undefined && hasOthers && !/:(every|at|for|times|call)=/.test(spec);
    return isBrief ? `${spec}:${once(timeLimitMs / usualPlan.settings.timeLimitMs, atS, 2)}` : spec;
  });
  return withDependencyFaults(scheduled, system, timeLimitMs);
}

/**
 * The moments at which the usual plan hurts clocks, disks and power, in seconds. Beside other nemeses each gets one short fault, or the cluster would
 * hardly ever be healthy enough to be judged. They come at different moments, because each hits the leader, and a dead node shows no effect.
 */
const briefFaultsAtS: Readonly<Partial<Record<string, number>>> = { clock: 0.2, disk: 8, power: 26 };

/** The nemeses that a system is expected to survive if its definition does not list any. */
const survivedByDefault = ['partition', 'kill', 'pause'];

/** Whether a system claims to survive every fault of a nemesis's kind. A claim with options, such as `kill:target=one`, covers only some of them. */
function isClaimed(spec: string, system: SystemDefinition): boolean {
  return (system.survives ?? survivedByDefault).includes(spec.replace(/:.*/, ''));
}

function canHit(spec: string, system: SystemDefinition, nodeCount: number): boolean {
  return hasTargets(spec, nodeCount + dependenciesOf(system).size);
}

/**
 * Adds the faults for a system's dependencies, such as a database, unless the system lists what it survives. One nemesis drops some of the
 * dependencies' responses. This forces the nodes to retry their requests, which exposes most bugs in such systems, so every plan has it. Another slows
 * the links to them, so that more requests overlap.
 *
 * Lost answers and lost writes need requests that reach the database, and overlapping faults let few through. So lost answers are the first fault,
 * which comes alone, unless the system states a `failoverMs`, which takes a partition to test. Durable dependencies are killed right after it, except
 * in a plan that hurts no node.
 */
function withDependencyFaults(
  specs: readonly string[],
  system: SystemDefinition,
  timeLimitMs: number,
): readonly string[] {
  const dependencies = [...dependenciesOf(system)];
  if (dependencies.length === 0 || system.survives !== undefined) return specs;
  const nodes = (some: typeof dependencies): string => `nodes=${some.map(([name]) => name).join('+')}`;
  const answers = `network:fault=answers:${nodes(dependencies)}`;
  const durable = specs.length === 0 ? [] : dependencies.filter(([, each]) => survives(each, 'kill'));
  // The first fault ends after three quarters of a period, and the others begin after a whole one.
  const part = (percent: number): string => `${Math.ceil(Number(defaultEvery(timeLimitMs)) * 10 * percent)}ms`;
  return [
    ...(system.failoverMs === undefined ? [answers, ...specs] : [...specs, answers]),
    `network:fault=delay:${nodes(dependencies)}`,
    ...(durable.length === 0 ? [] : [`kill:${nodes(durable)}:at=${part(85)}:for=${part(10)}`]),
  ];
}

/** The schedule of a repeated fault, in seconds. It is shortened to fit a run that is shorter than one period. */
function repeated(seconds: number, every: number, lasting: number): string {
  const scale = Math.min(1, seconds / every);
  return `every=${rounded(every * scale)}:for=${rounded(lasting * scale)}`;
}

/** The schedule of a single fault, in seconds. It is shortened by `scale` if that is less than 1. */
function once(scale: number, at: number, lasting: number): string {
  return `at=${rounded(at * Math.min(1, scale))}:for=${rounded(lasting * Math.min(1, scale))}`;
}

/** Rounds seconds down to whole milliseconds. */
function rounded(seconds: number): number {
  return Math.floor(seconds * 1000) / 1000;
}
