import { UsageError } from '../base/errors.ts';
import type { ClusterPlan, PlannedNode, SystemDefinition } from './definition.ts';

interface Answers {
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The contents of a node's text files, keyed by absolute path. */
  readonly files: Readonly<Record<string, string>>;
}

/**
 * Calls one of a system definition's functions for a node and returns the validated result. Returns undefined if the definition has no such function.
 * Throws a UsageError if the function fails or returns an invalid value.
 */
export function askedDefinition<Name extends keyof Answers>(
  system: SystemDefinition,
  name: Name,
  node: PlannedNode,
  cluster: ClusterPlan,
): Answers[Name] | undefined {
  const bad = (found: string, cause?: unknown) =>
    new UsageError('bad-system', `${name} of the system ${system.name}, asked for ${node.name}: ${found}`, {
      remedy: `Correct ${name} in the module of the system.`,
      cause,
    });
  let answer: Answers[Name] | undefined;
  try {
    answer = system[name]?.(node, cluster) as Answers[Name] | undefined;
  } catch (thrown) {
    throw bad(thrown instanceof Error ? thrown.message : String(thrown), thrown);
  }
  const [expected, is] = shapes[name];
  if (answer === undefined || is(answer)) return answer;
  // JSON omits undefined values, such as that of an environment variable that is not set.
  const [unset] = Object.entries(answer ?? {}).find(([, value]) => value === undefined) ?? [];
  throw bad(`expected ${expected}, found ${unset === undefined ? JSON.stringify(answer) : `undefined for ${unset}`}`);
}

const isText = (value: unknown): boolean => typeof value === 'string';

const shapes: {
  readonly [Name in keyof Answers]: readonly [expected: string, is: (answer: Answers[Name]) => boolean];
} = {
  command: ['a list of texts', (words) => Array.isArray(words) && words.every(isText)],
  environment: ['texts by name', (texts) => Object.values(texts).every(isText)],
  files: [
    'texts by absolute path',
    (texts) => Object.entries(texts).every(([path, text]) => path.startsWith('/') && isText(text)),
  ],
};
