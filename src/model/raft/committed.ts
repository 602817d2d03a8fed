import { sameStamp } from '../../node/rules/entries.ts';
import type { CommittedEntry } from '../../node/rules/rules.ts';
import type { Configuration, Entry } from '../../raft/protocol/messages.ts';
import { messageNumberOf } from './deliveries.ts';
import { PlainLog } from './logs.ts';

/** The committed entries, starting at index 1. */
export type Committed = readonly CommittedEntry<Entry>[];

/** The expected effect of the committed entries, computed independently of the protocol's code. */
export interface Meaning {
  readonly log: PlainLog;
  /** The messages, identified by number, in the order in which every node must deliver them to its application. */
  readonly messages: readonly number[];
  /** `upTo[i]` is the number of messages delivered up to and including log index `i`, starting at index 0. */
  readonly upTo: readonly number[];
}

/**
 * Computes which messages the committed entries should deliver. A message with a stamp (a session ID and a sequence number) may be committed several
 * times, because clients retry. Only its first copy is delivered, and only if an earlier entry opened its session. Sessions never close in the model.
 */
export function meaningOf(committed: Committed): Meaning {
  const known = meanings.get(committed);
  if (known !== undefined) return known;
  const messages: number[] = [];
  const upTo = [0];
  for (const [at, { entry }] of committed.entries()) {
    if (entry.kind === 'message' && isFirst(committed, at)) messages.push(messageNumberOf(entry.payload));
    upTo.push(messages.length);
  }
  const log = new PlainLog({ logStart: { index: 0, term: 0 }, log: committed.map(({ entry }) => entry) });
  const meaning = { log, messages, upTo };
  meanings.set(committed, meaning);
  return meaning;
}

const meanings = new WeakMap<Committed, Meaning>();

function isFirst(committed: Committed, at: number): boolean {
  const stamp = stampAt(committed, at);
  if (stamp === null) return true;
  if (committed[stamp.session - 1]?.entry.kind !== 'session' || stamp.session > at) return false;
  return committed.findIndex((_, earlier) => sameStamp(stampAt(committed, earlier), stamp)) === at;
}

function stampAt(committed: Committed, at: number) {
  const entry = committed[at]?.entry;
  return entry?.kind === 'message' ? entry.stamp : null;
}

/** Returns the latest committed configuration at or before `index`. */
export function configurationAt(committed: Committed, index: number, initial: Configuration): Configuration {
  for (let at = index - 1; at >= 0; at--) {
    const entry = committed[at]?.entry;
    if (entry?.kind === 'configuration') return entry.configuration;
  }
  return initial;
}

/** Returns the sessions open at `index`, each with the sequence numbers of its delivered messages. */
export function sessionsAt(committed: Committed, index: number): { id: number; sequences: number[] }[] {
  return committed.slice(0, index).flatMap(({ entry }, at) => {
    if (entry.kind !== 'session') return [];
    const sequences = committed.slice(0, index).flatMap((_, later) => {
      const stamp = stampAt(committed, later);
      return stamp?.session === at + 1 && isFirst(committed, later) ? [stamp.sequence] : [];
    });
    return [{ id: at + 1, sequences }];
  });
}
