import { join } from 'node:path';
import type { Command } from 'commander';
import { resolveLatest } from '../../base/real/latest-run.ts';
import { allowingForCutRun } from '../../checker/cut.ts';
import { checkRun } from '../../controller/check/check-run.ts';
import { systemOf } from '../../controller/spec/definitions.ts';
import { loadSystem } from '../../controller/spec/user-module.ts';
import {
  readResults,
  readRunHistory,
  readTestRecord,
  runFiles,
  writeResults,
} from '../../controller/store/run-folder.ts';
import { readCrashOrigins, readServerErrors } from '../../controller/store/stored-logs.ts';
import { hasUnreadTraces } from '../../report/explanation/read-explanation.ts';
import { writeReport } from '../../report/write-report.ts';
import { withNamedModules } from '../../runner/stored-code.ts';
import { Terminal } from '../terminal.ts';

export function configure(command: Command): void {
  command
    .argument('<folder>', 'a run folder', resolveLatest)
    .option('--system <file>', "the system's module, whose observer interprets the node traces")
    .option('--json', 'print one JSON document instead of text')
    .action(regenerateReport);
}

async function regenerateReport(
  folder: string,
  args: { readonly system?: string; readonly json?: boolean },
): Promise<void> {
  const terminal = new Terminal();
  const recorded = readTestRecord(folder);
  const loaded = args.system === undefined ? undefined : await loadSystem(args.system);
  const test = loaded ? withNamedModules(recorded, { system: loaded }, folder) : recorded;
  const system = loaded && systemOf(test.options, { system: loaded.definition });
  const { operations, warnings, cut } = readRunHistory(folder);
  for (const warning of warnings) {
    terminal.log(`warning: ${warning}`);
  }

  // A run has no stored verdict if the harness died before checking it.
  const stored = readResults(folder);
  const results =
    stored ??
    allowingForCutRun(
      checkRun(test.options, operations, {
        crashOrigins: readCrashOrigins(folder),
        serverErrors: readServerErrors(folder),
      }),
      cut,
    );
  if (stored === null) {
    writeResults(folder, results);
  }

  const run = { test, results, operations, observer: system?.observer };
  if (hasUnreadTraces(folder, run)) {
    terminal.log(
      "warning: the report leaves out the nodes' traces. To include them, pass the system's module with --system.",
    );
  }
  await writeReport(folder, run);
  const report = join(folder, runFiles.report);
  if (args.json) {
    terminal.printJson({ report, junit: join(folder, runFiles.junit), summary: join(folder, runFiles.summary) });
  } else {
    terminal.print(report);
  }
}
