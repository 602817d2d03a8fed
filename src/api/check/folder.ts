import { asChaosError } from '../../base/errors.ts';
import { resolveFile } from '../../base/real/folder-files.ts';
import { allowingForCut, allowingForCutRun } from '../../checker/cut.ts';
import type { Results } from '../../checker/verdict.ts';
import { checkHistory } from '../../controller/check/check-history.ts';
import { checkRun } from '../../controller/check/check-run.ts';
import { loadWorkload } from '../../controller/spec/user-module.ts';
import { packHistory } from '../../controller/store/packed-history.ts';
import { readTestRecord, runFiles, streamRunHistory, writeResults } from '../../controller/store/run-folder.ts';
import { readCrashOrigins, readNodeLogs, readServerErrors } from '../../controller/store/stored-logs.ts';
import { renderRunReport } from '../../report/write-report.ts';
import { type CheckValues, checkerOptions, checkRequestOf } from './options.ts';

export interface CheckedHistory {
  readonly results: Results;
  readonly fileWarnings: readonly string[];
  renderPage(): Promise<string>;
}

/** Checks a stored run with its workload's checkers, unless the options select others. */
export async function checkFolder(
  folder: string,
  values: CheckValues,
  warn: (message: string) => void,
): Promise<CheckedHistory> {
  const loaded =
    values.workload === undefined ? undefined : await loadWorkload({ workload: values.workload, options: {} });
  const request = checkRequestOf(values);
  const test = readTestRecord(folder);
  const { operations, warnings: fileWarnings, format, cut } = streamRunHistory(folder, packHistory);
  for (const warning of fileWarnings) {
    warn(warning);
  }

  const hasCheckerOverride = Object.keys(checkerOptions).some((key) => key in request);
  const ofRead = hasCheckerOverride
    ? checkHistory(operations, { ...request, format, logs: readNodeLogs(folder) })
    : checkRun(test.options, operations, {
        ...request,
        workload: loaded?.definition,
        crashOrigins: readCrashOrigins(folder),
        serverErrors: readServerErrors(folder),
      });
  const results = (hasCheckerOverride ? allowingForCut : allowingForCutRun)(ofRead, values.partial ? undefined : cut);

  // A run has no stored verdict if the harness died before checking it.
  if (!hasCheckerOverride && resolveFile(folder, runFiles.results) === null) {
    try {
      writeResults(folder, results);
    } catch (error) {
      warn(`the verdict was not stored: ${asChaosError(error, folder).message}`);
    }
  }
  return {
    results,
    fileWarnings,
    renderPage: () => renderRunReport(folder, { test, results, operations: [...operations] }, null),
  };
}
