// Shrinks a run in containers. Its failure may recur only sometimes, so after the search the
// smallest run is repeated to measure how often it fails.

import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { plural } from '../../base/format.ts';
import { parseOptions, type ValuesOf } from '../../base/options.ts';
import { updateLatest } from '../../base/real/latest-run.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import { anomalyWith, targetFailureOf } from '../../controller/recurrence.ts';
import { signaturesOf } from '../../controller/signature.ts';
import type { RunOptions } from '../../controller/spec/run-options.ts';
import { definitionsOf } from '../../controller/spec/user-module.ts';
import { readOriginal, testToReplay } from '../../controller/store/replay.ts';
import { readRunHistory, readTestRecord, runFiles } from '../../controller/store/run-folder.ts';
import { describeSize } from '../../controller/store/shrink-record.ts';
import { episodesOf } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { isModule } from '../../nemesis/spec.ts';
import { existingNodesOf } from '../../system/image.ts';
import { storedCodeOptions } from '../options.ts';
import type { Context } from '../progress.ts';
import { exitStatus } from '../status.ts';
import { commandWith, loadStoredCode, restoreSpec, withNamedModules } from '../stored-code.ts';
import { ContainerTrials } from './container-trials.ts';
import type { PlannedRun } from './reductions.ts';
import { type FailureRate, regressionTestOf } from './regression-test.ts';
import { Shrinker } from './shrink.ts';
import type { RunShrinkResult } from './shrink-run.ts';
import { sizeOf } from './trial.ts';

interface ContainerShrinkRequest {
  readonly folder: string;
  /** The modules and the options that the user has named. */
  readonly values: ValuesOf<typeof storedCodeOptions>;
  /** The failure to preserve. The default is the run's most severe one. */
  readonly signature?: string | undefined;
  readonly budgetMs: number;
  readonly runsDirectory: string;
}

const measuredRuns = 5;

/**
 * Searches for a smaller run with the same failure, and keeps one execution of it. A first
 * interrupt ends the search and the measurement. Rejects if the cluster does not start.
 */
export async function shrinkInContainers(request: ContainerShrinkRequest, context: Context): Promise<RunShrinkResult> {
  const { folder, values, signature, budgetMs, runsDirectory } = request;
  const deadlineMs = performance.now() + budgetMs;
  const recorded = readTestRecord(folder);
  const code = await loadStoredCode(recorded, values, context);
  const definitions = definitionsOf(code);
  const { results } = readOriginal(folder, definitions);
  const { operations } = readRunHistory(folder);
  const test = testToReplay({ test: withNamedModules(recorded, code, folder), operations });
  const commandOf = commandWith('shrink', folder, storedCodeOptions, values);
  const spec = restoreSpec(test.options, { commandOf, values, code }, context);

  const from = sizeOf(spec, results, operations);
  const failure = targetFailureOf(
    { options: spec, results, operations },
    signature ?? test.shrunkFrom?.failure.signature,
  )!;
  const report = join(realpathSync(folder), runFiles.report);
  const shrunkFrom = { report, size: from, options: spec, failure };
  const system = code.system.definition;
  // Fewer nodes than a system says that it works with could be the reason for a failure.
  const minNodes = (existingNodesOf(system) === null && system.minNodes) || spec.nodes.length;
  const anomaly = anomalyWith({ options: spec, results, operations }, failure.signature);
  const signatures = signaturesOf(spec, results, operations).map(({ id }) => id);
  const settings = { definitions, minNodes, runsDirectory, shrunkFrom, signatures, anomaly, deadlineMs };
  const trials = new ContainerTrials(settings, context);
  const limit = `for up to ${plural(Math.ceil(budgetMs / 60_000), 'minute')}`;
  context.emit({
    type: 'log',
    message: `shrinking a run with ${describeSize(from)} ${limit}, keeping ${failure.signature}`,
  });

  const hasTime = (neededMs: number) => !context.interrupt.requested && performance.now() + neededMs < deadlineMs;
  const original: PlannedRun = { ...spec, plannedEpisodes: spec.plannedEpisodes ?? [] };
  const shrinker = new Shrinker({
    run: original,
    trial: { detectedMs: 0, stepsUntilFailure: [], size: from },
    suspects: suspectEpisodes(results, operations, anomaly),
    trials,
    shouldStop: () => trials.error !== null || !hasTime(Math.min(budgetMs / 2, (measuredRuns + 2) * trials.failingMs)),
    onProgress: (progress) => context.emit({ type: 'shrink', ...progress }),
  });
  const { smallest, attempts, isMinimal } = await shrinker.run();
  const isSmaller = smallest.run !== original;
  const rate = isSmaller ? await measure(smallest.run, trials, () => hasTime(trials.failingMs)) : undefined;
  const run = trials.keepOnly(isSmaller ? smallest.run : null);

  if (run === undefined) {
    if (trials.error !== null && hasTime(0)) {
      throw trials.error;
    }
    const reason = `no smaller run had the failure twice (${plural(attempts, 'run')} tried)`;
    return { status: exitStatus.unknown, attempts, isMinimal, from, to: null, run: null, reason };
  }
  if (trials.error !== null && hasTime(0)) {
    context.emit({ type: 'log', message: `shrinking ended with an error: ${trials.error.message}` });
  }
  updateLatest(run.folder);
  const to = sizeOf(smallest.run, run, readRunHistory(run.folder).operations);
  const regressionTest = regressionTestOf(readTestRecord(run.folder).options, failure.signature, rate!);
  return { status: run.status, attempts, isMinimal, from, to, run, rate: rate!, regressionTest };
}

/** The runs of the search do not count, because it has chosen those that failed. */
async function measure(run: PlannedRun, trials: ContainerTrials, hasTime: () => boolean): Promise<FailureRate> {
  const rate = { failed: 0, times: 0 };
  for (let offset = 0; offset < measuredRuns && hasTime(); offset++) {
    const trial = await trials.run(run).catch(() => null);
    rate.times += Number(trial !== null);
    rate.failed += Number(typeof trial?.detectedMs === 'number');
  }
  return rate;
}

/**
 * Returns the positions of the episodes that the anomaly's finding names, the likeliest first:
 * those in which it showed, and those with its faults.
 */
function suspectEpisodes(results: Results, history: readonly Operation[], anomaly: Anomaly | undefined): number[] {
  const { findings, anomalies, faults } = results;
  const finding = findings.find((each) => each.anomalies.some((index) => anomalies[index] === anomaly)) ?? findings[0];
  const startsNs = episodesOf(history).map(({ time = 0 }) => time);
  const { number = 0, firstNumber = 0 } = finding?.episode ?? {};
  const named = [...(finding?.faults ?? []), ...(finding?.nearby?.faults ?? []).toReversed()];
  const withFaults = named.map((index) => startsNs.findLastIndex((startNs) => startNs <= faults[index]!.startTime));
  return [...new Set([firstNumber - 1, ...withFaults, number - 1])].filter((position) => position >= 0);
}

/** The task for another process. `options` are those of the run's test. */
export default function shrinkTask(
  { options, ...request }: Omit<ContainerShrinkRequest, 'values'> & { readonly options: RunOptions },
  context: Context,
): Promise<RunShrinkResult> {
  const { system, workload, nemesis, option } = options;
  const hasModule = readTestRecord(request.folder).options.nemeses.some(({ name }) => isModule(name));
  const values = parseOptions(storedCodeOptions, { system, workload, option, ...(hasModule && { nemesis }) });
  return shrinkInContainers({ ...request, values }, context);
}
