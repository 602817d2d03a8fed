// The ways to make a run smaller. These functions only build candidates, and never change their
// input. shrink.ts decides which to try, and whether they still fail. Lists begin at the end of the
// run, because a change there leaves all before it as it was.

import { distinctBy } from '../../base/multimap.ts';
import { nodeNames } from '../../base/node-names.ts';
import type { TimedFault } from '../../controller/fault-steps.ts';
import { fullEnding, type PlannedOperation } from '../../controller/shrunk-run.ts';
import { maxLoadMs, type RunSpec } from '../../controller/spec/run-spec.ts';
import { type Episode, type EpisodeStep, isRoleStep, type RoleStep } from '../../history/episode.ts';
import { isFaultStep } from '../../nemesis/player/fault-steps.ts';
import { settleAfter } from '../../nemesis/sources/source.ts';
import { isModule } from '../../nemesis/spec.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import type { FailingTrial } from './trial.ts';

export interface PlannedRun extends RunSpec {
  readonly plannedEpisodes: readonly Episode[];
}

/** The run then ends with its last episode. */
export function withEpisodes(run: PlannedRun, plannedEpisodes: readonly Episode[]): PlannedRun {
  const { allowsOvertime: _, ...others } = run;
  return { ...others, timeLimitMs: maxLoadMs(run), episodes: plannedEpisodes.length, plannedEpisodes };
}

export function withOneEpisode(run: PlannedRun): readonly PlannedRun[] {
  const { plannedEpisodes: episodes } = run;
  return episodes.length > 1 ? episodes.map((episode) => withEpisodes(run, [episode])).reverse() : [];
}

const maxSingleSuspects = 3;

/**
 * Variants with only some of the episodes at the positions `suspects`: each of the first few, then
 * all from the earliest to the latest, and then all up to the latest.
 */
export function withSuspects(run: PlannedRun, suspects: readonly number[]): readonly PlannedRun[] {
  const [first, last] = [Math.min(...suspects), Math.max(...suspects)];
  const singles = suspects.slice(0, maxSingleSuspects).map((position) => [position, position] as const);
  const ranges = suspects.length === 0 ? [] : [...singles, [first, last] as const, [0, last] as const];
  return distinctBy(ranges, String)
    .map(([from, to]) => run.plannedEpisodes.slice(from, to + 1))
    .filter(({ length }) => length < run.plannedEpisodes.length)
    .map((episodes) => withEpisodes(run, episodes));
}

/** The steps that inject faults, or send an operator's request. */
export function faultStepsOfRun(run: PlannedRun): readonly EpisodeStep[] {
  return stepsOfRun(run).filter((step) => !isRoleStep(step) || isFaultStep(step.kind));
}

/** Keeps only these of the run's `faultStepsOfRun`, and all its other steps. */
export function withFaultSteps(run: PlannedRun, kept: readonly EpisodeStep[]): PlannedRun {
  const removed = new Set(faultStepsOfRun(run)).difference(new Set(kept));
  return withSteps(
    run,
    stepsOfRun(run).filter((step) => !removed.has(step)),
  );
}

export function stepsOfRun({ plannedEpisodes }: PlannedRun): readonly EpisodeStep[] {
  return plannedEpisodes.flatMap(({ steps }) => steps);
}

/** Keeps only these of the run's own steps. */
export function withSteps(run: PlannedRun, kept: readonly EpisodeStep[]): PlannedRun {
  const isKept = new Set(kept);
  return withEpisodes(
    run,
    run.plannedEpisodes.map((episode) => ({ ...episode, steps: episode.steps.filter((step) => isKept.has(step)) })),
  );
}

/** Variants of a run in which one step that names a role gives way to one of its `replacements`. */
export function withChangedStep(run: PlannedRun, replacements: (step: RoleStep) => readonly RoleStep[][]) {
  const variants = run.plannedEpisodes.flatMap((episode, index) =>
    episode.steps
      .flatMap((step, position) =>
        (isRoleStep(step) && episode.focus ? replacements(step) : []).map((steps) =>
          episode.steps.toSpliced(position, 1, ...steps),
        ),
      )
      .map((steps) => withEpisodes(run, run.plannedEpisodes.with(index, { ...episode, steps }))),
  );
  return variants.reverse();
}

export function simplerSteps(step: RoleStep): readonly RoleStep[][] {
  const { wait, ...immediate } = step;
  return [...(wait ? [[immediate]] : []), ...(step.kind === 'write' && step.size > 0 ? [[{ ...step, size: 0 }]] : [])];
}

/** A fault that needs more nodes makes its candidate invalid, so that it is not tried. */
export function withFewerNodes(run: PlannedRun, minNodes: number): readonly PlannedRun[] {
  const counts = oneTo(run.nodes.length - 1).filter((count) => count >= minNodes);
  return counts.map((count) => ({ ...run, nodes: nodeNames(count) }));
}

export function withSystemOptions(run: PlannedRun, change: SystemOptions): PlannedRun {
  return { ...run, system: { ...run.system, options: { ...run.system.options, ...change } } };
}

/**
 * Variants of a run that heal its faults, with ever more final phases. Some anomalies need those.
 * For example, a write counts as lost only if no later read returns it.
 */
export function withHealedEndings(run: PlannedRun): readonly PlannedRun[] {
  const restarts: readonly PlannedRun[] = run.finalRestart === 'all' ? [{ ...run, finalRestart: 'none' }, run] : [run];
  return [
    { ...run, ending: { kind: 'recovery' } },
    { ...run, ending: { kind: 'reads', readIndexes: null } },
    ...restarts.map((each): PlannedRun => ({ ...each, ending: { kind: 'without-closing' } })),
    ...restarts.map((each): PlannedRun => ({ ...each, ending: run.ending ?? fullEnding })),
  ];
}

/** Removes what follows the failure. Returns `run` itself if there is nothing to remove. */
export function truncateRun(run: PlannedRun, { stepsUntilFailure, detectedMs }: FailingTrial): PlannedRun {
  if (run.plannedOperations !== undefined) {
    const timeLimitMs = Math.ceil(detectedMs) + 1;
    const isCut = run.ending?.kind === 'cut-off' && timeLimitMs < run.timeLimitMs;
    return isCut ? { ...within(run, 0, timeLimitMs), timeLimitMs } : run;
  }
  const episodes = run.plannedEpisodes
    .slice(0, Math.max(1, stepsUntilFailure.length))
    .map((episode, index) => ({ ...episode, steps: episode.steps.slice(0, stepsUntilFailure[index] ?? 0) }));
  const isSame = run.plannedEpisodes.every(({ steps }, index) => steps.length === episodes[index]?.steps.length);
  return isSame ? run : withEpisodes(run, episodes);
}

/** `withFewerReads` considers only this many of the final reads. */
const maxSingleReads = 20;

/** Variants of a run with no final read, or with a single one. */
export function withFewerReads(run: PlannedRun): readonly PlannedRun[] {
  const { ending } = run;
  // Null stands for all of the final reads.
  const hasSeveralReads = ending?.kind === 'reads' && (ending.readIndexes === null || ending.readIndexes.length > 1);
  if (!hasSeveralReads) {
    return [];
  }
  const singleReads = Array.from({ length: maxSingleReads }, (_, index) => [index]);
  return [[], ...singleReads].map((readIndexes) => ({ ...run, ending: { kind: 'reads', readIndexes } }));
}

// The rest applies to a pinned run (pin.ts), whose faults and operations have times.

export function faultsOf(run: PlannedRun): readonly TimedFault[] {
  return stepsOfRun(run).filter((step): step is TimedFault => step.kind === 'fault');
}

export function operationsOf({ plannedOperations = [] }: PlannedRun): readonly PlannedOperation[] {
  return plannedOperations;
}

export function withFaults(run: PlannedRun, faults: readonly TimedFault[]): PlannedRun {
  const steps = [...faults, settleAfter({ for: 'end' })];
  return {
    ...run,
    nemeses: run.nemeses.filter(({ name }) => isModule(name) || faults.some(({ nemesis }) => nemesis === name)),
    plannedEpisodes: run.plannedEpisodes.map((episode) => ({ ...episode, steps })),
  };
}

export function withOperations(run: PlannedRun, plannedOperations: readonly PlannedOperation[]): PlannedRun {
  const clientCount = plannedOperations.reduce((max, { client }) => Math.max(max, client), 0) + 1;
  // Preserve the split between ordinary and read-only clients, or the latter would write in the
  // closing phase.
  const concurrency = run.readers === 0 ? clientCount : Math.min(clientCount, run.concurrency);
  return { ...run, concurrency, readers: clientCount - concurrency, plannedOperations };
}

/** Keeps the operations in a period, and the faults that are active in it. */
function within(run: PlannedRun, fromMs: number, toMs: number): PlannedRun {
  const faults = faultsOf(run).filter(({ atMs, forMs }) => atMs + forMs >= fromMs && atMs <= toMs);
  const operations = operationsOf(run).filter(({ atNs }) => atNs >= fromMs * 1e6 && atNs <= toMs * 1e6);
  return withOperations(withFaults(run, faults), operations);
}

/** Variants of a run that have only its last seconds. */
export function withLaterStart(run: PlannedRun): readonly PlannedRun[] {
  const startsMs = [2000, 6000].map((durationMs) => run.timeLimitMs - durationMs).filter((fromMs) => fromMs > 0);
  return startsMs.map((fromMs) => removeInterval(within(run, fromMs, run.timeLimitMs), 0, fromMs));
}

const maxFocusedOperations = 6;

/**
 * Returns up to two variants of a run that keep only a few writes, and end with all final reads.
 * The *suspects* are the writes of the values that the failure names, such as a lost value.
 * `suspectTimesNs` has their times. Faults that ended before the first suspect are dropped.
 * - One variant keeps only the suspects.
 * - The other keeps only the last writes before the first remaining fault, so that any background
 *   work that they cause in the system is still pending when that fault starts.
 *
 * All events keep their times, so that they still line up with the system's periodic timers.
 */
export function focusedRuns(run: PlannedRun, suspectTimesNs: readonly number[]): readonly PlannedRun[] {
  // Any operation that may write counts as a write here.
  const writes = operationsOf(run).filter(({ isReadOnly }) => !isReadOnly);
  const suspects = writes.filter(({ atNs }) => suspectTimesNs.includes(atNs));
  const faults = faultsOf(run).filter(({ atMs, forMs }) => (atMs + forMs) * 1e6 >= Math.min(...suspectTimesNs));
  const writesBeforeFault = writes.filter(({ atNs }) => atNs < (faults[0]?.atMs ?? 0) * 1e6);

  return [suspects, writesBeforeFault.slice(-maxFocusedOperations)]
    .filter((operations) => operations.length > 0)
    .map((operations) => ({
      ...withOperations(withFaults(run, faults), operations),
      ending: { kind: 'reads', readIndexes: null },
    }));
}

/** Variants with an evenly spaced share of the operations. Most failures need only some load. */
export function withSampledOperations(run: PlannedRun): readonly PlannedRun[] {
  const operations = operationsOf(run);
  const strides = [64, 16, 4, 2].filter((stride) => stride <= operations.length);
  return strides.map((stride) =>
    withOperations(
      run,
      operations.filter((_, index) => index % stride === 0),
    ),
  );
}

/** Events inside the interval move to its start, and later events shift earlier. */
function removeInterval(run: PlannedRun, fromMs: number, toMs: number): PlannedRun {
  const shift = (atMs: number): number => atMs - Math.max(0, Math.min(atMs, toMs) - fromMs);
  const faults = faultsOf(run).map(({ atMs, forMs, ...fault }) => ({
    atMs: shift(atMs),
    forMs: Math.max(0, shift(atMs + forMs) - shift(atMs)),
    ...fault,
  }));
  const operations = operationsOf(run).map((each) => ({ ...each, atNs: Math.round(shift(each.atNs / 1e6) * 1e6) }));
  return {
    ...withOperations(withFaults(run, faults), operations),
    timeLimitMs: Math.max(1, Math.ceil(shift(run.timeLimitMs))),
  };
}

/** Shorter idle periods are not worth removing. */
const minGapMs = 50;

/**
 * Variants of a run without all, half or a quarter of one idle period. The smaller cuts are tried
 * because the failure may need some idle time, for example for an election.
 */
export function withLessIdleTime(run: PlannedRun): readonly PlannedRun[] {
  const faultTimesMs = faultsOf(run).flatMap(({ atMs, forMs }) => [atMs, atMs + forMs]);
  const timesMs = [...faultTimesMs, ...operationsOf(run).map(({ atNs }) => atNs / 1e6)];
  const sorted = [0, ...timesMs.filter((atMs) => atMs < run.timeLimitMs), run.timeLimitMs].sort((a, b) => a - b);
  const gaps = sorted
    .slice(1)
    .map((toMs, index) => ({ fromMs: sorted[index]!, toMs }))
    .filter(({ fromMs, toMs }) => toMs - fromMs > minGapMs);
  return [1, 1 / 2, 1 / 4].flatMap((fraction) =>
    gaps.map(({ fromMs, toMs }) => removeInterval(run, fromMs, fromMs + fraction * (toMs - fromMs))),
  );
}

const maxClients = 4;

/** Variants of a run with up to `maxClients` clients, or with only those that have operations. */
export function withFewerClients(run: PlannedRun): readonly PlannedRun[] {
  const operations = operationsOf(run);
  const active = [...new Set(operations.map(({ client }) => client))].sort((a, b) => a - b);
  const counts = [...oneTo(Math.min(active.length, maxClients)), Math.max(1, active.length)];
  return counts
    .filter((count) => count < run.concurrency)
    .map((count) =>
      withOperations(
        run,
        operations.map((each) => ({ ...each, client: active.indexOf(each.client) % count })),
      ),
    );
}

function oneTo(max: number): readonly number[] {
  return Array.from({ length: max }, (_, index) => index + 1);
}
