import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { AbortedError, asChaosError, UsageError } from '../../base/errors.ts';
import { shellQuote } from '../../base/escape.ts';
import { argsOf, parseOptions } from '../../base/options.ts';
import { checkOutput, writeOutput } from '../../base/real/folder-files.ts';
import { isSizeLimitError } from '../../checker/budget.ts';
import { allowingForCut } from '../../checker/cut.ts';
import type { Results } from '../../checker/verdict.ts';
import { checkHistory } from '../../controller/check/check-history.ts';
import { migrateHistory } from '../../controller/store/migrations/events.ts';
import type { Operation } from '../../history/operation.ts';
import { type HistoryStream, streamHistory } from '../../history/read-file.ts';
import { type Context, loggerOf } from '../../runner/progress.ts';
import { type ErrorJson, exitStatus, exitStatusOf, mergeStatuses } from '../../runner/status.ts';
import type { CheckedHistory } from './folder.ts';
import {
  type CheckOptions,
  type CheckValues,
  checkOptions,
  checkRequestOf,
  fileOptions,
  type HistoryValues,
  historyOptions,
  isFolder,
  readOptionsOf,
  rejectOptions,
} from './options.ts';

export interface CheckResult extends Results {
  /** The exit status that `raft-chaos check` has for this result. */
  readonly status: number;
  /** Warnings about the history file. */
  readonly fileWarnings: readonly string[];
  /**
   * Why the report could not be written. If the check itself could not be finished, this gives that
   * reason instead, and `checkers` (the results of the individual checkers) is empty.
   */
  readonly error?: ErrorJson;
}

/**
 * Checks a stored run or a history file. Throws a UsageError if an option is invalid or the input
 * cannot be read.
 */
export async function checkRunOrFile(path: string, options: CheckOptions, context: Context): Promise<CheckResult> {
  const values = parseOptions(checkOptions, options);
  const { report } = values;
  const isRun = isFolder(path);
  if (isRun) {
    rejectOptions(fileOptions, values, 'a history file');
  } else {
    rejectOptions({ workload: checkOptions.workload }, values, 'the folder of a run');
  }
  if (report !== undefined) {
    requireReportPath(report, path);
  }

  const warn = loggerOf(context, 'warning');
  const check = async () => (isRun ? checkRunFolder(path, values, warn) : checkFile(path, values, warn));
  const { results, fileWarnings, renderPage } = await check().catch((thrown: unknown) => {
    throw isSizeLimitError(thrown) ? new AbortedError('too-large', thrown.message) : thrown;
  });
  const result = { status: exitStatusOf(results.valid), ...results, fileWarnings };
  if (report === undefined) {
    return result;
  }

  // A report that cannot be written must not hide the verdict.
  try {
    writeOutput(report, [await renderPage()]);
    return result;
  } catch (thrown) {
    const { code, message } = asChaosError(thrown, report);
    const remedy = 'The verdict is unaffected. Free some disk space, or pass another path to --report.';
    const error = { code, message: `the report cannot be written: ${message}`, remedy };
    return { ...result, status: mergeStatuses([exitStatus.failure, result.status]), error };
  }
}

/**
 * Checks a stored run. folder.ts is imported lazily, because it needs the workloads and the rest of
 * the harness, which are slow to load.
 */
async function checkRunFolder(
  path: string,
  values: CheckValues,
  warn: (message: string) => void,
): Promise<CheckedHistory> {
  const { checkFolder } = await import('./folder.ts');
  return checkFolder(path, values, warn);
}

function checkFile(path: string, values: CheckValues, warn: (message: string) => void): CheckedHistory {
  const request = checkRequestOf(values);
  const fileWarnings: string[] = [];
  const onWarning = (warning: string): void => {
    fileWarnings.push(warning);
    warn(warning);
  };
  if (basename(path) === 'history.jsonl' && existsSync(join(dirname(path), 'test.json'))) {
    warn(`the system's consistency model is not in this file. To apply it, pass the run folder: ${dirname(path)}`);
  }

  const check = ({ operations: recorded, format, lineOf, cut }: HistoryStream): CheckedHistory => {
    const operations = format === 'jsonl' ? migrateHistory(recorded, 0) : recorded;
    // Only a report needs the operations in memory. Otherwise a checker may stream them.
    const retainedOps: Operation[] = [];
    const source = values.report === undefined ? operations : copyOperationsInto(operations, retainedOps);
    const ofRead = addLineNumbers(checkHistory(source, { ...request, format }), lineOf);
    const results = values.partial ? ofRead : allowingForCut(ofRead, cut());

    const renderPage = async (): Promise<string> => {
      const { renderHistoryReport } = await import('../../report/history-page.ts');
      const command = checkCommandOf(path, values);
      return renderHistoryReport({
        name: basename(path),
        format,
        command,
        warnings: fileWarnings,
        results,
        operations: retainedOps,
      });
    };
    return { results, fileWarnings, renderPage };
  };

  return streamHistory(path, values.format ?? 'auto', onWarning, check, readOptionsOf(values));
}

/** The command that checks `path` with these options. */
export function checkCommandOf(path: string, values: HistoryValues): string {
  return ['raft-chaos check', ...[path, ...argsOf(historyOptions, values)].map(shellQuote)].join(' ');
}

function addLineNumbers(results: Results, lineOf: (index: number) => number): Results {
  const anomalies = results.anomalies.map((anomaly) => {
    const lines = new Set(anomaly.operations.map(lineOf));
    return { ...anomaly, lines: [...lines].sort((a, b) => a - b) };
  });
  return { ...results, anomalies };
}

function* copyOperationsInto(operations: Iterable<Operation>, retainedOps: Operation[]): Generator<Operation> {
  for (const operation of operations) {
    retainedOps.push(operation);
    yield operation;
  }
}

/**
 * Throws a UsageError if the report file cannot be written. Called before the history is checked,
 * because checking can take a long time.
 */
function requireReportPath(report: string, history: string): void {
  if (history !== '-' && existsSync(report) && realpathSync(report) === realpathSync(history)) {
    throw new UsageError('bad-option', `--report ${report} would replace the history itself`, {
      remedy: 'Choose another path for the report, such as report.html.',
    });
  }
  try {
    checkOutput(report);
  } catch (thrown) {
    throw new UsageError('bad-option', `the report cannot be written: ${asChaosError(thrown, report).message}`, {
      remedy: 'Choose a path in an existing, writable folder.',
    });
  }
}
