import type { MicroOperation } from './commands.ts';
import type { ListStore } from './list-store.ts';

/**
 * A plan for executing a transaction:
 *
 * - `read`: the node waits until it has applied everything committed before the request, then reads
 *   its local state.
 * - `change`: each item of `changes` is replicated in turn as its own log entry. `buildResponse`
 *   builds the response from their results.
 */
export type TransactionPlan =
  | { readonly kind: 'read' }
  | {
      readonly kind: 'change';
      readonly changes: readonly (readonly MicroOperation[])[];
      buildResponse(results: readonly MicroOperation[]): readonly MicroOperation[];
    };

/**
 * Decides how to execute a transaction, given this node's current `lists`. Nodes normally use the
 * function `planAtomically`. A planted bug can supply a faulty planner instead.
 */
export type TransactionPlanner = (operations: readonly MicroOperation[], lists: ListStore) => TransactionPlan;

/**
 * A transaction that writes goes through the log as a single entry, which makes it strictly
 * serializable. A read-only transaction only needs up-to-date state.
 */
export const planAtomically: TransactionPlanner = (operations) =>
  operations.every(([f]) => f === 'r' || f === 'rp')
    ? { kind: 'read' }
    : { kind: 'change', changes: [operations], buildResponse: (results) => results };
