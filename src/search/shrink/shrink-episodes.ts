// Shrinks a run of episodes: first to fewer episodes, then to fewer steps, and last to simpler
// ones. Steps name roles and events, so a candidate has a fair chance to fail with any seed.

import { nodeNames } from '../../base/node-names.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import type { Episode, Step } from '../../history/episode.ts';
import { withHealedEndings } from './reductions.ts';
import { type FailingTrial, Shrinker } from './shrink.ts';

export interface EpisodeRun extends RunSpec {
  readonly plannedEpisodes: readonly Episode[];
}

export interface FailedEpisodes {
  /** The exact repetition of the failed run. */
  readonly run: EpisodeRun;
  readonly trial: FailingTrial;
}

/** A budget is the number of seeds for each candidate. */
const budgets = [1, 3, 9];
/** The episode in which the failure showed gets this many times as many seeds as the others. */
const suspectFactor = 6;
/** Episodes need a majority without their focus. */
const minNodes = 3;

export class EpisodeShrinker extends Shrinker<EpisodeRun, FailedEpisodes> {
  protected async search(): Promise<void> {
    const { run, trial } = this.request;
    this.smallest = { run, size: trial.size };
    this.skipConfirmation = true;

    // Up to the failure, these runs are exact repetitions too, so they need no other seed.
    const endings = [...new Set([this.truncate(run, trial), run])].flatMap((each): EpisodeRun[] => [
      { ...each, ending: { kind: 'cut-off' } },
      ...withHealedEndings(each),
    ]);
    await this.reduceAndConfirm(async () => void (await this.tryCandidates(endings, { budget: 1 })));

    const removals = [
      () => this.reduceRepeatedly((each) => withOneEpisode(each).slice(0, 1), suspectFactor * this.budget),
      () => this.reduceOnce(withOneEpisode),
      () => this.reduceInOnePass(withoutOneEpisode),
      () => this.reduceOnce(withFewestNodes),
      () => this.reduceInOnePass((each) => withChangedStep(each, () => [[]])),
    ];
    await this.reduceFully(removals, budgets);

    // These come last, because they tend to make the failure depend on the seed.
    const simplifications = [
      () => this.reduceInOnePass((each) => withChangedStep(each, simplerSteps)),
      () => this.reduceOnce(withFewestClients),
      () => this.simplifySettings(),
    ];
    await this.reduceFully([...simplifications, ...removals], budgets.slice(0, -1));
  }

  protected seedCount(_runs: readonly EpisodeRun[], budget: number): number {
    return budget;
  }

  protected truncate(run: EpisodeRun, { stepsUntilFailure }: FailingTrial): EpisodeRun {
    const episodes = run.plannedEpisodes
      .slice(0, Math.max(1, stepsUntilFailure.length))
      .map((episode, index) => ({ ...episode, steps: episode.steps.slice(0, stepsUntilFailure[index] ?? 0) }));
    const isSame = run.plannedEpisodes.every(({ steps }, index) => steps.length === episodes[index]?.steps.length);
    return isSame ? run : withEpisodes(run, episodes);
  }
}

function withEpisodes(run: EpisodeRun, plannedEpisodes: readonly Episode[]): EpisodeRun {
  return { ...run, episodes: plannedEpisodes.length, plannedEpisodes };
}

/** Like the other lists, this begins at the end. A change there leaves all before it as it was. */
function withOneEpisode(run: EpisodeRun): readonly EpisodeRun[] {
  const { plannedEpisodes: episodes } = run;
  return episodes.length > 1 ? episodes.map((episode) => withEpisodes(run, [episode])).reverse() : [];
}

function withoutOneEpisode(run: EpisodeRun): readonly EpisodeRun[] {
  const { plannedEpisodes: episodes } = run;
  return episodes.length > 1
    ? episodes.map((_, index) => withEpisodes(run, episodes.toSpliced(index, 1))).reverse()
    : [];
}

/** Variants of a run in which one step gives way to one of its `replacements`. */
function withChangedStep(run: EpisodeRun, replacements: (step: Step) => readonly Step[][]): readonly EpisodeRun[] {
  const variants = run.plannedEpisodes.flatMap((episode, index) =>
    episode.steps
      .flatMap((step, position) => replacements(step).map((steps) => episode.steps.toSpliced(position, 1, ...steps)))
      .map((steps) => withEpisodes(run, run.plannedEpisodes.with(index, { ...episode, steps }))),
  );
  return variants.reverse();
}

function simplerSteps(step: Step): readonly Step[][] {
  const { wait, ...immediate } = step;
  return [...(wait ? [[immediate]] : []), ...(step.kind === 'write' && step.size > 0 ? [[{ ...step, size: 0 }]] : [])];
}

function withFewestNodes(run: EpisodeRun): readonly EpisodeRun[] {
  return run.nodes.length > minNodes ? [{ ...run, nodes: nodeNames(minNodes) }] : [];
}

function withFewestClients(run: EpisodeRun): readonly EpisodeRun[] {
  return run.concurrency > run.nodes.length ? [{ ...run, concurrency: run.nodes.length }] : [];
}
