import { type Budget, untilDeadline } from '../budget.ts';
import type { Problem } from './model.ts';

/**
 * Verifies a linearization, given as a list of call numbers in `order`. Every required call must take effect, no call may take effect twice, each
 * must take effect between its invocation and its completion, and the model must allow the order. Returns the first violation, or null if there is
 * none. Throws BudgetExceeded when time runs out.
 */
export function linearizationFault(
  { model, initial, calls }: Problem,
  order: ArrayLike<number>,
  budget: Pick<Budget, 'deadlineReached'> = { deadlineReached: () => false },
): string | null {
  const step = untilDeadline(budget, (state: unknown, action: unknown) => model.step(state, action));
  const seen = new Uint8Array(calls.length);
  let states: readonly unknown[] = [initial];
  let latestInvocation = Number.NEGATIVE_INFINITY;
  for (let place = 0; place < order.length; place++) {
    const number = order[place] as number;
    const call = calls[number];
    if (call === undefined) return `there is no call ${number}`;
    if (seen[number] === 1) return `call ${number} takes effect twice`;
    seen[number] = 1;
    if (call.completed < latestInvocation) return `call ${number} had completed before one in front of it was invoked`;
    latestInvocation = Math.max(latestInvocation, call.invoked);
    states = states.length === 1 ? step(states[0], call.action) : states.flatMap((state) => step(state, call.action));
    if (states.length === 0) return `call ${number} cannot happen where it stands`;
  }
  const missing = calls.findIndex((call, number) => call.required && seen[number] === 0);
  return missing < 0 ? null : `call ${missing} took effect, but is not in the order`;
}
