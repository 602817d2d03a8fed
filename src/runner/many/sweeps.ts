// Joins what the sweep of a test has learned tonight with what the ledger has of earlier nights.

import { emptyMemory, mergeMemories, type SweepMemory, withoutFixed } from '../../nemesis/sweep/memory.ts';
import type { Ledger } from './summary.ts';
import type { Tally, TestTally } from './tally.ts';
import { systemOf, type TestCase } from './test-case.ts';

/** A test's name changes with its options, so the ledger drops the sweeps that are least recent. */
const maxSweeps = 50;

type SweptLedger = Pick<Ledger, 'sweeps' | 'failures'>;

/** A fatal strike is avoided only until its failure is fixed. */
export function memoryOf({ test, swept }: TestTally, { sweeps = [], failures }: SweptLedger): SweepMemory {
  const fixed = failures.filter(({ system, state }) => system === systemOf(test) && state === 'fixed');
  const earlier = sweeps.find((each) => each.test === test.name)?.memory ?? emptyMemory;
  const ids = fixed.map(({ signature }) => signature.id);
  // A module may have lost an action or a fault since, whose strikes are then no longer due.
  const { causes, strikes } = swept.causes.length > 0 ? swept : earlier;
  return { ...mergeMemories(withoutFixed(earlier, ids), swept), causes, strikes };
}

/** Returns the sweeps that the ledger has after these runs. */
export function nextSweeps(tally: Tally, tests: readonly TestCase[], ledger: SweptLedger) {
  const swept = tests
    .map(({ name }) => tally.of(name))
    .filter((own) => own.test.failure === undefined && own.swept.causes.length > 0);
  const others = (ledger.sweeps ?? []).filter(({ test }) => !swept.some((own) => own.test.name === test));
  const current = swept.map((own) => ({ test: own.test.name, memory: memoryOf(own, ledger) }));
  return [...others, ...current].slice(-Math.max(maxSweeps, current.length));
}
