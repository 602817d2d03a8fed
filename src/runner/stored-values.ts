// Keeps stored files from choosing the text that a user's module receives, because the module may
// put it into a command, a path or the name of an image. A stored value passes the checks that a
// flag passes. If it is free text, it must also be *confirmed*: the module itself, or the user's
// flags or configuration, give the same value.

import { UsageError } from '../base/errors.ts';
import { shellQuote } from '../base/escape.ts';
import { argsOf, isFreeText, parseOptions } from '../base/options.ts';
import { redacted } from '../base/secrets/shapes.ts';
import { resolveInRotation, resolveSystemOptions } from '../controller/spec/resolve.ts';
import { type RunOptions, runOptions } from '../controller/spec/run-options.ts';
import { variableOfOption } from '../controller/spec/secret-options.ts';
import { type LoadedCode, loadCode } from '../controller/spec/user-module.ts';
import { validateUserOption } from '../nemesis/define-nemesis.ts';
import type { NemesisSpec } from '../nemesis/nemesis.ts';
import { formatNemesis, getNemesisKind } from '../nemesis/spec.ts';
import type { SystemOption } from '../system/definition.ts';
import { listedScenarios } from '../system/scenarios.ts';
import type { SystemOptions } from '../system/tuning.ts';

/** The options whose values reach a user's modules. */
interface ModuleValues {
  readonly systemOptions?: SystemOptions;
  readonly nemeses?: readonly NemesisSpec[];
}

/** The stored options may have been drawn for another seed, so one draw is not enough. */
const drawCount = 200;

/**
 * Returns the stored values that neither the modules nor `given` confirm. Throws a UsageError for a
 * value that a flag could not have either.
 */
export function unconfirmedValues(
  { systemOptions = {}, nemeses = [], seed = 0 }: ModuleValues & { readonly seed?: number },
  given: readonly ModuleValues[],
  code: LoadedCode,
): ModuleValues {
  const repeated = nemeses.flatMap((nemesis) => unconfirmedFault(nemesis, given, code) ?? []);
  const faults = [...new Map(repeated.map((fault) => [formatNemesis(fault), fault])).values()];
  return {
    systemOptions: unconfirmedOptions(systemOptions, seed, given, code),
    ...(faults.length > 0 && { nemeses: faults }),
  };
}

/**
 * Throws a UsageError if the stored options of a nightly test have a value that is not confirmed.
 * It loads their modules, so `requireNamedCode` must have passed. `named` has the user's options,
 * each of which may be an array of alternatives.
 */
export async function requireConfirmedValues(
  stored: RunOptions,
  named: readonly { readonly option?: unknown; readonly nemesis?: unknown }[],
  source: string,
): Promise<void> {
  const given = named.flatMap((options) =>
    (['option', 'nemesis'] as const).flatMap((name) =>
      [options[name] ?? []].flat().map((input) => parseOptions(runOptions, { [name]: input } as RunOptions)),
    ),
  );
  const values = parseOptions(runOptions, stored);
  const args = argsOf(runOptions, unconfirmedValues(values, given, await loadCode(values)));
  if (args.length > 0) {
    const flags = args.map(shellQuote).join(' ');
    throw new UsageError('bad-option', `${source} sets ${flags}, which you did not pass`, {
      remedy: `If you trust it, pass ${flags}.`,
    });
  }
}

function isOpenText(value: string, { default: usual, values }: SystemOption): boolean {
  return values === undefined && value !== usual && isFreeText(value);
}

function unconfirmedOptions(
  stored: SystemOptions,
  seed: number,
  given: readonly ModuleValues[],
  code: LoadedCode,
): SystemOptions {
  const { module, definition } = code.system;
  // A secret's value comes from the user's environment.
  const entries = Object.entries(stored).filter(([, value]) => value !== redacted);
  resolveSystemOptions(code.system, Object.fromEntries(entries));
  // The built-in system parses all its options, and none of them selects code.
  if (module === null) {
    return {};
  }

  // The command line exports the configuration's options to these variables.
  const isGiven = (name: string, value: string): boolean =>
    process.env[variableOfOption(name)] === value || given.some(({ systemOptions }) => systemOptions?.[name] === value);
  const open = entries.filter(
    ([name, value]) => isOpenText(value, definition.options![name]!) && !isGiven(name, value),
  );
  if (open.length === 0) {
    return {};
  }
  const own = ownChoices(code, Object.fromEntries(entries.filter((entry) => !open.includes(entry))), seed);
  return Object.fromEntries(open.filter(([name, value]) => !own.some((options) => options[name] === value)));
}

/** Lists the options that a system's module chooses. It is shown only the `confirmed` ones. */
function ownChoices({ system, workload }: LoadedCode, confirmed: SystemOptions, firstSeed: number): SystemOptions[] {
  const { bugs = [], simplify, swarm } = system.definition.tuning ?? {};
  const options = resolveSystemOptions(system, confirmed);
  const draw = (seed: number): SystemOptions => {
    try {
      return resolveInRotation({ system, workload, backend: 'sim', systemOptions: confirmed }, seed).system.options;
    } catch (error) {
      if (error instanceof UsageError) {
        return {};
      }
      throw error;
    }
  };
  return [
    ...bugs.map((bug) => ({ ...bug.options, bug: bug.name })),
    ...listedScenarios(system.definition, options).map((scenario) => scenario.options ?? {}),
    ...(simplify?.(options).flat() ?? []),
    ...Array.from({ length: swarm ? drawCount : 0 }, (_, offset) => draw((firstSeed + offset) % 2 ** 32)),
  ];
}

/** Returns a nemesis with only its unconfirmed options, or null if it has none. */
function unconfirmedFault(stored: NemesisSpec, given: readonly ModuleValues[], code: LoadedCode): NemesisSpec | null {
  const kind = getNemesisKind(stored.name, code.userNemeses);
  const module = [...(code.userNemeses ?? [])].find(([, loaded]) => loaded === kind)?.[0] ?? kind.name;
  const namesakes = given.flatMap(({ nemeses = [] }) => nemeses).filter(({ name }) => name === module);
  const { userOptions = {} } = kind;
  // The harness parses the other options, and does not pass them on.
  const declared = Object.entries(stored.options).filter(([name]) => Object.hasOwn(userOptions, name));
  const open = declared.filter(([name, value]) => {
    validateUserOption(kind.name, name, userOptions[name]!, value);
    return isOpenText(value, userOptions[name]!) && !namesakes.some(({ options }) => options[name] === value);
  });
  return open.length === 0 ? null : { name: module, options: Object.fromEntries(open) };
}
