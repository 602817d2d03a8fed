import { ChaosError, UsageError } from '../../base/errors.ts';
import type { RunCheck } from '../../checker/health/recorded-run.ts';
import { runChecker } from '../../workload/streaming.ts';
import type { CheckerContext, Workload } from '../../workload/workload.ts';
import { workloads } from '../../workload/workloads.ts';
import type { SystemSpec } from '../spec/run-spec.ts';
import { optionFlags } from './checker-options.ts';
import { namedCheckers } from './named-checkers.ts';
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
  overrides: Partial<CheckerContext> = {},
): Readonly<Record<string, RunCheck>> {
  const budget = createBudget(limits);
  const context: CheckerContext = {
    guarantee: guarantee ?? guarantees?.[0],
    optionalGuarantees,
    budget,
    ...overrides,
  };
  return Object.fromEntries(
    Object.entries(checkers).map(([name, checker]) => [
      name,
      (history) => demoteUsageErrors(() => runChecker(checker, history, context)),
    ]),
  );
}

/**
 * Throws a `bad-option` UsageError for a memory or time limit that all checkers of a built-in
 * workload would ignore. A user-defined workload is never rejected, because its checkers receive
 * both limits and may use them.
 */
export function rejectUnusedLimits(workload: Workload, limits: ResourceLimits): void {
  if (!workloads.includes(workload)) {
    return;
  }
  const supported = namedCheckers.filter(({ name }) => name in workload.checkers).flatMap(({ options }) => options);
  for (const limit of ['memoryBytes', 'timeMs'] as const) {
    if (limits[limit] !== undefined && !supported.includes(limit)) {
      throw new UsageError('bad-option', `the workload ${workload.name} does not support ${optionFlags[limit]}`, {
        remedy: 'Remove it: its checkers have no search that this would limit.',
      });
    }
  }
}

/**
 * Rethrows a UsageError as a plain ChaosError. The code that runs the checkers aborts on a
 * UsageError, but turns any other error into the verdict "unknown".
 */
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
