import type { Awaitable } from './awaitable.ts';
import type { DeliveredMessage } from './deliveries.ts';

/**
 * A replicated state machine. It must be deterministic: the same messages lead to the same state on
 * every node. It has either `apply` or `applyBatch`.
 *
 * Every method may return a promise. If one throws or rejects, the node stops with
 * `state-machine-failed`. No two calls overlap, and none that changes the state overlaps with a
 * query of `Raft.read`. So a method must not wait for a request to its own node.
 */
export interface StateMachine<Result = unknown> {
  /**
   * Applies a message. Called once per message, in order. If the message was broadcast on this
   * node, the result is returned to the caller of `Raft.apply` or `Session.apply`. The result of a
   * session's message is kept for retries, so it must be plain data: primitives, arrays, plain
   * objects, `Uint8Array`, `Buffer`, `Map`, `Set` and `Date`.
   *
   * Plain data is copied, so it may be a part of the state. Outside a session, an instance of
   * another class is returned itself, and the call rejects with `result-unknown` if its public
   * fields have changed in the meantime.
   */
  apply?(message: DeliveredMessage, context: CallContext): Awaitable<Result>;
  /**
   * Like `apply`, but gets from 1 to 1,000 of the messages that are waiting, so that a store can
   * commit them in one transaction. Returns one result for each. Nodes split the log into different
   * batches, so a message must see the effects of those before it, and must not change their
   * results, which are copied only when the batch returns.
   */
  applyBatch?(messages: readonly DeliveredMessage[], context: CallContext): Awaitable<readonly Result[]>;
  /**
   * Returns the entire state, as bytes or in chunks of any size. The node copies the bytes and each
   * chunk as it gets them. Messages are applied again after the first chunk, and must not affect
   * the later ones, even in an array. So begin a read transaction before the first chunk, or copy
   * data before modifying it.
   */
  snapshot(context: CallContext): Awaitable<Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>>;
  /**
   * Replaces the state with a snapshot taken after the message at `position`. The snapshot may come
   * from any node. A store may restore in place, in many transactions, and must sync the new state
   * before it returns. It must leave its stored position alone: see `setStoredPosition`. The node
   * stops with `state-machine-failed` if this returns before it has read all of the snapshot.
   */
  restore(snapshot: SnapshotReader, position: number, context: CallContext): Awaitable<unknown>;
  /**
   * For a state machine with its own on-disk storage, returns the position of the last stored
   * message with its `logId`. The position is 0 if the store is new, and null if
   * `setStoredPosition` has set that. After a start, messages and snapshots up to that position are
   * skipped. The node stops with `cluster-mismatch` if the cluster has fewer messages or a
   * different log. Until that is checked, the state is not touched, and reads and broadcasts wait.
   *
   * A store without a `logId` belongs to the node's directory. It must be empty at the first start
   * of that directory, or `start` rejects with `cluster-mismatch`.
   */
  storedPosition?(context: CallContext): Awaitable<number | StoredPosition | { readonly position: null } | null>;
  /**
   * Durably sets what `storedPosition` returns, and is required with it. The node sets null before
   * each `restore`, and the snapshot's position after it. So null marks an incomplete store, which
   * the next start restores again. If the node's directory has no snapshot, that start fails.
   *
   * The node stops with `state-machine-failed` if the position is no longer null after `restore`.
   */
  setStoredPosition?(position: number | null, context: CallContext): Awaitable<unknown>;
  /**
   * Returns the result of a stored message, or undefined if that is not known.
   *
   * The library keeps the results of session messages in order to answer retries. After a restart,
   * it does not apply the messages up to `storedPosition` again, so it gets their results from this
   * method. If the method is missing, a retry of such a message may reject with `result-unknown`.
   *
   * Results need not be stored forever. You can delete those up to `status().snapshotPosition`.
   */
  storedResult?(position: number, context: CallContext): Awaitable<Result | undefined>;
}

/** The last argument of a state machine's methods, and of a query. */
export interface CallContext {
  /** Aborted when the node stops. `Raft.stop` waits for the call, which may then reject. */
  readonly signal: AbortSignal;
  /**
   * The random ID of the cluster's log, or null while the node does not know it. A store saves it
   * with each position, and returns it from `storedPosition`.
   */
  readonly logId: number | null;
}

/**
 * The bytes of a snapshot. Like the body of a `Response`, they can be read once: whole, or in
 * chunks with `for await`. The chunks are not those that `snapshot` yielded, and each has its own
 * buffer. Reading throws if the node stops, or if `restore` has returned.
 */
export interface SnapshotReader extends AsyncIterable<Uint8Array> {
  bytes(): Promise<Uint8Array>;
  /** Decodes the bytes as UTF-8. */
  text(): Promise<string>;
}

/** The position of the last message that a state machine has persisted in its own storage. */
export interface StoredPosition {
  readonly position: number;
  /**
   * The `logId` of the call that stored the position, or null if unknown. It lets the node detect a
   * store that belongs to a different cluster.
   */
  readonly logId: number | null;
}
