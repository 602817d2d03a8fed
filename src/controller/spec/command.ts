// Converts a run's spec back to the options and the command line that reproduce it.

import { inspect } from 'node:util';
import { unknownNameError } from '../../base/errors.ts';
import { shellQuote, shellSplit } from '../../base/escape.ts';
import { argsOf, flagOf, formatOptions, type OptionTable, optionNames, type ValuesOf } from '../../base/options.ts';
import { type RunOptions, runOptions } from './run-options.ts';
import type { RunSpec } from './run-spec.ts';

/** Converts a run spec back to parsed option values that would produce the same spec. */
export function valuesOfSpec({
  system,
  workload,
  latencyUs,
  bug,
  timeLimitMs,
  ...others
}: RunSpec): ValuesOf<typeof runOptions> {
  // A planted bug has a flag of its own, and is not repeated among the system's options.
  const isSet = (name: string): boolean => system.overridden.includes(name) && (name !== 'bug' || bug === null);
  return {
    ...others,
    // `finishesCases` means that nobody chose a time limit, so the run went on until its hard cases
    // were done. An explicit limit would cut them short.
    ...(!others.finishesCases && { timeLimitMs }),
    system: system.module ?? system.name,
    systemOptions: Object.fromEntries(Object.entries(system.options).filter(([name]) => isSet(name))),
    workload: { workload: workload.module ?? workload.name, options: workload.options },
    nodeCount: others.nodes.length,
    concurrency: { count: others.concurrency },
    readers: { count: others.readers },
    ...(latencyUs !== null && { latencyUs }),
    ...(bug !== null && { bug }),
  };
}

/** Converts a run spec back to API options that would produce the same spec. */
export function optionsOfSpec(spec: RunSpec, values = valuesOfSpec(spec)): RunOptions {
  const { systemOptions: option, ...others } = values;
  return { ...formatOptions(runOptions, others), ...(option && { option }) };
}

const noConfig = ' --config none';

/**
 * Returns the command that repeats a run, by default with all its options. If some of the run's
 * code was defined inline in a test, returns a `runChaos(...)` call instead.
 */
export function commandOf(spec: RunSpec, values = valuesOfSpec(spec), { ignoresConfig = false } = {}): string {
  if (hasInlineCode(spec)) {
    return `runChaos(${inspect(optionsOfSpec(spec, values), { breakLength: Infinity, compact: true })})`;
  }
  return `raft-chaos run ${argsOf(runOptions, values).map(shellQuote).join(' ')}${ignoresConfig ? noConfig : ''}`;
}

/**
 * Returns a safe version of the command that is stored with a run. The stored text may be
 * untrusted, so the command is rebuilt with the values in the run's spec. The text only decides
 * which options appear: the spec cannot tell which values are defaults without the system's module.
 * If the rebuilt command differs from the text, returns a command with all options instead.
 */
export function restoreCommand(spec: RunSpec, stored: string): string {
  const words = shellSplit(stored);
  const all = valuesOfSpec(spec);
  const items = [...words, ...words.flatMap((word) => word.split(','))];

  // Of an option that takes NAME=VALUE pairs, keep the pairs that the stored command names.
  const isNamed = (name: string): boolean => items.some((item) => item.startsWith(`${name}=`));
  const namedPairs = (pairs: object = {}) =>
    Object.fromEntries(Object.entries(pairs).filter(([name]) => isNamed(name)));
  const values = { ...all, systemOptions: namedPairs(all.systemOptions), latencyUs: namedPairs(all.latencyUs) };

  const table: OptionTable = runOptions;
  const selected = Object.entries(values).filter(([key]) => words.includes(flagOf(table[key]?.name ?? key)));
  const command = commandOf(spec, Object.fromEntries(selected), { ignoresConfig: stored.endsWith(noConfig) });
  return command === stored ? command : commandOf(spec);
}

/** Replaces the time limit in a command that has one, unless `timeLimitMs` is undefined. */
export function withTimeLimit(command: string, timeLimitMs: number | undefined): string {
  const replacement = timeLimitMs === undefined ? '$&' : argsOf(runOptions, { timeLimitMs }).join(' ');
  return command.replace(/--time-limit \S+/, replacement);
}

export function hasInlineCode({ system, workload, nemeses }: RunSpec): boolean {
  return [system.module, workload.module, ...nemeses.map(({ name }) => name)].some(isInline);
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
