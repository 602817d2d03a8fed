// Chooses random options for the built-in node in one run of a swarm. Small limits and frequent
// snapshots let a short, light run reach the code that otherwise needs a heavy load. Each option
// draws from its own fork of the generator, so that changing one choice does not shift the others'
// random numbers.
//
// The *application* is what a node runs on top of the Raft library: a state machine in `memory` or
// on `disk`, an asynchronous `store`, one that also runs `leader`-only jobs or takes `backups`, or
// a reader of `deliveries` without a state machine. *Padding* is random bytes that make a client's
// message larger.

import type { Random } from '../base/random.ts';
import type { SwarmRunInfo, SystemOptions } from '../system/tuning.ts';
import { raftOptions, raftSettings, stateMachineOption } from './options.ts';
import { type ApplicationKind, formatLimits, type Limits } from './program/settings.ts';

/**
 * Chooses random timeouts. The election timeout follows from the heartbeat interval, which the user
 * may have set. Runs with short faults get few heartbeats per timeout, because simulating
 * heartbeats costs CPU time.
 */
export function randomTiming(random: Random, options: SystemOptions, hasShortFaults: boolean): SystemOptions {
  const { heartbeatIntervalMs } = raftSettings(options).timing;
  const heartbeatsMs = hasShortFaults ? [25, 40] : [20, 40, 75, 100];
  const heartbeatMs = 'heartbeat' in options ? heartbeatIntervalMs : random.fork('heartbeat').pick(heartbeatsMs);
  const minElectionMs = Math.ceil(heartbeatMs * (hasShortFaults ? 2.4 : random.fork('election').integer(3, 6)));
  return { heartbeat: `${heartbeatMs}ms`, 'election-timeout': `${minElectionMs}ms..${2 * minElectionMs}ms` };
}

export function randomNodeOptions(random: Random, run: SwarmRunInfo): SystemOptions {
  const { operations, bug } = run;
  // Runs with a planted bug use the `memory` application, because the others may not include the
  // buggy code.
  const application = bug === null ? randomApplication(random.fork('application'), run) : 'memory';
  const paddingBytes = randomPaddingBytes(random.fork('padding'), operations, run);
  const snapshotEvery =
    application === 'deliveries' ? null : randomSnapshotEvery(random.fork('snapshots'), operations, run);
  const limits = formatLimits(randomLimits(random.fork('limits'), run, application, paddingBytes));

  // `snapshot-every` is always set. Every other option is set only if it differs from its default.
  const options: Record<string, string> = {
    ...randomLeases(random.fork('leases'), run),
    ...randomRequestTimeout(random.fork('request timeout'), run),
    'snapshot-every': String(snapshotEvery ?? 'never'),
  };
  if (limits !== '') {
    options['limits'] = limits;
  }
  if (application !== 'memory') {
    options['application'] = application;
  }
  if (paddingBytes > 0) {
    options['padding'] = String(paddingBytes);
  }
  if (bug === null && random.fork('settings').integer(1, 3) === 1) {
    // Each node gets different timeouts and snapshot settings whenever it starts.
    options['settings'] = 'uneven';
  }
  return options;
}

/**
 * Overrides the node's request timeout where the default would hide bugs:
 * - Short partitions and pauses end long before the default timeout. Half of these runs get a short
 *   timeout, so that some requests time out during a fault. A run whose application is slow on
 *   purpose does not, because its requests would also time out without a fault.
 * - A run with a fault at a fixed time (`at`) gets a long timeout, so that requests are still
 *   waiting when the cluster recovers.
 */
function randomRequestTimeout(random: Random, run: SwarmRunInfo): SystemOptions {
  const { traits, options } = run;
  const { timing, applyDelayMs, streamDelayMs } = raftSettings(options);
  const [minElectionMs] = timing.electionTimeoutMs;
  const isSlow = applyDelayMs > 0 || streamDelayMs > 0;
  const silences = traits.some(({ stopsBy }) => stopsBy === 'cut' || stopsBy === 'suspension');
  if (run.hasShortFaults && silences && !isSlow && random.integer(1, 2) === 1) {
    return { 'request-timeout': `${2 * minElectionMs}ms` };
  }
  return traits.some(({ isOnce }) => isOnce) ? { 'request-timeout': `${30 * minElectionMs}ms` } : {};
}

/**
 * Chooses a random application for the nodes to run. Favors `disk`, which keeps its own data on
 * disk, if the run has disk faults or snapshot-triggered faults. Those faults would find fewer bugs
 * in the other applications, which do not notice a faulty disk and take identical snapshots on all
 * nodes.
 */
function randomApplication(random: Random, run: SwarmRunInfo): ApplicationKind {
  const { traits, options } = run;
  const { application: given, applyDelayMs, streamDelayMs } = raftSettings(options);
  // Keep an application that the scenario or the user has chosen, because `randomLimits` must know
  // which application will really run.
  if (given !== raftOptions.application.default) {
    return given;
  }
  const needsStateMachine = stateMachineOption(options) !== undefined;
  // A `store` would turn one slow node into a slow cluster.
  const candidates = weightedApplications.filter((application) =>
    application === 'store' ? applyDelayMs + streamDelayMs === 0 : application !== 'deliveries' || !needsStateMachine,
  );
  const stressesDisk = run.hasShortFaults || traits.some(({ impairsDisks }) => impairsDisks);
  return stressesDisk && random.integer(1, 2) === 1 ? 'disk' : random.pick(candidates);
}

const weightedApplications: readonly ApplicationKind[] = [
  'memory',
  'memory',
  'memory',
  'leader',
  'leader',
  'backups',
  'disk',
  'disk',
  'store',
  'deliveries',
];

/** The possible padding limits. Each is used only in runs with at most `maxMessages` messages. */
const paddingLimits = [
  { bytes: 3000, maxMessages: Number.POSITIVE_INFINITY },
  { bytes: 30_000, maxMessages: 1000 },
  { bytes: 1_000_000, maxMessages: 100 },
];

/**
 * Chooses a random limit for message padding, in bytes. Two thirds of runs use no padding. The rest
 * use up to 3 KB, or up to 1 MB if there are few enough messages to keep the run fast. Runs that
 * cut the power just before a chosen disk call (the nemesis option `call`) always get padding,
 * because only a write of several sectors can be torn.
 */
function randomPaddingBytes(random: Random, messages: number, run: SwarmRunInfo): number {
  const maxSizes = paddingLimits.filter(({ maxMessages }) => messages <= maxMessages).map(({ bytes }) => bytes);
  const causesTornWrites = run.traits.some(({ hasCrashPoints }) => hasCrashPoints);
  const isPadded = random.integer(1, 3) === 1 || causesTornWrites;
  return isPadded ? random.pick(run.hasShortFaults ? [1500, 1500, 5000] : maxSizes) : 0;
}

/**
 * Randomly decides whether leaders serve reads under a lease, without contacting other nodes.
 * Leases require clocks that run at nearly the same rate, so they are disabled if a nemesis changes
 * the clocks.
 */
function randomLeases(random: Random, { traits }: SwarmRunInfo): SystemOptions {
  const isDrifting = traits.some(({ skewsClocks }) => skewsClocks);
  return !isDrifting && random.integer(1, 2) === 1 ? { 'lease-clock-drift': '0.1' } : {};
}

/**
 * Chooses a random snapshot interval, in log entries, or null for no snapshots. The interval is
 * long enough that a node takes at most a few hundred snapshots per run. Each snapshot contains
 * every message so far, so taking more would dominate CPU time.
 *
 * If snapshots trigger faults, the interval is one of the two shortest that are allowed.
 */
function randomSnapshotEvery(random: Random, messages: number, run: SwarmRunInfo): number | null {
  // A quarter of the runs have no snapshots, so that logs are repaired entry by entry. That
  // includes runs with short faults, whose faults have other triggers besides snapshots.
  if (random.integer(1, 4) === 1) {
    return null;
  }
  const maxSnapshots = 400;
  const intervals = [4, 10, 100, 1000].filter((every) => every === 1000 || messages / every <= maxSnapshots);
  return random.pick(run.hasShortFaults ? intervals.slice(0, 2) : intervals);
}

/**
 * Chooses random overrides for a node's limits. Half of the runs keep the defaults. The rest use
 * small log files, small snapshot chunks, and few entries per message.
 *
 * `inFlight` is the average number of pending client operations. The limits let a leader have more
 * than three times that many entries on their way to a follower, so that it can keep up.
 *
 * Runs with snapshot-triggered faults or with the `sessions` workload always get small limits,
 * because with the defaults most snapshots fit in a single chunk and no session expires.
 */
function randomLimits(
  random: Random,
  run: SwarmRunInfo,
  application: ApplicationKind,
  paddingBytes: number,
): Partial<Limits> {
  const { workload, inFlight } = run;
  if (random.integer(1, 2) === 1 && !run.hasShortFaults && workload !== 'sessions') {
    return {};
  }

  const messageLimits = [
    { maxEntriesPerMessage: 1, maxInflightMessages: 1 },
    { maxEntriesPerMessage: 1, maxInflightMessages: 16 },
    { maxEntriesPerMessage: 3, maxInflightMessages: 2 },
    { maxEntriesPerMessage: 4, maxInflightMessages: 4, maxBytesPerMessage: 500 },
    { maxEntriesPerMessage: 40, maxInflightMessages: 1 },
    { maxEntriesPerMessage: 200, maxInflightMessages: 4 },
  ].filter((limits) => limits.maxEntriesPerMessage * limits.maxInflightMessages > 3 * inFlight);

  // Runs with short faults have small snapshots. These sizes split one into several chunks, but not
  // hundreds.
  const smallChunkBytes = [16, 40, 150].map((bytes) => bytes + paddingBytes / 10);
  const limits = {
    segmentBytes: random.pick([2000, 10_000, 50_000]),
    catchUpBytes: random.fork('catch-up').pick([0, 10_000, 1_000_000]),
    chunkBytes: random.pick(run.hasShortFaults ? smallChunkBytes : [500, 5000]),
    maxUncommittedBytes: random.pick([1000, 10_000, 1_000_000]),
    // With the `disk` application, each node opens its own session, so the session limit must be
    // high.
    maxSessions: application === 'disk' ? 1000 : random.fork('sessions').pick([1, 2, 4, 1000]),
  };
  // If none of the reduced per-message limits can carry this run's load, keep the defaults.
  return messageLimits.length === 0 ? limits : { ...limits, ...random.pick(messageLimits) };
}
