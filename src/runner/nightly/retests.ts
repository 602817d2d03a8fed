// Plans the tests for the failures of earlier nights. A *retest* repeats one seed that failed, once
// for all failures of that run.

import { ChaosError, UsageError } from '../../base/errors.ts';
import type { RunOptions } from '../../controller/spec/run-options.ts';
import { releaseName } from '../../controller/versions.ts';
import { failsJob, furtherSeedsName, keyOf, proofIn, retestName } from '../many/failures.ts';
import { countRecentRuns } from '../many/recent-nightlies.ts';
import type { LedgerEntry } from '../many/summary.ts';
import type { TestCase } from '../many/test-case.ts';
import { systemOf } from '../many/test-case.ts';
import { requireNamedCode } from '../stored-code.ts';
import type { Matrix, NightlyOptions } from './options.ts';
import type { PlanContext } from './plan.ts';
import { createTestCase } from './plan.ts';
import { retestOptions } from './retest-options.ts';

interface RetestContext extends PlanContext {
  /** Tonight's other tests. */
  readonly regular: readonly TestCase[];
  /** The user's own options, which must name every module that a retest loads. */
  readonly named: readonly (NightlyOptions | Matrix)[];
  readonly onlySimulates: boolean;
}

/** Returns the tests for known failures, and a warning for each failure that cannot have any. */
export async function planRetests(failures: readonly LedgerEntry[], plan: RetestContext) {
  const retests: TestCase[] = [];
  const warnings: string[] = [];
  // Fixed failures go last, so that a retest that they share with an open one is no regression
  // test.
  for (const entry of failures.toSorted((a, b) => Number(a.state === 'fixed') - Number(b.state === 'fixed'))) {
    try {
      const tests = await testsOfFailure(entry, plan);
      retests.push(...tests.filter(({ name }) => !retests.some((test) => test.name === name)));
    } catch (error) {
      if (!(error instanceof ChaosError)) {
        throw error;
      }
      // A known failure fails the CI job until it is fixed, or until the user accepts it.
      const remedy = failsJob(entry) ? '. If that is intended, accept its signature' : '';
      warnings.push(`"${keyOf(entry)}" cannot be retested: ${error.message}${remedy}`);
    }
  }
  return { retests, warnings };
}

/**
 * Returns the retests of a known failure. If more runs must pass before it counts as fixed, adds a
 * test that runs the same options with new seeds.
 */
async function testsOfFailure(entry: LedgerEntry, plan: RetestContext): Promise<readonly TestCase[]> {
  const planned = plan.regular.filter((test) => systemOf(test) === entry.system);
  const create = async (name: string, stored: RunOptions): Promise<TestCase> => {
    // Do not load a module just because the ledger names it. The user's options must name it too.
    requireNamedCode(stored, plan.named, 'the ledger');
    const current = await retestOptions(stored, entry.configured, planned);
    const test = await createTestCase(current.options, plan);
    if (test.backend === 'docker' && plan.onlySimulates) {
      throw new UsageError('bad-option', 'it requires --backend docker');
    }
    return {
      ...test,
      name,
      failure: keyOf(entry),
      configured: current.configured,
      // A retest has no coverage targets.
      planned: [],
      recentRuns: countRecentRuns(plan.pastRuns ?? [], name),
    };
  };

  const isRegressionTest = entry.state === 'fixed';
  const tests: TestCase[] = [];
  for (const stored of entry.retests) {
    tests.push({ ...(await create(retestName(entry, stored), stored)), isRegressionTest });
  }
  // `proof` counts the runs that have passed, and those needed to consider the failure fixed.
  const { workload, needed, passed } = proofIn(releaseName(), entry);
  if (!isRegressionTest && passed < needed) {
    const { seed: _, ...stored } = entry.retests[0]!;
    // Plan twice as many runs as are still needed, because a run does not count if one of the
    // relevant faults has no effect.
    tests.push({
      ...(await create(furtherSeedsName(entry), { workload: workload || undefined, ...stored })),
      furtherSeeds: 2 * (needed - passed),
    });
  }
  return tests;
}
