import { type Clock, nowMs, promised } from '../base/clock.ts';
import type { Disk } from '../base/disk.ts';
import type { Network } from '../base/network.ts';
import { type Random, seededRandom } from '../base/random.ts';
import type { Application } from './application-queue.ts';
import type { CheckedConfig } from './config-checks.ts';
import { RaftDriver } from './driver.ts';
import type { DriverEvents, DriverTrace } from './driver-ports.ts';
import type { Step } from './protocol/events.ts';
import type { Configuration, NodeId, Request } from './protocol/messages.ts';
import type { ProtocolConfig } from './protocol/state.ts';
import type { Boot } from './storage/boot-record.ts';
import { defaultSizes, FileStorage } from './storage/file-storage.ts';
import { newId } from './storage/identity.ts';
import { PeerTransport } from './transport/peer-transport.ts';

/** The default limit, in bytes, for the memory of waiting requests, of kept log entries, and of uncommitted entries. */
export const defaultBytes = 64 * 1024 * 1024;

/**
 * Limits of a node. Tests lower them, so that a small load reaches them. `maxSessions` must be the same on all nodes and never change,
 * because it decides which messages are delivered.
 */
export interface NodeLimits
  extends Pick<
    ProtocolConfig,
    | 'maxEntriesPerMessage'
    | 'maxBytesPerMessage'
    | 'maxInflightMessages'
    | 'maxUncommittedBytes'
    | 'chunkBytes'
    | 'maxSessions'
  > {
  /** The approximate maximum length of a log file. */
  readonly segmentBytes: number;
}

const defaultLimits: NodeLimits = {
  maxEntriesPerMessage: 512,
  // All messages that are in flight to a peer must fit into its queue together: see `maxWaitingBytes`.
  maxBytesPerMessage: 256 * 1024,
  maxInflightMessages: 16,
  maxUncommittedBytes: 2 * defaultBytes,
  // The pieces of a snapshot are short, because heartbeats wait behind them on a slow link.
  chunkBytes: 128 * 1024,
  maxSessions: 1000,
  segmentBytes: defaultSizes.segmentBytes,
};

/** The clock, disk and network of a node. Simulations replace them, and tests also observe or break the protocol here. */
export interface RaftPorts {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly network: Network;
  /** Replaces the random numbers that the configuration's `seed` gives. */
  readonly random?: Random;
  /** Creates an observer of all steps and messages. It is called once. `boot` counts the starts of the node from 1. */
  readonly trace?: (boot: number) => DriverTrace;
  /**
   * Observes the broadcasts and reads of this node's users. It is called at the beginning of each, with the message, or with null for a read. It
   * returns a function that is called at the end, with the outcome and with the position of the last message that this node has applied.
   */
  readonly asked?: (message: Asked | null) => (told: Told, applied: number) => void;
  /** Replaces the step function of the protocol. Tests use this to plant a bug. */
  readonly step?: Step;
  /** Replaces default limits of the node. Tests lower them, so that a small load reaches them. */
  readonly limits?: Partial<NodeLimits>;
}

export type Asked = Pick<Request & { readonly type: 'broadcast' }, 'payload' | 'stamp'>;

/** The outcome of a broadcast or a read, as its caller learns it. */
export type Told =
  | { readonly ok: true; readonly position: number }
  | { readonly ok: false; readonly definite: boolean };

interface AssembledMember {
  readonly driver: RaftDriver;
  /** The number of starts of this node, including this one. */
  readonly boot: number;
  /** The initial members of the cluster, as stored at this node's first start. */
  readonly founders: Configuration;
  readonly transport: PeerTransport;
}

/** Locks the node's directory, and connects storage and transport to a driver. `stop` of the driver unlocks the directory. */
export async function assembleMember(
  config: CheckedConfig,
  directory: string,
  ports: RaftPorts,
  application: Application,
  events: (boot: number) => DriverEvents,
): Promise<AssembledMember> {
  const { self: id, clusterId, listen, address, addresses, clientAddress, timing, compaction } = config;
  const { clock, disk, network, step } = ports;
  const random = ports.random ?? seededRandom(config.seed ?? Math.floor(nowMs(clock) * 1000) % 0x1_0000_0000);
  const { segmentBytes, ...limits } = { ...defaultLimits, ...ports.limits };
  const snapshotChunkBytes = Math.ceil(limits.chunkBytes / 2);
  const storage = new FileStorage(clock, disk, directory, { segmentBytes, snapshotChunkBytes });
  // The random numbers for the directory's id also depend on the time. So the id is unique even if each start has the same seed.
  const ofDirectory = random.fork(`directory of ${id} made at ${clock.wallMs()} ${clock.nowNs()}`);
  const claimed = await promised<Boot>(clock, (done) =>
    storage.claim({ id, clusterId }, configuredMembers(config), ofDirectory, done),
  );
  const { count: boot, founders, directoryId, startIds, cluster } = claimed;
  const others = Object.entries(addresses).filter(([name]) => name !== id);
  const transport = new PeerTransport(
    clock,
    network,
    {
      ...{ clusterId, id, boot, listen, address, told: new Map(others), clientAddress },
      electionTimeoutMs: timing.electionTimeoutMs,
    },
    { ownId: directoryId, startIds, ...cluster, remember: (known, done) => storage.remember(known, done) },
  );
  const driver = new RaftDriver(
    {
      config: protocolConfig(config, founders, cluster.logId === null ? newId(ofDirectory) : null, limits),
      hasLog: cluster.logId !== null,
      boot,
      timing,
      snapshotEvery: compaction?.snapshotEvery ?? null,
      snapshotBytes: compaction?.snapshotBytes ?? defaultBytes,
      mostChunkBytes: 8 * limits.chunkBytes,
    },
    {
      clock,
      random: random.fork(`${id} ${boot}`),
      storage,
      transport,
      ...(step === undefined ? {} : { step }),
    },
    application,
    events(boot),
  );
  return { driver, boot, founders, transport };
}

/** The members that start the cluster, as `peers` names them; none if this node joins a running cluster. */
export function configuredMembers({ join, addresses }: CheckedConfig): Configuration {
  return join ? [] : votersAt(addresses);
}

function protocolConfig(
  config: CheckedConfig,
  founders: Configuration,
  newLogId: number | null,
  limits: Omit<NodeLimits, 'segmentBytes'>,
): ProtocolConfig {
  const { self: id, timing, compaction, leaseClockDrift } = config;
  const [minElectionTimeoutMs] = timing.electionTimeoutMs;
  return {
    id,
    initial: relocated(founders, configuredMembers(config)),
    newLogId,
    keptEntries: compaction?.keptEntries ?? 0,
    keptForFollowers: 10 * (compaction?.keptEntries ?? 0),
    keptBytes: compaction?.keptBytes ?? defaultBytes,
    preVote: true,
    checkQuorum: true,
    minElectionTimeoutMs,
    leaseMs: leaseClockDrift === null ? null : minElectionTimeoutMs * (1 - leaseClockDrift),
    // The limits must come last in this object. Otherwise V8 gives the object of each node a hidden class of its own, and the protocol runs at half
    // its speed.
    ...limits,
  };
}

/**
 * The stored members, with the new addresses that `told` has for them. Only addresses can change in this way, so a majority always consists of the
 * same members.
 */
function relocated(members: Configuration, told: Configuration): Configuration {
  return members.map(({ id, address, standing }) => ({
    id,
    address: told.find((member) => member.id === id)?.address ?? address,
    standing,
  }));
}

/** A configuration in which all nodes with these names and addresses are voters, sorted by name. */
export function votersAt(addresses: Readonly<Record<NodeId, string>>): Configuration {
  return Object.entries(addresses)
    .map(([id, address]) => ({ id, address, standing: 'voter' as const }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

/**
 * A notice for an operator if the configured members are outdated: they differ both from the founders, which the first start stored, and from the
 * members `inForce`. Null otherwise. `told` are the members in the option `peers`. `told` and `founders` are empty for a node that joins.
 */
export function differenceOfMembers(
  told: Configuration,
  founders: Configuration,
  inForce: Configuration,
): string | null {
  if (isSame(told, founders) || isSame(told, inForce)) return null;
  const given = told.length === 0 ? '`join` is set' : `\`peers\` names ${shownMembers(told)}`;
  const members =
    inForce.length === 0
      ? 'this node was first started to join a cluster, and waits until `changeMembership` adds it'
      : `the stored members are ${shownMembers(inForce)}, and only \`changeMembership\` changes them`;
  return `${given}, which counts at the first start only: ${members}`;
}

function shownMembers(members: Configuration): string {
  return members.map(({ id, address }) => (id === address ? id : `${id} at ${address}`)).join(', ');
}

function isSame(some: Configuration, others: Configuration): boolean {
  const addresses = new Map(others.map(({ id, address }) => [id, address]));
  return some.length === others.length && some.every(({ id, address }) => addresses.get(id) === address);
}
