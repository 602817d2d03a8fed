import type { Command } from 'commander';
import type { RunsResult } from '../../api/run.ts';
import { executeRuns } from '../../api/run.ts';
import { type ChaosOptions, runCommandOptions } from '../../runner/options.ts';
import { callAndPrint } from '../call-api.ts';
import { folderOptions } from '../config.ts';
import { helpText } from '../help.ts';
import { addOptions, type Exit, type WithJsonFlag } from '../options.ts';
import { jsonOfMany, printRuns } from '../print-results.ts';

const help = `
These are the defaults of the scenario standard. Other scenarios choose their own duration and load, and in the simulator the seed
also varies the nodes, workload, timeouts and latencies. --bug brings its own workload and faults. Options that you give always apply.`;

export function configure(command: Command, exit: Exit): void {
  addOptions(command, runCommandOptions)
    .addHelpText('after', helpText(help))
    .action(async (options: WithJsonFlag<ChaosOptions>) => {
      // From the configuration or the environment, `shrink` applies only to swarms, and `parallel`
      // only to runs in containers.
      const applies = (name: string, otherBackend: string): boolean =>
        command.getOptionValueSource(name) === 'cli' ||
        (Number(options.seeds ?? 1) > 1 && options.backend !== otherBackend);
      const shrink = applies('shrink', 'docker') ? options.shrink : undefined;
      const parallel = applies('parallel', 'sim') ? options.parallel : undefined;
      exit(await runAndPrint(command, { ...options, shrink, parallel }));
    });
}

/** Resolves to the exit status. */
function runAndPrint(
  command: Command,
  { json, backend = 'auto', ...options }: WithJsonFlag<ChaosOptions>,
): Promise<number> {
  // These options came from the configuration file in the current folder. They are needed to
  // print a command that repeats the run in this folder.
  const configured = folderOptions.get(command);
  const toJson = (result: RunsResult) => (result.kind === 'seeds' ? jsonOfMany(result) : result);
  return callAndPrint(json, (context) => executeRuns({ backend, ...options }, context, configured), printRuns, toJson);
}
