// Reads and writes the JSON documents of nightly runs. A document that is not understood is an
// error, so that no command goes on without it, or replaces it.

import { readFileSync } from 'node:fs';
import * as v from 'valibot';
import { messageOf, UsageError, writeError } from '../../base/errors.ts';
import { replaceFile } from '../../base/real/folder-files.ts';
import { type Migration, migrate } from '../../base/stored-format.ts';
import { parseJson } from '../../history/formats/json.ts';

export interface StoredFormat<Document> {
  readonly schema: v.GenericSchema<unknown, Document>;
  readonly migrations: readonly Migration[];
  /** The code and the remedy of the error for a damaged document. */
  readonly code: string;
  readonly remedy: string;
}

export function damagedError(format: StoredFormat<unknown>, source: string, problem: string): UsageError {
  return new UsageError(format.code, `${source} ${problem}`, { remedy: format.remedy });
}

/** Throws a UsageError if the file cannot be read, or is not JSON. */
export function readJson(path: string, format: StoredFormat<unknown>): unknown {
  let text: string;
  try {
    text = new TextDecoder().decode(readFileSync(path));
  } catch (thrown) {
    throw damagedError(format, path, `cannot be read: ${messageOf(thrown)}`);
  }
  try {
    return parseJson(text);
  } catch (thrown) {
    throw damagedError(format, path, `is not JSON: ${messageOf(thrown)}`);
  }
}

/**
 * Brings a document up to date, and validates it. Throws a UsageError that names `source` and the
 * invalid field, or the newer version.
 */
export function parseStored<Document>(document: unknown, format: StoredFormat<Document>, source: string): Document {
  const result = v.safeParse(format.schema, migrate(document, format.migrations, source), { abortEarly: true });
  if (result.success) {
    return result.output;
  }
  const [issue] = result.issues;
  const field = v.getDotPath(issue);
  const rule = issue.type === 'check' ? issue.message : 'it has the wrong shape';
  throw damagedError(format, source, field === null ? `is damaged: ${rule}` : `has a missing or invalid ${field}`);
}

/** Puts the version first. */
export function withVersion<Document extends object>(document: Document, { migrations }: StoredFormat<unknown>) {
  return { format: migrations.length, ...document };
}

export function writeStored(path: string, document: object, format: StoredFormat<unknown>): void {
  wrapWriteErrors(path, () => replaceFile(path, [`${JSON.stringify(withVersion(document, format), null, 2)}\n`]));
}

/**
 * Calls `write`, and converts any error to a user-facing one that suggests choosing another path
 * with `flag`. Pass null if no flag sets the path.
 */
export function wrapWriteErrors(
  path: string,
  write: (path: string) => void,
  flag: string | null = '--nightly-dir',
): void {
  try {
    write(path);
  } catch (thrown) {
    throw writeError(thrown, path, flag);
  }
}
