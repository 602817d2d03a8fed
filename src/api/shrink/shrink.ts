// `raft-chaos shrink`: chooses how to shrink, depending on the input. A run is repeated with
// changes, in the simulator or in Docker, and so shrunk to a smaller run. A history file cannot be
// repeated, so it is shrunk by removing operations (history.ts). So is a run on Kubernetes, whose
// cluster the stored run must not choose.

import { statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ChaosError, UsageError } from '../../base/errors.ts';
import { shellQuote } from '../../base/escape.ts';
import { parseOptions, type WithDefaults, withDefaults } from '../../base/options.ts';
import { allowingForCut } from '../../checker/cut.ts';
import { getModel } from '../../checker/linearizability/check.ts';
import { readsNil } from '../../checker/meanings.ts';
import type { Results } from '../../checker/verdict.ts';
import { checkHistory } from '../../controller/check/check-history.ts';
import { checkRun } from '../../controller/check/check-run.ts';
import { isNilOpen, withOwnFailures } from '../../controller/check/format-meanings.ts';
import { recurrenceIn, type TargetFailure } from '../../controller/recurrence.ts';
import { simulateRun } from '../../controller/simulation.ts';
import { workloadOf } from '../../controller/spec/definitions.ts';
import { definitionsOf, loadWorkload } from '../../controller/spec/user-module.ts';
import { migrateHistory } from '../../controller/store/migrations/events.ts';
import { readOriginal, testToReplay } from '../../controller/store/replay.ts';
import { readEmbeddedRun } from '../../controller/store/report-data.ts';
import { readRunHistory, runFiles, type TestRecord } from '../../controller/store/run-folder.ts';
import { describeRelease, isDifferentBuild } from '../../controller/versions.ts';
import type { Operation } from '../../history/operation.ts';
import { readHistory } from '../../history/read-file.ts';
import { verdictLabel } from '../../report/format.ts';
import type { AnalyzedHistory } from '../../report/input.ts';
import { storedCodeOptions } from '../../runner/options.ts';
import { type Context, loggerOf } from '../../runner/progress.ts';
import { shrinkInContainers } from '../../runner/shrink/shrink-in-containers.ts';
import { type RunShrinkResult, shrinkRun } from '../../runner/shrink/shrink-run.ts';
import { withPool } from '../../runner/simulation-pool.ts';
import {
  commandWith,
  loadStoredCode,
  resolveSymlinks,
  restoreSpec,
  withNamedModules,
} from '../../runner/stored-code.ts';
import { checkCommandOf } from '../check/check.ts';
import {
  checkerOptions,
  checkRequestOf,
  fileOptions,
  limitOptions,
  readOptionsOf,
  rejectOptions,
} from '../check/options.ts';
import { type ShrinkOptions, shrinkOptions } from '../options.ts';
import { type HistoryShrinkResult, shrinkHistory } from './history.ts';

/**
 * `original` is the path of the input. A run is shrunk to a smaller run, and a history to a part of
 * it.
 */
export type ShrinkResult = { readonly original: string } & (RunShrinkResult | HistoryShrinkResult);

type ShrinkValues = WithDefaults<typeof shrinkOptions>;

const defaultBudgetMs = 120_000;
const dockerBudgetMs = 600_000;

/**
 * Shrinks a stored run, the report of a simulated run, or a history file. Throws a UsageError if
 * the input shows no failure.
 */
export async function shrinkPath(path: string, options: ShrinkOptions, context: Context): Promise<ShrinkResult> {
  const values = withDefaults(shrinkOptions, parseOptions(shrinkOptions, options));
  const stats = statSync(path, { throwIfNoEntry: false });
  if (path === '-' || stats?.isFIFO()) {
    throw new UsageError('no-history', 'shrink cannot read a pipe, because it writes its result next to its input', {
      remedy: 'Save the history to a file, and pass that.',
    });
  }
  const original = resolveSymlinks(path);
  if (/\.html?$/i.test(path)) {
    return { original, ...(await shrinkReport(original, values, context)) };
  }
  if (stats?.isFile()) {
    return { original, ...(await shrinkFile(original, values, context)) };
  }
  return { original, ...(await shrinkFolder(original, values, context)) };
}

async function shrinkFile(path: string, values: ShrinkValues, context: Context): Promise<HistoryShrinkResult> {
  rejectOptions(storedCodeOptions, values, 'the folder of a run');
  const request = checkRequestOf(values);
  const { operations: recorded, warnings, format, cut } = readHistory(path, values.format, readOptionsOf(values));
  const operations = format === 'jsonl' ? [...migrateHistory(recorded, 0)] : recorded;
  warnings.forEach(loggerOf(context, 'warning'));
  const results = checkHistory(operations, { ...request, format });
  requireInvalid(path, allowingForCut(results, values.partial ? undefined : cut));

  // The shrunk history is written as JSON lines, so what the original format means must be stated.
  // If nil is open, a failure that remains without the reads of nil is one under both meanings.
  const model = results.checkers['linearizability']?.stats?.['model'];
  const ignoresNil =
    typeof model === 'string' &&
    isNilOpen(operations, getModel(model), { ...request, format }) &&
    operations.some(readsNil);
  const stated = ignoresNil ? ({ nilRead: 'unknown' } as const) : {};
  const check = (history: readonly Operation[]): Results =>
    checkHistory(history, { ...request, ...stated, format: 'jsonl' });
  const settings = { ...withDefaults({ ...checkerOptions, ...limitOptions }, values), ...stated };
  const commandOf = (output: string): string => checkCommandOf(output, settings);
  const own = withOwnFailures(operations, { ...request, format });
  return shrinkHistory(
    { path, test: null, operations: own, check, commandOf, budgetMs: values.budgetMs ?? defaultBudgetMs },
    context,
  );
}

async function shrinkFolder(
  folder: string,
  values: ShrinkValues,
  context: Context,
): Promise<RunShrinkResult | HistoryShrinkResult> {
  const { budgetMs = defaultBudgetMs, onlyHistory, runsDir: runsDirectory } = values;
  const userWorkload = values.workload && (await loadWorkload(values.workload));
  const { test, results, failure } = readOriginal(folder, { workload: userWorkload?.definition });
  const workload = workloadOf(test.options, { workload: userWorkload?.definition });
  requireInvalid(folder, results);
  rejectOptions({ ...checkerOptions, ...fileOptions }, values, 'a history file');

  if (test.options.backend === 'docker' && test.options.kubernetes === undefined && !onlyHistory) {
    rejectOptions(limitOptions, values, 'a history that is not run again');
    const request = { folder, values, budgetMs: values.budgetMs ?? dockerBudgetMs, runsDirectory };
    return shrinkInContainers(request, context);
  }

  const { operations } = readRunHistory(folder);
  if (test.options.backend === 'docker') {
    const check = (history: readonly Operation[]) =>
      checkRun(test.options, history, { ...checkRequestOf(values), workload });
    const flag = userWorkload?.module == null ? '' : ` --workload ${shellQuote(userWorkload.module)}`;
    const commandOf = (output: string) => `${checkCommandOf(output, withDefaults(limitOptions, values))}${flag}`;
    return shrinkHistory({ path: folder, test, operations, check, commandOf, budgetMs }, context);
  }
  return shrinkSimulated(
    { test, failure, report: join(folder, runFiles.report), stored: { results, operations } },
    values,
    context,
  );
}

function shrinkReport(path: string, values: ShrinkValues, context: Context): Promise<RunShrinkResult> {
  const { test, results, failure } = readEmbeddedRun(path);
  requireInvalid(path, results);
  rejectOptions({ ...checkerOptions, ...fileOptions }, values, 'a history file');
  if (test.options.backend === 'sim') {
    return shrinkSimulated({ test, failure, report: path, stored: null }, values, context);
  }
  throw new UsageError('nothing-to-shrink', `${path} does not contain the history of its Docker run`, {
    remedy: "Pass the run's folder.",
  });
}

interface SimulatedInput {
  readonly test: TestRecord;
  readonly failure: TargetFailure | null;
  /** The path of the run's report. */
  readonly report: string;
  /** Null if there is only the report. The run is then simulated again, to get its history. */
  readonly stored: AnalyzedHistory | null;
}

async function shrinkSimulated(
  { test: recorded, report, stored, failure }: SimulatedInput,
  values: ShrinkValues,
  context: Context,
): Promise<RunShrinkResult> {
  const { budgetMs = defaultBudgetMs, runsDir: runsDirectory } = values;
  rejectOptions({ onlyHistory: shrinkOptions.onlyHistory }, values, 'a run in Docker');
  rejectOptions(limitOptions, values, 'a history that cannot be replayed');
  const code = await loadStoredCode(recorded, values, context);
  const source = stored === null ? report : dirname(report);
  const test = withNamedModules(recorded, code, source);
  const commandOf = commandWith('shrink', source, shrinkOptions, values);
  const toReplay = stored === null ? test : testToReplay({ test, ...stored });
  const spec = restoreSpec(toReplay.options, { commandOf, values, code }, context);
  const isOfOtherRelease = isDifferentBuild(test.versions);
  const run = stored === null || isOfOtherRelease ? await simulateRun(spec, definitionsOf(code)) : stored;
  if (isOfOtherRelease && 'historySha256' in run && run.historySha256 !== test.ending?.historySha256) {
    const inexact = `the run of ${describeRelease(test.versions)} cannot be replayed exactly`;
    if (failure === null || recurrenceIn({ ...run, options: spec }, failure) !== 'recurred') {
      throw new ChaosError('replay-differs', `${inexact}, and its nearest repetition does not have its failure`, {
        remedy: 'That proves no fix. `raft-chaos replay` also tries nearby seeds: shrink a run that it stores.',
      });
    }
    context.emit({ type: 'warning', message: `${inexact}, so a repetition with the same failure is shrunk` });
  }
  const { results, operations } = run;
  requireInvalid(`the replay of ${report}`, results);

  const mismatchRemedy = `It was interrupted, or its code has changed. Run it again, and shrink that run: ${test.command}`;
  const request = { spec, results, operations, report, budgetMs, runsDirectory, mismatchRemedy };
  return withPool(code, (pool) => shrinkRun({ ...request, pool }, context));
}

function requireInvalid(
  path: string,
  { valid, summary }: Pick<Results, 'valid'> & { readonly summary?: string },
): void {
  if (valid === false) {
    return;
  }
  throw new UsageError(
    'nothing-to-shrink',
    `the verdict of ${path} is ${verdictLabel(valid)}, so there is no failure to shrink`,
    {
      remedy: (valid === 'unknown' && summary) || '`raft-chaos list runs` shows which runs are invalid.',
    },
  );
}
