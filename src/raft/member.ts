// Builds a node from its parts: storage, transport and driver, on the ports for clock, disk and
// network. The user's configuration is translated into the settings of each part here.

import { type Clock, nowMs, sleep, toPromise } from '../base/ports/clock.ts';
import type { Disk } from '../base/ports/disk.ts';
import type { Network } from '../base/ports/network.ts';
import { type Random, seededRandom } from '../base/random.ts';
import { checksum } from './checksum.ts';
import type { KnownCluster } from './codec/directories.ts';
import type { Membership } from './config.ts';
import { defaultCompaction } from './config.ts';
import type { ResolvedRaftConfig } from './config-validation.ts';
import type { Application } from './driver/application-queue.ts';
import { RaftDriver } from './driver/driver.ts';
import type { DriverEvents, DriverTrace } from './driver/driver-ports.ts';
import { defaultTiming } from './driver/timers.ts';
import { sortById } from './protocol/configuration.ts';
import type { Step } from './protocol/events.ts';
import type { Configuration, NodeId, Request } from './protocol/messages.ts';
import type { ProtocolConfig } from './protocol/state.ts';
import type { BootInfo } from './storage/boot-record.ts';
import { defaultSizes, FileStorage } from './storage/file-storage.ts';
import { newId } from './storage/identity.ts';
import { PeerTransport, type PeerTransportSettings } from './transport/peer-transport.ts';

/**
 * The default memory limit, in bytes, for pending requests, retained log entries and uncommitted
 * entries.
 */
export const defaultMemoryLimitBytes = 64 * 1024 * 1024;

/** A node's limits. Tests lower them so that a light load can reach them. */
export interface NodeLimits
  extends Pick<
    ProtocolConfig,
    'maxEntriesPerMessage' | 'maxBytesPerMessage' | 'maxInflightMessages' | 'maxUncommittedBytes' | 'chunkBytes'
  > {
  /** The approximate maximum size of a log file, in bytes. */
  readonly segmentBytes: number;
  /**
   * The log that is kept on disk for lagging followers may take this many bytes, plus twice the
   * snapshot's size.
   */
  readonly catchUpBytes: number;
  /** The memory for unapplied messages, in bytes, above which the node takes no new entries. */
  readonly maxUnappliedBytes: number;
  /** Beyond this log index, the interval between snapshots grows in proportion to the index. */
  readonly fixedIntervalEntries: number;
}

export const defaultLimits: NodeLimits = {
  maxEntriesPerMessage: 512,
  // `maxInflightMessages` messages of this size must fit in a peer's send queue at the same time.
  // The queue holds `maxQueuedBytes` and drops anything beyond that.
  maxBytesPerMessage: 256 * 1024,
  maxInflightMessages: 16,
  maxUncommittedBytes: 2 * defaultMemoryLimitBytes,
  chunkBytes: 128 * 1024,
  segmentBytes: defaultSizes.segmentBytes,
  catchUpBytes: defaultSizes.catchUpBytes,
  maxUnappliedBytes: 16 * 1024 * 1024,
  fixedIntervalEntries: Number.POSITIVE_INFINITY,
};

/**
 * A node's clock, disk and network. Simulations replace them, and tests also use this object to
 * observe the protocol or plant bugs in it.
 */
export interface RaftPorts {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly network: Network;
  /** Overrides the random number generator derived from the configuration's `seed`. */
  readonly random?: Random | undefined;
  /**
   * The source of the random IDs that identify the node's data directory, each start of the node
   * (an incarnation), and the cluster's log. By default, they are derived from `random` and the
   * current time.
   */
  readonly ids?: Pick<Random, 'integer'> | undefined;
  /**
   * Creates an observer for all steps and messages. Called once. `boot` is the node's boot number,
   * starting at 1.
   */
  readonly trace?: ((boot: number) => DriverTrace) | undefined;
  /**
   * Observes the user's broadcasts and reads on this node. Called when each one starts, with the
   * message for a broadcast or null for a read.
   *
   * It returns a callback, which is called when that request completes. The callback receives the
   * outcome and the position of the last message applied on this node. A position counts only
   * broadcast messages, not all log entries.
   */
  readonly onRequest?:
    | ((message: BroadcastInfo | null) => (result: RequestResult, applied: number) => void)
    | undefined;
  /** Overrides the protocol's step function. Tests use this to plant a bug. */
  readonly step?: Step | undefined;
  /** Overrides the node's default limits. Tests lower them so that a light load can reach them. */
  readonly limits?: Partial<NodeLimits> | undefined;
}

export type BroadcastInfo = Pick<Request & { readonly type: 'broadcast' }, 'payload' | 'stamp'>;

/**
 * The outcome of a broadcast or read, as reported to its caller. A failure is `definite` if the
 * request certainly had no effect.
 */
export type RequestResult =
  { readonly ok: true; readonly position: number } | { readonly ok: false; readonly definite: boolean };

interface MemberWiring {
  readonly directory: string;
  readonly ports: RaftPorts;
  readonly application: Application;
  /** May throw to refuse a directory that has never been started. */
  readonly onFirstStart: () => void;
  /** Called once the boot count has been read from the directory. */
  readonly createEvents: (boot: number) => DriverEvents;
}

/**
 * Locks the node's directory and wires the storage and transport to a driver. Stopping the driver
 * unlocks the directory.
 */
export async function assembleMember(
  config: ResolvedRaftConfig,
  { directory, ports, application, onFirstStart, createEvents }: MemberWiring,
) {
  const { self: id, clusterId, timing, compaction } = config;
  const { clock, disk, network, step } = ports;
  const random = ports.random ?? seededRandom(config.seed ?? seedFromClock(clock));

  const allLimits = { ...defaultLimits, ...ports.limits };
  const { segmentBytes, catchUpBytes, maxUnappliedBytes, fixedIntervalEntries, ...limits } = allLimits;
  const snapshotChunkBytes = Math.ceil(limits.chunkBytes / 2);
  const storage = new FileStorage(clock, disk, directory, {
    segmentBytes,
    catchUpBytes,
    snapshotChunkBytes,
    onFirstStart,
  });
  // Mix the time into the random source for the directory ID, so the ID is unique even if every
  // start uses the same seed.
  const directoryRandom = ports.ids ?? random.fork(`directory of ${id} made at ${clock.wallMs()} ${clock.nowNs()}`);
  const bootInfo = await toPromise<BootInfo>(clock, (done) =>
    storage.claim({ id, clusterId }, configuredMembers(config), directoryRandom, done),
  );
  const { count: boot, initialMembers, directoryId, incarnationIds } = bootInfo;
  const cluster = await applySharedSettings(config, bootInfo, clock, storage);

  const transport = new PeerTransport(clock, network, transportSettings(config, boot), {
    directoryId,
    incarnationIds,
    ...cluster,
    saveCluster: (updated, done) => storage.saveCluster(updated, done),
  });

  const hasLog = cluster.logId !== null;
  const newLogId = hasLog ? null : newId(directoryRandom);
  const snapshotBytes = compaction?.snapshotBytes ?? defaultMemoryLimitBytes;
  const driverSettings = {
    config: protocolConfig(config, initialMembers, newLogId, limits),
    hasLog,
    boot,
    timing,
    requestTimeoutMs: config.requestTimeoutMs,
    snapshotEvery: compaction?.snapshotEvery ?? null,
    snapshotBytes,
    fixedIntervalEntries,
    // Without compaction, the log may have any size when a snapshot is requested.
    maxCommittedBytes: compaction === null ? Number.POSITIVE_INFINITY : 2 * snapshotBytes + 4 * maxUnappliedBytes,
    maxChunkBytes: maxChunkBytesFor(limits.chunkBytes),
    maxUnappliedBytes,
  };
  const driverPorts = { clock, random: random.fork(`${id} ${boot}`), storage, transport, step };
  const driver = new RaftDriver(driverSettings, driverPorts, application, createEvents(boot));
  return { driver, boot, initialMembers, transport };
}

/**
 * Returns what this node has stored about its cluster, updated with two values on which all nodes
 * must agree. `foundersId` is a checksum of the initial members' names. A node that joins later has
 * no initial members, and learns the value from a peer.
 *
 * `leaseGrantMs` is how long this node refuses to vote after it has heard from a leader. A leader's
 * lease may still rely on the value from before this node's restart. So a longer value is persisted
 * before it is used, and a shorter value takes effect only after this function has waited out the
 * old one.
 */
async function applySharedSettings(
  { leaseClockDrift, timing }: ResolvedRaftConfig,
  { cluster: stored, initialMembers }: BootInfo,
  clock: Clock,
  storage: FileStorage,
): Promise<KnownCluster> {
  const names = new TextEncoder().encode(initialMembers.map(({ id }) => id).join('\n'));
  const cluster = {
    ...stored,
    foundersId: initialMembers.length === 0 ? stored.foundersId : checksum(names),
    leaseGrantMs: leaseClockDrift === null ? 0 : timing.electionTimeoutMs[0],
  };
  if (cluster.leaseGrantMs < stored.leaseGrantMs) {
    await sleep(clock, stored.leaseGrantMs);
  }
  if (cluster.leaseGrantMs !== stored.leaseGrantMs) {
    try {
      await toPromise<void>(clock, (done) => storage.saveCluster(cluster, done));
    } catch (error) {
      // There is no driver yet that would unlock the directory.
      await toPromise<void>(clock, (done) => storage.close(done));
      throw error;
    }
  }
  return cluster;
}

/** Returns the low 32 bits of the time in microseconds. */
function seedFromClock(clock: Clock): number {
  return Math.floor(nowMs(clock) * 1000) % 0x1_0000_0000;
}

function transportSettings(config: ResolvedRaftConfig, boot: number): PeerTransportSettings {
  const { self: id, clusterId, listen, address, addresses, clientAddress, assumeNew } = config;
  const { electionTimeoutMs } = config.timing;
  const configuredAddresses = new Map(Object.entries(addresses).filter(([name]) => name !== id));
  return { clusterId, id, boot, listen, address, configuredAddresses, clientAddress, electionTimeoutMs, assumeNew };
}

/**
 * Returns the size to which the chunks of a snapshot transfer may grow: 64 times the first chunk,
 * but not beyond 2 MiB. Only one chunk is sent per round trip, so with small chunks a snapshot
 * could be outdated before it has arrived.
 *
 * 2 MiB is enough, because by default the log grows by at most 4 MiB per round trip (16 messages in
 * flight, of 256 KiB each). During a transfer it therefore grows by at most twice the snapshot's
 * size, and the leader keeps that much log for lagging followers (see `catchUpBytes`).
 */
function maxChunkBytesFor(firstChunkBytes: number): number {
  const ceilingBytes = Math.max(firstChunkBytes, 2 * 1024 * 1024);
  return Math.min(64 * firstChunkBytes, ceilingBytes);
}

/**
 * Returns the initial members listed in the user's option `peers` (here `addresses`), or an empty
 * list if this node is joining an existing cluster.
 */
export function configuredMembers({ join, addresses }: Pick<ResolvedRaftConfig, 'join' | 'addresses'>): Configuration {
  return join ? [] : toVoters(addresses);
}

/**
 * Returns the settings that `Raft` uses by default. They are for users who drive the protocol
 * themselves, and pass them to its `recover` function. `voters` names the founding members. It must
 * be the same on all of them and at every start, and empty on a node that joins later. The settings
 * assume the timeouts of `defaultTiming`.
 */
export function defaultProtocolConfig(self: NodeId, voters: readonly NodeId[]): ProtocolConfig {
  const {
    segmentBytes: _segment,
    catchUpBytes: _catchUp,
    maxUnappliedBytes: _unapplied,
    fixedIntervalEntries: _fixed,
    ...limits
  } = defaultLimits;
  // The caller brings its own transport, so the members need no addresses.
  const addresses = Object.fromEntries(voters.map((id) => [id, '']));
  const defaults = { join: false, timing: defaultTiming, compaction: defaultCompaction, leaseClockDrift: null };
  return protocolConfig({ self, addresses, ...defaults }, toVoters(addresses), null, limits);
}

function protocolConfig(
  config: Pick<ResolvedRaftConfig, 'self' | 'join' | 'addresses' | 'timing' | 'compaction' | 'leaseClockDrift'>,
  initialMembers: Configuration,
  newLogId: number | null,
  limits: Omit<NodeLimits, 'segmentBytes' | 'catchUpBytes' | 'maxUnappliedBytes' | 'fixedIntervalEntries'>,
): ProtocolConfig {
  const { self: id, timing, compaction, leaseClockDrift } = config;
  const [minElectionTimeoutMs] = timing.electionTimeoutMs;
  return {
    id,
    initial: withConfiguredAddresses(initialMembers, configuredMembers(config)),
    newLogId,
    keptEntries: compaction?.keptEntries ?? 0,
    readsLogFromDisk: true,
    keptBytes: compaction?.keptBytes ?? defaultMemoryLimitBytes,
    preVote: true,
    checkQuorum: true,
    minElectionTimeoutMs,
    leaseMs: leaseClockDrift === null ? null : minElectionTimeoutMs * (1 - leaseClockDrift),
    // The limits must come last in this object. Otherwise V8 gives each node's object its own
    // hidden class, and the protocol runs at half speed.
    ...limits,
  };
}

/**
 * Returns the stored members, with each address replaced by the one in `configured` (the `peers`
 * option), if any. No member is added or removed, so editing `peers` cannot change which nodes form
 * a majority.
 */
function withConfiguredAddresses(members: Configuration, configured: Configuration): Configuration {
  return members.map(({ id, address, role }) => ({
    id,
    address: configured.find((member) => member.id === id)?.address ?? address,
    role,
  }));
}

export function toConfiguration({ voters, learners = {} }: Membership): Configuration {
  const learnerMembers = toVoters(learners).map((member) => ({ ...member, role: 'learner' as const }));
  return sortById([...toVoters(voters), ...learnerMembers]);
}

/** Returns a configuration in which all of the given nodes are voters, sorted by name. */
export function toVoters(addresses: Readonly<Record<NodeId, string>>): Configuration {
  return sortById(Object.entries(addresses).map(([id, address]) => ({ id, address, role: 'voter' })));
}

/**
 * Returns a notice for the operator if the `peers` option matches neither the initial members nor
 * the current ones, and null otherwise.
 *
 * - `configured`: the members listed in `peers`, or none if `join` is set.
 * - `initialMembers`: the members stored at this node's first start, or none if it joined an
 *   existing cluster.
 * - `current`: the current members.
 */
export function describePeersMismatch(
  configured: Configuration,
  initialMembers: Configuration,
  current: Configuration,
): string | null {
  if (hasSameMembers(configured, initialMembers) || hasSameMembers(configured, current)) {
    return null;
  }
  const setting = configured.length === 0 ? '`join` is set' : `\`peers\` lists ${formatMembers(configured)}`;
  const members =
    current.length === 0
      ? 'this node was first started to join a cluster, and waits until `addMember` adds it'
      : `the stored members are ${formatMembers(current)}, and only calls such as \`addMember\` change them`;
  return `${setting}, which only applies to the first start: ${members}`;
}

function formatMembers(members: Configuration): string {
  return members.map(({ id, address }) => (id === address ? id : `${id} at ${address}`)).join(', ');
}

function hasSameMembers(a: Configuration, b: Configuration): boolean {
  const addresses = new Map(b.map(({ id, address }) => [id, address]));
  return a.length === b.length && a.every(({ id, address }) => addresses.get(id) === address);
}
