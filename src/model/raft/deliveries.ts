// The state machine (the *application*) of a node in the Raft model. It remembers the messages
// delivered to it, and the first thing that was wrong with a delivery, which the property
// "Delivered In Order" reports.

import type { Delivery } from '../../raft/protocol/events.ts';
import type { RequestReply, SnapshotMeta } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import { sameBytes } from '../../raft-rules/entries.ts';
import { decodeMessages, type StoredSnapshot } from './disk.ts';

/**
 * The messages that a node has delivered to its application since it started. Tracking them does
 * not enlarge the state space, because in a correct protocol they follow from the node's log and
 * commit index.
 */
export interface DeliveryRecord {
  /** The application's state: the message numbers, in delivery order. */
  readonly delivered: readonly number[];
  /** A description of the first incorrect delivery. */
  readonly deliveryError: string | null;
}

/**
 * Appends new deliveries to a node's record. Checks that the positions are consecutive and that
 * each delivered message matches the committed one.
 */
export function recordDeliveries(
  record: DeliveryRecord,
  deliveries: readonly Delivery[],
  state: State,
): DeliveryRecord {
  const delivered = [...record.delivered];
  let { deliveryError } = record;
  for (const delivery of deliveries) {
    deliveryError ??= checkDelivery(delivery, delivered.length + 1, state);
    delivered.push(messageNumberOf(delivery.payload));
  }
  return { delivered, deliveryError };
}

/** Returns the number that identifies a message in the model, which is its payload. */
export function messageNumberOf(payload: Uint8Array): number {
  return payload[0] ?? 0;
}

function checkDelivery(
  { index, position, payload }: Delivery,
  expected: number,
  { commitIndex, log }: State,
): string | null {
  if (position !== expected) {
    return `delivers position ${position}, expected ${expected}`;
  }
  if (index < log.first || index > Math.min(commitIndex, log.last)) {
    return `delivers entry ${index}, which is not committed`;
  }
  const entry = log.get(index);
  const isSame = entry.kind === 'message' && sameBytes(entry.payload, payload);
  return isSame ? null : `delivers a payload that differs from entry ${index}`;
}

/**
 * Replaces a node's deliveries with the messages in a snapshot. Checks that the snapshot contains
 * at least as many messages as the node has already delivered.
 */
export function recordRestore(
  record: DeliveryRecord,
  { position }: SnapshotMeta,
  stored: StoredSnapshot | null,
): DeliveryRecord {
  if (stored === null) {
    return { ...record, deliveryError: record.deliveryError ?? 'restores a snapshot that it does not have' };
  }
  const isRollback = position < record.delivered.length;
  const error = isRollback ? `rolls back its state from position ${record.delivered.length} to ${position}` : null;
  return { delivered: decodeMessages(stored.data), deliveryError: record.deliveryError ?? error };
}

/** Checks that a node has delivered all of its committed messages by the end of a step. */
export function checkAllDelivered(record: DeliveryRecord, { applied }: State): DeliveryRecord {
  if (record.deliveryError !== null || record.delivered.length === applied.position) {
    return record;
  }
  return {
    ...record,
    deliveryError: `has committed ${applied.position} messages and delivered ${record.delivered.length}`,
  };
}

/**
 * Checks a response to a client. The node must already have delivered every message up to the
 * position in the response.
 */
export function checkDeliveredBeforeResponse(record: DeliveryRecord, response: RequestReply): DeliveryRecord {
  if (record.deliveryError !== null || !response.ok || response.position <= record.delivered.length) {
    return record;
  }
  return { ...record, deliveryError: `acknowledges the message at position ${response.position} before delivering it` };
}
