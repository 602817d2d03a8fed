import { type Budget, unlimited, withDeadline } from '../budget.ts';
import type { Problem } from './model.ts';

/**
 * Verifies a linearization, given in `order` as a list of indexes into `calls`. It must contain
 * every required call. No call may take effect twice, each must take effect between its invocation
 * and its completion, and the model must allow the order. Returns the first violation, or null if
 * there is none. Throws BudgetExceeded when time runs out.
 */
export function verifyLinearization(
  { model, initial, calls }: Problem,
  order: ArrayLike<number>,
  budget: Pick<Budget, 'deadlineReached'> = unlimited,
): string | null {
  const step = withDeadline(budget, (state: unknown, action: unknown) => model.step(state, action));
  const seen = new Uint8Array(calls.length);
  let states: readonly unknown[] = [initial];
  let latestInvocation = Number.NEGATIVE_INFINITY;

  for (let index = 0; index < order.length; index++) {
    const id = order[index]!;
    const call = calls[id];
    if (call === undefined) {
      return `there is no call ${id}`;
    }
    if (seen[id] === 1) {
      return `call ${id} takes effect twice`;
    }
    seen[id] = 1;

    if (call.completed < latestInvocation) {
      return `call ${id} completed before a preceding call was invoked`;
    }
    latestInvocation = Math.max(latestInvocation, call.invoked);

    // A model may allow several next states, and the order is legal as long as one of them is left.
    states = states.length === 1 ? step(states[0], call.action) : states.flatMap((state) => step(state, call.action));
    if (states.length === 0) {
      return `call ${id} is illegal at its position in the order`;
    }
  }

  const missing = calls.findIndex((call, id) => call.required && seen[id] === 0);
  return missing < 0 ? null : `call ${missing} took effect, but is not in the order`;
}
