// Every document that users keep has its version in the field `format`. A reader brings an older
// document up to date before it validates it, so the rest of the code knows only one shape.

import { UsageError } from './errors.ts';
import { type Fields, isRecord } from './value-checks.ts';

/** The entries of the schema of `Stored`. They must cover all its fields, optional or not. */
export type EntriesOf<Stored> = Record<keyof Stored, unknown>;

/**
 * Turns a document of one version into one of the next. The document is not yet validated, so this
 * must pass on what it does not recognize, for the schema to refuse.
 */
export type Migration = (document: Fields) => Fields;

/**
 * Returns `document` in the current version of its format, which is the number of `migrations`.
 * The first takes version 0, a document without the field `format`. `source` names the file.
 *
 * Throws a UsageError with the code `newer-format` if a later release wrote the document. Anything
 * else that is no document of this format is returned as it is, for the schema to refuse.
 */
export function migrate(document: unknown, migrations: readonly Migration[], source: string): unknown {
  if (!isRecord(document)) {
    return document;
  }
  const { format = 0 } = document;
  if (typeof format !== 'number' || !Number.isInteger(format) || format < 0) {
    return document;
  }
  requireKnownFormat(format, migrations.length, source);
  return { ...migrations.slice(format).reduce((older, next) => next(older), document), format: migrations.length };
}

/** Throws a UsageError with the code `newer-format` if `format` is a version after `current`. */
export function requireKnownFormat(format: unknown, current: number, source: string): void {
  if (typeof format === 'number' && format > current) {
    const versions = `has format ${format}, but this release of raft-chaos reads only formats up to ${current}`;
    throw new UsageError('newer-format', `${source} ${versions}`, {
      remedy: 'Upgrade raft-chaos. The file was left as it is.',
    });
  }
}
