import type { Command } from 'commander';
import { type ShrinkOptions, shrinkOptions } from '../../api/options.ts';
import { shrinkPath } from '../../api/shrink/shrink.ts';
import { resolveLatest } from '../../base/real/latest-run.ts';
import { callAndPrint } from '../call-api.ts';
import { helpText } from '../help.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { printShrinkResult } from '../print-results.ts';

const help = `
A run is repeated with fewer faults and nodes, and in the simulator with fewer operations, as long as the same failure occurs. A
history loses operations, as long as the rest prove the same anomaly. Ctrl-C keeps the smallest result so far.

Exit status: 1 if a smaller failing run or history was found, otherwise 2.`;

export function configure(command: Command, exit: Exit): void {
  addOptions(
    command.argument('<path>', "a run's folder, the report.html of a simulated run, or a history file", resolveLatest),
    shrinkOptions,
  )
    .addHelpText('after', helpText(help))
    .action(async (path: string, { json, ...options }: WithJsonFlag<ShrinkOptions>) =>
      exit(await callAndPrint(json, (context) => shrinkPath(path, options, context), printShrinkResult)),
    );
}
