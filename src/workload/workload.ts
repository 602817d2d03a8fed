// The interface of a workload. catalog/ has the built-in ones, and users write their own with
// `defineWorkload`. A run uses a workload in this order:
//
// 1. `start` creates its state, a `WorkloadRun`.
// 2. Under load, `next` generates operations, `operations` performs them, and `completed` sees
//    results.
// 3. After the faults are healed, `probe` tests for recovery. Then come `settle` and `finalReads`.
// 4. The closing phase repeats step 2 without faults, and then `settle` and `finalReads`.
// 5. The `checkers` get the history. They cannot see the `WorkloadRun`, so a stored run can be
//    checked again.

import type { Clock, Deadline } from '../base/ports/clock.ts';
import type { Random } from '../base/random.ts';
import type { Budget } from '../checker/budget.ts';
import type { CheckerResult } from '../checker/verdict.ts';
import type { Operation } from '../history/operation.ts';
import type { OperationTraits } from '../history/operation-traits.ts';
import type { Completion, Invocation } from '../system/tested-node.ts';

/**
 * The operations that clients perform, and the checkers that verify their results. `Client` is the
 * type of the system's client, either from src/system/typed-clients.ts or your own.
 */
export interface Workload<Client extends object = object> {
  /**
   * The workload's name, which may contain letters, digits and hyphens. It appears in the run
   * folder's path.
   */
  readonly name: string;
  readonly summary: string;
  /**
   * The key in the system definition's `clients` that this workload uses. Defaults to the
   * workload's name. For example, the `lock-set` workload uses the `lock` client.
   */
  readonly client?: string;
  /**
   * The workload's options, which are positive integers, with their defaults. Users set them after
   * colons: `--workload append:keys=6`. An option that is off unless set has the default 0.
   */
  readonly options?: WorkloadOptions;
  /** The default number of read-only clients for each node, if it is not 1. */
  readonly readersPerNode?: number;
  /** Creates the state of one run. */
  start(context: WorkloadContext): WorkloadRun;
  /** The functions that perform operations with a client, keyed by operation name (`f`). */
  readonly operations: Readonly<Record<string, OperationHandler<Client>>>;
  /**
   * Tells the harness how to treat each operation, by name: for example, whether it only reads, or
   * may block. An unlisted operation counts as a non-blocking write, even if it is named `read`.
   */
  readonly traits?: Readonly<Record<string, OperationTraits>>;
  /**
   * Consistency levels that systems can guarantee, such as `linearizable`. The first one is the
   * default.
   */
  readonly guarantees?: readonly string[];
  /**
   * Guarantees that are tested only if a system claims them, such as `idempotent`. They combine
   * with any consistency level.
   */
  readonly optionalGuarantees?: readonly string[];
  /**
   * Whether to wait for eventual consistency, by repeating `settle` and the final reads for as long
   * as a checker reports `missing` values.
   */
  readonly converges?: boolean;
  readonly checkers: Readonly<Record<string, WorkloadChecker>>;
}

export type WorkloadOptions = Readonly<Record<string, number>>;

/**
 * Performs one operation with a client. Resolves to the completion's value, or to undefined to keep
 * the invocation's value. Rejects with `Refused` if the operation definitely had no effect.
 *
 * The type is declared as a method so that workloads can give `value` a more specific type.
 */
export type OperationHandler<Client> = {
  call(client: Client, value: unknown, target: { readonly key: string; readonly node: string }): Promise<unknown>;
}['call'];

export type WorkloadChecker = (history: readonly Operation[], context: CheckerContext) => CheckerResult;

export interface CheckerContext {
  /**
   * The consistency that the system guarantees: one of the workload's `guarantees`. Undefined if
   * the workload has none.
   */
  readonly guarantee: string | undefined;
  /**
   * Those of the workload's `optionalGuarantees` that the system claims. Undefined if it claims
   * none.
   */
  readonly optionalGuarantees?: readonly string[] | undefined;
  /** The time and memory limits for a checker's search. */
  readonly budget: Budget;
  /**
   * Set if the run is still going on, so that only an anomaly that no later operation could excuse
   * may be reported. The checkers of user-defined workloads are not called then.
   */
  readonly isPrefix?: boolean;
}

export interface WorkloadContext extends Pick<CheckerContext, 'optionalGuarantees'> {
  /**
   * The prefix for all key names, which gives each run on a shared system its own keys. Empty for a
   * fresh system.
   */
  readonly keyPrefix: string;
  readonly nodes: readonly string[];
  readonly clock: Clock;
  /**
   * The factor by which to scale retry delays. It is 1 by default, and less for a simulated system
   * with a short election timeout.
   */
  readonly timeScale?: number;
  /** The source of randomness. The same seed produces the same operations. */
  readonly random: Random;
  /** The values of the workload's options, including defaults. */
  readonly options: WorkloadOptions;
  /**
   * Whether a key keeps failing while others are served, or has failed in the closing phase. A
   * workload that moves on to fresh keys should keep using it, to reveal whether it stays broken.
   */
  readonly isKeyFailing?: (key: string) => boolean;
  /**
   * The group that faults are aimed at now, if it says which keys it holds. A workload should use
   * one of them, or the faults test nothing. `perKey` does.
   */
  readonly aimedShard?: (() => { readonly name: string; holds(key: string): boolean } | undefined) | undefined;
  /**
   * Whether the system's client lacks an optional method, so that no operation may call it. Ask
   * while generating operations: the clients are opened after `start`, and before the load.
   */
  readonly clientLacks?: (method: string) => boolean;
}

/** The state of a workload during one run. */
export interface WorkloadRun {
  /** Generates a client's next operation. See generators.ts for generator combinators. */
  next(client: IdleClient): ReturnType<OperationGenerator>;
  /**
   * Generates the next operation for a read-only client. If this method is absent, the run has no
   * read-only clients.
   */
  nextRead?(client: IdleClient): ReturnType<OperationGenerator>;
  /**
   * Returns an operation that the harness sends to `node` to test whether the system has recovered.
   * It should succeed only if the whole system works again, so it is typically a write.
   */
  probe(node: string): Invocation;
  /** Lets the harness test each shard, and keys that have failed. `perKey` provides it. */
  readonly keyProbes?: KeyProbes | undefined;
  /**
   * Called when an operation completes, before the completion is recorded. `client` is the client
   * number.
   */
  completed?(invocation: Invocation, completion: Completion, client: number): void;
  /**
   * Returns an operation that the client must still perform on its current node, such as releasing
   * a lock that it holds. `next` must eventually return this operation too. The harness handles it
   * as follows:
   * - While the load is running, the client stays on its node until `next` returns the operation.
   * - Once the load has ended, the operation is performed immediately.
   * - If the client is closed before it performs the operation, the outcome is recorded as unknown.
   *   The service may perform it on its own, for example by releasing the lock when the session
   *   ends.
   */
  pendingCleanup?(client: number): Invocation | undefined;
  /**
   * Finishes tasks that take several steps, such as emptying a queue. Called after all faults are
   * healed and before the final reads. `nodes` lists the nodes that have recovered. Resolves to
   * false if a node could not be read; missing values then do not count as lost.
   */
  settle?(perform: Perform, deadline: Deadline, nodes: readonly string[]): Promise<void> | Promise<boolean>;
  /**
   * Returns the reads performed at the end of the run to reveal lost writes. Each is retried until
   * it succeeds or the deadline passes.
   */
  finalReads?(nodes: readonly string[]): readonly FinalRead[];
  /**
   * Returns how far `nodes` are behind after `settle` and the final reads. It is used only
   * with `converges`. Without this method, the harness runs the checkers to find out.
   */
  lag?(nodes: readonly string[]): Lag;
  /**
   * Returns the clients' open subscriptions. After the final reads, the harness writes a *marker*
   * to each subscribed key. Each subscription must deliver its markers or report an error.
   *
   * An operation with an unknown outcome closes its client, and with it the subscription. So a
   * workload with this method gets a spare client, on which `settle` can read without that risk. To
   * use it, pass -1 as the `client` of `Perform`.
   */
  subscriptions?(): readonly Subscription[];
}

export interface KeyProbes {
  /**
   * Yields keys on which a write cannot hide the loss of an earlier one: unused keys, or those that
   * are only appended to. It need not end.
   */
  safeKeys(): Iterable<string>;
  /** Like `WorkloadRun.probe`, for a used or unused key. Later final reads must cover that key. */
  probe(key: string, node: string): Invocation;
}

/** A reader with state in a client, such as a watch or a consumer. */
export interface Subscription {
  readonly client: number;
  readonly node: string;
  /** The operation that returns its next entries. */
  readonly read: Invocation;
  /**
   * For each key, a function that creates the marker: a final write that the subscription must
   * deliver. A key gets one marker, even if it has several subscriptions.
   */
  readonly markers: Readonly<Record<string, () => Invocation>>;
  /** How far the subscription is behind the last entry that it must deliver, or 0 if it is not. */
  readonly remaining: number;
  /** Its keys and its position, as in `a watch of all keys at revision 7 of 9`. */
  readonly description: string;
  /** How long the subscription has made no progress on the entries that it lacks. */
  readonly idleMs: number;
}

/** See `WorkloadRun.subscriptions`. */
export const spareClient = -1;

export interface Lag {
  /** How many values the nodes lack. The wait for convergence ends at 0. */
  readonly missing: number;
  /** Any figure that rises while the nodes catch up. A new maximum restarts the timeout. */
  readonly progress: number;
}

/**
 * Generates a client's next operation. Returns `pending` if none is available yet, or `done` if
 * there will be no more operations for any client.
 */
export type OperationGenerator = (client: IdleClient) => Invocation | 'pending' | 'done';

export interface IdleClient {
  /**
   * The zero-based client number. If there are at least as many clients as nodes, each client
   * always uses the same node.
   */
  readonly number: number;
  /** The node that receives the client's next operation. */
  readonly node: string;
  /** The number of clients with a pending operation. */
  readonly busyClients: number;
  readonly elapsedMs: number;
  readonly random: Random;
}

export interface FinalRead {
  readonly node: string;
  readonly invocation: Invocation;
}

/**
 * Uses an idle client to perform an operation on a node, and records the invocation and completion.
 * Resolves to the completion. `client` is the number of the client to use, for operations that
 * depend on its state; it must be idle.
 */
export type Perform = (node: string, invocation: Invocation, client?: number) => Promise<Completion>;
