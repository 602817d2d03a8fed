import type { Random } from '../base/random.ts';
import type { NodeLimits } from '../raft/member.ts';
import type { GivenNodeOptions } from './options.ts';
import type { ApplicationKind } from './program/settings.ts';

/** A run's load and faults, which constrain the random choice of its other options. */
interface DrawnRun {
  readonly bug: string | null;
  readonly nemeses: readonly string[];
  /** Whether the clients of the workload open sessions. */
  readonly opensSessions: boolean;
  readonly messages: number;
  /** The average number of in-flight (sent but unacknowledged) log entries. */
  readonly underWay: number;
}

/** Chooses random node timeouts, keeping any that the user specified. */
export function drawTiming(random: Random, given: GivenNodeOptions) {
  const heartbeatIntervalMs = given.heartbeatIntervalMs ?? random.fork('heartbeat').pick([20, 40, 75, 100]);
  const shortestElectionMs = heartbeatIntervalMs * random.fork('election').integer(3, 6);
  const electionTimeoutMs = given.electionTimeoutMs ?? ([shortestElectionMs, 2 * shortestElectionMs] as const);
  return { heartbeatIntervalMs, electionTimeoutMs };
}

export function drawNodeOptions(random: Random, run: DrawnRun): GivenNodeOptions {
  const { nemeses, messages, bug } = run;
  // Runs with a planted bug use the `memory` application, because the others may not include the buggy code.
  const application = bug === null ? drawApplication(random.fork('application'), nemeses) : 'memory';
  const paddingBytes = drawPaddingBytes(random.fork('padding'), messages, nemeses);
  return {
    ...drawLeases(random.fork('leases'), nemeses),
    snapshotEvery: drawSnapshotEvery(random.fork('snapshots'), messages, waitsForSnapshots(nemeses)),
    limits: drawLimits(random.fork('limits'), run, application),
    application,
    paddingBytes,
  };
}

/**
 * Chooses a random application for the nodes to run. Favors `disk`, which keeps its own data on disk, if the run has disk faults or
 * snapshot-triggered faults. Those faults test less in the other applications, which do not notice a faulty disk and take identical snapshots on all
 * nodes.
 */
function drawApplication(random: Random, nemeses: readonly string[]): ApplicationKind {
  const concerns = waitsForSnapshots(nemeses) || nemeses.some((nemesis) => nemesis.startsWith('disk'));
  return concerns && random.integer(1, 2) === 1 ? 'disk' : random.pick(drawnApplications);
}

/** Whether any fault is triggered by a node taking or receiving a snapshot. */
function waitsForSnapshots(nemeses: readonly string[]): boolean {
  return nemeses.some((nemesis) => /:every=(snapshot|catch-up)/.test(nemesis));
}

const drawnApplications: readonly ApplicationKind[] = ['memory', 'memory', 'memory', 'disk', 'deliveries'];

/**
 * Chooses a random limit for message padding, in bytes. Two thirds of runs use no padding. The rest use up to 3 KB, or up to 1 MB if there are few
 * enough messages to keep the run fast. Power cuts between disk calls always get padding, because only a write of several sectors can be torn.
 */
function drawPaddingBytes(random: Random, messages: number, nemeses: readonly string[]): number {
  const longest = [3000, ...(messages <= 1000 ? [30_000] : []), ...(messages <= 100 ? [1_000_000] : [])];
  const tearsWrites = nemeses.some((nemesis) => nemesis.includes(':call='));
  return random.integer(1, 3) > 1 && !tearsWrites ? 0 : random.pick(longest);
}

/**
 * Randomly decides whether leaders serve reads under a lease, without contacting other nodes. Leases require clocks that run at nearly the same rate,
 * so they are disabled if a nemesis changes the clocks.
 */
function drawLeases(random: Random, nemeses: readonly string[]): GivenNodeOptions {
  const isDrifting = nemeses.some((nemesis) => nemesis.startsWith('clock'));
  return !isDrifting && random.integer(1, 2) === 1 ? { leaseClockDrift: 0.1 } : {};
}

/**
 * Chooses a random snapshot interval, in log entries, or null for no snapshots. The interval is long enough that a node takes at most a few hundred
 * snapshots per run. Each snapshot contains every message so far, so taking more would dominate CPU time.
 *
 * `isNeeded` means that some fault is triggered by snapshots. In that case, the result is one of the two shortest allowed intervals.
 */
function drawSnapshotEvery(random: Random, messages: number, isNeeded: boolean): number | null {
  if (random.integer(1, 4) === 1 && !isNeeded) return null;
  const mostSnapshots = 400;
  const possible = [4, 10, 100, 1000].filter((every) => every === 1000 || messages / every <= mostSnapshots);
  return random.pick(isNeeded ? possible.slice(0, 2) : possible);
}

/**
 * Chooses random overrides for a node's limits. Half of the runs keep the defaults. The rest use small log files, small snapshot chunks, and few
 * entries per message.
 *
 * The chosen limits leave room for more than three times the in-flight log entries. Runs with snapshot-triggered faults or with sessions always get
 * small limits, because with the defaults most snapshots fit in a single chunk and no session expires.
 */
function drawLimits(
  random: Random,
  { nemeses, opensSessions, underWay }: DrawnRun,
  application: ApplicationKind,
): Partial<NodeLimits> {
  if (random.integer(1, 2) === 1 && !waitsForSnapshots(nemeses) && !opensSessions) return {};
  const messages = [
    { maxEntriesPerMessage: 1, maxInflightMessages: 1 },
    { maxEntriesPerMessage: 1, maxInflightMessages: 16 },
    { maxEntriesPerMessage: 3, maxInflightMessages: 2 },
    { maxEntriesPerMessage: 4, maxInflightMessages: 4, maxBytesPerMessage: 500 },
    { maxEntriesPerMessage: 40, maxInflightMessages: 1 },
    { maxEntriesPerMessage: 200, maxInflightMessages: 4 },
  ].filter((limits) => limits.maxEntriesPerMessage * limits.maxInflightMessages > 3 * underWay);
  return {
    segmentBytes: random.pick([2000, 10_000, 50_000]),
    chunkBytes: random.pick([500, 5000]),
    maxUncommittedBytes: random.pick([1000, 10_000, 1_000_000]),
    // With the `disk` application, each node opens its own session, so the session limit must be high.
    maxSessions: application === 'disk' ? 1000 : random.fork('sessions').pick([1, 2, 4, 1000]),
    // If none of the reduced per-message limits can carry this run's load, keep the defaults.
    ...(messages.length === 0 ? {} : random.pick(messages)),
  };
}
