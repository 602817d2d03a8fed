import type { Command } from 'commander';
import { examplesOf, helpText } from '../help.ts';
import { type CheckArguments, checkModel } from '../model-check.ts';
import { addModelOptions } from '../model-options.ts';
import type { Exit } from '../options.ts';
import { addExploreCommand } from './model-explore.ts';

export function configure(command: Command, exit: Exit): void {
  const check = command.command('check').description('search the states of a model, and check its properties');
  addModelOptions(check.optionsGroup('Model:'))
    .optionsGroup('Search:')
    .option('--depth <count>', 'maximum path length in states, or none (default: 10 for Raft)')
    .option('--workers <count>', 'number of search threads (default: one per core)')
    .option('--time <duration>', 'time limit (default: none)')
    .option('--memory <bytes>', 'memory limit, such as 2G (default: 75 % of free memory)')
    .optionsGroup('Options:')
    .option('--diagram <file>', 'draw the counterexample, or else the last example, as a sequence diagram (SVG)')
    .option('--json', 'print one JSON document instead of text')
    .addHelpText('after', examplesOf('model'))
    .addHelpText('after', helpText(statusHelp))
    .action(async (args: CheckArguments) => exit(await checkModel(args)));
  addExploreCommand(command);
}

const statusHelp = `
Exit status: 0 no counterexample within the requested bounds, 1 a counterexample, or no example in an exhaustive search,
2 the search stopped early, 254 bad usage, 255 the model checker failed.`;
