import { type Budget, untilDeadline, withinBudget, withLooks } from '../budget.ts';
import type { Item, Problem } from './model.ts';
import { type LinearizationResult, search } from './search/search.ts';
import { decideByStretches } from './search/stretches.ts';
import { linearizationFault } from './verify.ts';
import { problemWith } from './weaken.ts';

/**
 * The work limit for the search that double-checks a contradiction reported by a model's fast algorithm. The unit is a few hundred search steps (the
 * interval at which a search checks its budget).
 */
const looksPerCheck = 200;

/**
 * Decides whether a problem is linearizable. Tries three methods in turn:
 * 1. The model's own fast algorithm, if it has one.
 * 2. `decideByStretches`, which applies only if few calls overlap.
 * 3. A full search.
 *
 * The fast algorithm's result is always verified. If it returns an order, the order is replayed against the model. If it returns a few contradictory
 * calls, a search confirms that those calls have no legal order.
 */
export function decide(problem: Problem, budget: Budget): LinearizationResult {
  return withinBudget(
    () => decideQuickly(problem, budget) ?? decideByStretches(problem, budget) ?? search(problem, budget),
    (reason) => ({ kind: 'gave-up', reason, explained: 0 }),
  );
}

/**
 * Decides a problem with the model's fast algorithm. Returns null if the model has none or if the result could not be confirmed. May throw
 * BudgetExceeded.
 */
function decideQuickly(problem: Problem, budget: Budget): LinearizationResult | null {
  const look = untilDeadline(budget, () => {});
  look();
  const decision = problem.model.decide?.(problem, look) ?? null;
  look();
  if (decision?.kind === 'linearizable' && linearizationFault(problem, decision.order, budget) === null) {
    return decision;
  }
  if (decision?.kind !== 'contradiction') return null;
  const contradiction = confirmed(problem, decision.items, budget);
  return contradiction && { kind: 'not-linearizable', explained: 0, contradiction };
}

/** Confirms a contradiction by searching for an order that explains its calls. Returns the calls if no such order exists, and null otherwise. */
function confirmed({ model, initial }: Problem, items: readonly Item[], budget: Budget): readonly Item[] | null {
  const result = search(problemWith(model, initial, items), withLooks(budget, looksPerCheck));
  return result.kind === 'not-linearizable' ? items : null;
}
