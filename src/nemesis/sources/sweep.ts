// Yields the episodes of a sweep (../sweep/README.md): surveys that learn the points of a cause,
// and strikes at those points.

import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { Episode, RoleStep } from '../../history/episode.ts';
import { canLoseMember, nemesesFor } from '../aim.ts';
import { type Cause, routineCause, traitsOfCause } from '../sweep/causes.ts';
import { emptyMemory, fatalCauses, lessonOf, mergeMemories, type SweepMemory } from '../sweep/memory.ts';
import { drawWeighted, nextTask, type Task } from '../sweep/order.ts';
import { occurrenceOf } from '../sweep/points.ts';
import { type Repertoire, repertoireOf, sweepStepsOf } from '../sweep/repertoire.ts';
import type { Selection } from '../sweep/selection.ts';
import { type Means, step } from '../sweep/steps.ts';
import { type Place, type StrikeName, strikeSteps, strikes } from '../sweep/strikes.ts';
import { about, groupField, preferring, type SourceContext, timeoutEstimateMs } from './source.ts';

/** Disk errors come only in this last share of a run. */
const lateShare = 0.2;
/** A run that has surveyed nothing by this episode repeats a survey, since servers change. */
const resurveyEpisode = 3;
/** This share of the runs retries one fatal cause, since it may fail only sometimes. */
const retryShare = 1 / 3;

export function* sweep(context: SourceContext): Iterable<Episode> {
  const { selection = {}, episodeCount = Number.POSITIVE_INFINITY } = context;
  const planner = new SweepPlanner(context, selection);
  for (let nth = 1; nth <= episodeCount; nth++) {
    const episode = planner.next(nth);
    if (episode === undefined) {
      return;
    }
    yield episode;
    planner.learn(episode);
  }
}

class SweepPlanner {
  readonly #context: SourceContext;
  readonly #selection: Selection;
  readonly #durationMs: number;
  readonly #retried: string | undefined;
  #memory: SweepMemory;
  #knowsRoutine = false;
  /** Whether this run has surveyed any other cause. */
  #hasSurveyed = false;
  /** How far the strikes so far have weakened the checks. */
  #weakening: 'some' | 'most' | undefined;

  constructor(context: SourceContext, selection: Selection) {
    this.#context = context;
    this.#selection = selection;
    this.#durationMs = context.remainingMs();
    this.#memory = context.recall?.memory ?? emptyMemory;
    const fatal = fatalCauses(this.#memory);
    this.#retried = fatal.length > 0 && context.random.fraction() < retryShare ? context.random.pick(fatal) : undefined;
  }

  /** Returns undefined if nothing more can be tested. */
  next(nth: number): Episode | undefined {
    const context = this.#nextGroup();
    const { cluster, group, hasSpareReplica } = context;
    const electionMs = timeoutEstimateMs(context);
    const specs = nemesesFor(group, context.nemeses, cluster).map(({ spec }) => spec);
    const isRealTime = !capabilitiesOf(cluster).hasVirtualTime;
    const repertoire = repertoireOf(cluster.system, specs, this.#selection, {
      hasSpareReplica,
      isRealTime,
      electionMs,
    });
    const names = { causes: repertoire.causes.map(({ name }) => name), strikes: repertoire.strikes };
    this.#memory = { ...this.#memory, ...names };

    const planned = this.#weakening === 'most' ? undefined : this.#plan(repertoire, nth);
    if (planned === undefined) {
      return undefined;
    }
    const { cause, steps, ...place } = planned;
    const isContinued = nth === 1 && this.#memory.surveys.length > 0;
    const sweep = {
      cause: cause.name,
      ...place,
      ...(nth === 1 && { repertoire: names }),
      ...(isContinued && { isContinued }),
    };
    const work = cause.work.map((each): RoleStep => ({ ...each, isWork: true }));
    // A crash of all nodes is about none of them.
    const focus = place.strike !== 'crash-all' && {
      focus: { role: cause.focus, choice: context.random.integer(0, 99) / 100 },
    };
    return { ...groupField(context), ...focus, electionMs, sweep, steps: [...cause.preparation, ...work, ...steps] };
  }

  learn(episode: Episode): void {
    const played = this.#context.played.at(-1)!;
    this.#memory = mergeMemories(this.#memory, lessonOf(episode, played, { outcome: 'unchecked' }));
    const strike = episode.sweep?.strike as StrikeName | undefined;
    this.#weakening = (strike && played.isReached && strikes[strike].weakensChecks) || this.#weakening;
  }

  /** The groups of the serving nodes run one program, so they share their points. */
  #nextGroup(): SourceContext {
    const context = this.#context;
    const { cluster, nemeses, turns } = context;
    const usable = nemeses.filter(({ spec }) => sweepStepsOf(spec, cluster.system).length > 0);
    const groups = usable.flatMap((nemesis) => nemesis.groupsIn(cluster)).filter(({ isCoordinator }) => !isCoordinator);
    const shards = preferring(groups, ({ name }) => cluster.groups.all.some((group) => group.name === name));
    const crashesAll = this.#selection.strikes?.includes('crash-all');
    return about((!crashesAll && turns.next('sweep', preferring(shards, canLoseMember))) || context.group, context);
  }

  #plan(repertoire: Repertoire, nth: number): Planned | undefined {
    const { means, causes } = repertoire;
    const { point, causes: [named] = [], strikes: [strike] = [] } = this.#selection;
    if (point !== undefined) {
      const cause = causes.find(({ name }) => name === named);
      const occurrence = point.nth === 'each' ? nth : point.nth;
      return cause && strike && planStrike(means, cause, strike, { ...point, cause: cause.name }, occurrence, nth);
    }

    const task = this.#nextTask(repertoire, nth);
    if (task?.pair !== undefined) {
      const { point: known, strike: chosen, attempt } = task.pair;
      const isRoutine = this.#memory.points.some(({ cause, event }) => cause === routineCause && event === known.event);
      const occurrence = occurrenceOf(known, { isFirstTry: attempt === undefined, isRoutine }, this.#context.random);
      return planStrike(means, task.cause, chosen, known, occurrence, task.round);
    }
    // The routine depends on the workload, so each run learns it before its first survey.
    const cause = this.#knowsRoutine ? task?.cause : causes[0];
    this.#hasSurveyed = this.#knowsRoutine;
    this.#knowsRoutine = true;
    return task && cause && { cause, round: task.round, steps: [step('settle', 'all', { wait: { for: 'survey' } })] };
  }

  #nextTask({ causes, strikes: all }: Repertoire, nth: number): Task | undefined {
    const { recall, random, episodeCount = Number.POSITIVE_INFINITY } = this.#context;
    const { surveys } = this.#memory;
    if (nth >= resurveyEpisode && !this.#hasSurveyed) {
      const cause = drawWeighted(causes.slice(1), ({ cost }) => 1 / cost, random);
      const last = surveys.find((survey) => survey.cause === cause?.name);
      if (cause !== undefined && last !== undefined && last.signature === undefined) {
        return { cause, round: last.round };
      }
    }

    const isLate = nth > (1 - lateShare) * episodeCount || this.#context.remainingMs() < lateShare * this.#durationMs;
    const weakens = (strike: StrikeName) => strikes[strike].weakensChecks !== undefined;
    const mayWeaken = isLate || all.every(weakens);
    return nextTask(this.#memory, {
      causes,
      isAllowed: (strike) => (weakens(strike) ? mayWeaken : this.#weakening === undefined),
      isPreferred: (strike) => weakens(strike) || !isLate,
      retried: this.#retried,
      share: recall?.share,
      random,
    });
  }
}

interface Planned {
  readonly cause: Cause;
  readonly strike?: StrikeName;
  readonly round: number;
  /** The steps after the work. */
  readonly steps: readonly RoleStep[];
}

function planStrike(means: Means, cause: Cause, strike: StrikeName, place: Place, nth: number, round: number): Planned {
  const { on, when, event } = place;
  const movesFocus = on === 'others' && strike !== 'crash-all' && !traitsOfCause(cause.name).servesFocus;
  const wait = { for: 'point', on, when, event, nth, ...(movesFocus && { movesFocus }) } as const;
  const steps = strikeSteps(means, strike, place).map((each, index) => (index === 0 ? { ...each, wait } : each));
  return { cause, strike, round, steps };
}
