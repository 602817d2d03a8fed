// Says how far a sweep has got, and what it has left out.

import { formatCount, formatList, plural } from '../../base/format.ts';
import { routineCause } from './causes.ts';
import { fatalCauses, type SweepMemory } from './memory.ts';
import { isStruck, ownPoints, type Pair, pairsOf } from './pairs.ts';
import { selectionType } from './selection.ts';

export interface SweepProgress {
  /** The rare steps of the nodes' program that have been seen, and those with a checked strike. */
  readonly points: StruckShare;
  /** The same for the pairs of a point and a fault that suits it. */
  readonly strikes: StruckShare;
  /** The causes and strikes that led to an anomaly, as values of `--sweep`. They are avoided. */
  readonly fatal: readonly string[];
  /** The strikes that are still to be made, as values of `--sweep`. */
  readonly remaining: readonly string[];
  /** The causes that made no node do anything new, such as a lag too short for a snapshot. */
  readonly idleCauses: readonly string[];
  /** The causes whose points have not been looked for yet. */
  readonly unsurveyedCauses: readonly string[];
}

export interface StruckShare {
  readonly struck: number;
  readonly known: number;
}

export function progressOf(memory: SweepMemory): SweepProgress {
  const pairs = pairsOf(memory);
  const struck = pairs.filter(isStruck);
  const countPoints = (of: readonly Pair[]) => new Set(of.map(({ point }) => point)).size;
  const causes = memory.causes.filter((cause) => cause !== routineCause);
  const surveyed = causes.filter((name) => memory.surveys.some(({ cause }) => cause === name));
  const fatal = fatalCauses(memory);
  return {
    points: { struck: countPoints(struck), known: countPoints(pairs) },
    strikes: { struck: struck.length, known: pairs.length },
    fatal: [
      ...fatal.map((cause) => selectionType.format({ causes: [cause] })),
      ...pairs.filter(({ attempt }) => attempt?.outcome === 'fatal').map(nameOf),
    ],
    remaining: pairs.filter((pair) => !isStruck(pair)).map(nameOf),
    idleCauses: surveyed.filter((cause) => !fatal.includes(cause) && ownPoints(memory, cause).length === 0),
    unsurveyedCauses: causes.filter((cause) => !surveyed.includes(cause)),
  };
}

/** The causes that have points, none of which suits a strike of this sweep. */
export function unsuitedCauses(memory: SweepMemory): readonly string[] {
  const suited = new Set(pairsOf(memory).map(({ point }) => point.cause));
  return memory.causes.filter((cause) => !suited.has(cause) && ownPoints(memory, cause).length > 0);
}

function nameOf({ point: { cause, on, when, event }, strike, attempt }: Pair): string {
  const nth = attempt?.nth ?? 1;
  return selectionType.format({ causes: [cause], strikes: [strike], point: { on, when, event, nth } });
}

/** Such as `80 of 95 points struck (212 of 260 strikes)`. */
export function describeProgress({ points, strikes }: SweepProgress): string {
  const share = ({ struck, known }: StruckShare, noun: string) => `${formatCount(struck)} of ${plural(known, noun)}`;
  return `${share(points, 'point')} struck (${share(strikes, 'strike')})`;
}

/** Each sentence completes "not tested:". */
export function describeUnswept({ remaining, idleCauses, unsurveyedCauses }: SweepProgress): readonly string[] {
  return [
    remaining.length > 0 && `${plural(remaining.length, 'strike')} that the sweep has yet to make`,
    unsurveyedCauses.length > 0 && `the points of ${formatList(unsurveyedCauses)}, which the sweep has yet to look for`,
    idleCauses.length > 0 && `the work that ${formatList(idleCauses)} should cause, because no node did anything new`,
  ].filter((sentence) => sentence !== false);
}
