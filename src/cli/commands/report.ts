import { join } from 'node:path';
import type { Command } from 'commander';
import { exitStatus } from '../../api/status.ts';
import { judgeRun } from '../../controller/check/check-run.ts';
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

export function configure(command: Command, exit: (status: number) => void): void {
  command
    .argument('<folder>', 'the folder of a run')
    .option('--system <file>', "the module of the tested system, so that its observer explains the nodes' traces")
    .option('--json', 'print one JSON document instead of text')
    .action(async (folder: string, given: { readonly system?: string; readonly json?: boolean }) => {
      const terminal = new Terminal();
      const test = readTestRecord(folder);
      const system =
        given.system === undefined
          ? undefined
          : systemOf(test.options, { system: (await loadSystem(given.system)).definition });
      const { operations, warnings } = readRunHistory(folder);
      for (const warning of warnings) terminal.say(`warning: ${warning}`);
      const stored = readResults(folder);
      const results = stored ?? judgeRun(test.options, operations);
      if (stored === null) writeRunJson(folder, runFiles.results, results);
      await writeReport(folder, { test, results, operations, observer: system?.observer });
      const [report, junit, summary] = [runFiles.report, runFiles.junit, runFiles.summary].map((name) =>
        join(folder, name),
      );
      if (given.json) terminal.printJson({ report, junit, summary });
      else terminal.print(join(folder, runFiles.report));
      exit(exitStatus.valid);
    });
}
