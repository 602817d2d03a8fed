// A failure that ends most runs early would use up the night, and hide the bugs that need longer.
// So once it is known, half of the scenario's turns take a *detour*: they leave out the kinds of
// faults that led up to it, or else pass their turn to the other scenarios. For example:
//
//   run  faults that took effect  ended early after
//   1    kill, partition, power   kill
//   2    kill, partition          kill                =>  leave out kill
//   3    partition, power
//
// The other half keep all faults, because other bugs may need the same ones.

import { groupBySignature } from '../../controller/signature.ts';
import type { RunRecord } from '../many/record.ts';
import { faultsOf } from '../many/situations.ts';
import type { Variant } from '../many/test-case.ts';

export type Detour = { readonly kind: 'pass' } | { readonly kind: 'faults'; readonly faults: readonly string[] };

/** Returns how a variant can avoid known failures, or null if it need not. */
export function detourOf({ scenario, faults }: Variant, records: readonly RunRecord[]): Detour | null {
  const runs = records.filter((run) => run.scenario === scenario && run.valid !== 'unknown');
  const blamed = faults === undefined ? [] : blameFaults(runs);
  const unexplained = runs.filter((run) => !faultsOf(run).some((fault) => blamed.includes(fault)));
  if (mostlyEndEarly(unexplained)) {
    return { kind: 'pass' };
  }
  if (faults === undefined || blamed.length === 0) {
    return null;
  }
  // A detour names its faults, and a run refuses a named fault that this machine cannot inject.
  const mayNameFaults = !runs.some(({ hasUnavailableFaults }) => hasUnavailableFaults);
  const effective = new Set(records.flatMap(faultsOf));
  const others = faults.all.filter((fault) => effective.has(fault) && !blamed.includes(fault));
  return mayNameFaults && others.some((fault) => faults.absences.includes(fault))
    ? { kind: 'faults', faults: others }
    : { kind: 'pass' };
}

/**
 * Blames the kind of fault after which most runs ended early, if most runs with it did. Then does
 * the same for the runs without it, because a kill and a power cut, say, may have the same effect.
 */
function blameFaults(runs: readonly RunRecord[]): readonly string[] {
  const suspects = Map.groupBy(
    endedByKnownFailure(runs).flatMap(({ endedEarlyAfter = [] }) => endedEarlyAfter),
    (fault) => fault,
  );
  const [blamed] = [...suspects]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([fault]) => fault)
    .filter((fault) => mostlyEndEarly(runs.filter((run) => faultsOf(run).includes(fault))));
  return blamed === undefined ? [] : [blamed, ...blameFaults(runs.filter((run) => !faultsOf(run).includes(blamed)))];
}

function mostlyEndEarly(runs: readonly RunRecord[]): boolean {
  return 2 * endedByKnownFailure(runs).length > runs.length;
}

/** A failure is known once it has ended two runs early. */
function endedByKnownFailure(runs: readonly RunRecord[]): readonly RunRecord[] {
  const groups = groupBySignature(runs.filter(({ endedEarlyAfter }) => endedEarlyAfter !== undefined));
  return [...new Set(groups.flatMap((group) => (group.runs.length > 1 ? group.runs : [])))];
}
