// Reads from a checked run what its sweep (nemesis/sweep/README.md) has learned, and which strikes
// its failure may go back to.

import { formatList, plural } from '../base/format.ts';
import type { Finding, Results } from '../checker/verdict.ts';
import { earlyEnds } from '../history/early-end.ts';
import type { Episode, PlayedEpisode } from '../history/episode.ts';
import { episodesOf, eventsOf, isEventStart } from '../history/events.ts';
import type { Operation } from '../history/operation.ts';
import { routineCause } from '../nemesis/sweep/causes.ts';
import { lessonOf, lessonOfFatalCause, mergeMemories, type SweepMemory } from '../nemesis/sweep/memory.ts';
import { describeProgress, describeUnswept, progressOf, unsuitedCauses } from '../nemesis/sweep/progress.ts';
import type { Selection } from '../nemesis/sweep/selection.ts';
import { strikeNames } from '../nemesis/sweep/strikes.ts';
import { type RunSpec, strikesOnePoint } from './spec/run-spec.ts';

interface SweptEpisode {
  readonly episode: Episode;
  readonly played: PlayedEpisode;
  readonly startNs: number;
  readonly endNs: number;
  /** Infinity if it has made no strike. */
  readonly struckNs: number;
}

/** Empty unless the run has searched for points. */
function sweptEpisodes(spec: RunSpec, history: readonly Operation[]): readonly SweptEpisode[] {
  if (spec.source !== 'sweep' || strikesOnePoint(spec)) {
    return [];
  }
  const ends = eventsOf(history, 'episode');
  return episodesOf(history).flatMap(({ episode, time: startNs = 0 }, index) => {
    const { value: played, time: endNs = 0 } = ends[index] ?? {};
    const strike = played?.taken.find((step) => episode.steps[step.index]?.wait?.for === 'point');
    const struckNs = startNs + (strike?.elapsedNs ?? Number.POSITIVE_INFINITY);
    return episode.sweep && played ? { episode, played, startNs, endNs, struckNs } : [];
  });
}

/**
 * Returns the episodes that may have caused a finding: those with a fault between the last two
 * operations of its earliest proof, such as the last read that has an element and the first that
 * lacks it. Otherwise it is the last with a fault before the finding, if that showed in time.
 */
function suspectsOf(
  finding: Finding,
  episodes: readonly SweptEpisode[],
  history: readonly Operation[],
  { anomalies, faults, warnings = [] }: Results,
): readonly SweptEpisode[] {
  const { shownNs, number, firstNumber, hasEnded } = finding.episode ?? {};
  const proofs = [
    ...finding.anomalies.map((index) => anomalies[index]!),
    ...eventsOf(history, 'anomaly').map(({ value }) => value),
  ];
  const [fromNs] = proofs
    .map(({ operations }) => operations.map((index) => history[index]?.time ?? 0).sort((a, b) => a - b))
    .flatMap((timesNs) => (timesNs.at(-1) === shownNs ? (timesNs.at(-2) ?? []) : []));
  const isBetween = (timeNs: number) =>
    fromNs !== undefined && shownNs !== undefined && fromNs < timeNs && timeNs <= shownNs;
  const between = episodes.filter(({ startNs, endNs }) =>
    faults.some(({ startTime }) => startNs <= startTime && startTime <= endNs && isBetween(startTime)),
  );

  // The final phases have faults of their own. But a stuck cluster is only judged there.
  const isStuck = warnings.some(({ topic }) => topic === earlyEnds.stuck || topic === earlyEnds.dead);
  const isLate = hasEnded && number === episodes.length && !isStuck && !showsInAftermath(finding, episodes, history);
  if (isLate) {
    return between.length > 1 ? between : [];
  }
  return between.length > 0 ? between : episodes.filter(({ played }) => played.number === firstNumber);
}

/** If time ends an episode, its nodes recover only in the final phases, before those add faults. */
function showsInAftermath({ episode }: Finding, episodes: readonly SweptEpisode[], history: readonly Operation[]) {
  const finalFaults = ['closing-actions', 'final-restart', 'final-power-cut'] as const;
  const next = history.find((operation) => finalFaults.some((name) => isEventStart(operation, name)));
  const untilNs = next?.time ?? Number.POSITIVE_INFINITY;
  return episodes.at(-1)?.played.isCutShort === true && (episode?.shownNs ?? untilNs) < untilNs;
}

/** Otherwise the finding goes back to the faults of the episode's cause. */
function isStruckBefore(finding: Finding, { played, struckNs }: SweptEpisode): boolean {
  return played.isReached === true && struckNs <= (finding.episode?.shownNs ?? Number.POSITIVE_INFINITY);
}

/** Undefined unless the run has searched for points. `signature` is that of its first finding. */
export function sweptBy(
  spec: RunSpec,
  history: readonly Operation[],
  results: Results,
  signature = '',
): SweepMemory | undefined {
  const episodes = sweptEpisodes(spec, history);
  if (episodes.length === 0) {
    return undefined;
  }
  const findings = results.valid === false ? results.findings : [];
  const suspects = findings.map((finding) =>
    suspectsOf(finding, episodes, history, results).map(({ played }) => played.number),
  );
  const lessonOfEpisode = (swept: SweptEpisode): SweepMemory => {
    const { episode, played } = swept;
    if (suspects[0]?.length === 1 && suspects[0][0] === played.number) {
      return isStruckBefore(findings[0]!, swept)
        ? lessonOf(episode, played, { outcome: 'fatal', signature })
        : lessonOfFatalCause(episode, signature);
    }
    const precedesAll = suspects.length > 0 && suspects.every(([first = 0]) => played.number < first);
    return lessonOf(episode, played, { outcome: results.valid === true || precedesAll ? 'passed' : 'unchecked' });
  };
  // The episodes after a failure have met a cluster that was broken already.
  const last = Math.max(...suspects.map((numbers) => numbers.at(-1) ?? Number.POSITIVE_INFINITY));
  const heeded = episodes.filter(({ played }) => suspects.length === 0 || played.number <= last);
  return mergeMemories(...heeded.map(lessonOfEpisode));
}

/**
 * Says what a run's sweep has done and left out. A run that goes on from earlier ones has seen only
 * a part of the points, so it leaves the rest to their summary.
 */
export function describeSweep(spec: RunSpec, history: readonly Operation[], results: Results) {
  const swept = sweptBy(spec, history, results);
  if (swept === undefined) {
    return undefined;
  }
  const episodes = sweptEpisodes(spec, history);
  if (episodes[0]?.episode.sweep?.isContinued) {
    const struck = episodes.filter(({ played }) => played.isReached && !played.isCutShort);
    return { done: `${plural(struck.length, 'strike')} at points`, gaps: [] };
  }
  const progress = progressOf(swept);
  const unsuited = unsuitedCauses(swept);
  const unstruck = unsuited.length > 0 ? [`the points of ${formatList(unsuited)}, which no selected strike suits`] : [];
  return { done: describeProgress(progress), gaps: [...describeUnswept(progress), ...unstruck] };
}

/**
 * Returns the selection that leads straight to a sweep's first finding: its strike, or else the
 * causes and strikes of all suspects. Undefined if there are none.
 */
export function selectionOfFailure(
  spec: RunSpec,
  history: readonly Operation[],
  results: Results,
): Selection | undefined {
  const [finding] = results.valid === false ? results.findings : [];
  const episodes = sweptEpisodes(spec, history);
  const suspects =
    finding === undefined || episodes.length === 0 ? [] : suspectsOf(finding, episodes, history, results);
  const causes = [...new Set(suspects.map(({ episode }) => episode.sweep!.cause))].filter(
    (cause) => cause !== routineCause,
  );
  const struck = suspects.filter((suspect) => isStruckBefore(finding!, suspect)).map(({ episode }) => episode);
  const strikes = strikeNames.filter((name) => struck.some(({ sweep }) => sweep?.strike === name));
  const wait = struck[0]?.steps.map((step) => step.wait).find((each) => each?.for === 'point');
  if (causes.length === 0) {
    return undefined;
  }
  if (wait === undefined || suspects.length > 1) {
    return { causes, ...(strikes.length > 0 && { strikes }) };
  }
  const { on, when, event, nth } = wait;
  return { causes, strikes, point: { on, when, event, nth } };
}
