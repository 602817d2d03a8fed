// The client requests and other external inputs of the Raft model. Every request has a fixed ID,
// which also determines its kind, so a state need not store which request a response belongs to.

import type { Configuration, Request, SessionStamp } from '../../raft/protocol/messages.ts';
import type { ActorSystem } from '../actors/actor.ts';
import { type RaftScope, sessionId } from './scope.ts';

/** An external input to a node. */
export type RaftInput =
  | { readonly kind: 'request'; readonly requestId: number; readonly request: Request }
  | { readonly kind: 'read'; readonly requestId: number }
  /** Tells the node to take a snapshot of the messages it has delivered. */
  | { readonly kind: 'snapshot' };

/**
 * Each kind of request has its own range of request IDs, which starts at the given number.
 * `stamped` is a broadcast in a client session, which carries a stamp. `retry` is the second
 * attempt at such a broadcast.
 *
 * A message's payload is a single byte, called its *number*. It equals the ID of the original
 * request, so the requests 30 and 50 both send message number 30.
 */
const firstRequestId = { broadcast: 1, stamped: 30, retry: 50, change: 70, transfer: 80, read: 100 } as const;

type Inputs = ActorSystem<unknown, unknown, RaftInput, unknown>['inputs'];

/**
 * Returns the inputs that clients may send to nodes. In each, `to` is the node that may receive it,
 * and `after` is the index of an input that must be submitted first.
 */
export function inputsOf(scope: RaftScope): Inputs {
  const { broadcasts, reads, retries, snapshots, changes, compat } = scope;
  // This mode imitates the model of raft-lite, another Raft library: each node gets one broadcast,
  // in any order.
  if (compat === 'raft-lite') {
    return times(broadcasts, (index) => ({
      to: index,
      after: null,
      input: broadcast(firstRequestId.broadcast + index),
    }));
  }

  // Any node may receive these inputs, but each sequence is submitted in order. For example, the
  // second broadcast cannot precede the first, and a retry cannot precede its original.
  const inputs: Inputs[number][] = [];
  const addInOrder = (sequence: readonly RaftInput[]): void => {
    for (const [index, input] of sequence.entries()) {
      inputs.push({ to: 'any', after: index === 0 ? null : inputs.length - 1, input });
    }
  };

  addInOrder(times(broadcasts, (index) => broadcast(firstRequestId.broadcast + index)));
  addInOrder(times(reads, (index) => ({ kind: 'read', requestId: firstRequestId.read + index })));
  for (let index = 0; index < retries; index++) {
    addInOrder([sessionBroadcast(index, firstRequestId.stamped), sessionBroadcast(index, firstRequestId.retry)]);
  }
  addInOrder(times(snapshots, () => ({ kind: 'snapshot' })));
  addInOrder(changes.map((members, index) => change(changeRequestId(index), members)));
  return inputs;
}

function broadcast(requestId: number, number = requestId, stamp: SessionStamp | null = null): RaftInput {
  return { kind: 'request', requestId, request: { type: 'broadcast', payload: Uint8Array.of(number), stamp } };
}

/**
 * A client request to broadcast a message in a session. The retry carries the same stamp, so that
 * the protocol can recognize it as a duplicate.
 */
function sessionBroadcast(index: number, firstId: number): RaftInput {
  const stamp = { session: sessionId, sequence: index + 1, acknowledged: 0 };
  return broadcast(firstId + index, firstRequestId.stamped + index, stamp);
}

function change(requestId: number, members: Configuration): RaftInput {
  // The leader normally rejects a change if the membership has changed since the client read it, or
  // if no majority of the future voters responds. `readIndex: null` turns off the first check, and
  // `force` the second. The protocol must be safe without them.
  return { kind: 'request', requestId, request: { type: 'change-membership', members, readIndex: null, force: true } };
}

function times<T>(count: number, create: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => create(index));
}

/** A request's purpose, derived from its ID. */
export type RequestPurpose =
  | { readonly kind: 'message'; readonly number: number; readonly hasSession: boolean }
  | { readonly kind: 'change'; readonly index: number }
  | { readonly kind: 'transfer' | 'read' };

export function purposeOf(requestId: number): RequestPurpose {
  if (requestId >= firstRequestId.read) {
    return { kind: 'read' };
  }
  if (requestId >= firstRequestId.transfer) {
    return { kind: 'transfer' };
  }
  if (requestId >= firstRequestId.change) {
    return { kind: 'change', index: requestId - firstRequestId.change };
  }
  const hasSession = requestId >= firstRequestId.stamped;
  const isRetry = requestId >= firstRequestId.retry;
  return {
    kind: 'message',
    number: isRetry ? requestId - firstRequestId.retry + firstRequestId.stamped : requestId,
    hasSession,
  };
}

export function isSessionMessage(number: number): boolean {
  return number >= firstRequestId.stamped;
}

/** The request ID shared by all leadership transfers. */
export const transferRequestId: number = firstRequestId.transfer;

export function changeRequestId(index: number): number {
  return firstRequestId.change + index;
}

/**
 * The maximum number of external inputs to the model, such as client requests. The limit exists
 * because a bitmask tracks them, one bit per input.
 */
export const maxInputs = 30;
