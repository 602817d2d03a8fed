// Defines what a scenario is, and when it applies to a system.
// controller/scenarios/table.ts lists the scenarios.

import type { Range } from '../base/duration.ts';
import type { Random } from '../base/random.ts';
import type { NemesisSpec } from '../nemesis/spec.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { dependenciesOf } from '../system/dependencies.ts';
import { kindOf } from '../system/kind.ts';
import type { BugPreset, SystemOptions } from '../system/tuning.ts';
import type { WorkloadOptions } from '../workload/workload.ts';

/** The purpose of one run: its faults, and the load that suits them. */
export interface Scenario {
  readonly name: string;
  /** Describes the scenario in one line. Absent if a system has defined the scenario. */
  readonly summary?: string;
  /** The scenario applies only if all of these hold. */
  readonly needs?: readonly Need[];
  /** How often seeds select this scenario, relative to the others. The default is 1. */
  readonly weight?: number | ((context: ScenarioContext) => number);
  /** Whether it has many short faults, and so should get a small cluster and short timeouts. */
  readonly isDense?: true;
  /** Returns the system options that this scenario fixes, so that a swarm does not vary them. */
  readonly systemOptions?: (context: ScenarioContext) => SystemOptions;
  /** Plans a run. Returns null if it cannot, in which case a default scenario is used. */
  readonly plan: (run: ScenarioRun) => Plan | null;
}

/** A condition for a scenario, such as that the run may use its faults. */
export type Need = (context: ScenarioContext) => boolean;

export interface SystemConfig {
  readonly system: SystemDefinition;
  readonly options: SystemOptions;
  readonly nodeCount: number;
  readonly onKubernetes?: boolean;
}

/** The system, and what the user has asked for. */
export interface ScenarioContext extends SystemConfig {
  /** `single` stands for an individual run, or one of a series in Docker. */
  readonly mode: 'single' | 'swarm';
  readonly backend: 'docker' | 'sim';
  /** The planted bug that the user has selected, with the default settings that expose it. */
  readonly bug: BugPreset | undefined;
  /**
   * The user's own settings. A plan's faults must be among `nemeses`, and fit into `timeLimitMs`.
   */
  readonly given: Pick<Settings, 'timeLimitMs' | 'episodes' | 'rate' | 'opTimeoutMs' | 'recoveryTimeoutMs'> & {
    readonly nodeCount?: number | undefined;
    readonly nemeses?: readonly NemesisSpec[] | undefined;
  };
}

/** The inputs from which a scenario plans one run. */
export interface ScenarioRun extends ScenarioContext {
  readonly random: Random;
  /**
   * Consecutive seeds cycle through the scenarios, and this is the number of the seed's cycle. A
   * scenario uses it to plan different faults each time that it comes up.
   */
  readonly repetition: number;
  /**
   * How often the scenario has come up before. Unlike `repetition`, it also grows within a cycle.
   */
  readonly turn: number;
}

/** A number of clients: `10`, or `2n` for two per node. */
export type ClientCount = { readonly count: number } | { readonly perNode: number };

/** The latencies of simulated links, disk syncs and disk reads. */
export type Latencies = Readonly<Record<'link' | 'sync' | 'read', Range>>;

/** The options of a run that a scenario may set. docs/reference/options.md describes them. */
interface Settings {
  readonly timeLimitMs?: number;
  readonly episodes?: number;
  readonly rate?: number;
  readonly burst?: number;
  readonly concurrency?: ClientCount;
  readonly readers?: ClientCount;
  readonly opTimeoutMs?: Range;
  readonly recoveryTimeoutMs?: number;
  readonly quietTimeMs?: number;
  readonly finalRestart?: 'all' | 'none';
  readonly latencyUs?: Partial<Latencies>;
}

/** The faults and load of one run. The user's own settings override the load. */
export interface Plan extends Settings {
  readonly nemeses: readonly NemesisSpec[];
  /**
   * The nemeses to fall back on if this machine can inject none of `nemeses`. Without substitutes,
   * such a run falls back on a default scenario.
   */
  readonly substitutes?: readonly NemesisSpec[] | undefined;
  /** Replaces the system's number of nodes. Only outside swarms. */
  readonly nodeCount?: number;
  /** The name of the workload. Only in swarms. */
  readonly workloadName?: string | undefined;
  /** The options of the transaction workloads. Only outside swarms. */
  readonly transactions?: WorkloadOptions;
}

/** Whether the system is replicated, and still has a majority after losing one node. */
export function hasSpareReplica({ system, nodeCount }: Pick<SystemConfig, 'system' | 'nodeCount'>): boolean {
  return kindOf(system) === 'replicated' && nodeCount > 2;
}

/** The number of nodes and dependencies. */
export function machineCountOf({ system, nodeCount }: SystemConfig): number {
  return nodeCount + dependenciesOf(system).size;
}

export function hasDependencies({ system }: SystemConfig): boolean {
  return dependenciesOf(system).size > 0;
}

/** Whether the system reports its nodes' roles. */
export function hasStatus({ system }: SystemConfig): boolean {
  return system.status !== undefined;
}

export function isApplicable({ needs = [] }: Scenario, context: ScenarioContext): boolean {
  return needs.every((need) => need(context));
}
