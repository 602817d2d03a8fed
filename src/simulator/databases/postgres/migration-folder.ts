import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type Migration, migrationError } from './content.ts';

/**
 * Matches the files that are not up migrations: `1_a.down.sql`, `1_a/down.sql`, `1.undo.a.sql`,
 * `down/1_a.sql`, and Flyway's undo and baseline files, such as `U1__a.sql`.
 */
const skippedFile = /(?:^|[./\\])(?:down|undo|rollback|revert)[./\\]|(?:^|[/\\])[UB]\d[\d._]*__/;

/** What dbmate, goose and sql-migrate write before `up` or `down`. */
const toolPrefix = String.raw`(?:migrate:|\+goose |\+migrate )`;

/**
 * Matches the comments with which dbmate, goose, sql-migrate and node-pg-migrate begin the up part
 * and the down part of a file.
 */
const partStart = new RegExp(String.raw`^(?=--\s*(?:${toolPrefix}(?:up|down)\b|(?:up|down)(?: migration)?\s*$))`, 'im');
/** Matches a part that begins like `-- +goose Down` or `-- Down Migration`. */
const downPart = new RegExp(String.raw`^--\s*(?:${toolPrefix}down\b|down(?: migration)?[ \t\r]*\n)`, 'i');
const useCommand = "Use the project's own tool, as in `migrations: { command: 'npm run migrate' }`.";

/**
 * Returns the up migrations in a folder, in order. Throws a UsageError if it has none, or if only
 * the project's own tool can apply them.
 */
export function readMigrations(folder: string): readonly Migration[] {
  if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true) {
    throw migrationError(
      folder,
      'there is no such folder',
      "The path is relative to the system's module. A command is written as { command }.",
    );
  }
  const files = journalOf(folder) ?? listByVersion(folder);
  if (files.length === 0) {
    throw migrationError(folder, 'it has no SQL files', useCommand);
  }
  return files.map((file) => {
    const source = join(folder, file);
    const parts = readFileSync(source, 'utf8')
      .replace(/^\uFEFF/, '')
      .split(partStart);
    return { source, sql: parts.filter((part) => !downPart.test(part)).join('') };
  });
}

/**
 * Returns the files that Drizzle's journal lists, which are the only ones that Drizzle applies.
 * Returns null if the folder has no journal.
 */
function journalOf(folder: string): readonly string[] | null {
  const journal = join(folder, 'meta', '_journal.json');
  if (!existsSync(journal)) {
    return null;
  }
  const { entries } = JSON.parse(readFileSync(journal, 'utf8')) as { entries: readonly { tag: string }[] };
  return entries.map(({ tag }) => `${tag}.sql`);
}

function listByVersion(folder: string): readonly string[] {
  const all = readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort();
  const code = all.find((file) => /^V?\d.*\.(?:[cm]?[jt]s|java|go|py|rb)$/.test(basename(file)));
  if (code !== undefined) {
    throw migrationError(join(folder, code), 'it is not SQL', useCommand);
  }
  // A name may end in "down" by chance. So `x_down.sql` counts as a down migration only if
  // `x_up.sql` exists too.
  const isPairedDown = (file: string) =>
    /[-_]down\.sql$/.test(file) && all.includes(file.replace(/down\.sql$/, 'up.sql'));
  return all
    .filter((file) => file.endsWith('.sql') && !skippedFile.test(file) && !isPairedDown(file))
    .map((file) => ({ file, version: versionOf(folder, file) }))
    .sort((a, b) => a.version.localeCompare(b.version, 'en', { numeric: true }))
    .map(({ file }) => file);
}

/**
 * Returns a version such as `1.10`. Flyway's repeatable migrations get a letter, which sorts after
 * all digits.
 */
function versionOf(folder: string, file: string): string {
  if (basename(file).startsWith('R__')) {
    return 'R';
  }
  // Each segment of the path may begin with a version: `v2/V1_3__a.sql` has the version `2.1.3`.
  const versions = file.match(/(?<=(?:^|[/\\])V?)\d+(?:[._-]\d+)*/gi);
  if (versions === null) {
    throw migrationError(join(folder, file), 'its name does not begin with a version', useCommand);
  }
  return versions.join('.').replaceAll(/[_-]/g, '.');
}
