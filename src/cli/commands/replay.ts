import type { Command } from 'commander';
import { type ReplayOptions, replayOptions } from '../../api/options.ts';
import { type ReplayResult, replayRun } from '../../api/replay.ts';
import { callAndPrint } from '../call-api.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import type { Terminal } from '../terminal.ts';

const help = `
If the code has changed since a simulated run, the replay may have a different history. It is then checked like any run, and the
output says whether the failure recurred, which confirms a fix.

Exit status: that of the new verdict, or 255 if unchanged code produced a different history.`;

export function configure(command: Command, exit: Exit): void {
  const print = (terminal: Terminal, { summary }: ReplayResult): void => terminal.print(`  ${summary}`);
  addOptions(command.argument('<folder>', 'a run folder'), replayOptions)
    .addHelpText('after', help)
    .action(async (folder: string, { json, ...options }: WithJsonFlag<ReplayOptions>) =>
      exit(await callAndPrint(json, (context) => replayRun(folder, options, context), print)),
    );
}
