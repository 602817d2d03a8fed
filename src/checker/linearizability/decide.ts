// Chooses and runs the algorithms that decide linearizability. A model's *fast path* is an
// algorithm specialized for its data type.

import { type Budget, withDeadline, withinBudget, withPollLimit } from '../budget.ts';
import type { ObjectCalls } from './calls.ts';
import type { Problem } from './model.ts';
import { withRecordedOrder } from './recorded-order.ts';
import { type LinearizationResult, search } from './search/search.ts';
import { decideBySegments } from './search/segments.ts';
import { verifyLinearization } from './verify.ts';
import { toProblem } from './weaken.ts';

/**
 * The work limit for the search that double-checks a contradiction reported by a model's fast path.
 * The unit is a few hundred search steps (the interval at which a search checks its budget).
 */
const confirmWorkLimit = 200;

/**
 * Decides whether the calls on one object are linearizable. Also returns the problem that was
 * decided, which is `part.problem` or a stricter version of it.
 */
export function decidePart(part: ObjectCalls, budget: Budget, workLimit: number) {
  const result = decide(part.problem, withPollLimit(budget, workLimit));

  // If the calls' intervals were widened to allow for clock skew, the order found may swap two
  // calls that the same process or node recorded in sequence. In that case, search again with a
  // stricter problem that forbids such swaps. That problem is not used from the start because it
  // takes longer to decide. (`verifyLinearization` returns null if an order is legal.)
  if (result.kind === 'linearizable') {
    const recorded = withRecordedOrder(part);
    if (recorded !== null && verifyLinearization(recorded, result.order, budget) !== null) {
      return { problem: recorded, result: decide(recorded, withPollLimit(budget, workLimit)) };
    }
  }
  return { problem: part.problem, result };
}

/**
 * Decides whether a problem is linearizable. Tries three methods in turn:
 * 1. The model's fast path (a specialized algorithm), if it has one.
 * 2. `decideBySegments`, which applies only if few calls overlap.
 * 3. A full search.
 *
 * The fast path's result is always verified. If it returns an order, the order is replayed against
 * the model. If it returns a few contradictory calls, a search confirms that those calls have no
 * legal order.
 */
export function decide(problem: Problem, budget: Budget): LinearizationResult {
  return withinBudget(
    () => tryFastPath(problem, budget) ?? decideBySegments(problem, budget) ?? search(problem, budget),
    (reason) => ({ kind: 'gave-up', reason, explained: 0 }),
  );
}

/**
 * Decides linearizability with the model's specialized algorithm instead of the general search.
 * Returns null if the model has none or if its result could not be confirmed. May throw
 * BudgetExceeded.
 */
function tryFastPath(problem: Problem, budget: Budget): LinearizationResult | null {
  const checkBudget = withDeadline(budget, () => {});
  checkBudget();
  const decision = problem.model.decide?.(problem, checkBudget) ?? null;
  checkBudget();

  if (decision?.kind === 'linearizable' && verifyLinearization(problem, decision.order, budget) === null) {
    return decision;
  }
  if (decision?.kind !== 'contradiction') {
    return null;
  }

  const { items } = decision;
  const result = search(toProblem(problem.model, problem.initial, items), withPollLimit(budget, confirmWorkLimit));
  return result.kind === 'not-linearizable' ? { kind: 'not-linearizable', explained: 0, contradiction: items } : null;
}
