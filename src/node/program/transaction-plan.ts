import type { MicroOperation } from './commands.ts';
import type { ListStore } from './list-store.ts';

/**
 * A plan for executing a transaction. For `read`, the node responds once it has caught up with all earlier commits. For `change`, the changes are
 * replicated one at a time, and the response is built from their results.
 */
export type TransactionPlan =
  | { readonly kind: 'read' }
  | {
      readonly kind: 'change';
      readonly changes: readonly (readonly MicroOperation[])[];
      answer(found: readonly MicroOperation[]): readonly MicroOperation[];
    };

/** Plans a transaction, given this node's current `lists`. The correct implementation is `planned`; planted bugs substitute their own. */
export type TransactionPlanner = (operations: readonly MicroOperation[], lists: ListStore) => TransactionPlan;

/**
 * A transaction that writes goes through the log as a single entry, which makes it strictly serializable. A read-only transaction only needs
 * up-to-date state.
 */
export const planned: TransactionPlanner = (operations) =>
  operations.every(([f]) => f === 'r')
    ? { kind: 'read' }
    : { kind: 'change', changes: [operations], answer: (found) => found };
