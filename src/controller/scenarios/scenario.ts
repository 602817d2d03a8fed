// Defines what a scenario is, and when it applies to a system.
// controller/scenarios/table.ts lists the scenarios.

import type { Range } from '../../base/duration.ts';
import type { Random } from '../../base/random.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { MissingFeature } from '../../cluster/features.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import type { SourceName } from '../../nemesis/sources/source.ts';
import type { Selection } from '../../nemesis/sweep/selection.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf } from '../../system/dependencies.ts';
import { kindOf } from '../../system/kind.ts';
import type { BugPreset, SystemOptions } from '../../system/tuning.ts';
import type { WorkloadOptions } from '../../workload/workload.ts';

/** How a run's faults are arranged, and the load that suits them. */
export interface Scenario {
  readonly name: string;
  /** Describes the scenario in one line. */
  readonly summary: string;
  /** The scenario applies only if all of these hold. */
  readonly needs?: readonly Need[];
  /** Its share of a series of seeds, where time is virtual and where it is real. Defaults to 0. */
  readonly weights?: Partial<Record<'virtual' | 'real', number | ((context: ScenarioContext) => number)>>;
  /** Otherwise the seed of a simulation also draws the options that the user has omitted. */
  readonly keepsDefaults?: true;
  /** Whether it has many short faults, and so should get a small cluster and short timeouts. */
  readonly hasShortFaults?: true;
  /** The system options that this scenario fixes, so that the seed does not vary them. */
  readonly systemOptions?: SystemOptions | undefined;
  readonly plan: (run: ScenarioRun) => Plan;
}

/** A condition for a scenario. `subject` completes the sentence "it needs ...". */
export interface Need {
  readonly subject: string;
  readonly holds: (context: ScenarioContext) => boolean;
}

export function need(subject: string, holds: Need['holds']): Need {
  return { subject, holds };
}

export interface SystemConfig {
  readonly system: SystemDefinition;
  readonly options: SystemOptions;
  readonly nodeCount: number;
  readonly onKubernetes?: boolean;
}

/** The system, and what the user has asked for. */
export interface ScenarioContext extends SystemConfig {
  /** Whether the seed draws the omitted options. See `Scenario.keepsDefaults`. */
  readonly isRandomized: boolean;
  readonly backend: 'docker' | 'sim';
  /** The planted bug that the user has selected, with the default settings that expose it. */
  readonly bug: BugPreset | undefined;
  /**
   * The user's own settings. A plan's faults must be among `nemeses`, and fit into `timeLimitMs`.
   */
  readonly given: Pick<Settings, 'timeLimitMs' | 'rate' | 'opTimeoutMs' | 'recoveryTimeoutMs' | 'sweep'> & {
    readonly scenario?: string | undefined;
    readonly nodeCount?: number | undefined;
    readonly nemeses?: readonly NemesisSpec[] | undefined;
  };
}

/** The inputs from which a scenario plans one run. */
export interface ScenarioRun extends ScenarioContext {
  readonly random: Random;
  /** How many lower seeds select the same scenario. A plan takes its variants in turn by this. */
  readonly turn: number;
  /** The features for faults that this machine has turned out to lack. */
  readonly missing: readonly MissingFeature[];
}

/** A number of clients: `10`, or `2n` for two per node. */
export type ClientCount = { readonly count: number } | { readonly perNode: number };

/** The latencies of simulated links, disk syncs and disk reads. */
export type Latencies = Readonly<Record<'link' | 'sync' | 'read', Range>>;

/** The options of a run that a scenario may set. spec/run-options.ts describes them. */
interface Settings {
  readonly timeLimitMs?: number;
  readonly rate?: number;
  readonly concurrency?: ClientCount;
  readonly readers?: ClientCount;
  readonly opTimeoutMs?: Range;
  readonly recoveryTimeoutMs?: number;
  readonly finalRestart?: 'all' | 'none';
  readonly latencyUs?: Partial<Latencies>;
  readonly sweep?: Selection;
}

/** The faults and load of one run. The user's own settings override the load. */
export interface Plan extends Settings {
  readonly nemeses: readonly NemesisSpec[];
  /** What yields the run's episodes. */
  readonly source: SourceName;
  /** The number of episodes after which the run ends, unless the user has set a time limit. */
  readonly episodes?: number;
  /** Unless the user has set the time limit, the run goes on until each fault has had its turn. */
  readonly allowsOvertime?: true;
  /** Between 2 and this many operations start at once on the same key. */
  readonly burst?: number;
  /** How long the recovered cluster is idle before the final reads. */
  readonly quietTimeMs?: number;
  /** Replaces the system's number of nodes. */
  readonly nodeCount?: number;
  /** The name of the workload. By default, the seed may draw one. */
  readonly workloadName?: string | undefined;
  /** The options of the transaction workloads. */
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

export const needsReplicas = need('a replicated system with at least 3 nodes', hasSpareReplica);
export const needsSimulator = need('--backend sim', (context) => capabilitiesOf(context).seesEvents);
export const needsStatus = need("the system's `status`", hasStatus);

/** Returns what a scenario lacks, such as `the nemesis kill`, or undefined if it applies. */
export function unmetNeedOf({ needs = [] }: Scenario, context: ScenarioContext): string | undefined {
  return needs.find(({ holds }) => !holds(context))?.subject;
}
