// Keeps secret system options, such as passwords, out of a nightly run's files. Before the tests
// are planned, each value moves to an environment variable, which the runs' subprocesses inherit.
// The stored list of tests, their names and the Kubernetes Job contain only `[redacted]`.

import { UsageError } from '../../base/errors.ts';
import { parseOptions } from '../../base/options.ts';
import { redacted } from '../../base/secrets/shapes.ts';
import type { RunOptions } from '../../controller/spec/run-options.ts';
import { isSecretOption, noteGivenSecrets, variableOfOption } from '../../controller/spec/secret-options.ts';
import { loadSystem } from '../../controller/spec/user-module.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import { systemOptionsOf } from '../many/test-case.ts';
import { type Matrix, type NightlyOptions, nightlyOptions } from './options.ts';

/** System options in the form in which the user gave them, before parsing. */
type Given = RunOptions['option'];

/**
 * Returns the arguments of `runNightly` without their secrets. `defaults` come from the
 * configuration file, and `options` override them. Throws a UsageError if two tests give a secret
 * option different values, because each option has only one environment variable.
 */
export async function withholdSecrets(
  options: NightlyOptions,
  defaults: NightlyOptions,
): Promise<{ readonly options: NightlyOptions; readonly defaults: NightlyOptions }> {
  const { system, tests = [] } = parseOptions(nightlyOptions, { ...defaults, ...options });
  const systems: SystemDefinition[] = [];
  for (const name of new Set([system, ...tests.flatMap((test) => options.system ?? test.system ?? [])])) {
    systems.push((await loadSystem(name)).definition);
  }

  const overrides = systemOptionsOf(options.option);
  const values = new Map<string, string>();
  const withhold = (given: Given): Given => {
    const all = systemOptionsOf(given);
    const names = secretNamesOf(all, systems);
    for (const name of names) {
      exportOption(values, name, overrides[name] ?? all[name]!);
    }
    return names.length === 0 ? given : { ...all, ...Object.fromEntries(names.map((name) => [name, redacted])) };
  };
  const redactTest = (test: Matrix): Matrix =>
    test.option === undefined ? test : { ...test, option: [test.option].flat().map(withhold) };
  const redactOptions = (layer: NightlyOptions): NightlyOptions => ({
    ...layer,
    ...(layer.option !== undefined && { option: withhold(layer.option) }),
    ...(layer.tests !== undefined && { tests: tests.map(redactTest) }),
  });
  return { options: redactOptions(options), defaults: redactOptions(defaults) };
}

/** Returns the options that any of these tests takes from the environment. */
export function withheldOptionsOf(tests: readonly { readonly options: RunOptions }[]): SystemOptions {
  const entries = tests.flatMap(({ options }) => Object.entries(systemOptionsOf(options.option)));
  return Object.fromEntries(entries.filter(([, value]) => value === redacted));
}

function secretNamesOf(options: SystemOptions, systems: readonly SystemDefinition[]): readonly string[] {
  return Object.entries(options).flatMap(([name, value]) => {
    // If no system declares the option, ask all of them. Validation rejects such an option later,
    // but its value may still be a secret.
    const owners = systems.filter((system) => system.options?.[name] !== undefined);
    const isSecret = (owners.length > 0 ? owners : systems).some((system) => {
      noteGivenSecrets(system, { [name]: value });
      return isSecretOption(system, name, value);
    });
    return isSecret ? [name] : [];
  });
}

/** Puts an option's value in its environment variable. `exported` has the values set so far. */
function exportOption(exported: Map<string, string>, name: string, value: string): void {
  if (value === redacted) {
    return;
  }
  if ((exported.get(name) ?? value) !== value) {
    throw new UsageError('bad-test', `the option ${name} is secret, so all nightly tests must give it the same value`, {
      remedy:
        'Move the secret to an option of its own. If the value is not a secret, list the allowed `values` of the option in the system definition.',
    });
  }
  exported.set(name, value);
  process.env[variableOfOption(name)] = value;
}
