// The memory of a sweep has the points that its surveys have seen, and the attempts at each.
//
// Memories are merged by taking the larger of any two figures. So it does not matter in which order
// runs and shards report, or how often a night is recorded.

import * as v from 'valibot';
import { type Episode, type PlayedEpisode, repertoireSchema, seenPoint } from '../../history/episode.ts';
import type { ValueOf } from '../../history/event-values.ts';
import { routineCause, traitsOfCause } from './causes.ts';
import { isRepeated } from './points.ts';
import type { Place } from './strikes.ts';

/**
 * What has come of a pair of a point and a strike, in ascending order:
 *
 * - `missed`: no node has reached the point.
 * - `unchecked`: the run had no verdict, or a failure that cannot be put down to one strike.
 * - `passed`: the checks found nothing.
 * - `fatal`: an anomaly showed in the strike's episode.
 */
const outcomes = ['missed', 'unchecked', 'passed', 'fatal'] as const;

const round = v.pipe(v.number(), v.safeInteger(), v.minValue(1));
const attemptSchema = v.object({
  strike: v.string(),
  /** The latest round in which it was tried. Each round tries every pair once. */
  round,
  outcome: v.picklist(outcomes),
  /** The signature of a fatal strike's failure, and the occurrence of the event that it hit. */
  signature: v.exactOptional(v.string()),
  nth: v.exactOptional(round),
});
export type Attempt = ValueOf<typeof attemptSchema>;

const knownPoint = v.object({ cause: v.string(), ...seenPoint.entries, attempts: v.array(attemptSchema) });
export type KnownPoint = ValueOf<typeof knownPoint>;

export const memorySchema = v.object({
  ...repertoireSchema.entries,
  /**
   * The latest round in which each cause was surveyed. A cause with a `signature` has led to that
   * failure without any strike.
   */
  surveys: v.array(v.object({ cause: v.string(), round, signature: v.exactOptional(v.string()) })),
  points: v.array(knownPoint),
});
export type SweepMemory = ValueOf<typeof memorySchema>;

export const emptyMemory: SweepMemory = { causes: [], strikes: [], surveys: [], points: [] };

/** If a server's lines have random words, each survey would add points for ever. */
const maxPointsPerCause = 400;

export function keyOfPlace({ cause, on, when, event }: Place): string {
  return `${cause} ${on} ${when} ${event}`;
}

export function mergeMemories(...memories: readonly SweepMemory[]): SweepMemory {
  const causes = [...new Set(memories.flatMap((memory) => memory.causes))].sort();
  const strikes = [...new Set(memories.flatMap((memory) => memory.strikes))].sort();
  const surveys = mergeBy(
    memories.flatMap((memory) => memory.surveys),
    ({ cause }) => cause,
    (a, b) => ({ ...a, ...b, round: Math.max(a.round, b.round) }),
  );
  const points = mergeBy(
    memories.flatMap((memory) => memory.points),
    keyOfPlace,
    (a, b) => ({
      ...a,
      count: Math.max(a.count, b.count),
      attempts: mergeBy([...a.attempts, ...b.attempts], ({ strike }) => strike, mergeAttempts),
    }),
  );
  const kept = [...Map.groupBy(points, ({ cause }) => cause).values()].flatMap((own) =>
    own.length > maxPointsPerCause
      ? own.toSorted((a, b) => Number(isElusive(a)) - Number(isElusive(b))).slice(0, maxPointsPerCause)
      : own,
  );
  return { causes, strikes, surveys, points: kept };
}

function mergeBy<Item>(
  items: readonly Item[],
  keyOf: (item: Item) => string,
  merge: (a: Item, b: Item) => Item,
): Item[] {
  return [...Map.groupBy(items, keyOf).values()].map((alike) => alike.reduce(merge));
}

function mergeAttempts(a: Attempt, b: Attempt): Attempt {
  const lead = outcomes.indexOf(a.outcome) - outcomes.indexOf(b.outcome) || a.round - b.round;
  return { ...(lead > 0 ? a : b), round: Math.max(a.round, b.round) };
}

/** Whether a survey has seen a point, but every attempt has missed it. */
export function isElusive({ attempts }: KnownPoint): boolean {
  return attempts.length > 0 && attempts.every(({ outcome }) => outcome === 'missed');
}

/** Returns what one episode teaches. `verdict` is the outcome of its strike, if that was made. */
export function lessonOf(
  { sweep, steps }: Episode,
  { points = [], isReached, isCutShort }: PlayedEpisode,
  verdict: Pick<Attempt, 'outcome' | 'signature'>,
): SweepMemory {
  const memory = { ...emptyMemory, ...sweep?.repertoire };
  if (sweep === undefined || (isCutShort && verdict.outcome !== 'fatal')) {
    return memory;
  }
  const { cause, strike, round: number } = sweep;
  const wait = steps.map((step) => step.wait).find((each) => each?.for === 'point');
  if (strike === undefined || wait === undefined) {
    const isKept = (point: (typeof points)[number]) =>
      cause === routineCause ? isRepeated(point) : point.on === 'focus' || !traitsOfCause(cause).isLocal;
    const seen = points.filter(isKept).map((point) => ({ cause, ...point, attempts: [] }));
    return { ...memory, surveys: [{ cause, round: number }], points: seen };
  }
  const { on, when, event, nth: count } = wait;
  const hit = { ...verdict, ...(verdict.outcome === 'fatal' && { nth: count }) };
  const attempt: Attempt = { strike, round: number, ...(isReached ? hit : { outcome: 'missed' }) };
  return { ...memory, points: [{ cause, on, when, event, count, attempts: [attempt] }] };
}

/** Returns what an episode teaches whose failure has shown before any strike. */
export function lessonOfFatalCause({ sweep }: Episode, signature: string): SweepMemory {
  const surveys =
    sweep === undefined || sweep.cause === routineCause ? [] : [{ cause: sweep.cause, round: 1, signature }];
  return { ...emptyMemory, ...sweep?.repertoire, surveys };
}

/** A cause in which a strike has passed can be survived, so its failure was a matter of chance. */
export function fatalCauses({ surveys, points }: SweepMemory): readonly string[] {
  const hasPassed = (name: string) =>
    points.some(({ cause, attempts }) => cause === name && attempts.some(({ outcome }) => outcome === 'passed'));
  return surveys
    .filter(({ cause, signature }) => signature !== undefined && !hasPassed(cause))
    .map(({ cause }) => cause);
}

/** Forgets the causes and strikes whose failures have been fixed, so that they come first. */
export function withoutFixed(memory: SweepMemory, fixedSignatures: readonly string[]): SweepMemory {
  const isKept = ({ signature }: Pick<Attempt, 'signature'>) => !fixedSignatures.some((each) => each === signature);
  return {
    ...memory,
    surveys: memory.surveys.filter(isKept),
    points: memory.points.map((point) => ({ ...point, attempts: point.attempts.filter(isKept) })),
  };
}
