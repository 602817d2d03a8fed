// The state of one node in the Raft model, and its conversion to and from the protocol's `State`.
//
// The model checker tells states apart by their content. So this form is canonical: it has no
// times, sorts sets such as votes, and renumbers the unsynced writes from 1 after each sync. Any
// needless difference would multiply the number of states.

import type { DeferredEffect } from '../../raft/protocol/effect-queue.ts';
import type { Write } from '../../raft/protocol/events.ts';
import { Log } from '../../raft/protocol/log.ts';
import type { Entry } from '../../raft/protocol/messages.ts';
import { Sequence } from '../../raft/protocol/sequence.ts';
import type { PendingRequest, ProtocolConfig, Role, State } from '../../raft/protocol/state.ts';
import type { DeliveryRecord } from './deliveries.ts';
import { type DiskContent, decodeMessages, recoverDisk, type StoredSnapshot, startupErrorOf } from './disk.ts';

/**
 * A node as plain data: its protocol state, its disk, and the effects (such as sending a message)
 * that are held back until a write is synced.
 *
 * Unsynced writes are renumbered from 1 after each sync. Otherwise two equivalent nodes would count
 * as different states just because one had performed more writes in the past.
 */
export interface RaftLocal extends DeliveryRecord {
  readonly state: PlainState;
  readonly disk: DiskContent;
  /** Unsynced writes, which a crash may lose. */
  readonly writes: readonly Write[];
  /** The snapshots that are being written, and are not stored yet. */
  readonly snapshotWrites: readonly SnapshotWrite[];
  /** The chunks received so far of a snapshot that the leader is sending. */
  readonly receiving: StoredSnapshot | null;
  readonly heldEffects: readonly DeferredEffect[];
  /** Whether the last step truncated the log. */
  readonly truncated: boolean;
  /** Whether the last step installed a snapshot from the leader. */
  readonly installed: boolean;
  /** The number of heartbeats that the node has sent as leader in this term. */
  readonly heartbeats: number;
  /** The number of leadership transfer requests that the node has received in this term. */
  readonly transfers: number;
  /** The invariant violation that stopped the node, or null if it is still running. */
  readonly failure: string | null;
}

export interface SnapshotWrite extends StoredSnapshot {
  readonly origin: 'local' | 'leader';
}

/**
 * Puts held-back effects in a canonical order: by the write they wait for, then by receiver. The
 * order of sends to different receivers does not affect behavior. Without sorting, symmetry
 * reduction could fail to merge two states that differ only in node names, because their sends
 * would be listed in different orders.
 */
export function sortHeldEffects(heldEffects: readonly DeferredEffect[]): DeferredEffect[] {
  return [...heldEffects].sort((a, b) => a.afterWrite - b.afterWrite || compare(receiver(a), receiver(b)));
}

function receiver(effect: DeferredEffect): string {
  return effect.type === 'send' ? effect.to : '';
}

function compare(a: string, b: string): number {
  if (a === b) {
    return 0;
  }
  return a < b ? -1 : 1;
}

/**
 * The protocol's `State` as plain data, without constants and derived values. Synced writes are not
 * tracked, so write numbers count from the last sync.
 */
export interface PlainState
  extends Pick<
    State,
    | 'term'
    | 'votedFor'
    | 'logStart'
    | 'snapshot'
    | 'configurations'
    | 'commitIndex'
    | 'applied'
    | 'durableIndex'
    | 'waitingReads'
    | 'draining'
  > {
  readonly log: readonly Entry[];
  readonly role: PlainRole;
  /**
   * Whether the node has heard from a leader since its last election timeout. Tracked only with
   * `checkQuorum`.
   */
  readonly hasLeaderContact: boolean;
  /** The last log index at the time of each unsynced write. */
  readonly unsynced: readonly number[];
  /**
   * The one-based number of the unsynced write that stores the term, or 0 if the term is durable.
   */
  readonly termWrite: number;
}

export type PlainRole =
  | Exclude<Role, { name: 'leader' }>
  | (Omit<Extract<Role, { name: 'leader' }>, 'pending'> & { readonly pending: readonly PendingRequest[] });

/**
 * Converts a node's plain data to the `State` that the protocol core expects, and caches the
 * result. The field order matches `recover` in raft/protocol/step.ts, so that the JavaScript engine
 * gives all states the same hidden class.
 */
export function stateOf(local: RaftLocal, config: ProtocolConfig): State {
  const cached = states.get(local);
  if (cached !== undefined) {
    return cached;
  }

  const { term, votedFor, log, logStart, snapshot, configurations, commitIndex, applied, role } = local.state;
  const { hasLeaderContact, unsynced, termWrite, durableIndex, waitingReads, draining } = local.state;
  const state: State = {
    config,
    term,
    votedFor,
    log: Log.of(logStart.index + 1, log),
    logStart,
    snapshot,
    configurations,
    commitIndex,
    applied,
    applyLag: null,
    role: role.name === 'leader' ? { ...role, pending: Sequence.of(1, role.pending) } : role,
    lastContactMs: hasLeaderContact ? 0 : null,
    lastWrite: unsynced.length,
    durableWrite: 0,
    termWrite,
    unsynced: unsynced.map((lastIndex, index) => ({ write: index + 1, lastIndex })),
    durableIndex,
    waitingReads,
    draining,
  };

  states.set(local, state);
  return state;
}

const states = new WeakMap<RaftLocal, State>();

export function toPlainState(state: State): PlainState {
  const { term, votedFor, log, logStart, snapshot, configurations, commitIndex, applied } = state;
  const { config, lastContactMs, unsynced, durableIndex, waitingReads, draining } = state;
  return {
    term,
    votedFor,
    log: log.slice(log.first, log.last),
    logStart,
    snapshot,
    configurations,
    commitIndex,
    applied,
    role: plainRole(state),
    hasLeaderContact: config.checkQuorum && lastContactMs !== null,
    unsynced: unsynced.map(({ lastIndex }) => lastIndex),
    termWrite: Math.max(0, state.termWrite - state.durableWrite),
    durableIndex,
    waitingReads,
    draining,
  };
}

function plainRole({ role, durableWrite }: State): PlainRole {
  switch (role.name) {
    case 'follower':
      return role;
    case 'pre-candidate':
      return { ...role, votes: [...role.votes].sort() };
    case 'candidate':
      // Normalize the role so that equivalent candidates compare equal. Sort the votes. Number the
      // write that stores the node's own vote relative to the last sync, with 0 meaning that the
      // vote is already durable.
      return {
        name: 'candidate',
        votes: [...role.votes].sort(),
        selfVoteWrite: Math.max(0, role.selfVoteWrite - durableWrite),
      };
    case 'leader': {
      const { pending } = role;
      return { ...role, pending: pending.slice(pending.first, pending.last) };
    }
  }
}

export function lastIndexOf({ log, logStart }: PlainState): number {
  return logStart.index + log.length;
}

/**
 * Rebuilds a node's state from its disk after a crash. The application retains only the messages in
 * the newest snapshot. `configurations` stays empty until the node restarts, when the protocol's
 * `recover` fills it.
 */
export function stateAfterCrash(crashed: DiskContent): RaftLocal {
  const disk = recoverDisk(crashed);
  const { term, votedFor, entries, logStart } = disk;
  const newest = disk.snapshots.at(-1);
  const { position, sessions } = newest?.snapshot ?? { position: 0, sessions: [] };

  const state: PlainState = {
    term,
    votedFor,
    log: entries,
    logStart,
    snapshot: newest?.snapshot ?? null,
    configurations: [],
    commitIndex: logStart.index,
    applied: { position, sessions },
    role: { name: 'follower', leader: null, forwarded: [], receiving: null },
    hasLeaderContact: false,
    unsynced: [],
    termWrite: 0,
    durableIndex: logStart.index + entries.length,
    waitingReads: [],
    draining: null,
  };

  return {
    state,
    disk,
    writes: [],
    snapshotWrites: [],
    receiving: null,
    heldEffects: [],
    truncated: false,
    installed: false,
    heartbeats: 0,
    transfers: 0,
    delivered: newest === undefined ? [] : decodeMessages(newest.data),
    deliveryError: null,
    failure: startupErrorOf(disk),
  };
}

export type RaftLocalDraft = { -readonly [Field in keyof RaftLocal]: RaftLocal[Field] };
