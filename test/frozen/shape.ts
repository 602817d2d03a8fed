// Ties the schema of a stored format to its version. shapes/ has one file for each version of each
// format, with a line for each field. Unlike a snapshot, such a file is never renewed.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { GenericSchema } from 'valibot';
import { expect } from 'vitest';

/** The fields by which valibot's schemas and actions describe themselves. */
interface Part {
  readonly kind: string;
  readonly type: string;
  readonly pipe?: readonly Part[];
  readonly entries?: Readonly<Record<string, Part>>;
  readonly wrapped?: Part;
  readonly item?: Part;
  readonly items?: readonly Part[];
  readonly key?: Part | string;
  readonly value?: Part;
  readonly options?: readonly unknown[];
  readonly literal?: unknown;
  readonly requirement?: unknown;
}

/**
 * Lists all that a schema accepts, such as `.faults[].hub: optional string`. The order of fields is
 * ignored.
 */
export function describeShape(schema: GenericSchema): string {
  return `${linesOf(schema, '').join('\n')}\n`;
}

function linesOf(part: Part, path: string, wrappers: readonly string[] = []): string[] {
  const { type, pipe = [], wrapped, options = [] } = part;
  if (type === 'lazy') {
    throw new Error(`${path}: a lazy schema has no description`);
  }
  const checks = pipe.filter(({ kind }) => kind === 'validation').map(describeCheck);
  const later = pipe.slice(1).flatMap((step) => (step.kind === 'schema' ? linesOf(step, path, ['then']) : []));
  if (wrapped !== undefined) {
    return [...linesOf(wrapped, path, [...wrappers, type, ...checks]), ...later];
  }

  // A pipe around a pipe keeps the inner one only as its first step.
  const inner = pipe[0]?.pipe === undefined ? undefined : linesOf(pipe[0], path, [...wrappers, ...checks]);
  const values = type === 'picklist' ? options.map((option) => JSON.stringify(option)).sort() : [];
  const literal = type === 'literal' ? [JSON.stringify(part.literal)] : [];
  const own = `${path || '.'}: ${[...wrappers, type, ...values, ...literal, ...checks].join(' ')}`;
  return [...(inner ?? [own, ...childrenOf(part).flatMap(([step, child]) => linesOf(child, path + step))]), ...later];
}

function childrenOf({ type, entries = {}, item, items = [], key, value, options = [] }: Part): [string, Part][] {
  const alternatives = type === 'picklist' ? [] : (options as readonly Part[]);
  const children: [string, Part | undefined][] = [
    ...Object.keys(entries)
      .sort()
      .map((name): [string, Part] => [`.${name}`, entries[name]!]),
    ...items.map((each, index): [string, Part] => [`[${index}]`, each]),
    ...alternatives.map((each, index): [string, Part] => [`|${index}`, each]),
    ['[]', item],
    ['{key}', typeof key === 'object' ? key : undefined],
    ['{}', value],
  ];
  return children.filter((child): child is [string, Part] => child[1] !== undefined);
}

function describeCheck({ type, requirement }: Part): string {
  return typeof requirement === 'number' || (type === 'regex' && requirement instanceof RegExp)
    ? `${type}(${requirement})`
    : type;
}

/**
 * Fails unless `schema` has the shape that is committed for this version of `format`. A new version
 * fails once, and leaves its file to be committed.
 */
export function expectFrozenShape(format: string, version: number, schema: GenericSchema): void {
  const path = join(import.meta.dirname, 'shapes', `${format}-${version}.txt`);
  const shape = describeShape(schema);
  if (!existsSync(path)) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, shape);
    expect.fail(`Version ${version} of ${format} is new. Commit ${path}, and freeze a sample.`);
  }
  const remedy = `The shape of ${format} has changed, so it needs a new version. See test/frozen/README.md`;
  expect(shape, remedy).toBe(readFileSync(path, 'utf8'));
}
