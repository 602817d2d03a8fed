import { allowingForCutRun } from '../checker/cut.ts';
import { checkRun } from '../controller/check/check-run.ts';
import { systemOf } from '../controller/spec/definitions.ts';
import { loadSystem } from '../controller/spec/user-module.ts';
import { readResults, readRunHistory, readTestRecord } from '../controller/store/run-folder.ts';
import { readCrashOrigins, readServerErrors } from '../controller/store/stored-logs.ts';
import { hasUnreadTraces } from '../report/explanation/read-explanation.ts';
import type { RunData } from '../report/input.ts';
import { withNamedModules } from '../runner/stored-code.ts';
import type { Terminal } from './terminal.ts';

/**
 * Reads a stored run, and checks it if the harness died before doing so. `systemModule` has the
 * observer for its traces. Throws a UsageError if the folder holds no run.
 */
export async function readCheckedRun(
  folder: string,
  systemModule: string | undefined,
  terminal: Terminal,
): Promise<RunData & { readonly hasStoredResults: boolean }> {
  const recorded = readTestRecord(folder);
  const loaded = systemModule === undefined ? undefined : await loadSystem(systemModule);
  const test = loaded ? withNamedModules(recorded, { system: loaded }, folder) : recorded;
  const system = loaded && systemOf(test.options, { system: loaded.definition });
  const { operations, warnings, cut } = readRunHistory(folder);
  for (const warning of warnings) {
    terminal.log(`warning: ${warning}`);
  }

  const check = () =>
    checkRun(test.options, operations, {
      crashOrigins: readCrashOrigins(folder),
      serverErrors: readServerErrors(folder),
    });
  const stored = readResults(folder);
  const run = { test, results: stored ?? allowingForCutRun(check(), cut), operations, observer: system?.observer };
  if (hasUnreadTraces(folder, run)) {
    terminal.log(
      "warning: the report leaves out the nodes' traces. To include them, pass the system's module with --system.",
    );
  }
  return { ...run, hasStoredResults: stored !== null };
}
