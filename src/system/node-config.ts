import { messageOf, UsageError } from '../base/errors.ts';
import { noteSettings } from '../base/secrets/secrets.ts';
import { noteCommand, noteFile } from '../base/secrets/settings.ts';
import { isRecord, isText, isTexts } from '../base/value-checks.ts';
import type { ClusterInfo, NodeDescriptor } from './cluster-info.ts';
import type { SystemDefinition } from './definition.ts';

interface NodeConfig {
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The contents of a node's text files, keyed by absolute path. */
  readonly files: Readonly<Record<string, string>>;
}

/**
 * Calls one of a system definition's functions for a node and returns the validated result. Returns
 * undefined if the definition has no such function. Throws a UsageError if the function fails or
 * returns an invalid value.
 */
export function resolveNodeField<Field extends keyof NodeConfig>(
  system: SystemDefinition,
  field: Field,
  node: NodeDescriptor,
  cluster: ClusterInfo,
): NodeConfig[Field] | undefined {
  const badSystem = (problem: string, cause?: unknown) =>
    new UsageError('bad-system', `system ${system.name}: ${field}() failed for ${node.name}: ${problem}`, {
      remedy: `Fix ${field}() in the system's module.`,
      cause,
    });

  let result: NodeConfig[Field] | undefined;
  try {
    result = system[field]?.(node, cluster) as NodeConfig[Field] | undefined;
  } catch (error) {
    throw badSystem(messageOf(error), error);
  }

  if (result === undefined) {
    return result;
  }
  const { expected, isValid } = validators[field];
  if (isValid(result)) {
    noteSecretsOf[field](result);
    return result;
  }
  // JSON omits undefined values, such as that of an environment variable that is not set.
  const [unsetKey] = Object.entries(result ?? {}).find(([, value]) => value === undefined) ?? [];
  const found = unsetKey === undefined ? JSON.stringify(result) : `undefined for ${unsetKey}`;
  throw badSystem(`expected ${expected}, found ${found}`);
}

/**
 * Registers the passwords and other secrets in each field, so that they are redacted from output.
 */
const noteSecretsOf: { readonly [Field in keyof NodeConfig]: (result: NodeConfig[Field]) => void } = {
  command: noteCommand,
  environment: noteSettings,
  files: (files) => Object.entries(files).forEach(([path, text]) => void noteFile(path, text)),
};

const validators: {
  readonly [Field in keyof NodeConfig]: { readonly expected: string; isValid(result: NodeConfig[Field]): boolean };
} = {
  command: { expected: 'an array of strings', isValid: isTexts },
  environment: {
    expected: 'an object of strings',
    isValid: (record) => isRecord(record) && Object.values(record).every(isText),
  },
  files: {
    expected: 'an object of strings keyed by absolute path',
    isValid: (record) =>
      isRecord(record) && Object.entries(record).every(([path, content]) => path.startsWith('/') && isText(content)),
  },
};
