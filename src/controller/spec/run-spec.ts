import * as v from 'valibot';
import { plural } from '../../base/format.ts';
import { nodeNames } from '../../base/node-names.ts';
import { type OptionDefinition, rangeSchema, type WithDefaults } from '../../base/options.ts';
import { electionsPerFailover } from '../../checker/health/liveness.ts';
import { defaultMaxOutageMs } from '../../checker/health/progress.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { features } from '../../cluster/features.ts';
import { type Episode, episodeSchema } from '../../history/episode.ts';
import { episodesOf } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { sourceNames } from '../../nemesis/sources/source.ts';
import { systemKinds } from '../../system/kind.ts';
import { endingSchema, plannedOperationSchema } from '../shrunk-run.ts';
import { derivedOptions, maxClients, maxNodes, plainOptions } from './run-options.ts';

/**
 * Everything that determines a run, as plain data: its options with all defaults resolved. It is
 * stored in `test.json`.
 */
export interface RunSpec extends WithDefaults<typeof plainOptions>, Readonly<v.InferOutput<typeof resolvedSchema>> {}

/**
 * The facts about the system under test that are needed to check a stored run without loading the
 * system's module.
 */
export type SystemSpec = Readonly<v.InferOutput<typeof systemSpecSchema>>;

/** All nodes in a run: those that serve clients, and their dependencies. */
export function machinesOf({ nodes, system }: Pick<RunSpec, 'nodes' | 'system'>): readonly string[] {
  return [...nodes, ...system.dependencies];
}

/** The limit on a load with overtime, so that a run fits into five minutes. */
const maxOvertimeLoadMs = 240_000;
const typicalEpisodeMs = { stepwise: 10_000, other: 2000 };

/** Returns the longest time for which clients and faults may run. */
export function maxLoadMs({ timeLimitMs, allowsOvertime }: RunSpec): number {
  return allowsOvertime ? Math.max(timeLimitMs, maxOvertimeLoadMs) : timeLimitMs;
}

/** Estimates how long the load lasts. With a number of episodes, the time limit is only a bound. */
export function expectedLoadMs({ timeLimitMs, episodes, source, sweep }: RunSpec): number {
  const episodeMs =
    typicalEpisodeMs[hasStepwiseEpisodes({ source }) && sweep?.point?.nth !== 'each' ? 'stepwise' : 'other'];
  return episodes === undefined ? timeLimitMs : Math.min(timeLimitMs, episodes * episodeMs);
}

/**
 * Whether the run's episodes name roles, and say when clients should write. Such a run uses its
 * full rate only now and then, and may not get to each of its nemeses.
 */
export function hasStepwiseEpisodes({ source }: Pick<RunSpec, 'source'>): boolean {
  return source === 'random' || source === 'sweep';
}

/** Whether a sweep is told its point, and so neither searches for points nor remembers any. */
export function strikesOnePoint({ sweep }: RunSpec): boolean {
  return sweep?.point !== undefined;
}

/** Whether a read must see every write that was acknowledged before it. */
export function hasLinearizableReads({ system }: RunSpec): boolean {
  return system.guarantee === 'linearizable' || system.guarantee === 'strong-serializable';
}

/** A shrunk run only serves to show one failure, so it owes no coverage. */
export function isShrunk({ ending }: RunSpec): boolean {
  return ending !== undefined;
}

/** Returns a spec that plays the episodes of its history again. */
export function withPlayedEpisodes(spec: RunSpec, history: readonly Operation[]): RunSpec {
  return { ...spec, plannedEpisodes: episodesOf(history).map(({ episode }) => episode) };
}

/** Says how long the load lasts. */
export function describeDuration(spec: RunSpec): string {
  if (spec.episodes !== undefined) {
    return plural(spec.episodes, 'episode');
  }
  return `${spec.timeLimitMs / 1000} s${spec.allowsOvertime ? ` to ${maxLoadMs(spec) / 1000} s` : ''}`;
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

const listOf = <Item extends v.GenericSchema>(item: Item) => v.pipe(v.array(item), v.readonly());

const nemesisSpecs = listOf(v.object({ name: v.string(), options: strings }));

const systemSpecSchema = v.object({
  name: v.string(),
  /** The path of the module, as the user gave it. Null if the system is known by its name. */
  module: v.nullable(v.string()),
  /** The system's options, with their defaults. */
  options: strings,
  /** The names of the options that differ from their defaults, or that the planted bug presets. */
  overridden: listOf(v.string()),
  /**
   * The consistency model that the system guarantees for the workload. Null if the workload has no
   * models.
   */
  guarantee: v.nullable(v.string()),
  /**
   * Further properties that the workload checks only if a system claims them, such as
   * `global-versions`. Absent if the system claims none.
   */
  optionalGuarantees: v.exactOptional(listOf(v.string())),
  /**
   * The maximum time for a healthy majority to resume serving clients after a fault. Null if the
   * system states none.
   */
  failoverMs: v.nullable(positive),
  /**
   * How long the replicas may make no progress towards convergence. Absent if the system states no
   * limit.
   */
  convergenceMs: v.exactOptional(positive),
  /** Whether the system's module has `ready.node`, which a node may need before it can serve. */
  hasStartStep: v.exactOptional(v.literal(true)),
  /**
   * Set if the system defines invariants of its final state (`finalChecks`). A run that ends before
   * they are checked cannot be valid.
   */
  hasFinalChecks: v.exactOptional(v.literal(true)),
  /**
   * The nemeses that a user-defined system does not claim to survive, because they are missing from
   * its `survives` list. Absent if there are none.
   */
  unlistedNemeses: v.exactOptional(listOf(v.string())),
  kind: v.picklist(systemKinds),
  /** Patterns for the errors that the system may return even without a fault. */
  expectedErrors: listOf(pattern),
  optionalDependencies: listOf(safeName),
  /** How long requests may fail after an optional dependency goes down or comes back. */
  fallbackMs: positive,
  /**
   * Set if the system is built on this project's Raft library, and its replicas are compared by the
   * raw bytes of their snapshots because it defines no digest function.
   */
  comparesBytes: v.exactOptional(v.literal(true)),
  timing: v.nullable(v.object({ electionTimeoutMs: rangeSchema(1), heartbeatIntervalMs: positive })),
  /** The names of the programs that the nodes depend on. */
  dependencies: listOf(safeName),
  /**
   * For each dependency that can be simulated in several ways, the way that this run uses. For
   * example, `{ db: 'installed' }` means a locally installed PostgreSQL server.
   */
  servers: v.exactOptional(v.record(safeName, safeName)),
});

/** The fields of a `RunSpec` that are not mere copies of options. */
const resolvedSchema = v.object({
  backend: v.picklist(['docker', 'sim']),
  system: v.pipe(systemSpecSchema, v.readonly()),
  /** The names of the nodes that serve clients. `machinesOf` also includes their dependencies. */
  nodes: v.pipe(v.array(safeName), v.minLength(1), v.maxLength(maxNodes), v.readonly()),
  workload: v.object({
    name: v.string(),
    /** The path of the module, as the user gave it. Null if the workload is known by its name. */
    module: v.nullable(v.string()),
    /** The workload options that the user set explicitly. */
    options: v.record(v.string(), count),
  }),
  /** The nemeses that the scenario has chosen. */
  nemeses: nemesisSpecs,
  scenario: v.string(),
  /** The source of the episodes, unless there are `plannedEpisodes`. */
  source: v.picklist(sourceNames),
  /** If set, the run ends after this many episodes, and its time limit is only a bound. */
  episodes: v.exactOptional(count),
  /**
   * What the user has specified: the keys of options, the names among `--option` and `--latency`,
   * and the nemeses. With the scenario and the seed, these reproduce the run.
   */
  given: v.object({
    options: listOf(v.string()),
    systemOptions: listOf(v.string()),
    latencies: listOf(v.string()),
    nemeses: nemesisSpecs,
  }),
  /** The scenario's faults that the host could not inject. They are not among `nemeses`. */
  unavailableFaults: v.exactOptional(
    listOf(v.object({ feature: v.picklist(features), reason: v.string(), faults: listOf(v.string()) })),
  ),
  /** Set if the load may go on beyond `timeLimitMs`, until each fault has had its turn. */
  allowsOvertime: v.exactOptional(v.literal(true)),
  /** Set if the closing phase has only the least load, unless an operation fails in it. */
  hasShortClosing: v.exactOptional(v.literal(true)),
  /**
   * If set, the restart of all nodes at the end of the run begins with a power cut instead of a
   * kill. The value says which files lose their unsynced writes: the nodes' data, or all files. It
   * is stored apart from `nemeses`, so that it remains when shrinking removes their power cuts.
   */
  finalPowerCut: v.exactOptional(v.picklist(['data', 'all'])),
  concurrency: v.pipe(count, v.minValue(1), v.maxValue(maxClients)),
  /** The number of read-only clients, in addition to the `concurrency` ordinary clients. */
  readers: count,
  /** If set, between 2 and this many operations start at once on the same key. */
  burst: v.exactOptional(v.pipe(count, v.minValue(2), v.maxValue(maxClients))),
  /** How long the recovered cluster is idle before the final reads. */
  quietTimeMs: v.exactOptional(v.pipe(v.number(), v.finite(), v.minValue(0))),
  /** The short and the long operation timeout. Half of each node's clients use the longer one. */
  opTimeoutMs: derivedOptions.opTimeoutMs.type.value,
  recoveryTimeoutMs: derivedOptions.recoveryTimeoutMs.type.value,
  seed: derivedOptions.seed.type.value,
  /** The planted bug that is enabled, or null. */
  bug: v.nullable(safeName),
  /** Null if the run is not simulated. */
  latencyUs: v.nullable(v.object({ link: rangeSchema(1), sync: rangeSchema(1), read: rangeSchema(1) })),
  /**
   * Whether an observer checks the nodes for protocol violations after each step. Supported only in
   * simulations.
   */
  watched: v.boolean(),
  /** The operations that clients send instead of random ones. Only a shrunk run may have them. */
  plannedOperations: v.exactOptional(listOf(plannedOperationSchema)),
  /** The episodes to play instead of those of the source, in a replay or a shrunk run. */
  plannedEpisodes: v.exactOptional(listOf<v.GenericSchema<unknown, Episode>>(episodeSchema)),
  /** Which final phases a shrunk run has. Absent in any other run, which has them all. */
  ending: v.exactOptional(endingSchema),
});

/**
 * The schemas of the options that are copied into the spec unchanged. Those that have a default are
 * always stored.
 */
const plainEntries = Object.entries<OptionDefinition>(plainOptions).map(([key, option]) => [
  key,
  option.default === undefined ? v.exactOptional(option.type.value) : option.type.value,
]);

/** Validates a stored spec, which may be corrupt or untrusted. */
export const runSpecSchema: v.GenericSchema<unknown, RunSpec> = v.pipe(
  v.object({
    ...(Object.fromEntries(plainEntries) as { [Key in 'timeLimitMs' | 'rate']: v.GenericSchema<number> }),
    ...resolvedSchema.entries,
  }),
  // Only a simulation has latencies or is shrunk, and its nodes have the default names.
  v.forward(
    v.check((spec) => capabilitiesOf(spec).runsProcesses || spec.nodes.join() === nodeNames(spec.nodes.length).join()),
    ['nodes'],
  ),
  v.forward(
    v.check((spec) => capabilitiesOf(spec).controlsHardware === (spec.latencyUs !== null)),
    ['latencyUs'],
  ),
  v.forward(
    v.check((spec) => spec.ending !== undefined || spec.plannedOperations === undefined),
    ['plannedOperations'],
  ),
  v.forward(
    v.check((spec) => capabilitiesOf(spec).isDeterministic || spec.ending === undefined),
    ['ending'],
  ),
);

/** How long a healthy majority may go without making progress. Null if the system has no limit. */
export function failoverMsOf({ system: { failoverMs, timing } }: RunSpec): number | null {
  if (timing === null) {
    return failoverMs;
  }
  const [, maxElectionTimeoutMs] = timing.electionTimeoutMs;
  return failoverMs ?? Math.max(defaultMaxOutageMs, electionsPerFailover * maxElectionTimeoutMs);
}
