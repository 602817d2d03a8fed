import type { ValuesOf } from '../../base/options.ts';
import { defaultEvery } from '../../nemesis/schedule.ts';
import { hasSchedule, type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import { dependenciesOf, type SystemDefinition } from '../../system/definition.ts';
import { append, rwRegister } from '../../workload/catalog/transactions.ts';
import type { WorkloadOptions } from '../../workload/workload.ts';
import {
  dependencyFaults,
  isAllowedInProfile,
  type SystemConfig,
  singleRunFaults,
  withNemesisOptions,
} from './default-faults.ts';
import type { derivedOptions, plainOptions } from './run-options.ts';

/** The run options that a profile (a preset of faults and load) sets. */
type ProfileSettings = ValuesOf<
  typeof plainOptions & Pick<typeof derivedOptions, 'concurrency' | 'readers' | 'opTimeoutMs'>
>;

/**
 * The defaults for one run in Docker. No single run can expose every kind of bug, so consecutive
 * seeds get different profiles.
 */
interface RunProfile {
  readonly name: string;
  readonly summary: string;
  readonly settings: ProfileSettings & { readonly timeLimitMs: number };
  /** The options of the transaction workloads. */
  readonly transactions?: WorkloadOptions;
  /**
   * Returns the nemeses for a run of `seconds`. A system gets only the kinds that it claims to
   * survive. Absent if the profile has the default nemeses.
   */
  readonly nemeses?: (seconds: number) => readonly NemesisSpec[];
  /**
   * Returns the faults that follow those of `nemeses` if the system is replicated and survives
   * partitions.
   */
  readonly consensusPhase?: (config: SystemConfig) => ConsensusPhase | null;
}

/** Faults that aim at elections and log repair, and the time that they need. */
interface ConsensusPhase {
  readonly durationMs: number;
  readonly nemeses: readonly NemesisSpec[];
}

/** Databases commonly take up to 10 seconds to detect a dead leader and elect a new one. */
export const defaultFailoverMs = 15_000;

const standardProfile: RunProfile = {
  name: 'standard',
  summary: 'the default faults, overlapping',
  settings: { timeLimitMs: 30_000 },
};

const profiles: readonly RunProfile[] = [
  standardProfile,
  {
    // Races between transactions need many of them. Some occur only among rows that were just
    // inserted, so keys are replaced quickly.
    name: 'full-speed',
    summary: 'many busy clients and short-lived keys, without faults',
    settings: {
      timeLimitMs: 60_000,
      rate: 2000,
      concurrency: { count: 20 },
      readers: { count: 0 },
      opTimeoutMs: [10_000, 10_000],
    },
    transactions: { keys: 6, writes: 4 },
    nemeses: () => [],
  },
  {
    // A client must still be waiting when its node resumes, or nobody sees what the node does with
    // an expired lease. But clients with a long timeout may all end up waiting for a paused leader.
    // So the other half time out early: they write to its successor, and then to the old leader
    // again.
    name: 'pauses',
    summary:
      'the leader, or else any node, pauses for longer than a lease, and half of the clients wait for it; then replicas get diverged logs',
    settings: { timeLimitMs: 60_000, concurrency: { count: 24 }, opTimeoutMs: [2000, 15_000] },
    nemeses: (seconds) => [nemesisSpec('pause', { target: 'leader', ...repeatSchedule(seconds, 8, 6) })],
    // These partitions need the same clients: many, so that a deposed leader collects entries, and
    // patient, so that they see what it makes of them. If the leader is unknown, each node is cut
    // off in turn. Otherwise there is time for four rounds, and for the last one to miss its
    // failover.
    consensusPhase: ({ system: { status, failoverMs = defaultFailoverMs }, nodeCount }) =>
      status === undefined
        ? {
            durationMs: nodeCount * 10_000,
            nemeses: [nemesisSpec('partition', { shape: 'isolate-one', every: 7.5, for: 6 })],
          }
        : {
            durationMs: 45_000 + failoverMs,
            nemeses: [nemesisSpec('partition', { shape: 'diverge', every: 5, for: 4 })],
          },
  },
  {
    // Kill early, when a new cluster may not have persisted any state. Read late, because some
    // systems lose data in a cleanup 30 s after an election.
    name: 'crashes',
    summary: 'kills all nodes at once, starting early in the run; the cluster idles before the final reads',
    settings: { timeLimitMs: 40_000, rate: 300, quietTimeMs: 35_000 },
    nemeses: (seconds) => [
      ...[3, 20, 36].map((at) => nemesisSpec('kill', { target: 'all', ...oneShotSchedule(seconds / 40, at, 1) })),
      nemesisSpec('power', { target: 'all', ...oneShotSchedule(seconds / 40, 28, 1) }),
    ],
  },
  {
    // Six partitions cover every partition shape. Each key gets many writes, so that it stays in
    // use from before a partition until after it.
    name: 'partitions',
    summary: 'partitions of every shape, and long-lived keys; then each new leader is cut off at once',
    settings: { timeLimitMs: 60_000, rate: 200 },
    transactions: { keys: 3, writes: 200 },
    nemeses: (seconds) => [nemesisSpec('partition', repeatSchedule(seconds, 9, 6))],
    consensusPhase: ({ system: { status, administration, survives = ['transfer'] } }) => {
      const canTransfer = administration?.transferLeadership !== undefined && survives.includes('transfer');
      const elections = nemesisSpec('partition', { shape: 'isolate-leader', every: 'election', for: 3 });
      const transfers = canTransfer ? [nemesisSpec('transfer', { every: 1, for: 0.5 })] : [];
      return status === undefined ? null : { durationMs: 15_000, nemeses: [elections, ...transfers] };
    },
  },
];

/**
 * The number of profiles (presets of faults and load). Consecutive seeds cycle through them, and
 * seed 1 selects the first.
 */
export const profileCount = profiles.length;

/**
 * Describes the profile of a run, such as `pauses (3 of 5): nodes pause ...`. An unknown profile
 * has only its name.
 */
export function describeProfile(name: string): string {
  const index = profiles.findIndex((profile) => profile.name === name);
  return index < 0 ? name : `${name} (${index + 1} of ${profileCount}): ${profiles[index]?.summary}`;
}

interface ProfileOptions extends ProfileSettings {
  readonly profile: string;
  readonly nemeses?: readonly NemesisSpec[];
  readonly workloadOptions?: WorkloadOptions;
}

/**
 * Returns the options of the seed's profile. If the system does not claim to survive any of that
 * profile's faults, returns those of the standard profile.
 */
export function profileOptions(
  config: SystemConfig,
  run: { readonly workload: string; readonly seed: number; readonly timeLimitMs: number | undefined },
): ProfileOptions {
  const { name, settings, transactions, nemeses, consensusPhase } =
    profiles[(run.seed + profileCount - 1) % profileCount] ?? standardProfile;

  // The first phase has those of the profile's own faults that the system claims to survive.
  const specs = nemeses?.((run.timeLimitMs ?? settings.timeLimitMs) / 1000);
  const own = specs?.filter((spec) => isAllowedInProfile(config, spec));

  // A replicated system may get a second phase. It takes the whole run if the first has no faults.
  const isReplicated = config.nodeCount > 2 && dependenciesOf(config.system).size === 0;
  const phase = isReplicated && isAllowedInProfile(config, nemesisSpec('partition')) ? consensusPhase?.(config) : null;
  const ownMs = own?.length === 0 && phase ? 0 : settings.timeLimitMs;
  const fullMs = ownMs + (phase?.durationMs ?? 0);
  const { timeLimitMs = fullMs } = run;

  // A longer run stretches both phases. A shorter one has no time for the second.
  const switchS = Math.floor((timeLimitMs * ownMs) / fullMs / 1000);
  const allowed =
    own && phase && timeLimitMs >= fullMs
      ? [
          ...own.map((spec) => withNemesisOptions(spec, { until: switchS })),
          ...phase.nemeses.map((spec) => withNemesisOptions(spec, { from: switchS })),
        ]
      : own;

  // Fall back if the profile names no nemeses, or lost all of them. One that wants none is kept.
  if (allowed === undefined || (allowed.length === 0 && specs?.length !== 0)) {
    return { ...standardProfile.settings, profile: standardProfile.name };
  }

  const hasTransactions = transactions !== undefined && [append.name, rwRegister.name].includes(run.workload);
  return {
    ...settings,
    timeLimitMs,
    ...(settings.quietTimeMs !== undefined && { quietTimeMs: Math.min(settings.quietTimeMs, timeLimitMs) }),
    ...(hasTransactions && { workloadOptions: transactions }),
    profile: name,
    nemeses: withDependencyFaults(allowed, config.system, timeLimitMs),
  };
}

/**
 * Returns the nemeses to use if neither the user nor the run's profile (a preset of faults and
 * load) specifies any.
 */
export function defaultNemeses(config: SystemConfig, backend: 'docker' | 'sim', timeLimitMs: number) {
  const specs = singleRunFaults(config, backend);
  const hasOthers = specs.some(({ name }) => briefFaultStartS[name] === undefined);
  const scheduled = specs.map((spec) => {
    const startS = briefFaultStartS[spec.name];
    const isScheduled = hasSchedule(spec) || 'times' in spec.options || 'call' in spec.options;
    if (startS === undefined || !hasOthers || isScheduled) {
      return spec;
    }
    return withNemesisOptions(spec, oneShotSchedule(timeLimitMs / standardProfile.settings.timeLimitMs, startS, 2));
  });
  return withDependencyFaults(scheduled, config.system, timeLimitMs);
}

/**
 * When the standard profile injects faults into clocks, disks and power, in seconds. Beside other
 * nemeses each gets one short fault, or the cluster would hardly ever be healthy enough to be
 * checked. They come at different times, because each hits the leader, and a dead node shows no
 * effect.
 */
const briefFaultStartS: Readonly<Partial<Record<string, number>>> = { clock: 0.2, disk: 8, power: 26 };

/**
 * Adds the faults of a system's dependencies. Lost responses and lost writes need requests that
 * reach the database, and overlapping faults let few through. So lost responses are the first
 * fault, which comes alone, unless the system states a `failoverMs`, which takes a partition to
 * test. Durable dependencies are killed right after it, except in a profile without faults.
 */
function withDependencyFaults(
  specs: readonly NemesisSpec[],
  system: SystemDefinition,
  timeLimitMs: number,
): readonly NemesisSpec[] {
  const faults = dependencyFaults(system);
  if (faults === null) {
    return specs;
  }
  const { lostResponses, delay, stubErrors, kill } = faults;
  // Times are percentages of the fault interval (`every`). The first fault ends at 75%, and the
  // other nemeses start at 100%.
  const percentOfPeriod = (percent: number): string =>
    `${Math.ceil(Number(defaultEvery(timeLimitMs)) * 10 * percent)}ms`;
  return [
    ...(system.failoverMs === undefined ? [lostResponses, ...specs] : [...specs, lostResponses]),
    delay,
    ...stubErrors,
    ...(kill === null || specs.length === 0
      ? []
      : [withNemesisOptions(kill, { at: percentOfPeriod(85), for: percentOfPeriod(10) })]),
  ];
}

/**
 * The schedule of a repeated fault, in seconds. It is shortened to fit a run that is shorter than
 * one period.
 */
function repeatSchedule(seconds: number, every: number, duration: number) {
  const scale = Math.min(1, seconds / every);
  return { every: roundToMs(every * scale), for: roundToMs(duration * scale) };
}

/**
 * The schedule of a single fault, in seconds. It is shortened by `scale` if that is less than 1.
 */
function oneShotSchedule(scale: number, at: number, duration: number) {
  return { at: roundToMs(at * Math.min(1, scale)), for: roundToMs(duration * Math.min(1, scale)) };
}

function roundToMs(seconds: number): number {
  return Math.floor(seconds * 1000) / 1000;
}
