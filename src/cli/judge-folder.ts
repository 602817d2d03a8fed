import { asChaosError } from '../base/errors.ts';
import { fileIn } from '../base/real/folder-files.ts';
import type { Results } from '../checker/verdict.ts';
import { judgeHistory } from '../controller/judge-history.ts';
import { judgeRun } from '../controller/judge-run.ts';
import { readRunHistory, readTestRecord, runFiles, writeRunJson } from '../controller/run-folder.ts';
import { readNodeLogs } from '../controller/stored-logs.ts';
import { renderRunReport } from '../report/write-report.ts';
import { asksForOther, type CheckArguments, resolveCheckOptions } from './check-options.ts';
import { askedWorkload } from './run-options.ts';

export type Warn = (warning: string) => void;

export interface Judgement {
  readonly results: Results;
  /** Warnings about the history file. */
  readonly warnings: readonly string[];
  /** Renders the report. */
  page(): Promise<string>;
}

/** Judges a stored run with its workload's checkers, unless the options select different ones. */
export async function judgeFolder(folder: string, given: CheckArguments, warn: Warn): Promise<Judgement> {
  await askedWorkload(given.workload);
  const asked = resolveCheckOptions(given);
  const test = readTestRecord(folder);
  const { options } = test;
  const { operations, warnings, format } = readRunHistory(folder);
  for (const warning of warnings) warn(warning);
  const request = { ...asked, format, logs: readNodeLogs(folder) };
  const judged = (results: Results): Judgement => {
    return { results, warnings, page: () => renderRunReport(folder, { test, results, operations }, null) };
  };
  if (asksForOther(given)) return judged(judgeHistory(operations, request));
  const results = judgeRun(options, operations, request);
  // A run has no stored verdict if the harness died before judging it. In that case, save this verdict in the run folder. The verdict is printed even
  // if saving fails.
  if (fileIn(folder, runFiles.results) === null) {
    try {
      writeRunJson(folder, runFiles.results, results);
    } catch (error) {
      warn(`the verdict is not kept: ${asChaosError(error, folder).message}`);
    }
  }
  return judged(results);
}
