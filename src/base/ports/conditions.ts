// Types that describe network, disk and clock faults and count their effects. Shared by nemeses and
// clusters.

/**
 * The faults that reset connections. The *client* is the host that opened a connection, and any
 * message to it counts as a *response*. If a response is lost, the server has already processed the
 * request, but the client cannot know that.
 *
 * The server always gets RST. The client gets RST at one reset of a link, and FIN at the next. FIN
 * is worth testing because proxies and exiting processes send it, and it raises no socket error.
 *
 * The faults differ in when they reset a connection:
 *
 * - `drop-responses`: instead of delivering a response.
 * - `cut-responses`: after delivering a part of a response, or right after all of it.
 * - `reset-handshakes`: instead of delivering one of the first responses. A connection that is
 *   older than the fault may be reset at any response, to force a new handshake.
 * - `reset-idle`: while neither end sends anything.
 * - `drop-commits`: instead of delivering a response that acknowledges a commit.
 */
export const resetFaults = [
  'drop-responses',
  'cut-responses',
  'reset-handshakes',
  'reset-idle',
  'drop-commits',
] as const;
export type ResetFault = (typeof resetFaults)[number];

/**
 * The number of a connection's responses that count as its handshake. Three cover a login with
 * SCRAM.
 */
export const handshakeResponseCount = 3;
/**
 * How long a connection must be silent to be idle, and how often `reset-idle` looks for such
 * connections.
 */
export const idleMs = 100;

export function byResetFault(valueFor: (fault: ResetFault, index: number) => number): Record<ResetFault, number> {
  const entries = resetFaults.map((fault, index) => [fault, valueFor(fault, index)]);
  return Object.fromEntries(entries) as Record<ResetFault, number>;
}

/**
 * The effect of a fault on one direction of a link. A message is the data passed to a single
 * `write`.
 */
export interface LinkCondition {
  /** The delay added to each message, on top of the network latency. */
  readonly delay?: DelayDistribution;
  /** The fraction of messages that are lost, from 0 to 1. */
  readonly lossRatio?: number;
  /**
   * The fraction of messages that are duplicated. The duplicate arrives shortly after the original.
   */
  readonly duplicateRatio?: number;
  /**
   * The fraction of messages that are delayed so that later ones overtake them. The delay is
   * usually up to 100 ms, and occasionally up to 5 s.
   */
  readonly reorderRatio?: number;
  /**
   * The link's bandwidth in bytes per second. Excess messages are queued, and a message that would
   * be queued for more than half a second is dropped.
   */
  readonly bandwidthBytesPerS?: number;
  /**
   * For each fault, the fraction of its opportunities at which it resets a connection, from 0 to 1.
   */
  readonly resetRatios?: Readonly<Partial<Record<ResetFault, number>>>;
  /** Whether a response from this host acknowledges a commit. `drop-commits` needs it. */
  readonly acknowledgesCommit?: (host: string, response: Uint8Array) => boolean;
}

/** The combined effect of several faults on one link. */
export interface CombinedCondition {
  /** The delays from all faults, which are cumulative. */
  readonly delays: readonly DelayDistribution[];
  readonly lossRatio: number;
  readonly duplicateRatio: number;
  readonly reorderRatio: number;
  readonly resetRatios: Readonly<Record<ResetFault, number>>;
  /** The lowest bandwidth limit set by any fault, or Infinity if there is none. */
  readonly bandwidthBytesPerS: number;
}

export function combineConditions(conditions: readonly LinkCondition[]): CombinedCondition {
  return {
    delays: conditions.flatMap(({ delay }) => (delay === undefined ? [] : [delay])),
    lossRatio: probabilityOfAny(conditions.map(({ lossRatio }) => lossRatio)),
    duplicateRatio: probabilityOfAny(conditions.map(({ duplicateRatio }) => duplicateRatio)),
    reorderRatio: probabilityOfAny(conditions.map(({ reorderRatio }) => reorderRatio)),
    resetRatios: byResetFault((fault) => probabilityOfAny(conditions.map(({ resetRatios }) => resetRatios?.[fault]))),
    bandwidthBytesPerS: Math.min(...conditions.map(({ bandwidthBytesPerS = Infinity }) => bandwidthBytesPerS)),
  };
}

/** The probability that at least one of several independent events happens. */
function probabilityOfAny(ratios: readonly (number | undefined)[]): number {
  return 1 - ratios.reduce<number>((neither, ratio = 0) => neither * (1 - ratio), 1);
}

/** Transmission counters for a link, and the number of connections that each fault has reset. */
export interface LinkTraffic extends Readonly<Record<ResetFault, number>> {
  /**
   * Transmissions of every kind, including connection set-up, acknowledgements and retransmissions.
   */
  readonly sent: number;
  /** Transmissions that were lost because the link was cut. */
  readonly dropped: number;
  /**
   * The number of messages sent while a fault was degrading the link. The counts of lost,
   * duplicated and reordered messages cover only these.
   */
  readonly messages: number;
  readonly lost: number;
  readonly duplicated: number;
  /** Messages that were overtaken by a later message of the same connection. */
  readonly reordered: number;
  /** The number of transmissions that incurred extra delay, and their total extra delay. */
  readonly delayed: number;
  readonly delayedNs: number;
  /** The bytes that a degraded link has accepted in transmissions of at least `minBulkBytes`. */
  readonly bulkBytes: number;
}

/**
 * The size from which a transmission counts as bulk data, and not as a heartbeat or an
 * acknowledgement. node-image/lib/Agent/Link.pm uses the same number.
 */
export const minBulkBytes = 1000;

export const noTraffic: LinkTraffic = {
  sent: 0,
  dropped: 0,
  messages: 0,
  lost: 0,
  duplicated: 0,
  reordered: 0,
  delayed: 0,
  delayedNs: 0,
  bulkBytes: 0,
  ...byResetFault(() => 0),
};

export type DiskOperationKind =
  | 'open'
  | 'read'
  | 'list'
  | 'make-directory'
  | 'rename'
  | 'remove'
  | 'sync-directory'
  | 'lock'
  | 'write'
  | 'truncate'
  | 'fdatasync'
  | 'close';

/** The effect of a fault on a disk. */
export type DiskFault =
  /**
   * Creating or extending a file fails with ENOSPC. Existing bytes can still be overwritten. With
   * `isOnce`, here and below, only the first such call fails.
   */
  | { readonly kind: 'full'; readonly isOnce?: boolean | undefined }
  /**
   * A fraction `ratio` (0 to 1) of the listed operations fail without taking effect. A failed sync
   * loses the writes it should have made durable.
   */
  | {
      readonly kind: 'error';
      readonly code: 'EIO';
      readonly ratio: number;
      readonly operations: readonly DiskOperationKind[];
      readonly isOnce?: boolean | undefined;
    }
  | { readonly kind: 'slow'; readonly operations: readonly DiskOperationKind[]; readonly extra: DelayDistribution };

/** Operation and fault counters for a disk. */
export interface DiskCounters {
  /** The number of calls that processes made to the disk. */
  readonly operations: number;
  /** The number of failed disk calls, by error code. */
  readonly refused: { readonly ENOSPC: number; readonly EIO: number };
  /** The number of completed calls slowed by a disk fault, and their total duration. */
  readonly slowed: number;
  readonly slowedNs: number;
  /** The number of syncs that completed at normal speed, and their total duration. */
  readonly normalSyncs: number;
  readonly normalSyncsNs: number;
  readonly flippedBits: number;
}

export interface ClockChange {
  /** The clock's new rate relative to true time. */
  readonly rate?: number;
  /** Steps the wall clock by this many milliseconds. A negative value moves it backward. */
  readonly jumpMs?: number;
}

/**
 * A probability distribution of delays in integer nanoseconds. To give the same delays on every
 * JavaScript engine, sampling avoids logarithms, whose low-order bits may differ between engines.
 */
export type DelayDistribution =
  | { readonly kind: 'constant'; readonly ns: number }
  /** All durations from `minNs` to `maxNs` are equally likely. */
  | { readonly kind: 'uniform'; readonly minNs: number; readonly maxNs: number }
  /** `minNs` plus an exponentially distributed time with the given mean, capped at `maxNs`. */
  | { readonly kind: 'exponential'; readonly minNs: number; readonly meanNs: number; readonly maxNs: number }
  /**
   * A heavy tail: the bounded Pareto distribution with alpha 1. Half of the values above x are
   * above 2x. `minNs` must be positive.
   */
  | { readonly kind: 'pareto'; readonly minNs: number; readonly maxNs: number };

/**
 * The files that lose unsynced writes in a power cut: the node's data, or also the image's own
 * files. A simulated disk holds only data.
 */
export type PowerCutFiles = 'data' | 'all';

/** A simulated power cut loses a random subset of the unsynced changes, or all of them. */
export type UnsyncedLoss = 'random' | 'all';

/**
 * A change to a file, or to a name in a directory. Paths are absolute. A `torn-write` is a write of
 * which a power cut has kept only some sectors.
 */
export type DiskChange =
  | { readonly operation: 'write' | 'torn-write' | 'truncate' | 'create' | 'remove'; readonly path: string }
  | { readonly operation: 'rename'; readonly path: string; readonly newPath: string };

/** Equal changes that a power cut has undone, because they were not synced. */
export type DiscardedChange = DiskChange & { readonly count: number };

/**
 * How many bytes of a lost write are kept in `LostWrite.data`. The Perl module Agent::DiskCall in
 * `node-image/` has the same limit.
 */
export const maxLostDataBytes = 4096;

/** A write to a file that a power cut has lost or torn. Times are in nanoseconds. */
export interface LostWrite {
  /** The path that the file had just before the power cut. */
  readonly path: string;
  /** The time of the write. */
  readonly timeNs: number;
  /** The time of the power cut. */
  readonly cutNs: number;
  /** The length of the write. */
  readonly bytes: number;
  /** Up to 4,096 of the last bytes, as Latin-1. They may contain secrets. */
  readonly data: string;
  /**
   * Set if the write was lost because the power cut undid the creation or renaming of its file.
   * That can happen until the file's `directory` is synced.
   */
  readonly entry?: { readonly directory: string; readonly change: 'creation' | 'rename' } | undefined;
  /** Whether the sync that would have saved the write had begun. */
  readonly isSyncing: boolean;
  /** The time at which that sync failed, if it did. */
  readonly failedSyncNs?: number | undefined;
  /**
   * The time of the node's last sync before the write, if it synced a different file. That file may
   * hold a durable copy of the data, as a write-ahead log does.
   */
  readonly otherSyncNs?: number | undefined;
  /** The time of the node's first sync after the write, if it may have saved a copy of the data. */
  readonly nextSyncNs?: number | undefined;
  /**
   * Whether the node read the file after a power cut, or null if that cannot be known. A file that
   * is never read back, such as a debug log, can lose writes without harm.
   */
  readonly isReadBack: boolean | null;
}
