// Builds the nemesis specs for *repairs*: the hard cases in which a deposed leader's log is brought
// up to date (nemesis/paced/repair-cases.ts). A repair combines partitions with other faults, and
// has one *variant* for each combination. Every nemesis that takes part must name the repair in its
// `case=` option, as in `partition:case=a+b` and `kill:case=b`.

import { hardCases } from '../../nemesis/paced/agenda.ts';
import { participantsOf } from '../../nemesis/paced/hard-case.ts';
import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';

/**
 * Takes the nemeses that remain after some were removed from a plan. Returns them without the
 * repairs that need a removed nemesis.
 */
export function withPlayableRepairs(nemeses: readonly NemesisSpec[]): readonly NemesisSpec[] {
  const named = nemeses.flatMap(({ options }) => options['case']?.split('+') ?? []);
  const hasRepairs = hardCases.some(({ name, isRepair }) => isRepair && named.includes(name));
  return hasRepairs ? caseNemeses(named, (name) => nemeses.some((spec) => spec.name === name)) : nemeses;
}

/**
 * Returns the specs that play the named repairs, except variants that need a disallowed nemesis.
 */
export function caseNemeses(names: readonly string[], isAllowed: (nemesis: string) => boolean): readonly NemesisSpec[] {
  const playable = hardCases.filter(
    ({ name, needs = [] }) => names.includes(name) && ['partition', ...needs].every(isAllowed),
  );
  return [...new Set(playable.flatMap(participantsOf))].filter(isAllowed).map((nemesis) => {
    const own = playable.filter((hardCase) => participantsOf(hardCase).includes(nemesis));
    return nemesisSpec(nemesis, { case: [...new Set(own.map(({ name }) => name))].join('+') });
  });
}
