// The one loop that injects faults, on any backend. For each episode it takes the steps, heals the
// faults, and lets the cluster settle. The history records the episode as it begins, and the steps
// that were taken as it ends.
//
// The player decides nothing by chance: the same episodes and nemeses repeat a simulation exactly.
// And it checks nothing. If the cluster owes progress and makes none, the player only leaves
// everything as it is until the checkers have their evidence. The next step might cure the cluster.

import * as v from 'valibot';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import {
  type Episode,
  type EpisodeStep,
  episodeSchema,
  isRoleStep,
  type PlayedEpisode,
  type StepWait,
} from '../../history/episode.ts';
import type { HardCaseValue } from '../../history/event-values.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import { Turns } from '../aim.ts';
import { playHardCase } from '../hard-cases/play.ts';
import type { PlayerDeps } from '../ports.ts';
import type { Countdown } from './countdown.ts';
import { isAbsence } from './fault-steps.ts';
import { NemesisSteps, type Tallies } from './nemesis-steps.ts';
import { awaitPoint, type PlayWork, survey } from './point-waits.ts';
import { takeRoleStep, titleOf } from './role-steps.ts';
import { endUndoneChanges, healAndSettle } from './settle.ts';
import { createStage, type Stage } from './stage.ts';
import { learnRoutine, type Moment, StepWaits } from './step-waits.ts';

export class Player {
  /** The results of the episodes so far, by which a source may choose the next one. */
  readonly played: PlayedEpisode[] = [];
  readonly #deps: PlayerDeps;
  readonly #countdown: Countdown;
  readonly #tallies: Tallies = { faultCounts: new Map(), turns: new Turns() };
  #routine: readonly string[] | undefined;

  constructor(deps: PlayerDeps, countdown: Countdown) {
    this.#deps = deps;
    this.#countdown = countdown;
  }

  /**
   * Resolves when the episodes or the time have run out, or the cluster is stuck. All faults are
   * healed by then. Rejects if injecting or healing fails.
   */
  async play(episodes: Iterable<Episode>): Promise<void> {
    const { record, load, loadShares } = this.#deps;
    load.throttle(loadShares.idle);
    for (const given of episodes) {
      // The parsed copy is what a replay gets: its fields are ordered, and no two steps are the
      // same object, even if the source has repeated one.
      const episode = v.parse(episodeSchema, given);
      const number = this.played.length + 1;
      const stage = createStage(episode, number, this.#deps, this.#countdown.fork());
      if (stage.countdown.isOver) {
        break;
      }
      if (episode.steps.some(({ wait }) => wait?.for === 'io' || wait?.for === 'sync')) {
        this.#routine ??= await learnRoutine(stage);
      }

      beginEvent(record, 'episode', { number, episode });
      this.#deps.cluster.groups.focus(stage.view.group);
      const result = await new EpisodePlayer(stage, this.#routine ?? [], this.#tallies).play();
      const played = { number, ...(episode.group !== undefined && { group: episode.group }), ...result };
      endEvent(record, 'episode', played);
      this.played.push(played);

      stage.countdown.stop();
      if (stage.isStuck) {
        break;
      }
    }
    load.throttle(loadShares.busy);
  }
}

class EpisodePlayer {
  readonly #stage: Stage;
  readonly #waits: StepWaits;
  readonly #nemesisSteps: NemesisSteps;
  readonly #beginNs: number;
  readonly #indexes: ReadonlyMap<EpisodeStep, number>;
  readonly #taken: PlayedEpisode['taken'][number][] = [];
  /** The steps that have a time of their own, and go on while later ones are taken. */
  readonly #background: Promise<void>[] = [];
  #hardCase: HardCaseValue | undefined;
  /** The result of the wait of a sweep. */
  #swept: Pick<PlayedEpisode, 'points' | 'isReached'> = {};

  constructor(stage: Stage, routine: readonly string[], tallies: Tallies) {
    this.#stage = stage;
    this.#waits = new StepWaits(stage, routine);
    this.#nemesisSteps = new NemesisSteps(stage, tallies, (step, fault) => this.#note(step, titleOf(fault)));
    this.#beginNs = stage.watch.nowNs();
    this.#indexes = new Map(stage.episode.steps.map((step, index) => [step, index]));
  }

  async play(): Promise<Omit<PlayedEpisode, 'number'>> {
    const stage = this.#stage;
    const { episode, countdown, watch, roles, load } = stage;
    if (episode.focus !== undefined) {
      await load.demandWrite();
      await roles.refresh();
      roles.chooseFocus(episode.focus);
    }

    for (const [index, step] of episode.steps.entries()) {
      // The wait for a sync plays the previous step itself, and that of a sweep its work.
      const isPlayedLater = isWork(step) || episode.steps[index + 1]?.wait?.for === 'sync';
      if (!countdown.isOver && !isPlayedLater && this.#swept.isReached !== false) {
        await this.#play(step);
      }
    }

    await Promise.all(this.#background);
    if (episode.steps[this.#taken.at(-1)?.index ?? -1]?.kind !== 'settle') {
      await healAndSettle(stage);
    }
    return {
      focus: roles.focus || undefined,
      taken: this.#taken.toSorted((a, b) => a.elapsedNs - b.elapsedNs),
      failoversMs: stage.view.hasSeveralLeaders ? [] : watch.failoversMs,
      hardCase: this.#hardCase,
      ...this.#swept,
      isCutShort: (countdown.isOver && !stage.isStuck) || undefined,
    };
  }

  /** If `isAbandoned` holds after the step's wait, the step is not taken. */
  async #play(step: EpisodeStep, isAbandoned = () => false): Promise<void> {
    const stage = this.#stage;
    const { deps, episode, countdown, watch } = stage;
    if (isRoleStep(step) && !capabilitiesOf(deps.cluster).startsInstantly && !isAbandoned()) {
      await this.#waits.followStarts(step);
    }
    if ('atMs' in step) {
      await countdown.sleep(step.atMs - (watch.nowNs() - this.#beginNs) / 1e6);
    }

    let taking: Promise<string | null> | undefined;
    let timeNs = 0;
    const take = (): Promise<string | null> => {
      if (taking === undefined) {
        timeNs = watch.nowNs();
        taking =
          countdown.isOver || isAbandoned() || this.#swept.isReached === false
            ? Promise.resolve(null)
            : this.#take(step);
      }
      return taking;
    };
    const cause = episode.steps[this.#indexes.get(step)! - 1];
    const playCause = async () => cause && this.#play(cause);

    const moment = step.wait === undefined ? null : await this.#await(step.wait, { take, playCause });
    if (step.wait?.for === 'progress' && isAbsence(step.kind)) {
      await endUndoneChanges(stage);
    }
    const deed = await take();
    if (deed !== null) {
      this.#waits.hasReturned ||= step.kind === 'return';
      this.#note(step, moment === null ? deed : `${deed}, ${moment}`, timeNs);
    }
  }

  /** Resolves to a description of the event that has ended the wait, if there is one. */
  async #await(wait: StepWait, moment: Moment): Promise<string | null> {
    const stage = this.#stage;
    const playWork: PlayWork = async (isAbandoned) => {
      for (const step of stage.episode.steps.filter(isWork)) {
        if (!isAbandoned()) {
          await this.#play(step, isAbandoned);
        }
      }
    };
    if (wait.for === 'survey') {
      this.#swept = { points: await survey(stage, playWork) };
      return null;
    }
    if (wait.for !== 'point') {
      return this.#waits.await(wait, moment);
    }
    // Without breakpoints, the strike comes at once.
    if (stage.deps.cluster.breakpoints === null) {
      return null;
    }
    const outcome = await awaitPoint(stage, wait, playWork, moment.take);
    this.#background.push(outcome.work);
    // The strike is skipped if it is impossible, as when it would take a majority.
    this.#swept = { isReached: outcome.moment !== null && (await moment.take()) !== null };
    return outcome.moment;
  }

  /** Resolves to what was done, unless the step was skipped, or notes each fault by itself. */
  async #take(step: EpisodeStep): Promise<string | null> {
    const stage = this.#stage;
    if (isRoleStep(step)) {
      return takeRoleStep(stage, step);
    }
    if (step.kind === 'hard-case') {
      this.#hardCase = await playHardCase(stage, step, (...args) => this.#nemesisSteps.injectTarget(step, ...args));
    } else if (step.atMs === undefined) {
      await this.#nemesisSteps.take(step);
    } else {
      this.#background.push(stage.faults.track(this.#nemesisSteps.take(step)));
    }
    return null;
  }

  #note(step: EpisodeStep, sentence: string, timeNs = this.#stage.watch.nowNs()): void {
    this.#taken.push({ index: this.#indexes.get(step)!, elapsedNs: timeNs - this.#beginNs, sentence });
  }
}

function isWork(step: EpisodeStep): boolean {
  return isRoleStep(step) && step.isWork === true;
}
