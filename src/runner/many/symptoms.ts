// One bug often shows in several workloads. The ledger has an entry for each of them, with its own
// retests and proof, because `accept` may name one workload, and a fix may cover only some. Users
// see one failure for each symptom.

import { plural } from '../../base/format.ts';
import { keyOf } from './failures.ts';
import type { Failure, FailureState, LedgerEntry, PastNightly } from './summary.ts';

/** An entry of the ledger, with tonight's results if they are known. */
type Entry = LedgerEntry & Partial<Failure>;

/**
 * Combines the entries of a system that have the same symptom, and that are all open, all accepted,
 * all fixed in the nightly run `nightId`, or all fixed earlier. Keeps the order of the first ones.
 */
export function groupBySymptom<Each extends Entry>(entries: readonly Each[], nightId: string): readonly Each[] {
  const groups = Map.groupBy(entries, ({ system, signature: { id, workload, symptom }, state, since }) => {
    const standing = state === 'fixed' ? [state, since.id === nightId] : [state === 'accepted'];
    return JSON.stringify([system, workload === null ? [id] : symptom, ...standing]);
  });
  return [...groups.values()].map((group) => (group.length === 1 ? group[0]! : combine(group)));
}

function combine<Each extends Entry>(entries: readonly Each[]): Each {
  const first = entries[0]!;
  const failedRuns = entries.reduce((sum, entry) => sum + (entry.failedRuns ?? 0), 0);
  const [oldest] = entries.toSorted((a, b) => Date.parse(a.firstSeen.startedAt) - Date.parse(b.firstSeen.startedAt));
  const { firstSeen, lastGood, commits } = entries.find(({ state }) => state === 'regressed') ?? oldest!;
  return {
    ...first,
    ...{ firstSeen, lastGood, commits, failedRuns, entries },
    signature: { ...first.signature, id: first.signature.symptom, workload: null },
    state: stateOfAll(entries),
    status: failedRuns > 0 ? `${plural(failedRuns, 'run')} failed in this way` : first.status,
    tests: [...new Set(entries.flatMap(({ tests = [] }) => tests))],
  };
}

/** Returns the states of a past night's failures, one for each symptom that `entries` know. */
export function statesOfNight({ failures }: PastNightly, entries: readonly LedgerEntry[]): readonly FailureState[] {
  const symptoms = new Map(entries.map((entry) => [keyOf(entry), `${entry.system}: ${entry.signature.symptom}`]));
  const groups = Map.groupBy(failures, ({ key, state }) =>
    [symptoms.get(key) ?? key, state === 'fixed', state === 'accepted'].join(),
  );
  return [...groups.values()].map(stateOfAll);
}

/** A known symptom that shows in another workload is no new failure. */
export function stateOfAll(entries: readonly Pick<LedgerEntry, 'state'>[]): FailureState {
  const precedence = ['regressed', 'ongoing', 'new', 'accepted'] as const;
  return precedence.find((wanted) => entries.some(({ state }) => state === wanted)) ?? 'fixed';
}

/** The inverse of `groupBySymptom`. */
export function entriesOf<Each extends LedgerEntry>(
  failure: Each & { readonly entries?: readonly Each[] },
): readonly Each[] {
  return failure.entries ?? [failure];
}
