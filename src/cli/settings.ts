import { existsSync } from 'node:fs';
import type { Command, Option } from 'commander';
import { UsageError, unknownNameError } from '../base/errors.ts';
import { givenTwice } from '../base/options.ts';
import { type Fields, isRecord, recordOf } from '../base/value-checks.ts';

export const configFiles = ['ts', 'mts', 'js', 'mjs', 'json'].map((extension) => `raft-chaos.config.${extension}`);

/** Fills in a command's options from environment variables, and then from the configuration file. */
export function readSettings(program: Command): void {
  program.option('--config <file>', 'the configuration file, or none (default: raft-chaos.config.ts, if it exists)');
  program.hook('preAction', async (_, command) => {
    const config = await loadConfig(program.opts<{ config?: string }>().config ?? environment('RAFT_CHAOS_CONFIG'));
    const { parent } = command;
    if (parent !== null && parent !== program) takeOptions(command, parent);
    const [shared, own] = [config, recordOf(config[(parent === program ? command : (parent ?? command)).name()])];
    for (const option of command.options) {
      const name = option.attributeName();
      if (command.getOptionValueSource(name) === 'cli') continue;
      const variable = environment(`RAFT_CHAOS_${option.name().replaceAll('-', '_').toUpperCase()}`);
      // `shrink` is both a section and an option of `run`.
      const value = own[name] ?? (name === 'shrink' && isRecord(shared[name]) ? undefined : shared[name]);
      if (variable !== undefined) command.setOptionValueWithSource(name, parseVariable(option, variable), 'env');
      else if (value !== undefined) command.setOptionValueWithSource(name, value, 'config');
    }
  });
}

/** Commander gives a flag to the first command that knows it, wherever it stands. This passes it on to the subcommand, or refuses it. */
function takeOptions(command: Command, parent: Command): void {
  for (const option of parent.options) {
    const name = option.attributeName();
    if (parent.getOptionValueSource(name) !== 'cli') continue;
    if (!command.options.some(({ long }) => long === option.long))
      throw new UsageError('bad-option', `${option.long} does not apply to ${command.name()}`, { remedy: 'Omit it.' });
    command.setOptionValueWithSource(name, parent.getOptionValue(name), 'cli');
  }
}

/** Makes a command and its subcommands refuse an option that is repeated with another value. Commander would keep only the last. */
export function refuseRepeatedOptions(command: Command): void {
  // Options with a parser of their own collect their values.
  for (const option of command.options.filter(({ parseArg }) => parseArg === undefined)) {
    const values: unknown[] = [];
    command.on(`option:${option.name()}`, (value: unknown) => {
      values.push(value);
      if (value !== values[0]) throw givenTwice(`--${option.name()}`, values[0], value);
    });
  }
  command.commands.forEach(refuseRepeatedOptions);
}

/** Treats an empty variable as unset, because CI systems cannot unset variables. */
function environment(name: string): string | undefined {
  return process.env[name] || undefined;
}

function parseVariable({ required, parseArg }: Option, value: string): unknown {
  if (!required) return !/^(0|false|no)$/i.test(value);
  return parseArg === undefined ? value : parseArg(value, undefined);
}

/** Loads the given configuration file, or the default one in the current directory. Throws a UsageError for unknown names. */
async function loadConfig(path = configFiles.find((name) => existsSync(name))): Promise<Fields> {
  if (path === undefined || path === 'none') return {};
  const { loadModule } = await import('../controller/spec/load-module.ts');
  const { configNames, configSections } = await import('../api/options.ts');
  const config = await loadModule('--config', path);
  if (!isRecord(config)) {
    const remedy = 'End it with `export default defineConfig({ ... })`.';
    throw new UsageError('bad-config', `${path} does not export an object`, { remedy });
  }
  for (const [name, value] of Object.entries(config)) {
    if (configNames.includes(name) && !(name in configSections && isRecord(value))) continue;
    const known = Object.hasOwn(configSections, name) ? configSections[name] : undefined;
    if (known === undefined)
      throw unknownNameError('bad-config', `option in ${path} named`, name, [
        ...configNames,
        ...Object.keys(configSections),
      ]);
    if (!isRecord(value)) {
      throw new UsageError('bad-config', `${path} has no options under ${name}`, {
        remedy: `Write ${name}: { ${known[0]}: ... }.`,
      });
    }
    const unknown = Object.keys(value).find((option) => !known.includes(option));
    if (unknown !== undefined)
      throw unknownNameError('bad-config', `option of ${name} in ${path} named`, unknown, known);
  }
  return config;
}
