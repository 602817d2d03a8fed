import { join } from 'node:path';
import type { Command } from 'commander';
import { resolveLatest } from '../../base/real/latest-run.ts';
import { runFiles, writeResults } from '../../controller/store/run-folder.ts';
import { writeReport } from '../../report/write-report.ts';
import { readCheckedRun } from '../read-run.ts';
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
  const { hasStoredResults, ...run } = await readCheckedRun(folder, args.system, terminal);
  if (!hasStoredResults) {
    writeResults(folder, run.results);
  }
  await writeReport(folder, run);
  const report = join(folder, runFiles.report);
  if (args.json) {
    terminal.printJson({ report, junit: join(folder, runFiles.junit), summary: join(folder, runFiles.summary) });
  } else {
    terminal.print(report);
  }
}
