import type { Scalar } from '../base/value-checks.ts';
import type { WatchResponse } from '../checker/log/watch.ts';

/**
 * The client type that each workload uses. Each of a run's concurrent client processes opens one
 * instance, and closes it when done. A method throws `Refused` if the operation definitely had no
 * effect. After any other error, the operation's outcome is unknown.
 */
export interface WorkloadClients {
  readonly broadcast: BroadcastClient;
  readonly sessions: SessionClient;
  readonly register: RegisterClient;
  readonly append: ListClient;
  readonly 'rw-register': TransactionClient;
  readonly predicates: PredicateClient;
  readonly 'indexed-predicates': PredicateClient;
  readonly requests: KeyedRequestClient;
  readonly set: SetClient;
  readonly counter: CounterClient;
  readonly queue: QueueClient;
  readonly log: LogClient;
  readonly watch: WatchClient;
  readonly bank: BankClient;
  readonly stock: StockClient;
  readonly 'unique-ids': IdClient;
  readonly lock: LockClient;
}

export interface ClosableClient {
  close?(): Promise<void> | void;
}

/**
 * A client for a broadcast service in which all nodes deliver the same unique messages in the same
 * order.
 */
export interface BroadcastClient extends ClosableClient {
  /**
   * Resolves to the message's one-based position in the order, once all nodes are guaranteed to
   * deliver the message.
   */
  broadcast(message: string): Promise<number>;
  /**
   * Resolves to the messages that this node has delivered, starting at position `from`. `boot` is
   * a positive integer that rises with each start, even if the node's data was wiped. The list may
   * stop early, but is empty only if the node has not reached `from`.
   */
  deliveries(from: number): Promise<{ readonly boot: number; readonly messages: readonly string[] }>;
  /**
   * A linearizable read: resolves to the position of the last committed message, or 0 if there is
   * none. Without this method, the workload cannot detect stale reads.
   */
  readEnd?(): Promise<number>;
}

/**
 * A client for a broadcast service with sessions. A message in a session is delivered exactly once,
 * even if it is resent.
 */
export interface SessionClient extends BroadcastClient {
  /** Resolves to the name of a new session, which clients of any node may use. */
  openSession(): Promise<string | number>;
  /**
   * Like `broadcast`, but within a session. `sequence` is the message's one-based sequence number
   * in the session. If the outcome is unknown, the message is resent with the same number, possibly
   * through another node. At most three messages per session are in flight. Messages numbered up to
   * `acknowledged` are never resent.
   */
  send(message: string, session: string | number, sequence: number, acknowledged: number): Promise<number>;
}

/**
 * A successful result with a version or a fencing token. The checker verifies that versions agree
 * with the order of the calls. `version` is a non-negative number or a decimal string. The object
 * must have no other fields, except `value`.
 */
export interface Versioned {
  readonly version: number | bigint | string;
}

/**
 * Linearizable registers, addressed by key. A register that has never been written holds null. To
 * have versions checked, `read` returns `{ value, version }`, and `write` and `cas` `{ version }`.
 */
export interface RegisterClient extends ClosableClient {
  read(key: string): Promise<number | null | (Versioned & { readonly value: number | null })>;
  write(key: string, value: number): Promise<unknown>;
  /**
   * Replaces `from` with `to`. Resolves to false if the register held a different value. Without
   * this method, the workload only reads and writes.
   */
  cas?(key: string, from: number, to: number): Promise<boolean | Versioned>;
}

/** Transactions on lists: `['append', key, value]` and `['r', key, null]`. */
export interface ListClient extends ClosableClient {
  /**
   * Resolves to the same operations, with each read's list filled in. A missing list is null or
   * empty.
   */
  transact(operations: readonly ListOperation[]): Promise<readonly ListOperation[]>;
}

export type ListOperation =
  readonly ['append', key: string, value: Scalar] | readonly ['r', key: string, list: readonly Scalar[] | null];

/**
 * Transactions on registers: `['w', key, value]` and `['r', key, null]`. A register that has never
 * been written holds null. Used by the `rw-register` and `long-fork` workloads.
 */
export interface TransactionClient extends ClosableClient {
  /** Resolves to the same operations, with each read's value filled in. */
  transact(operations: readonly RegisterOperation[]): Promise<readonly RegisterOperation[]>;
}

export type RegisterOperation =
  readonly ['w', key: string, value: number] | readonly ['r', key: string, value: number | null];

/**
 * Transactions on a table of keys and values. For `indexed-predicates`, find the rows of `rp`
 * through an index of the values.
 */
export interface PredicateClient extends ClosableClient {
  /** Resolves to the same operations, with the results of `r`, `rp` and `delete` filled in. */
  transact(operations: readonly RowOperation[]): Promise<readonly RowOperation[]>;
}

/** `insert` and `w` set a row, whether or not it exists. `rp` reads all rows in both ranges. */
export type RowOperation =
  | RegisterOperation
  | readonly ['insert', key: string, value: number]
  | readonly ['delete', key: string, hadRow: boolean | null]
  | readonly ['rp', ranges: RowRanges, rows: readonly (readonly [key: string, value: number])[] | null];

/** Each range includes its first bound, and excludes its second. */
export interface RowRanges {
  readonly key: readonly [from: string, below: string];
  readonly value: readonly [from: number, below: number];
}

/**
 * Requests that each have a unique key, such as orders. A service may retry a request, but it must
 * take effect exactly once. If the system guarantees `idempotent`, clients also send a key twice,
 * at once or as a retry. The service may reject the second copy.
 */
export interface KeyedRequestClient extends ClosableClient {
  request(key: string): Promise<unknown>;
  /**
   * Resolves to the keys of all requests that took effect. A key appears twice if its request took
   * effect twice. Keys that do not start with `prefix` are ignored, so a service with many rows can
   * leave them out.
   */
  effects(prefix: string): Promise<readonly string[]>;
}

/** Sets to which unique elements are added. */
export interface SetClient extends ClosableClient {
  add(set: string, element: number): Promise<unknown>;
  /**
   * Resolves to all elements of the set. The result is null or empty if nothing has been added yet.
   */
  read(set: string): Promise<readonly number[] | null>;
}

/** Counters that start at 0. */
export interface CounterClient extends ClosableClient {
  /** Adds an amount, which may be negative. */
  add(counter: string, amount: number): Promise<unknown>;
  read(counter: string): Promise<number>;
}

/** A queue of unique elements, which may be dequeued in any order. */
export interface QueueClient extends ClosableClient {
  enqueue(element: number): Promise<unknown>;
  /**
   * Removes and returns an element, or returns null if the queue is empty.
   *
   * `attempt` is an idempotency key. A dequeue with an unknown outcome is retried at the end of the
   * run with the same key. If the queue supports such keys, as SQS does with
   * `ReceiveRequestAttemptId`, the retry should return the original element.
   *
   * Other queues may ignore `attempt`. An element whose response was lost then cannot be accounted
   * for, so the verdict may be unknown.
   */
  dequeue(attempt: string): Promise<number | null>;
}

/**
 * A producer and a consumer of logs with offsets. Each key is a log, such as a Kafka partition or a
 * NATS stream, and is empty at first. Offsets count from 0 and may have holes.
 */
export interface LogClient extends ClosableClient {
  /** Appends a unique value to a log. Resolves to its offset. */
  send(key: string, value: number): Promise<number>;
  /**
   * Makes these the only keys that `poll` reads, and ends a subscription. Keys that were already
   * assigned continue where they were, and the others start at any offset. The workload calls
   * `assign` or `subscribe` before the first `seek` or `poll`, and again after one of these calls
   * has thrown.
   */
  assign(keys: readonly string[]): Promise<unknown>;
  /**
   * Makes `poll` continue each of these assigned keys with the first record at or after its offset.
   * Records of these keys that were fetched before must be discarded.
   */
  seek(offsets: Readonly<Record<string, number>>): Promise<unknown>;
  /**
   * Resolves to any number of the next records, without waiting long if there are none. Throws if
   * the consumer cannot continue where it was.
   */
  poll(): Promise<PolledRecords>;
  /**
   * Replaces the assignment by membership in a consumer group, which decides before each `poll`
   * which of these keys this client reads, and from where. A system that guarantees
   * `consumer-groups` must have this method.
   */
  subscribe?(keys: readonly string[]): Promise<unknown>;
  /**
   * Starts a transaction, to which every `send` and `poll` belongs until `commit` or `abort`. A
   * system that guarantees `transactions` must have `begin`, `commit` and `abort`.
   */
  begin?(): Promise<unknown>;
  /** Commits the transaction. Any error, even `Refused`, leaves its outcome unknown. */
  commit?(): Promise<unknown>;
  /**
   * Discards the transaction's sends, and rewinds the consumer to where it was at `begin`. It is
   * also called after an error of `begin`, `send` or `poll`, but never after `commit`.
   */
  abort?(): Promise<unknown>;
}

/** The records of each key, in the order of their arrival. Keys without any may be omitted. */
export type PolledRecords = Readonly<Record<string, readonly (readonly [offset: number, value: number])[]>>;

/**
 * A store whose changes can be watched, such as etcd. All keys share one sequence of revisions,
 * which count from 1 and may have holes.
 */
export interface WatchClient extends ClosableClient {
  /**
   * Puts these values atomically; null deletes a key. Resolves to the update's revision, or the
   * current one if nothing changed. `deleted` has the keys whose deletion caused an event for
   * watchers.
   */
  update(
    changes: Readonly<Record<string, number | null>>,
  ): Promise<{ readonly revision: number; readonly deleted: readonly string[] }>;
  /** Discards the revisions below this one. Without this method, the workload does not compact. */
  compact?(revision: number): Promise<unknown>;
  /**
   * Ends the client's previous watch, and discards its responses. Then watches the keys that start
   * with `prefix`, from a revision that may be compacted or in the future.
   */
  watch(from: number, prefix: string): Promise<unknown>;
  /**
   * Like `watch`, but without a start revision. Resolves only once the server has created the
   * watch. Without this method, every watch has a start revision.
   */
  watchFromNow?(prefix: string): Promise<unknown>;
  /**
   * Resolves to the watch's responses since the last call, as the server grouped them, without
   * waiting long if there are none. Throws if the watch broke. `watch` is then called again, as it
   * is after a `compacted` response.
   */
  events(): Promise<readonly WatchResponse[]>;
}

/**
 * Bank accounts. The workload learns their names and initial balances from its first read. If that
 * read shows fewer than two accounts, the workload adds `a1` to `a8`, which start at 0 and may go
 * negative. Throw `new Refused('...', 'declined')` if there are insufficient funds for a transfer.
 * If the system guarantees `no-overdrafts`, no read may show a negative balance, so the accounts
 * must start with funds.
 */
export interface BankClient extends ClosableClient {
  /** Moves money from one account to another atomically. */
  transfer(from: string, to: string, amount: number): Promise<unknown>;
  /**
   * Resolves to the balances of all accounts at a single point in time. Accounts with no transfers
   * may be omitted.
   */
  read(): Promise<Readonly<Record<string, number>>>;
}

/**
 * Items of which only a limited quantity may be taken, such as products, seats or uses of a
 * voucher.
 */
export interface StockClient extends ClosableClient {
  /** Creates an item with `quantity` units. Called once for each item. */
  create(item: string, quantity: number): Promise<unknown>;
  /** Takes one unit for a new buyer. Resolves to false if the item is sold out. */
  take(item: string, buyer: string): Promise<boolean>;
}

/** Generates unique ids. */
export interface IdClient extends ClosableClient {
  generate(): Promise<string | number>;
}

/**
 * Locks that only one owner may hold at a time. Each attempt to acquire a lock uses a unique owner,
 * and the client that acquires a lock also releases it. Used by the `lock` and `lock-set`
 * workloads.
 */
export interface LockClient extends ClosableClient {
  /**
   * Resolves to whether the owner has acquired the lock, or to `{ version }` with the fencing token
   * if it has. May wait until the lock is free.
   */
  acquire(lock: string, owner: string): Promise<boolean | Versioned>;
  /** Releases the lock. */
  release(lock: string, owner: string): Promise<unknown>;
}
