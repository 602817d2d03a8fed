// Stored specs and commands have `[redacted]` in place of the value of a secret system option. On
// replay, the value is read from an environment variable, such as RAFT_CHAOS_OPTION_PASSWORD. The
// variable's name follows from the option's, so an untrusted run cannot read arbitrary variables.

import { UsageError } from '../../base/errors.ts';
import { isSecretSetting } from '../../base/secrets/names.ts';
import { isDeclaredSecret, noteCredentials, noteSecret, redact } from '../../base/secrets/secrets.ts';
import { redacted } from '../../base/secrets/shapes.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { noteEnvironment } from '../../system/module-environment.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import type { RunSpec } from './run-spec.ts';

/** The environment variable that has the value of a redacted option. */
export function variableOfOption(name: string): string {
  return `RAFT_CHAOS_OPTION_${name.replaceAll(/\W|(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase()}`;
}

/** Whether an option is declared secret, or looks like a secret and has no fixed `values`. */
function hasSecretName({ options, secrets = [] }: SystemDefinition, name: string, value: string): boolean {
  const isChoice = options?.[name]?.values !== undefined;
  return isDeclaredSecret(name, secrets) || (!isChoice && isSecretSetting(name, value));
}

/** Whether an option is a secret, or contains one. Call `noteGivenSecrets` first. */
export function isSecretOption(system: SystemDefinition, name: string, value: string): boolean {
  return value !== '' && (hasSecretName(system, name, value) || redact(value) !== value);
}

/** Notes the secrets that the user has given: in options, and in this process's environment. */
export function noteGivenSecrets(system: SystemDefinition, options: SystemOptions): void {
  noteEnvironment(system.secrets ?? []);
  for (const [name, value] of Object.entries(options)) {
    if (hasSecretName(system, name, value)) {
      noteSecret(value, isDeclaredSecret(name, system.secrets ?? []));
    }
    noteCredentials(value);
  }
}

/** Returns a spec as it may be stored or shown. The built-in system has no secret options. */
export function redactSpec(spec: RunSpec, system: SystemDefinition): RunSpec {
  if (spec.system.module === null) {
    return spec;
  }
  noteGivenSecrets(system, spec.system.options);
  const options = Object.entries(spec.system.options).map(([name, value]) => [
    name,
    isSecretOption(system, name, value) ? redacted : value,
  ]);
  return { ...spec, system: { ...spec.system, options: Object.fromEntries(options) } };
}

/** Gives redacted options their values. Throws a UsageError that names the variables it lacks. */
export function revealOptions(options: SystemOptions): SystemOptions {
  const names = Object.keys(options).filter((name) => options[name] === redacted);
  const lacking = names.filter((name) => !process.env[variableOfOption(name)]);
  if (lacking.length > 0) {
    throw new UsageError('bad-option', `the value of --option ${lacking.join(', ')} is secret, and was not stored`, {
      remedy: `Set ${lacking.map(variableOfOption).join(', ')} in the environment.`,
    });
  }
  return { ...options, ...Object.fromEntries(names.map((name) => [name, process.env[variableOfOption(name)]!])) };
}

/**
 * Returns a stored run's options, without redacted defaults, which the system's module supplies.
 */
export function storedOptionsOf({ system: { options, overridden } }: RunSpec): SystemOptions {
  const entries = Object.entries(options);
  return Object.fromEntries(entries.filter(([name, value]) => value !== redacted || overridden.includes(name)));
}
