import { join } from 'node:path';
import type { Command } from 'commander';
import { checkRun } from '../../controller/check/check-run.ts';
import { systemOf } from '../../controller/spec/definitions.ts';
import { loadSystem } from '../../controller/spec/user-module.ts';
import {
  readResults,
  readRunHistory,
  readTestRecord,
  runFiles,
  writeRunJson,
} from '../../controller/store/run-folder.ts';
import { writeReport } from '../../report/write-report.ts';
import { Terminal } from '../terminal.ts';

export function configure(command: Command): void {
  command
    .argument('<folder>', 'a run folder')
    .option('--system <file>', "the system's module, whose observer interprets the node traces")
    .option('--json', 'print one JSON document instead of text')
    .action(async (folder: string, args: { readonly system?: string; readonly json?: boolean }) => {
      const terminal = new Terminal();
      const test = readTestRecord(folder);
      const system =
        args.system === undefined
          ? undefined
          : systemOf(test.options, { system: (await loadSystem(args.system)).definition });
      const { operations, warnings } = readRunHistory(folder);
      for (const warning of warnings) {
        terminal.log(`warning: ${warning}`);
      }
      const stored = readResults(folder);
      const results = stored ?? checkRun(test.options, operations);
      if (stored === null) {
        writeRunJson(folder, runFiles.results, results);
      }
      await writeReport(folder, { test, results, operations, observer: system?.observer });
      const [report, junit, summary] = [runFiles.report, runFiles.junit, runFiles.summary].map((name) =>
        join(folder, name),
      );
      if (args.json) {
        terminal.printJson({ report, junit, summary });
      } else {
        terminal.print(join(folder, runFiles.report));
      }
    });
}
