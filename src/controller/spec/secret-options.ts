// A stored `RunSpec` or command line has `[redacted]` in place of the value of a secret system
// option. On replay, the value is read from an environment variable, such as
// RAFT_CHAOS_OPTION_PASSWORD. The variable's name is derived from the option's name, so replaying a
// run from an untrusted source cannot read arbitrary variables.

import { UsageError } from '../../base/errors.ts';
import { isSecretSetting, namesCredential } from '../../base/secrets/names.ts';
import { isDeclaredSecret, noteCredentials, noteSecret, redact } from '../../base/secrets/secrets.ts';
import { redacted } from '../../base/secrets/shapes.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { noteProgramSecrets } from '../../system/env-files.ts';
import { noteEnvironment } from '../../system/module-environment.ts';
import type { SystemOptions } from '../../system/tuning.ts';
import type { RunSpec } from './run-spec.ts';

/** The environment variable that has the value of a redacted option. */
export function variableOfOption(name: string): string {
  return `RAFT_CHAOS_OPTION_${name.replaceAll(/\W|(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase()}`;
}

/**
 * Whether the system declares an option secret, or its name suggests a secret, as `password` does.
 * The name is disregarded if the option is a choice among fixed `values`.
 */
function hasSecretName({ options, secrets = [] }: SystemDefinition, name: string, value: string): boolean {
  const isChoice = options?.[name]?.values !== undefined;
  return isDeclaredSecret(name, secrets) || (!isChoice && isSecretSetting(name, value));
}

/** Whether an option is a secret, or contains one. Call `noteGivenSecrets` first. */
export function isSecretOption(system: SystemDefinition, name: string, value: string): boolean {
  return value !== '' && (hasSecretName(system, name, value) || redact(value) !== value);
}

/**
 * Registers the secrets in the options and in this process's environment, so that `redact` removes
 * them from any text from now on.
 */
export function noteGivenSecrets(system: SystemDefinition, options: SystemOptions): void {
  noteEnvironment(system.secrets ?? []);
  noteProgramSecrets(system);
  for (const [name, value] of Object.entries(options)) {
    if (hasSecretName(system, name, value)) {
      noteSecret(value, isDeclaredSecret(name, system.secrets ?? []) || namesCredential(name));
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

/**
 * Replaces each `[redacted]` with the value of the option's environment variable. Throws a
 * UsageError if any of these variables is not set.
 */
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
 * Returns the system options of a stored run. A redacted option that had its default value is left
 * out, because the system's module supplies the default again and no variable is needed.
 */
export function storedOptionsOf({ system: { options, overridden } }: RunSpec): SystemOptions {
  const entries = Object.entries(options);
  return Object.fromEntries(entries.filter(([name, value]) => value !== redacted || overridden.includes(name)));
}
