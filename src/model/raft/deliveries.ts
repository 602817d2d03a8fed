import { sameBytes } from '../../node/rules/entries.ts';
import type { Delivery } from '../../raft/protocol/events.ts';
import type { Answer, SnapshotMeta } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import { messagesIn, type StoredSnapshot } from './disk.ts';

/**
 * The messages that a node has delivered to its application since it started. Tracking them does not enlarge the state space, because in a correct
 * protocol they follow from the node's log and commit index.
 */
export interface Delivered {
  /** The application's state: the message numbers, in delivery order. */
  readonly delivered: readonly number[];
  /** A description of the first incorrect delivery. */
  readonly misdelivered: string | null;
}

/** Appends new deliveries to a node's record. Checks that the positions are consecutive and that each delivered message matches the committed one. */
export function afterDelivering(known: Delivered, deliveries: readonly Delivery[], state: State): Delivered {
  return deliveries.reduce(
    ({ delivered, misdelivered }, delivery) => ({
      delivered: [...delivered, messageNumberOf(delivery.payload)],
      misdelivered: misdelivered ?? wrongIn(delivery, delivered.length + 1, state),
    }),
    known,
  );
}

/** Returns a message's number, which is stored as its payload. */
export function messageNumberOf(payload: Uint8Array): number {
  return payload[0] ?? 0;
}

function wrongIn({ index, position, payload }: Delivery, expected: number, { commitIndex, log }: State): string | null {
  if (position !== expected) return `delivers position ${position} where ${expected} is next`;
  if (index < log.first || index > Math.min(commitIndex, log.last)) {
    return `delivers entry ${index}, which is not committed`;
  }
  const entry = log.get(index);
  const same = entry.kind === 'message' && sameBytes(entry.payload, payload);
  return same ? null : `delivers something else than entry ${index}`;
}

/**
 * Replaces a node's deliveries with the messages in a snapshot. Checks that the snapshot contains at least as many messages as the node has already
 * delivered.
 */
export function afterRestoring(known: Delivered, { position }: SnapshotMeta, stored: StoredSnapshot | null): Delivered {
  if (stored === null)
    return { ...known, misdelivered: known.misdelivered ?? 'restores a snapshot that it does not have' };
  const goesBack = position < known.delivered.length;
  const wrong = goesBack ? `goes back from position ${known.delivered.length} to ${position}` : null;
  return { delivered: messagesIn(stored.data), misdelivered: known.misdelivered ?? wrong };
}

/** Checks that a node has delivered all of its committed messages by the end of a step. */
export function afterStep(known: Delivered, { applied }: State): Delivered {
  if (known.misdelivered !== null || known.delivered.length === applied.position) return known;
  return {
    ...known,
    misdelivered: `has committed ${applied.position} messages and delivered ${known.delivered.length}`,
  };
}

/** Checks a response to a client. The node must already have delivered every message up to the position in the response. */
export function afterAnswering(known: Delivered, answer: Answer): Delivered {
  if (known.misdelivered !== null || !answer.ok || answer.position <= known.delivered.length) return known;
  return { ...known, misdelivered: `answers with position ${answer.position} before it is delivered` };
}
