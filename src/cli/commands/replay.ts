import type { Command } from 'commander';
import { type ReplayOptions, replayOptions } from '../../api/options.ts';
import { replayRun } from '../../api/replay.ts';
import { resolveLatest } from '../../base/real/latest-run.ts';
import { callAndPrint } from '../call-api.ts';
import { helpText } from '../help.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { printReplays } from '../print-results.ts';

const help = `
If the code has changed and a simulated failure does not recur, nearby seeds and the run before shrinking are tried too. If another release recorded the run and its history differs now, a pass proves no fix, and the status is 2.

Exit status: that of the new verdicts, or 255 if unchanged code produced a different history.`;

export function configure(command: Command, exit: Exit): void {
  addOptions(command.argument('<run>', "a run's folder or its report.html", resolveLatest), replayOptions)
    .addHelpText('after', helpText(help))
    .action(async (path: string, { json, ...options }: WithJsonFlag<ReplayOptions>) =>
      exit(await callAndPrint(json, (context) => replayRun(path, options, context), printReplays)),
    );
}
