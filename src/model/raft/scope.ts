import { nodeNames } from '../../base/node-names.ts';
import type { Step } from '../../raft/protocol/events.ts';
import type { Configuration, Entry } from '../../raft/protocol/messages.ts';
import type { recover } from '../../raft/protocol/step.ts';
import type { NetworkKind } from '../actors/actor.ts';
import { type DiskContent, emptyDisk } from './disk.ts';

/** The bounds of the model. Smaller bounds make an exhaustive search faster. */
export interface RaftScope {
  readonly nodes: number;
  /**
   * The number of initial members. The first `members` nodes form the initial configuration, and
   * clients may add the rest.
   */
  readonly members: number;
  readonly network: NetworkKind;
  /** Whether the network may lose messages. */
  readonly lossy: boolean;
  /** The number of messages that clients broadcast. Each may be submitted to any node. */
  readonly broadcasts: number;
  /** The number of reads. Each may be submitted to any node. */
  readonly reads: number;
  /**
   * The number of messages that a client may retry. Each may be sent twice, to any node each time.
   * They are sent in a client session, which lets the protocol detect duplicates and is already
   * open in the initial state.
   */
  readonly retries: number;
  /** The number of snapshots that nodes take. */
  readonly snapshots: number;
  /** The configurations that clients may request, in order. */
  readonly changes: readonly Configuration[];
  /** The maximum number of leadership transfer requests per term. */
  readonly transfers: number;
  /** The maximum number of crashes. */
  readonly crashes: number;
  /** Whether crashed nodes may restart. */
  readonly recovers: boolean;
  /**
   * Whether writes take time, in which case a crash may lose the most recent ones. If false, writes
   * are durable immediately.
   */
  readonly lostWrites: boolean;
  /** The last term in which an election may start. */
  readonly maxTerm: number;
  /** The maximum number of heartbeats that a leader sends per term. */
  readonly heartbeats: number;
  /** The maximum number of log entries in one AppendEntries message. */
  readonly entriesPerMessage: number;
  /** The number of entries preceding a snapshot that a node keeps in memory. */
  readonly keptEntries: number;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  /** The initial disks and committed entries. Null for empty disks. */
  readonly initialCluster: InitialCluster | null;
  /** Whether the search treats states as equal if they differ only in the names of the nodes. */
  readonly symmetry: boolean;
  /**
   * Set to `raft-lite` to use only the events and properties of the model that comes with
   * raft-lite, another Raft library (see `raftLiteScope`). Null selects the full model.
   */
  readonly compat: 'raft-lite' | null;
}

/**
 * A custom initial state, which must be one that the protocol could reach from empty disks.
 * Starting there lets a shallow search reach situations that would otherwise take many steps.
 */
export interface InitialCluster {
  /** Each node's initial disk contents. */
  readonly disks: readonly DiskContent[];
  /**
   * The committed entries that the initial snapshots have replaced. They must be listed here
   * because the model learns of committed entries by watching nodes commit them, and no node
   * commits these again.
   */
  readonly committed: readonly Entry[];
}

/** The protocol functions that the model checks. Tests substitute versions with a planted bug. */
export interface Protocol {
  readonly step: Step;
  readonly recover: typeof recover;
}

export const defaultScope: RaftScope = {
  nodes: 3,
  members: 3,
  network: 'unordered-nonduplicating',
  lossy: false,
  broadcasts: 1,
  reads: 0,
  retries: 0,
  snapshots: 0,
  changes: [],
  transfers: 0,
  crashes: 1,
  recovers: true,
  lostWrites: true,
  maxTerm: 2,
  heartbeats: 0,
  entriesPerMessage: 4,
  keptEntries: 0,
  preVote: false,
  checkQuorum: false,
  initialCluster: null,
  symmetry: false,
  compat: null,
};

/**
 * Returns a scope with the same events as the model in raft-lite 0.2.7. Each node receives one
 * broadcast as soon as it can accept one. A minority of the nodes may crash, and crashed nodes
 * never restart. Disks never lose writes. A timer that fires does not rearm itself, so a candidate
 * starts only one election and a leader sends only one heartbeat.
 */
export function raftLiteScope(nodes: number, network: NetworkKind, symmetry: boolean): RaftScope {
  return {
    ...defaultScope,
    nodes,
    members: nodes,
    network,
    broadcasts: nodes,
    crashes: Math.floor((nodes - 1) / 2),
    recovers: false,
    lostWrites: false,
    maxTerm: Number.POSITIVE_INFINITY,
    heartbeats: Number.POSITIVE_INFINITY,
    symmetry,
    compat: 'raft-lite',
  };
}

/** The initial members. They need no addresses, because the protocol does not use them. */
export function initialMembers({ members }: RaftScope): Configuration {
  return nodeNames(members).map((id) => ({ id, address: '', role: 'voter' }));
}

/**
 * Returns the initial disks and committed entries, or null if the disks are empty. A scope with
 * `retries` needs an open client session. Unless it specifies its own disks, each initial member
 * then starts with two entries from term 1: a no-op, and the entry that opens the session.
 */
export function initialClusterOf(scope: RaftScope): InitialCluster | null {
  if (scope.initialCluster !== null || scope.retries === 0) {
    return scope.initialCluster;
  }
  const disks = nodeNames(scope.nodes).map((_, index) =>
    index < scope.members ? { ...emptyDisk, term: 1, votedFor: 'n1', entries: openedSession } : emptyDisk,
  );
  return { disks, committed: [] };
}

const openedSession: readonly Entry[] = [
  { kind: 'noop', term: 1 },
  { kind: 'session', term: 1, limits: { maxSessions: 4, maxPendingMessages: 100 } },
];
/** The ID of the session in `openedSession`, which is the log index of the entry that opens it. */
export const sessionId = 2;
