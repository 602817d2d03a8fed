import { asChaosError, UsageError } from '../base/errors.ts';
import {
  choiceType,
  durationRangeType,
  durationType,
  integerType,
  numberType,
  type OptionType,
  parseOption,
  parsePairs,
} from '../base/options.ts';
import { defaultTiming } from '../raft/driver/timers.ts';
import type { SystemOption } from '../system/definition.ts';
import type { RunConditions, SystemOptions } from '../system/tuning.ts';
import { plantedBug, plantedBugs } from './program/bugs.ts';
import {
  applications,
  type Limits,
  limitsFromText,
  maxPaddingBytes,
  type NodeSettings,
  type NodeTiming,
  nodeTimeouts,
} from './program/settings.ts';

/** The built-in node's options, which users set with `--option`. */
export const raftOptions = {
  'election-timeout': {
    summary: 'the range of election timeouts',
    default: `${defaultTiming.electionTimeoutMs.join('ms..')}ms`,
  },
  heartbeat: { summary: "the interval of a leader's heartbeats", default: `${defaultTiming.heartbeatIntervalMs}ms` },
  'request-timeout': {
    summary: "how long a node works on a client's request; auto is 4s, or less with short election timeouts",
    default: 'auto',
  },
  'lease-clock-drift': {
    summary: 'enables lease reads, which assume that clocks drift by less than this fraction, such as 0.1',
    default: 'none',
  },
  'snapshot-every': {
    summary:
      'the number of log entries between snapshots, or never; beyond 10,000 entries (the limit fixedIntervalEntries), it grows in proportion to the log',
    default: '100',
  },
  limits: {
    summary: 'lowers internal limits to emulate heavy load, such as segmentBytes=4096,maxEntriesPerMessage=2',
    default: 'none',
  },
  application: {
    summary:
      'the Raft library API to test: an in-memory state machine, an on-disk one with sessions, an asynchronous store, deliveries(), leader-only jobs, or backups',
    default: 'memory',
    values: applications,
  },
  padding: { summary: 'the maximum number of random bytes added to a message', default: '0' },
  'apply-delay': {
    summary:
      'how long each message blocks the state machine of n1, such as 10ms, for 15 s in all; with application=store, every node awaits it, for 6 s in all',
    default: 'none',
  },
  'stream-delay': {
    summary: 'the longest pause of a snapshot, a restore, a backup or an asynchronous read on any node, such as 400ms',
    default: 'none',
  },
  settings: {
    summary:
      'equal, uneven or wrong-path; with uneven, a node gets different timeouts, compaction settings, session limit and peers each time it starts; with wrong-path, all nodes but n1 briefly run without their data when they restart',
    default: 'equal',
    values: ['equal', 'uneven', 'wrong-path'],
  },
  bug: {
    summary: 'a planted bug, as with --bug',
    default: 'none',
    values: ['none', ...plantedBugs.map(({ name }) => name)],
  },
} as const satisfies Readonly<Record<string, SystemOption>>;

export type RaftSettings = Pick<
  Required<NodeSettings>,
  | 'bug'
  | 'timing'
  | 'application'
  | 'paddingBytes'
  | 'applyDelayMs'
  | 'streamDelayMs'
  | 'isUneven'
  | 'triesWrongPath'
  | 'compaction'
  | 'limits'
>;

/**
 * A snapshot contains every message, so at a fixed interval the work would be quadratic in the
 * length of a run. Beyond this many entries the interval grows, and the work per entry is constant.
 */
const fixedIntervalEntries = 10_000;

// These parsers are built once, because a swarm parses the options many times for each run.
const snapshotEveryType = integerType(1, 1e9);
const intervalType = durationType(1);
const clockDriftType = numberType(0, 1);
const applicationType = choiceType(applications);
const settingsType = choiceType(raftOptions.settings.values);
const paddingType = integerType(0, maxPaddingBytes);

/** Parses the node's options. Throws a UsageError if one is invalid. */
export function raftSettings(options: SystemOptions): RaftSettings {
  const rawValue = (name: keyof typeof raftOptions): string => options[name] ?? raftOptions[name].default;
  const parse = <Input, Value>(name: keyof typeof raftOptions, type: OptionType<Input, Value>): Value =>
    parseOption(`--option ${name}`, type, rawValue(name));

  const hasLeases = rawValue('lease-clock-drift') !== 'none';
  const hasSnapshots = rawValue('snapshot-every') !== 'never' && rawValue('application') !== 'deliveries';
  const snapshotEvery = hasSnapshots ? parse('snapshot-every', snapshotEveryType) : null;
  return {
    bug: rawValue('bug') === 'none' ? null : rawValue('bug'),
    timing: {
      electionTimeoutMs: parse('election-timeout', durationRangeType),
      heartbeatIntervalMs: parse('heartbeat', intervalType),
      requestTimeoutMs: rawValue('request-timeout') === 'auto' ? undefined : parse('request-timeout', intervalType),
      leaseClockDrift: hasLeases ? parse('lease-clock-drift', clockDriftType) : undefined,
    },
    application: parse('application', applicationType),
    paddingBytes: parse('padding', paddingType),
    applyDelayMs: rawValue('apply-delay') === 'none' ? 0 : parse('apply-delay', intervalType),
    streamDelayMs: rawValue('stream-delay') === 'none' ? 0 : parse('stream-delay', intervalType),
    isUneven: parse('settings', settingsType) === 'uneven',
    triesWrongPath: parse('settings', settingsType) === 'wrong-path',
    // Some entries are kept, so that a follower that is slightly behind can catch up without the
    // snapshot.
    compaction: snapshotEvery === null ? null : { snapshotEvery, keptEntries: Math.floor(snapshotEvery / 5) },
    limits: { fixedIntervalEntries, ...(rawValue('limits') === 'none' ? {} : parseLimits(rawValue('limits'))) },
  };
}

/**
 * Parses `name=value,name=value`. `parsePairs` is called only because it throws if a pair is
 * malformed, or if a name has two different values.
 */
function parseLimits(text: string): Partial<Limits> {
  parsePairs('--option limits', text.split(','));
  try {
    return limitsFromText(text);
  } catch (error) {
    const { message, remedy } = asChaosError(error, 'limits');
    throw new UsageError('bad-option', `--option limits: ${message}`, { remedy });
  }
}

/**
 * The smallest spread of election timeouts that worked in the Raft paper's measurements (Figure
 * 16).
 */
const minElectionSpreadMs = 5;

/**
 * Throws a UsageError if options conflict, or if the run's timeouts are too short for any correct
 * cluster. Such a run would raise false alarms.
 */
export function validateRaftOptions(options: SystemOptions, run: RunConditions): void {
  const { timing, application, bug, streamDelayMs } = raftSettings(options);

  if (application === 'deliveries' && bug !== null && plantedBug(bug).target === 'snapshots') {
    throw badOption(
      `--bug ${bug} requires snapshots, which application=deliveries does not use`,
      'Omit --option application.',
    );
  }
  const name = stateMachineOption(options);
  if (application === 'deliveries' && name !== undefined) {
    throw badOption(`${name} requires a state machine, which application=deliveries lacks`, 'Omit one of them.');
  }
  // A read of the store may wait for one pause, and then pause itself.
  const { requestMs } = nodeTimeouts(timing);
  if (application === 'store' && requestMs <= 2 * streamDelayMs) {
    throw badOption(
      `stream-delay=${streamDelayMs}ms with request-timeout=${requestMs}ms: reads of application=store could time out without any fault`,
      'Use a request-timeout of more than twice the stream-delay.',
    );
  }
  validateTiming(timing);
  validateRunConditions(timing, run);
}

/** Returns an option that is set, and that has no effect without a state machine. */
export function stateMachineOption(options: SystemOptions): string | undefined {
  return (['apply-delay', 'stream-delay', 'snapshot-every'] as const).find(
    (name) => ![undefined, 'never', raftOptions[name].default].includes(options[name]),
  );
}

/** Checks that heartbeats, leases and election timeouts fit each other. */
function validateTiming(timing: NodeTiming): void {
  const { heartbeatIntervalMs, requestTimeoutMs, leaseClockDrift = 0 } = timing;
  const [minMs, maxMs] = timing.electionTimeoutMs;
  const election = formatElectionOption(timing);

  if (heartbeatIntervalMs > minMs / 2) {
    throw badOption(
      `heartbeat=${heartbeatIntervalMs}ms with ${election}: followers would time out between heartbeats`,
      'Use a heartbeat interval well below the minimum election timeout.',
    );
  }
  if (minMs * (1 - leaseClockDrift) <= heartbeatIntervalMs) {
    throw badOption(
      `lease-clock-drift=${leaseClockDrift} with ${election}: leases would expire before the next heartbeat renews them`,
      'Use a smaller fraction, such as 0.1.',
    );
  }
  if (requestTimeoutMs !== undefined && requestTimeoutMs < minMs) {
    throw badOption(
      `request-timeout=${requestTimeoutMs}ms with ${election}: requests could time out without any fault`,
      'Use at least the minimum election timeout.',
    );
  }
  if (maxMs - minMs < minElectionSpreadMs) {
    throw badOption(
      `${election}: all nodes would campaign at the same time, causing repeated split votes`,
      'Use a range whose maximum is about twice its minimum: 300ms..600ms.',
    );
  }
}

/** Checks that the run's timeouts and latencies leave time for an election. */
function validateRunConditions(
  timing: NodeTiming,
  { opTimeoutMs, recoveryTimeoutMs, maxLatencyUs }: RunConditions,
): void {
  const [minMs, maxMs] = timing.electionTimeoutMs;
  const election = formatElectionOption(timing);

  if (opTimeoutMs < minMs) {
    throw badOption(
      `--op-timeout ${opTimeoutMs}ms with ${election}: clients would time out before the nodes do`,
      'Allow for at least one election: --op-timeout 5.',
    );
  }
  if (recoveryTimeoutMs <= maxMs) {
    throw badOption(
      `--recovery-timeout ${recoveryTimeoutMs}ms with ${election}: the cluster may not have elected a leader by then`,
      `Allow for several elections, such as --recovery-timeout ${Math.ceil((10 * maxMs) / 1000)}.`,
    );
  }

  if (maxLatencyUs === null) {
    return;
  }
  // An election takes one round trip and two writes: the candidate persists its own vote before
  // requesting votes, and each voter persists its vote before responding.
  const roundTripMs = (2 * maxLatencyUs.link) / 1000;
  const writesMs = (2 * maxLatencyUs.sync) / 1000;
  if (roundTripMs >= minMs || roundTripMs + writesMs >= maxMs) {
    throw badOption(
      `with this --latency an election takes up to ${roundTripMs + writesMs} ms, too long for ${election}`,
      'Use a longer election timeout or a lower latency.',
    );
  }
}

function formatElectionOption({ electionTimeoutMs: [minMs, maxMs] }: NodeTiming): string {
  return `election-timeout=${minMs}ms..${maxMs}ms`;
}

function badOption(message: string, remedy: string): UsageError {
  return new UsageError('bad-option', message, { remedy });
}
