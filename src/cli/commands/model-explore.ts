import type { Command } from 'commander';
import { shellQuote } from '../../base/escape.ts';
import { serveExplorer } from '../../model/explorer/server.ts';
import { helpText } from '../help.ts';
import { addModelOptions, type ModelArguments, resolveModel } from '../model-options.ts';
import { parseIntegerOption } from '../option-values.ts';
import { serveUntilInterrupted } from '../terminal.ts';

interface ExploreArguments extends ModelArguments {
  readonly port: string;
  readonly depth: string;
}

/**
 * Adds `raft-chaos model explore`, which serves a web page for stepping through a model's states.
 * Meanwhile, the model checker searches the model in the background.
 */
export function addExploreCommand(model: Command): void {
  const explore = model.command('explore').description('step through the states of a model in the browser');
  addModelOptions(explore)
    .option('--port <number>', 'port to listen on at 127.0.0.1; 0 picks a free port', '7238')
    .option('--depth <count>', 'maximum path length of the background search, in states', '12')
    .addHelpText('after', helpText(help))
    .action((args: ExploreArguments) => exploreModel(args, formatExploreCommand(explore)));
}

// A fingerprint is the hash of a state, so a fingerprint path identifies a sequence of states.
const help = `
Press Ctrl-C to stop. To open a fingerprint path printed by \`raft-chaos model check\`, append #/ and the path to the URL.
Both commands must have the same model options.`;

/** The search only runs beside the page. `model check` is for longer ones. */
const searchLimits = { timeMs: 60_000, memoryBytes: 1 << 30 };

async function exploreModel(args: ExploreArguments, command: string): Promise<void> {
  const port = parseIntegerOption('--port', args.port, 0, 65535);
  const bounds = { depth: parseIntegerOption('--depth', args.depth, 1, 1_000_000), ...searchLimits };
  const { model } = await resolveModel(args);
  await serveUntilInterrupted(await serveExplorer(model, { port, bounds, command }));
}

/**
 * Returns the command line that reopens the explorer on the same model. The page displays it,
 * because the page's links only work for that model.
 */
function formatExploreCommand(explore: Command): string {
  const setOptions = explore.options.filter((option) => explore.getOptionValueSource(option.attributeName()) === 'cli');
  const flags = setOptions.map((option) => {
    const value: unknown = explore.getOptionValue(option.attributeName());
    return typeof value === 'boolean' ? option.long : `${option.long} ${shellQuote(String(value))}`;
  });
  return ['raft-chaos model explore', ...flags].join(' ');
}
