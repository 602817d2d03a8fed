import type { Command } from 'commander';
import { parseDurationMs } from '../../base/duration.ts';
import { shellQuote } from '../../base/escape.ts';
import { serveExplorer } from '../../model/explorer/server.ts';
import { addModelOptions, type ModelArguments, resolveModel } from '../model-options.ts';
import { integerOption, memoryBytes } from '../option-values.ts';
import { Terminal, untilInterrupted } from '../terminal.ts';

interface ExploreArguments extends ModelArguments {
  readonly port: string;
  readonly depth: string;
  readonly time: string;
  readonly memory: string;
}

export function addExploreCommand(model: Command, exit: (status: number) => void): void {
  const explore = model.command('explore').description('step through the states of a model in the browser');
  addModelOptions(explore)
    .option('--port <number>', 'the port of the page, on 127.0.0.1 alone; 0 for any free one', '7238')
    .option('--depth <count>', 'how far the search in the background goes: the longest path, counted in states', '12')
    .option('--time <duration>', 'how long it may search', '60')
    .option('--memory <bytes>', 'how much memory it may take, such as 2G', '1G')
    .addHelpText('after', endHelp)
    .action(async (given: ExploreArguments) => exit(await exploreModel(given, commandOf(explore))));
}

const endHelp = `
Ctrl-C ends it. A path that \`raft-chaos model check\` has printed is opened by the address of the page, #/ and that path,
where both were given the same options of the model.`;

async function exploreModel(given: ExploreArguments, command: string): Promise<number> {
  const terminal = new Terminal();
  const port = integerOption('--port', given.port, 0, 65535);
  const bounds = {
    depth: integerOption('--depth', given.depth, 1, 1_000_000),
    timeMs: parseDurationMs(given.time, '--time'),
    memoryBytes: memoryBytes(given.memory),
  };
  const { model } = await resolveModel(given);
  const explorer = await serveExplorer(model, { port, bounds, command });
  return untilInterrupted(terminal, explorer);
}

/** Returns the command line that reopens the explorer on the same model. The page displays it, because the page's links only work for that model. */
function commandOf(explore: Command): string {
  const given = explore.options.filter((option) => explore.getOptionValueSource(option.attributeName()) === 'cli');
  const words = given.map((option) => {
    const value: unknown = explore.getOptionValue(option.attributeName());
    return typeof value === 'boolean' ? option.long : `${option.long} ${shellQuote(String(value))}`;
  });
  return ['raft-chaos model explore', ...words].join(' ');
}
