import { ChaosError, UsageError } from '../../base/errors.ts';
import type { Checker } from '../../checker/compose.ts';
import type { CheckerContext, Workload } from '../../workload/workload.ts';
import type { SystemSpec } from '../spec/run-spec.ts';
import { createBudget, type ResourceLimits } from './search-limits.ts';

/**
 * Returns a workload's checkers, configured with the resource limits and the consistency model that
 * the system guarantees. By default, the strongest model is assumed. If a checker cannot handle the
 * history and throws a UsageError, its verdict becomes "unknown" and the other checkers still run.
 */
export function workloadCheckers(
  { checkers, guarantees }: Workload,
  limits: ResourceLimits,
  { guarantee, optionalGuarantees }: Pick<SystemSpec, 'guarantee' | 'optionalGuarantees'> = { guarantee: null },
): Readonly<Record<string, Checker>> {
  const budget = createBudget(limits);
  const context: CheckerContext = {
    guarantee: guarantee ?? guarantees?.[0],
    optionalGuarantees,
    budget,
  };
  return Object.fromEntries(
    Object.entries(checkers).map(([name, checker]) => [
      name,
      (history) => demoteUsageErrors(() => checker(history, context)),
    ]),
  );
}

function demoteUsageErrors<Result>(check: () => Result): Result {
  try {
    return check();
  } catch (thrown) {
    if (thrown instanceof UsageError) {
      throw new ChaosError(thrown.code, thrown.message);
    }
    throw thrown;
  }
}
