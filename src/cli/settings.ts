import type { Command, Option } from 'commander';
import { noSuchName, UsageError } from '../base/errors.ts';
import { isRecord } from '../base/value-checks.ts';
import { type Config, loadConfig } from '../controller/config.ts';
import { givenTwice } from './option-values.ts';

/**
 * Reads options from environment variables and the project configuration. The command line takes precedence over the environment, which takes
 * precedence over the configuration. `loadAll` loads every command's options.
 */
export function readSettings(program: Command, loadAll: () => Promise<void>): void {
  program.option(
    '--config <file>',
    'the settings of your project, or none (default: raft-chaos.config.ts, if it exists)',
  );
  program.hook('preAction', async (_, command) => {
    const config = await loadConfig(program.opts<{ config?: string }>().config ?? environment('RAFT_CHAOS_CONFIG'));
    // The configuration may set options for any command, so all commands must be loaded.
    if (Object.keys(config).length > 0) await loadAll();
    const settings = settingsOf(config, program, command);
    for (const option of command.options) {
      const name = option.attributeName();
      if (command.getOptionValueSource(name) === 'cli') continue;
      const variable = environment(variableOf(option));
      const value = variable ?? settings[name];
      if (value === undefined) continue;
      command.setOptionValueWithSource(name, valueFor(option, value), variable === undefined ? 'config' : 'env');
    }
  });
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

/** Returns an option's environment variable name, such as `RAFT_CHAOS_TIME_LIMIT` for `--time-limit`. */
function variableOf(option: Option): string {
  return `RAFT_CHAOS_${option.name().replaceAll('-', '_').toUpperCase()}`;
}

/** The settings that apply to a command. Throws a UsageError for unknown names. */
function settingsOf(config: Config, program: Command, command: Command): Readonly<Record<string, unknown>> {
  const commands = allCommands(program);
  const shared = commands.flatMap(optionNames);
  const known = [...new Set([...shared, ...commands.map(configNameOf)])];
  for (const name of Object.keys(config)) if (!known.includes(name)) throw unknownSetting(name, known);
  const name = configNameOf(command);
  const given = config[name];
  // Settings under a command's name must normally be an object. The exception is a name such as `shrink`, which is both a command and an option of
  // `run`. For example, `shrink: { budget: '5m' }` configures the command, while `shrink: '1m'` sets the option.
  if (given !== undefined && !isRecord(given) && !shared.includes(name)) {
    throw new UsageError('bad-config', `the configuration has no options under ${name}`, {
      remedy: `Write ${name}: { ${optionNames(command)[0]}: ... }.`,
    });
  }
  const own = isRecord(given) ? given : {};
  for (const name of Object.keys(own)) {
    if (!optionNames(command).includes(name)) throw unknownSetting(name, optionNames(command), configNameOf(command));
  }
  const sections = commands.map(configNameOf);
  const forAll = Object.entries(config).filter(([name, value]) => !(isRecord(value) && sections.includes(name)));
  return { ...Object.fromEntries(forAll), ...own };
}

function unknownSetting(name: string, known: readonly string[], command?: string): UsageError {
  const where = command === undefined ? 'setting' : `setting of ${command}`;
  return noSuchName('bad-config', `${where} in the configuration named`, name, known);
}

function allCommands(command: Command): Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(allCommands);
}

/** Returns a command's configuration key, such as `modelCheck` for `model check`. */
function configNameOf(command: Command): string {
  const { parent } = command;
  if (parent?.parent == null) return command.name();
  return `${parent.name()}${command.name().slice(0, 1).toUpperCase()}${command.name().slice(1)}`;
}

function optionNames(command: Command): string[] {
  return command.options.map((option) => option.attributeName());
}

/** Converts a configuration or environment value to what commander would return if the option were given on the command line. */
function valueFor({ long, required, optional, parseArg }: Option, given: unknown): unknown {
  const isOfSystem = long === '--option' && isRecord(given);
  const value = isOfSystem ? Object.entries(given).map(([name, each]) => `${name}=${each}`) : given;
  if (long !== '--tests' && [value].flat().some((each) => typeof each === 'object')) {
    throw new UsageError('bad-config', `the configuration has ${JSON.stringify(value)} for ${long}`, {
      remedy: 'Write it as on the command line.',
    });
  }
  if (!required && !optional) return value === true || (typeof value === 'string' && !/^(0|false|no)?$/i.test(value));
  const values = Array.isArray(value) ? value : [value];
  // The only option that takes objects is the list of tests for `nightly`. Objects cannot be joined into a string like other values, so return them
  // unchanged.
  if (values.some((each) => typeof each === 'object')) return value;
  if (parseArg === undefined) return values.join(',');
  return values.reduce<unknown>((before, each) => parseArg(String(each), before), undefined);
}
