import type { Range } from '../base/duration.ts';
import { asChaosError, UsageError } from '../base/errors.ts';
import type { Compaction } from '../raft/config.ts';
import { defaultTiming } from '../raft/driver/timers.ts';
import type { NodeLimits } from '../raft/member.ts';
import { plantedBug } from './program/bugs.ts';
import {
  type ApplicationKind,
  applications,
  limitsFromText,
  limitsToText,
  mostPaddingBytes,
  type NodeTiming,
} from './program/settings.ts';

export { applications, mostPaddingBytes };

/** The run options that apply only to this project's Raft node. */
export interface NodeOptions {
  /** The name of a planted bug. */
  readonly bug: string | null;
  /** The nodes' timeouts. Null for other systems. */
  readonly timing: NodeTiming | null;
  /** The program that the node runs on top of the Raft library, such as `memory`. Runs that test other systems use the default. */
  readonly application: ApplicationKind;
  readonly paddingBytes: number;
  /** The thresholds at which a node takes a snapshot and compacts its log. Null disables compaction. */
  readonly compaction: Compaction | null;
  /** Overrides for the node's default limits, such as the maximum message size. */
  readonly limits: Partial<NodeLimits>;
  /** Whether the nodes run the Raft library with `thread: true`. Docker only. Omitted if false. */
  readonly thread?: boolean;
}

export interface GivenNodeOptions {
  readonly bug?: string | null;
  readonly electionTimeoutMs?: NodeTiming['electionTimeoutMs'];
  readonly heartbeatIntervalMs?: number;
  readonly leaseClockDrift?: number;
  readonly application?: ApplicationKind;
  readonly paddingBytes?: number;
  /** The number of log entries between snapshots. Null disables snapshots. */
  readonly snapshotEvery?: number | null;
  readonly limits?: Partial<NodeLimits>;
  readonly thread?: boolean;
}

/** Fills in defaults for any options that were not specified. */
export function completeNodeOptions(given: GivenNodeOptions): NodeOptions {
  const { bug = null, electionTimeoutMs, heartbeatIntervalMs, leaseClockDrift, snapshotEvery, limits = {} } = given;
  const { application = 'memory', paddingBytes = 0 } = given;
  if (application === 'deliveries' && bug !== null && plantedBug(bug).of === 'snapshots') {
    throw new UsageError(
      'bad-option',
      `--bug ${bug} is in the snapshots, and with --application deliveries there are none`,
      {
        remedy: 'Leave out --application.',
      },
    );
  }
  const timing = {
    electionTimeoutMs: electionTimeoutMs ?? defaultTiming.electionTimeoutMs,
    heartbeatIntervalMs: heartbeatIntervalMs ?? defaultTiming.heartbeatIntervalMs,
    ...(leaseClockDrift === undefined ? {} : { leaseClockDrift }),
  };
  const thread = given.thread === true ? { thread: true } : {};
  return { bug, timing, application, paddingBytes, compaction: compactionOf(snapshotEvery), limits, ...thread };
}

/**
 * Returns the options for a run that tests a user-defined system from `module`. Throws a UsageError if `given` sets any option specific to this
 * project's Raft node.
 */
export function optionsOfOthers(module: string, given: GivenNodeOptions): NodeOptions {
  const ours = {
    '--election-timeout': given.electionTimeoutMs,
    '--heartbeat': given.heartbeatIntervalMs,
    '--lease-clock-drift': given.leaseClockDrift,
    '--snapshot-every': given.snapshotEvery,
    '--limits': given.limits,
    '--application': given.application,
    '--padding': given.paddingBytes,
    '--thread': given.thread,
    '--bug': given.bug ?? undefined,
  };
  const wrong = Object.entries(ours).flatMap(([name, value]) => (value === undefined ? [] : [name]));
  const defaults = { application: 'memory', paddingBytes: 0, compaction: null, limits: {} } as const;
  if (wrong.length === 0) return { bug: null, timing: null, ...defaults };
  throw new UsageError('bad-option', `${wrong.join(', ')}: only for our own node, not for ${module}`, {
    remedy: `Leave out ${wrong.join(', ')}, or --system.`,
  });
}

/**
 * Returns the log compaction settings, or null if compaction is disabled. After a snapshot, the last `snapshotEvery / 5` entries are kept, so that a
 * follower that is slightly behind can catch up without the snapshot.
 */
function compactionOf(snapshotEvery: number | null = 1000): Compaction | null {
  return snapshotEvery === null ? null : { snapshotEvery, keptEntries: Math.floor(snapshotEvery / 5) };
}

/** Converts the node options, except `--bug`, to command-line arguments. */
export function nodeOptionWords(options: NodeOptions): readonly string[] {
  const { timing, compaction, limits, application, paddingBytes, thread } = options;
  if (timing === null) return [];
  const { electionTimeoutMs, heartbeatIntervalMs, leaseClockDrift } = timing;
  return [
    `--election-timeout ${electionTimeoutMs.join('ms..')}ms`,
    `--heartbeat ${heartbeatIntervalMs}ms`,
    ...(leaseClockDrift === undefined ? [] : [`--lease-clock-drift ${leaseClockDrift}`]),
    `--snapshot-every ${compaction?.snapshotEvery ?? 'never'}`,
    ...(application === 'memory' ? [] : [`--application ${application}`]),
    ...(paddingBytes === 0 ? [] : [`--padding ${paddingBytes}`]),
    ...(thread === true ? ['--thread'] : []),
    ...(Object.keys(limits).length === 0 ? [] : [`--limits ${limitsToText(limits)}`]),
  ];
}

/** Parses the value of `--limits`. Throws a UsageError if it is invalid. */
export function limitsOption(text: string): Partial<NodeLimits> {
  try {
    const [, twice] = /\b(\w+)=.*,\1=/.exec(text) ?? [];
    if (twice !== undefined) throw new UsageError('bad-option', `${twice} is given twice`, { remedy: 'Give it once.' });
    return limitsFromText(text);
  } catch (error) {
    const { message, remedy } = asChaosError(error, '--limits');
    throw new UsageError('bad-option', `--limits ${message}`, remedy === undefined ? {} : { remedy });
  }
}

/** Whether a stored run's limits are valid. */
export function areLimits(limits: unknown): boolean {
  if (typeof limits !== 'object' || limits === null) return false;
  try {
    limitsFromText(limitsToText(limits));
    return true;
  } catch {
    return false;
  }
}

/** The timing settings of a run that must be compatible with the nodes' timeouts. */
interface RunTimes {
  readonly opTimeoutMs: number;
  readonly recoveryTimeoutMs: number;
  readonly world: { readonly linkLatencyUs: Range; readonly syncLatencyUs: Range } | null;
}

/**
 * Throws a UsageError if a run's timeouts are too short for any correct cluster to meet. Such a run would only raise false alarms or end without a
 * verdict.
 */
export function assertTimesFit({ opTimeoutMs, recoveryTimeoutMs, world }: RunTimes, timing: NodeTiming): void {
  const { electionTimeoutMs, heartbeatIntervalMs, leaseClockDrift = 0 } = timing;
  const [shortestMs, longestMs] = electionTimeoutMs;
  const election = `--election-timeout ${electionTimeoutMs.join('ms..')}ms`;
  const bad = (found: string, remedy: string) => new UsageError('bad-option', found, { remedy });
  if (heartbeatIntervalMs <= 0 || heartbeatIntervalMs > shortestMs / 2) {
    throw bad(
      `--heartbeat ${heartbeatIntervalMs}ms with ${election}: followers would lose every leader`,
      'Let several heartbeats fit into the shortest election time-out: --heartbeat 75ms --election-timeout 300ms..600ms.',
    );
  }
  if (!(leaseClockDrift >= 0 && shortestMs * (1 - leaseClockDrift) > heartbeatIntervalMs)) {
    throw bad(
      `--lease-clock-drift ${leaseClockDrift} with ${election}: leases would end before the next heartbeat renews them`,
      'Give a smaller fraction, such as 0.1.',
    );
  }
  if (longestMs - shortestMs < leastElectionSpreadMs) {
    throw bad(
      `${election}: all nodes would stand for election at the same time, and their votes would split again and again`,
      'Give a range whose longest time-out is about twice its shortest: --election-timeout 300ms..600ms.',
    );
  }
  if (opTimeoutMs < shortestMs) {
    throw bad(
      `--op-timeout ${opTimeoutMs}ms with ${election}: clients would give up sooner than the nodes themselves`,
      'Let operations wait for an election or more: --op-timeout 5.',
    );
  }
  if (recoveryTimeoutMs <= longestMs) {
    throw bad(
      `--recovery-timeout ${recoveryTimeoutMs}ms with ${election}: the cluster may still elect its leader by then`,
      `Give it several elections, such as --recovery-timeout ${Math.ceil((10 * longestMs) / 1000)}.`,
    );
  }
  if (world === null) return;
  // An election takes one round trip and two writes: the candidate persists its own vote before requesting votes, and each voter persists its vote
  // before responding.
  const roundTripMs = (2 * world.linkLatencyUs[1]) / 1000;
  const writesMs = (2 * world.syncLatencyUs[1]) / 1000;
  if (roundTripMs >= shortestMs || roundTripMs + writesMs >= longestMs) {
    throw bad(
      `an election takes up to ${roundTripMs + writesMs} ms by --link-latency and --sync-latency, too long for ${election}`,
      'Let several elections fit into the election time-out.',
    );
  }
}

/**
 * The minimum spread between the shortest and longest election timeouts, in milliseconds. This is the smallest spread that worked in the Raft paper's
 * measurements (Figure 16).
 */
const leastElectionSpreadMs = 5;
