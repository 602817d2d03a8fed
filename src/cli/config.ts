// An option of a command comes from the first of these that has it: a flag, an environment
// variable, the command's section of the configuration file, and the top level of that file.

import { existsSync, statSync } from 'node:fs';
import type { Command, Option } from 'commander';
import { configFiles } from '../base/config-files.ts';
import { UsageError, unknownNameError } from '../base/errors.ts';
import { envNameOf, givenTwice, parseOption } from '../base/options.ts';
import { type Fields, isRecord, isText, recordOf } from '../base/value-checks.ts';
import { shippedSystems } from '../system/shipped.ts';

/**
 * The options that each command got from the default configuration file in the current folder.
 * There is no entry if `--config` or its environment variable is set.
 */
export const folderOptions = new WeakMap<Command, Fields>();

/**
 * Fills in a command's options from environment variables, and then from the configuration file.
 */
export function addConfigHook(program: Command): void {
  program.option('--config <file>', 'the configuration file, or none (default: raft-chaos.config.*, if it exists)');
  program.hook('preAction', async (_, command) => {
    const path = program.opts<{ config?: string }>().config ?? readEnv('config');
    const config = await loadConfig(path);
    const { parent } = command;
    const isSubcommand = parent !== null && parent !== program;
    if (isSubcommand) {
      inheritOptions(command, parent);
    }

    // A subcommand, such as `nightly merge`, uses the section of its parent.
    const commandName = isSubcommand ? parent.name() : command.name();
    const shared = sharedConfig(config, commandName, command.processedArgs[0]);
    const section = recordOf(config[commandName]);
    if (path === undefined) {
      folderOptions.set(command, { ...shared, ...section });
    }

    await exportSystemOptions(section['option'] ?? config['option']);

    for (const option of command.options) {
      const name = option.attributeName();
      // A top-level `shrink` is the section of the command `shrink` if it is an object, and
      // otherwise the value of `run --shrink`.
      const isSection = name === 'shrink' && isRecord(shared[name]);
      const sharedValue = isSection ? undefined : shared[name];
      fillOption(command, option, section[name] ?? sharedValue);
    }
  });
}

/**
 * Copies the options of the system under test (`option` in the configuration file) to environment
 * variables. Stored runs and printed commands omit the values of secret options, so repeating such
 * a run takes them from these variables. They also confirm a stored run's free text.
 */
async function exportSystemOptions(configured: unknown): Promise<void> {
  if (configured === undefined) {
    return;
  }
  const { systemOptionsType } = await import('../controller/spec/run-options.ts');
  const { variableOfOption } = await import('../controller/spec/secret-options.ts');
  for (const [name, value] of Object.entries(parseOption('--option', systemOptionsType, configured))) {
    process.env[variableOfOption(name)] ||= value;
  }
}

function fillOption(command: Command, option: Option, configured: unknown): void {
  const name = option.attributeName();
  const envValue = readEnv(option.name());
  if (command.getOptionValueSource(name) === 'cli') {
    // A flag replaces the configured value, except that the pairs of `--option` are merged.
    if (name === 'option' && isRecord(configured)) {
      command.setOptionValue(name, addPairs(command.getOptionValue(name), configured));
    }
  } else if (envValue !== undefined) {
    command.setOptionValueWithSource(name, parseEnvValue(option, envValue), 'env');
  } else if (configured !== undefined) {
    command.setOptionValueWithSource(name, configured, 'config');
  }
}

/**
 * Returns the top-level options that apply to a command. That is all of them, except for `check`,
 * `replay` and `shrink`, whose `input` is a stored run or a history file. A stored run records its
 * `system`, `workload` and `nemesis`, so these three options apply to it only if they supply
 * a module or a definition. They never apply to a history file.
 */
function sharedConfig(config: Fields, command: string, input = ''): Fields {
  if (!['check', 'replay', 'shrink'].includes(command)) {
    return config;
  }

  const isRun =
    command === 'replay' ||
    /\.html?$/i.test(input) ||
    statSync(input, { throwIfNoEntry: false })?.isDirectory() === true;

  const applies = (name: string, value: unknown): boolean => {
    if (name === 'system' && shippedSystems.some((system) => system.name === value)) {
      return isRun;
    }
    const describesTest = ['system', 'workload', 'nemesis'].includes(name);
    // The run has its own system options too. `exportSystemOptions` confirms the configured ones.
    return describesTest ? isRun && [value].flat().some(isUserCode) : name !== 'option';
  };
  return Object.fromEntries(Object.entries(config).filter(([name, value]) => applies(name, value)));
}

/** Whether a value is a module's path or an inline definition, rather than something built in. */
function isUserCode(value: unknown): boolean {
  if (typeof value === 'string') {
    return /\.[cm]?[jt]s\b/.test(value);
  }
  // An object such as `{ nemesis: 'kill' }` only refers to a nemesis by its name.
  return isRecord(value) && !isText(value['nemesis']);
}

/**
 * Merges the configured system options with the `NAME=VALUE` pairs of `--option`, which take
 * precedence.
 */
function addPairs(pairs: readonly string[], configured: Fields): readonly string[] {
  const others = Object.entries(configured).filter(
    ([name, value]) => value !== undefined && !pairs.some((pair) => pair.startsWith(`${name}=`)),
  );
  return [...others.map(([name, value]) => `${name}=${value}`), ...pairs];
}

/**
 * Commander assigns a flag to the outermost command that defines it. This function passes the
 * parent's flags on to the subcommand, and throws if the subcommand lacks one of them.
 */
function inheritOptions(command: Command, parent: Command): void {
  for (const option of parent.options) {
    const name = option.attributeName();
    if (parent.getOptionValueSource(name) !== 'cli') {
      continue;
    }
    if (!command.options.some(({ long }) => long === option.long)) {
      throw new UsageError('bad-option', `${option.long} does not apply to ${command.name()}`, { remedy: 'Omit it.' });
    }
    command.setOptionValueWithSource(name, parent.getOptionValue(name), 'cli');
  }
}

/**
 * Makes a command and its subcommands reject an option that is repeated with a different value.
 * Commander would keep only the last.
 */
export function rejectRepeatedOptions(command: Command): void {
  // Options with a custom parser are repeatable.
  for (const option of command.options.filter(({ parseArg }) => parseArg === undefined)) {
    const values: unknown[] = [];
    command.on(`option:${option.name()}`, (value: unknown) => {
      values.push(value);
      if (value !== values[0]) {
        throw givenTwice(`--${option.name()}`, values[0], value);
      }
    });
  }
  command.commands.forEach(rejectRepeatedOptions);
}

/** Treats an empty variable as unset, because CI systems cannot unset variables. */
function readEnv(name: string): string | undefined {
  return process.env[envNameOf(name)] || undefined;
}

function parseEnvValue(option: Option, value: string): unknown {
  const { required, parseArg } = option;
  // An option that requires no argument is a switch.
  if (!required) {
    if (!/^(1|true|yes|on|0|false|no|off)$/i.test(value)) {
      throw new UsageError(
        'bad-option',
        `${envNameOf(option.name())}: expected true or false, found ${JSON.stringify(value)}`,
        {
          remedy: 'Correct or unset it.',
        },
      );
    }
    return /^(1|true|yes|on)$/i.test(value);
  }
  return parseArg === undefined ? value : parseArg(value, undefined);
}

/**
 * Loads the given configuration file, or the default one in the current directory. Throws a
 * UsageError for unknown names.
 */
async function loadConfig(path = configFiles.find((name) => existsSync(name))): Promise<Fields> {
  if (path === undefined || path === 'none') {
    return {};
  }

  // These are slow to load, and needed only if there is a file.
  const { loadModule } = await import('../controller/spec/load-module.ts');
  const { configNames, configSections } = await import('./config-names.ts');
  const config = await loadModule('--config', path);
  if (!isRecord(config)) {
    const remedy = 'End it with `export default defineConfig({ ... })`.';
    throw new UsageError('bad-config', `${path} does not export an object`, { remedy });
  }

  for (const [name, value] of Object.entries(config)) {
    const isSection = name in configSections && isRecord(value);
    if (configNames.includes(name) && !isSection) {
      continue;
    }

    const knownNames = Object.hasOwn(configSections, name) ? configSections[name] : undefined;
    if (knownNames === undefined) {
      throw unknownNameError('bad-config', `option in ${path} named`, name, [
        ...configNames,
        ...Object.keys(configSections),
      ]);
    }
    validateSection(value, { path, name, knownNames });
  }
  return config;
}

function validateSection(
  value: unknown,
  { path, name, knownNames }: { path: string; name: string; knownNames: readonly string[] },
): void {
  if (!isRecord(value)) {
    throw new UsageError('bad-config', `${path}: ${name} must be an object of options`, {
      remedy: `Write ${name}: { ${knownNames[0]}: ... }.`,
    });
  }
  const unknownName = Object.keys(value).find((option) => !knownNames.includes(option));
  if (unknownName !== undefined) {
    throw unknownNameError('bad-config', `option of ${name} in ${path} named`, unknownName, knownNames);
  }
}
