// Keeps secrets out of a run's history and results. The checkers get the history as it happened, so
// redaction cannot change a verdict.

import { limitTexts } from '../base/error-text.ts';
import { redactData, redactField, withSecrets } from '../base/secrets/secrets.ts';
import type { Results } from '../checker/verdict.ts';
import type { Operation } from '../history/operation.ts';
import { type Definitions, systemOf } from './spec/definitions.ts';
import { machinesOf, type RunSpec } from './spec/run-spec.ts';
import { noteGivenSecrets } from './spec/secret-options.ts';
import { modulesOf } from './store/run-folder.ts';

/** Whether a run loads a module of the user's. Only such code can bring in secrets. */
export function mayHaveSecrets(spec: RunSpec): boolean {
  return Object.values(modulesOf(spec)).some((module) => module !== null);
}

/** Calls `run` after registering the secrets in its options and environment for redaction. */
export function withRunSecrets<Result>(
  spec: RunSpec,
  definitions: Definitions,
  run: () => Promise<Result>,
): Promise<Result> {
  if (!mayHaveSecrets(spec)) {
    return run();
  }
  const system = systemOf(spec, definitions);
  // These names are never redacted.
  const common = ['raft-chaos', system.name, spec.workload.name, ...machinesOf(spec)];
  return withSecrets({ declared: system.secrets ?? [], common }, () => {
    noteGivenSecrets(system, spec.system.options);
    return run();
  });
}

/**
 * Returns a function that redacts the operations of one history. A stored history may be checked
 * again, so redaction must preserve which keys and values of client operations are equal. Each
 * distinct secret therefore gets a number: `[redacted]#1`, `[redacted]#2` and so on.
 */
export function operationRedactor(spec: RunSpec): ((operation: Operation) => Operation) | undefined {
  if (!mayHaveSecrets(spec)) {
    return undefined;
  }
  const replacements = new Map<string, string>();
  let count = 0;
  const redactValue = (text: string, field: string | null): string =>
    replacements.getOrInsertComputed(text, () => {
      const replacement = redactField(text, field ?? '');
      return replacement === text ? text : `${replacement}#${++count}`;
    });

  return (operation) => {
    const { process, key, value, error } = operation;
    return {
      ...operation,
      ...(key !== undefined && { key: redactData(key, redactValue) }),
      ...(value !== undefined && { value: redactData(value, process === 'nemesis' ? redactField : redactValue) }),
      ...(error !== undefined && { error: redactData(error) }),
    };
  };
}

/** Returns the results as they may be stored: without secrets, and without overlong texts. */
export function redactResults(spec: RunSpec, results: Results): Results {
  return limitTexts(mayHaveSecrets(spec) ? redactData(results) : results);
}
