// Lists the hard cases, and says which of them a run's nemeses ask for.

import { UsageError } from '../../base/errors.ts';
import type { NemesisSpec } from '../nemesis.ts';
import { parseChoice } from '../options.ts';
import { electionCases } from './election-cases.ts';
import type { CaseNemesis, HardCase } from './hard-case.ts';
import { logCases } from './log-cases.ts';

export const hardCases: readonly HardCase[] = [...electionCases, ...logCases];

/**
 * A nemesis without options but `group=` plays all its cases, and one with `case=` those that it
 * names. A case would ignore any other option, such as `target=one`. Throws a UsageError for an
 * unknown name.
 */
export function casesOf({ name, options }: NemesisSpec): readonly HardCase[] {
  const own = hardCases.filter(({ nemeses }) => nemeses.some((nemesis) => nemesis === name));
  const { case: named, group: _, ...others } = options;
  const [other] = Object.keys(others);
  if (named === undefined || own.length === 0) {
    return other === undefined ? own : [];
  }
  if (other !== undefined) {
    throw new UsageError('bad-nemesis', `nemesis ${name}: case= cannot be combined with ${other}=`, {
      remedy: `Omit ${other}=. A hard case chooses its own nodes and times.`,
    });
  }
  const names = own.map((hardCase) => hardCase.name);
  const chosen = named.split('+').map((each) => parseChoice(each, names, `${name} case`));
  return own.filter((hardCase) => chosen.includes(hardCase.name));
}

/** Whether hard cases may use this kind of fault. */
export function lendsFaults(specs: readonly NemesisSpec[], kind: CaseNemesis): boolean {
  return specs.some((spec) => spec.name === kind && casesOf(spec).length > 0);
}

/** Returns each case with each nemesis that plays it, and that one's index in `specs`. */
export function plannedCases(
  specs: readonly NemesisSpec[],
): { hardCase: HardCase; nemesis: CaseNemesis; index: number }[] {
  return specs.flatMap((spec, index) =>
    casesOf(spec)
      .filter(({ needs }) => needs === undefined || lendsFaults(specs, needs))
      .map((hardCase) => ({ hardCase, nemesis: spec.name as CaseNemesis, index })),
  );
}
