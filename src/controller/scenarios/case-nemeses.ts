// Builds the nemesis specs for *repairs*: the hard cases in which a deposed leader's log is brought
// up to date (nemesis/paced/repair-cases.ts). A repair combines partitions with other faults.
// `hardCases` may list it several times under one name, each time with different faults (`needs`).
//
// Every nemesis that takes part must name the repair in its `case=` option, as in
// `partition:case=pending-request+interrupted-snapshot` and `network:case=interrupted-snapshot`.

import { hardCases } from '../../nemesis/paced/agenda.ts';
import { participantsOf } from '../../nemesis/paced/hard-case.ts';
import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';

/**
 * Rewrites the `case=` options after some nemeses were removed from a plan, so that they name only
 * the repairs that the remaining `nemeses` can still carry out.
 */
export function withoutImpossibleRepairs(nemeses: readonly NemesisSpec[]): readonly NemesisSpec[] {
  const named = nemeses.flatMap(({ options }) => options['case']?.split('+') ?? []);
  const hasRepairs = hardCases.some(({ name, isRepair }) => isRepair && named.includes(name));
  return hasRepairs ? caseNemeses(named, (name) => nemeses.some((spec) => spec.name === name)) : nemeses;
}

/**
 * Returns a spec for each allowed nemesis that takes part in the named repairs. An entry of
 * `hardCases` is skipped if it needs a nemesis that is not allowed.
 */
export function caseNemeses(names: readonly string[], isAllowed: (nemesis: string) => boolean): readonly NemesisSpec[] {
  const possible = hardCases.filter(
    ({ name, needs = [] }) => names.includes(name) && ['partition', ...needs].every(isAllowed),
  );
  return [...new Set(possible.flatMap(participantsOf))].filter(isAllowed).map((nemesis) => {
    const cases = possible.filter((hardCase) => participantsOf(hardCase).includes(nemesis));
    return nemesisSpec(nemesis, { case: [...new Set(cases.map(({ name }) => name))].join('+') });
  });
}
