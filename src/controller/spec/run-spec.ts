import * as v from 'valibot';
import { plural } from '../../base/format.ts';
import { nodeNames } from '../../base/node-names.ts';
import { type OptionDefinition, rangeSchema, type WithDefaults } from '../../base/options.ts';
import type { PowerCutFiles } from '../../base/ports/conditions.ts';
import { features } from '../../cluster/features.ts';
import type { RunFacts } from '../../nemesis/schedule.ts';
import type { NemesisSpec } from '../../nemesis/spec.ts';
import { type SystemKind, systemKinds } from '../../system/kind.ts';
import type { ElectionTiming, SystemOptions } from '../../system/tuning.ts';
import type { WorkloadOptions } from '../../workload/workload.ts';
import type { UnavailableFaults } from '../scenarios/unavailable-faults.ts';
import { type Script, scriptSchema } from '../script.ts';
import { derivedOptions, type Latencies, maxClients, maxNodes, plainOptions } from './run-options.ts';

/**
 * Everything that determines a run, as plain data: its options with all defaults resolved. It is
 * stored in `test.json`.
 */
export interface RunSpec extends WithDefaults<typeof plainOptions> {
  readonly backend: 'docker' | 'sim';
  readonly system: SystemSpec;
  /** The names of the nodes that serve clients. `machinesOf` also includes their dependencies. */
  readonly nodes: readonly string[];
  readonly workload: WorkloadSpec;
  readonly nemeses: readonly NemesisSpec[];
  /** The name of the scenario that chose the faults and load. Absent if the user chose them. */
  readonly scenario?: string;
  /** The scenario's faults that the machine could not inject. They are not among `nemeses`. */
  readonly unavailableFaults?: readonly UnavailableFaults[];
  /** Set if nobody chose `timeLimitMs`, so that the load goes on until its hard cases are done. */
  readonly finishesCases?: true;
  /**
   * If this is set, a final restart begins with a power cut of these files instead of a kill. It
   * stays when shrinking removes the run's other power cuts.
   */
  readonly finalPowerCut?: PowerCutFiles;
  readonly concurrency: number;
  readonly readers: number;
  /** The operation timeouts. Every other client of a node has the longer one. */
  readonly opTimeoutMs: readonly [short: number, long: number];
  readonly recoveryTimeoutMs: number;
  readonly seed: number;
  /** The planted bug that is enabled, or null. */
  readonly bug: string | null;
  /** Null if the run is not simulated. */
  readonly latencyUs: Latencies | null;
  /**
   * Whether an observer checks the nodes for protocol violations after each step. Supported only in
   * simulations.
   */
  readonly watched: boolean;
  /**
   * A fixed list of faults and operations, usually produced by shrinking. Null if the nemeses and
   * clients choose at random.
   */
  readonly script: Script | null;
}

/**
 * The facts about the system under test that are needed to check a stored run without loading the
 * system's module.
 */
export interface SystemSpec {
  readonly name: string;
  /** The path of the module, as the user gave it. Null if the system is known by its name. */
  readonly module: string | null;
  /** The system's options, with their defaults. */
  readonly options: SystemOptions;
  /** The names of the options that differ from their defaults, or that the planted bug presets. */
  readonly overridden: readonly string[];
  /**
   * The consistency model that the system guarantees for the workload. Null if the workload has no
   * models.
   */
  readonly guarantee: string | null;
  /** The workload's optional guarantees that the system claims. Absent if it claims none. */
  readonly optionalGuarantees?: readonly string[];
  /**
   * The maximum time for a healthy majority to resume serving clients after a fault. Null if the
   * system states none.
   */
  readonly failoverMs: number | null;
  /**
   * How long the replicas may make no progress towards convergence. Absent if the system states no
   * limit.
   */
  readonly convergenceMs?: number;
  /** Set if the system has final checks, so that a run that ends before them is not valid. */
  readonly hasFinalChecks?: true;
  /** The nemeses that the `survives` of a module leaves out. Absent if there are none. */
  readonly unlistedNemeses?: readonly string[];
  readonly kind: SystemKind;
  readonly expectedErrors: readonly Pick<RegExp, 'source' | 'flags'>[];
  readonly optionalDependencies: readonly string[];
  /** How long requests may fail after an optional dependency goes down or comes back. */
  readonly fallbackMs: number;
  /** Whether `raftLibrary` compares the replicas by the bytes of their snapshots. */
  readonly comparesBytes?: true;
  readonly timing: ElectionTiming | null;
  /** The names of the programs that the nodes depend on. */
  readonly dependencies: readonly string[];
  /**
   * The kind of server that simulates each dependency, such as `{ db: 'installed' }`. Absent if
   * none has a choice.
   */
  readonly servers?: Readonly<Record<string, string>>;
}

export interface WorkloadSpec {
  readonly name: string;
  /** The path of the module, as the user gave it. Null if the workload is known by its name. */
  readonly module: string | null;
  /** The workload options that the user set explicitly. */
  readonly options: WorkloadOptions;
}

/** All nodes in a run: those that serve clients, and their dependencies. */
export function machinesOf({ nodes, system }: Pick<RunSpec, 'nodes' | 'system'>): readonly string[] {
  return [...nodes, ...system.dependencies];
}

export function runFactsOf({ timeLimitMs, nodes, system }: RunSpec): RunFacts {
  return { timeLimitMs, hasSpareReplica: system.kind === 'replicated' && nodes.length > 2 };
}

/** The limit on a load that is extended for hard cases, so that a run fits into five minutes. */
const maxExtendedLoadMs = 240_000;

/** Returns the longest time for which clients and nemeses may run. */
export function maxLoadMs({ timeLimitMs, finishesCases, script }: RunSpec): number {
  return finishesCases && script === null ? Math.max(timeLimitMs, maxExtendedLoadMs) : timeLimitMs;
}

/** Says how long the load lasts, and how much longer its hard cases may take. */
export function describeDuration(spec: RunSpec): string {
  const extension = maxLoadMs(spec) > spec.timeLimitMs ? ` (up to ${maxLoadMs(spec) / 1000} s for hard cases)` : '';
  return `${spec.timeLimitMs / 1000} s${extension}`;
}

/** Describes the cluster, as in `5 nodes in Docker`. */
export function describeNodes({ nodes, backend, kubernetes }: RunSpec): string {
  if (backend === 'sim') {
    return plural(nodes.length, 'simulated node');
  }
  return `${plural(nodes.length, 'node')} ${kubernetes === undefined ? 'in Docker' : 'on Kubernetes'}`;
}

const positive = v.pipe(v.number(), v.finite(), v.gtValue(0));
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const strings = v.record(v.string(), v.string());
/**
 * The names of nodes and bugs are restricted to safe characters, because they are used in file
 * paths.
 */
const safeName = v.pipe(v.string(), v.regex(/^\w[\w.-]*$/));

const pattern = v.pipe(
  v.object({ source: v.string(), flags: v.string() }),
  v.check(({ source, flags }) => {
    try {
      return Boolean(new RegExp(source, flags));
    } catch {
      return false;
    }
  }),
);

/** The schemas of the plain options. Those that have a default are always stored. */
const plainEntries = Object.entries<OptionDefinition>(plainOptions).map(([key, option]) => [
  key,
  option.default === undefined ? v.exactOptional(option.type.value) : option.type.value,
]);

/** Validates a stored spec, which may be corrupt or untrusted. */
export const runSpecSchema: v.GenericSchema<unknown, RunSpec> = v.pipe(
  v.object({
    ...(Object.fromEntries(plainEntries) as { [Key in 'timeLimitMs' | 'rate']: v.GenericSchema<number> }),
    backend: v.picklist(['docker', 'sim']),
    system: v.object({
      name: v.string(),
      module: v.nullable(v.string()),
      options: strings,
      overridden: v.array(v.string()),
      guarantee: v.nullable(v.string()),
      optionalGuarantees: v.exactOptional(v.array(v.string())),
      failoverMs: v.nullable(positive),
      convergenceMs: v.exactOptional(positive),
      hasFinalChecks: v.exactOptional(v.literal(true)),
      unlistedNemeses: v.exactOptional(v.array(v.string())),
      kind: v.picklist(systemKinds),
      expectedErrors: v.array(pattern),
      optionalDependencies: v.array(safeName),
      fallbackMs: positive,
      comparesBytes: v.exactOptional(v.literal(true)),
      timing: v.nullable(v.object({ electionTimeoutMs: rangeSchema(1), heartbeatIntervalMs: positive })),
      dependencies: v.array(safeName),
      servers: v.exactOptional(v.record(safeName, safeName)),
    }),
    nodes: v.pipe(v.array(safeName), v.minLength(1), v.maxLength(maxNodes)),
    workload: v.object({ name: v.string(), module: v.nullable(v.string()), options: v.record(v.string(), count) }),
    nemeses: v.array(v.object({ name: v.string(), options: strings })),
    scenario: v.exactOptional(v.string()),
    unavailableFaults: v.exactOptional(
      v.array(v.object({ feature: v.picklist(features), reason: v.string(), faults: v.array(v.string()) })),
    ),
    finishesCases: v.exactOptional(v.literal(true)),
    finalPowerCut: v.exactOptional(v.picklist(['data', 'all'])),
    concurrency: v.pipe(count, v.minValue(1), v.maxValue(maxClients)),
    readers: count,
    opTimeoutMs: derivedOptions.opTimeoutMs.type.value,
    recoveryTimeoutMs: derivedOptions.recoveryTimeoutMs.type.value,
    seed: derivedOptions.seed.type.value,
    bug: v.nullable(safeName),
    latencyUs: v.nullable(v.object({ link: rangeSchema(1), sync: rangeSchema(1), read: rangeSchema(1) })),
    watched: v.boolean(),
    script: v.nullable(scriptSchema),
  }),
  // Only a simulation has latencies or a script, and its nodes have the default names.
  v.forward(
    v.check(({ backend, nodes }) => backend === 'docker' || nodes.join() === nodeNames(nodes.length).join()),
    ['nodes'],
  ),
  v.forward(
    v.check(({ backend, latencyUs }) => (backend === 'sim') === (latencyUs !== null)),
    ['latencyUs'],
  ),
  v.forward(
    v.check(({ backend, script }) => backend === 'sim' || script === null),
    ['script'],
  ),
);
