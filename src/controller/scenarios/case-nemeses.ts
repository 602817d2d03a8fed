// Builds the nemesis specs for the hard cases of nemesis/paced/repair-cases.ts, called *repairs*
// here. Each needs several nemeses, all of which must name it in their `case=` option.

import { hardCases } from '../../nemesis/paced/agenda.ts';
import { participantsOf } from '../../nemesis/paced/hard-case.ts';
import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';

/** After nemeses were removed from a plan, drops the repairs that cannot run without them. */
export function withPlayableRepairs(nemeses: readonly NemesisSpec[]): readonly NemesisSpec[] {
  const named = nemeses.flatMap(({ options }) => options['case']?.split('+') ?? []);
  const hasRepairs = hardCases.some(({ name, isRepair }) => isRepair && named.includes(name));
  return hasRepairs ? caseNemeses(named, (name) => nemeses.some((spec) => spec.name === name)) : nemeses;
}

/** Returns the specs for those variants of the named repairs that need only allowed nemeses. */
export function caseNemeses(names: readonly string[], isAllowed: (nemesis: string) => boolean): readonly NemesisSpec[] {
  const playable = hardCases.filter(
    ({ name, needs = [] }) => names.includes(name) && ['partition', ...needs].every(isAllowed),
  );
  return [...new Set(playable.flatMap(participantsOf))].filter(isAllowed).map((nemesis) => {
    const own = playable.filter((hardCase) => participantsOf(hardCase).includes(nemesis));
    return nemesisSpec(nemesis, { case: [...new Set(own.map(({ name }) => name))].join('+') });
  });
}
