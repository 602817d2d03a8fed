// Converts a run's spec back to the options and the command line that reproduce it.

import { existsSync } from 'node:fs';
import { inspect } from 'node:util';
import { configFiles } from '../../base/config-files.ts';
import { unknownNameError } from '../../base/errors.ts';
import { shellQuote, shellSplit } from '../../base/escape.ts';
import { argsOf, envNameOf, flagOf, formatOptions, optionNames, type ValuesOf } from '../../base/options.ts';
import { type Fields, isRecord } from '../../base/value-checks.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { type Definitions, systemOf } from './definitions.ts';
import { type RunOptions, runOptions } from './run-options.ts';
import type { RunSpec } from './run-spec.ts';
import { redactSpec } from './secret-options.ts';

type Values = ValuesOf<typeof runOptions>;

/** Returns all options of a run as parsed values, including defaults and those that were drawn. */
export function valuesOfSpec({ system, workload, latencyUs, bug, ...others }: RunSpec): Values {
  return {
    ...others,
    system: system.module ?? system.name,
    systemOptions: system.options,
    workload: { workload: workload.module ?? workload.name, options: workload.options },
    nodeCount: others.nodes.length,
    concurrency: { count: others.concurrency },
    readers: { count: others.readers },
    ...(latencyUs !== null && { latencyUs }),
    ...(bug !== null && { bug }),
  };
}

/** Returns the options that reproduce a run: the user's own, the scenario and the seed. */
function givenValuesOf(spec: RunSpec): Values {
  const { given, system, latencyUs, backend, scenario, seed } = spec;
  const pick = (values: object | null, keys: readonly string[]) =>
    Object.fromEntries(Object.entries(values ?? {}).filter(([key]) => keys.includes(key)));
  const values = {
    ...valuesOfSpec(spec),
    nemeses: given.nemeses,
    systemOptions: pick(system.options, given.systemOptions),
    latencyUs: pick(latencyUs, given.latencies),
  };
  return { ...pick(values, given.options), backend, scenario, seed };
}

/** Converts parsed values to the options of the API. */
export function optionsOfValues(values: Values): RunOptions {
  const { systemOptions: option, ...others } = values;
  return { ...formatOptions(runOptions, others), ...(option && { option }) };
}

const noConfig = ' --config none';

/**
 * Returns the command that reproduces a run. If some of its code was defined inline in a test,
 * returns a `runChaos(...)` call instead.
 */
export function commandOf(spec: RunSpec, { ignoresConfig = false } = {}): string {
  const values = givenValuesOf(spec);
  if (hasInlineCode(spec)) {
    return `runChaos(${inspect(optionsOfValues(values), { breakLength: Infinity, compact: true })})`;
  }
  return `raft-chaos run ${argsOf(runOptions, values).map(shellQuote).join(' ')}${ignoresConfig ? noConfig : ''}`;
}

/** Returns the command for `count` consecutive seeds from that of `first`, without secrets. */
export function commandOfSeeds(first: RunSpec, system: SystemDefinition, count: number, scenario?: string): string {
  const { scenario: _, ...given } = givenValuesOf(redactSpec(first, system));
  const values = { ...given, ...(scenario !== undefined && { scenario }) };
  if (hasInlineCode(first)) {
    return `runChaos(${inspect({ ...optionsOfValues(values), seeds: count }, { breakLength: Infinity, compact: true })})`;
  }
  return `raft-chaos run ${argsOf(runOptions, values).map(shellQuote).join(' ')} --seeds ${count}`;
}

/**
 * Like `commandOf`, for the current folder, and without secrets. `configured` has the options that
 * the folder's configuration file gives to `run`. If it is omitted, or if those options might
 * change the run, the command gets a flag to ignore that file.
 */
export function commandHere(spec: RunSpec, definitions: Definitions, configured?: Fields): string {
  const hasConfig = Boolean(process.env[envNameOf('config')]) || configFiles.some((file) => existsSync(file));
  const ignoresConfig = hasConfig && (configured === undefined || changesRun(configured, spec));
  return commandOf(redactSpec(spec, systemOf(spec, definitions)), { ignoresConfig });
}

function changesRun(configured: Fields, spec: RunSpec): boolean {
  const given: Fields = formatOptions(runOptions, givenValuesOf(spec));
  return Object.entries(configured).some(([name, value]) => {
    // The system's options are merged with those of the command line.
    if (name === 'option' && isRecord(value)) {
      return Object.keys(value).some((key) => !spec.given.systemOptions.includes(key));
    }
    // A simulation cannot leave containers in place.
    const isUnusable = name === 'keep' && value === true && !capabilitiesOf(spec).runsProcesses;
    const isSeries = name === 'seeds' && Number(value) > 1;
    return (
      isUnusable || isSeries || (value !== undefined && optionNames(runOptions).includes(name) && !(name in given))
    );
  });
}

/** A stored command may be untrusted, so this rebuilds it from the run's validated spec. */
export function restoreCommand(spec: RunSpec, stored: string): string {
  return commandOf(spec, { ignoresConfig: stored.endsWith(noConfig) });
}

/** Replaces the time limit in a command that has one, unless `timeLimitMs` is undefined. */
export function withTimeLimit(command: string, timeLimitMs: number | undefined): string {
  const replacement = timeLimitMs === undefined ? '$&' : argsOf(runOptions, { timeLimitMs }).join(' ');
  return command.replace(/--time-limit \S+/, replacement);
}

export function hasInlineCode({ system, workload, given }: RunSpec): boolean {
  return [system.module, workload.module, ...given.nemeses.map(({ name }) => name)].some(isInline);
}

/** The inverse of `commandOf`. Throws a UsageError for an unknown flag. */
export function optionsOfCommand(command: string): Record<string, string | string[] | true> {
  // The first two words are `raft-chaos run`.
  const args = shellSplit(command.endsWith(noConfig) ? command.slice(0, -noConfig.length) : command).slice(2);
  const names = optionNames(runOptions);
  const options: Record<string, string | string[] | true> = {};
  for (let index = 0; index < args.length; index++) {
    const flag = args[index]!;
    const name = names.find((candidate) => flagOf(candidate) === flag);
    if (name === undefined) {
      throw unknownNameError('bad-option', 'option', flag, names.map(flagOf));
    }
    if (name === runOptions.keepGoing.name) {
      options[name] = true;
      continue;
    }
    const value = args[++index] ?? '';
    options[name] = name === 'option' ? [options[name] ?? [], value].flat().map(String) : value;
  }
  return options;
}

/**
 * Returns a placeholder module path, `<name>`, for a system, workload or nemesis that was passed as
 * an object rather than a file.
 */
export function inlineModule({ name }: { readonly name: string }): string {
  return `<${name}>`;
}

export function isInline(module: string | null): boolean {
  return module?.startsWith('<') === true;
}
