import { ChaosError } from '../../base/errors.ts';
import { timeScaleOf } from '../../base/time-scale.ts';
import type { Compaction } from '../../raft/config.ts';
import type { Timing } from '../../raft/driver/timers.ts';
import type { NodeLimits } from '../../raft/member.ts';
import type { SessionLimits } from '../../raft/protocol/messages.ts';

/** The limits of the Raft library that a run can lower. */
export type Limits = NodeLimits & Pick<SessionLimits, 'maxSessions'>;

/**
 * The port on which a node listens for its peers. All nodes use the same port, because each has its
 * own network namespace.
 */
export const peerPort = 7000;
export const clientPort = 8000;

/**
 * Whether `applyDelayMs` blocks this node's event loop. A `store` awaits it instead, on all nodes.
 */
export function isBlockedByApply(node: string, settings: Pick<NodeSettings, 'application' | 'applyDelayMs'>): boolean {
  return node === 'n1' && settings.applyDelayMs > 0 && settings.application !== 'store';
}

/** Only the first messages are slow, so that a cluster can recover from the overload. */
export function applyDelayMsAt(
  position: number,
  { application, applyDelayMs }: Pick<NodeSettings, 'application' | 'applyDelayMs'>,
): number {
  const totalDelayMs = application === 'store' ? 6000 : 15_000;
  return position * applyDelayMs <= totalDelayMs ? applyDelayMs : 0;
}

export interface NodeTimeouts {
  /**
   * How long a node works on a client request before failing it, in milliseconds. This is shorter
   * than the client's own timeout. If there is no leader, the client therefore learns that its
   * request had no effect, instead of timing out with an unknown outcome.
   */
  readonly requestMs: number;
  /**
   * The timeout for a membership change, leadership transfer or backup, in milliseconds. It is
   * shorter than the caller's own timeout, so the node never starts a change after the caller has
   * given up on it.
   */
  readonly adminMs: number;
}

/** Derives the timeouts of the node's program from its election timeout. */
export function nodeTimeouts({ electionTimeoutMs: [minMs], requestTimeoutMs }: NodeTiming): NodeTimeouts {
  const scaled = (durationMs: number): number => Math.round(durationMs * timeScaleOf(minMs));
  return {
    requestMs: requestTimeoutMs ?? scaled(4000),
    adminMs: scaled(2500),
  };
}

/**
 * The ways in which the node's program can use the Raft library:
 *
 * - `memory`: an in-memory state machine. Its snapshots take every form that the library allows.
 * - `disk`: a state machine with its own on-disk storage. Snapshots are streamed in chunks, and
 *   their bytes differ between nodes. Messages are sent in a session, which deduplicates retries.
 * - `store`: an asynchronous state machine with its own storage, which it restores in place.
 * - `deliveries`: no state machine. The program reads committed messages from `Raft.deliveries`,
 *   and stores them itself. The log is never compacted.
 * - `leader`: like `memory`, but a leader sends its messages from a callback that it passes to
 *   `Raft.whileLeading`, which ties them to its term as leader. That job sometimes fails.
 * - `backups`: like `memory`, and each node takes backups, restores them and checks the result.
 */
export const applications = ['memory', 'disk', 'store', 'deliveries', 'leader', 'backups'] as const;
export type ApplicationKind = (typeof applications)[number];

/**
 * The upper limit for `paddingBytes`, the filler that makes messages larger. The Raft library
 * limits messages to 4 MiB, and the command itself needs some of that space.
 */
export const maxPaddingBytes = 3_000_000;

/** The nodes' election timeout, heartbeat interval and lease settings. */
export interface NodeTiming extends Timing {
  /**
   * The maximum clock drift between nodes, as a fraction. If set, leaders serve reads under leases.
   * Leases are disabled by default.
   */
  readonly leaseClockDrift?: number | undefined;
  /** Overrides `NodeTimeouts.requestMs`. */
  readonly requestTimeoutMs?: number | undefined;
}

/** A node's startup settings. A container receives them as JSON in an environment variable. */
export interface NodeSettings {
  readonly node: string;
  /** All members, in the same order on every node. */
  readonly members: readonly { readonly name: string; readonly host: string }[];
  /** The cluster ID. Nodes refuse connections from other clusters. */
  readonly clusterId: string;
  /**
   * The seed for the node's random choices, such as election timeouts. It is combined with the
   * node's name and boot count.
   */
  readonly seed: number;
  /** The name of a planted bug, or null. */
  readonly bug: string | null;
  readonly timing: NodeTiming;
  readonly application: ApplicationKind;
  /**
   * The maximum padding per message, in bytes. The actual amount is random and usually much
   * smaller.
   */
  readonly paddingBytes: number;
  /** How long a slow state machine takes for each message. See `isBlockedByApply`. */
  readonly applyDelayMs: number;
  /** The maximum delay injected into snapshot streams, restores and backups, in milliseconds. */
  readonly streamDelayMs: number;
  /**
   * Whether a node randomly varies some of its settings at each start, so that the nodes of a
   * cluster are configured differently (see uneven-settings.ts).
   */
  readonly isUneven: boolean;
  /** Whether a node that restarts first runs on another directory (see wrong-path.ts). */
  readonly triesWrongPath: boolean;
  /** The log compaction settings. Null disables compaction. */
  readonly compaction: Compaction | null;
  /** Overrides for the Raft library's default limits, such as the maximum message size. */
  readonly limits: Partial<Limits>;
  /** The directory that holds the log and the trace. */
  readonly dataDirectory: string;
}

/**
 * The minimum value of each limit at which a node still works. Client messages are about 100 bytes
 * long.
 */
const minLimits: Limits = {
  maxEntriesPerMessage: 1,
  maxBytesPerMessage: 1,
  maxInflightMessages: 1,
  maxUncommittedBytes: 1000,
  chunkBytes: 16,
  maxSessions: 1,
  segmentBytes: 1024,
  catchUpBytes: 0,
  maxUnappliedBytes: 1000,
  fixedIntervalEntries: 1,
};

/** Formats limits as a string, such as `segmentBytes=4096,chunkBytes=100`. */
export function formatLimits(limits: Partial<Limits>): string {
  return Object.entries(limits)
    .map(([name, value]) => `${name}=${value}`)
    .join(',');
}

/**
 * Parses limits from a string such as `segmentBytes=4096,chunkBytes=100`. Throws a ChaosError if a
 * name is unknown or a limit is too low.
 */
export function limitsFromText(text: string): Partial<Limits> {
  const pairs = text.split(',').filter((pair) => pair !== '');
  return Object.fromEntries(pairs.map(parseLimit));
}

function parseLimit(pair: string): [name: string, value: number] {
  const [, name = '', digits] = /^(\w+)=(\d+)$/.exec(pair) ?? [];
  const value = Number(digits);
  if (Object.hasOwn(minLimits, name) && Number.isSafeInteger(value) && value >= minLimits[name as keyof Limits]) {
    return [name, value];
  }

  const names = Object.entries(minLimits).map(([limitName, minimum]) => `${limitName} (at least ${minimum})`);
  throw new ChaosError('bad-settings', `invalid node limit: ${pair}`, { remedy: `Valid limits: ${names.join(', ')}.` });
}
