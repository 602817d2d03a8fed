// Computes the state that the committed entries imply: the delivered messages, the members and the
// open sessions. The model's properties compare each node with this state. It is computed without
// the protocol's code, so a bug in the protocol cannot hide itself.

import type { Configuration, Entry } from '../../raft/protocol/messages.ts';
import { sameStamp } from '../../raft-rules/entries.ts';
import type { CommittedEntry } from '../../raft-rules/invariants.ts';
import { messageNumberOf } from './deliveries.ts';
import { PlainLog } from './logs.ts';

/** The committed entries, starting at index 1. */
export type CommittedLog = readonly CommittedEntry<Entry>[];

/** The expected effect of the committed entries, computed independently of the protocol's code. */
export interface ExpectedDeliveries {
  readonly log: PlainLog;
  /**
   * The messages, identified by number, in the order in which every node must deliver them to its
   * application.
   */
  readonly messages: readonly number[];
  /**
   * `positionByIndex[i]` is the number of messages delivered up to and including log index `i`,
   * starting at index 0.
   */
  readonly positionByIndex: readonly number[];
}

/**
 * Computes which messages the committed entries should deliver. A message with a stamp (a session
 * ID and a sequence number) may be committed several times, because clients retry. Only its first
 * copy is delivered, and only if an earlier entry opened its session. Sessions never close in the
 * model.
 */
export function expectedDeliveries(committed: CommittedLog): ExpectedDeliveries {
  const cached = cache.get(committed);
  if (cached !== undefined) {
    return cached;
  }

  const messages: number[] = [];
  const positionByIndex = [0];
  for (const [index, { entry }] of committed.entries()) {
    if (entry.kind === 'message' && isFirstCopy(committed, index)) {
      messages.push(messageNumberOf(entry.payload));
    }
    positionByIndex.push(messages.length);
  }

  const log = new PlainLog({ logStart: { index: 0, term: 0 }, log: committed.map(({ entry }) => entry) });
  const expected = { log, messages, positionByIndex };
  cache.set(committed, expected);
  return expected;
}

const cache = new WeakMap<CommittedLog, ExpectedDeliveries>();

/**
 * Whether the message at `committed[offset]`, which has the log index `offset + 1`, is to be
 * delivered.
 */
function isFirstCopy(committed: CommittedLog, offset: number): boolean {
  const stamp = stampAt(committed, offset);
  if (stamp === null) {
    return true;
  }
  // A session's ID is the log index of the entry that opened it.
  const isSessionOpen = stamp.session <= offset && committed[stamp.session - 1]?.entry.kind === 'session';
  if (!isSessionOpen) {
    return false;
  }
  return committed.findIndex((_, earlier) => sameStamp(stampAt(committed, earlier), stamp)) === offset;
}

function stampAt(committed: CommittedLog, offset: number) {
  const entry = committed[offset]?.entry;
  return entry?.kind === 'message' ? entry.stamp : null;
}

/** Returns the latest committed configuration at or before `index`. */
export function configurationAt(committed: CommittedLog, index: number, initial: Configuration): Configuration {
  for (let i = index - 1; i >= 0; i--) {
    const entry = committed[i]?.entry;
    if (entry?.kind === 'configuration') {
      return entry.configuration;
    }
  }
  return initial;
}

/**
 * Returns the sessions open at `index`, each with the sequence numbers of its delivered messages.
 */
export function sessionsAt(committed: CommittedLog, index: number): { id: number; sequences: number[] }[] {
  const sessions: { id: number; sequences: number[] }[] = [];
  for (const [offset, { entry }] of committed.slice(0, index).entries()) {
    const stamp = stampAt(committed, offset);
    if (entry.kind === 'session') {
      sessions.push({ id: offset + 1, sequences: [] });
    } else if (stamp !== null && isFirstCopy(committed, offset)) {
      sessions.find(({ id }) => id === stamp.session)?.sequences.push(stamp.sequence);
    }
  }
  return sessions;
}
