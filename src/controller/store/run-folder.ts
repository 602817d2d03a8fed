// Creates, writes and reads the folder of one run. A folder that is read may have come with a bug
// report, so it is untrusted: links in it are not followed, its documents are validated, and the
// command that reproduces the run is rebuilt from its options.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, rmSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { type GenericSchema, type InferOutput, is } from 'valibot';
import { errorCode, UsageError, writeError } from '../../base/errors.ts';
import { shellQuote } from '../../base/escape.ts';
import { formatPairs, isFreeText } from '../../base/options.ts';
import { listDirectory, replaceFile, resolveFile } from '../../base/real/folder-files.ts';
import { redacted } from '../../base/secrets/shapes.ts';
import { migrate, requireKnownFormat } from '../../base/stored-format.ts';
import { isRecord, recordOf } from '../../base/value-checks.ts';
import { resultsSchema } from '../../checker/results-schema.ts';
import type { Results } from '../../checker/verdict.ts';
import { bigintReplacer, parseJson } from '../../history/formats/json.ts';
import type { Operation } from '../../history/operation.ts';
import { type HistoryFile, type HistoryStream, streamHistory } from '../../history/read-file.ts';
import { formatNemesis, isModule } from '../../nemesis/spec.ts';
import { isInline, restoreCommand } from '../spec/command.ts';
import type { RunSpec } from '../spec/run-spec.ts';
import { historyFormat, migrateHistory } from './migrations/events.ts';
import { resultsMigrations } from './migrations/results.ts';
import { testMigrations } from './migrations/test-record.ts';
import { invalidFields, testRecordSchema } from './schemas.ts';

/**
 * The files in `runs/<test>/<time>/`. They are written as the run progresses, so the run can be
 * checked even if the controller crashes.
 */
export const runFiles = {
  test: 'test.json',
  history: 'history.jsonl',
  results: 'results.json',
  report: 'report.html',
  junit: 'junit.xml',
  summary: 'summary.md',
  nodes: 'nodes',
} as const;

type StoredTestRecord = Readonly<InferOutput<typeof testRecordSchema>>;

/** The contents of `test.json`: a run's options and environment. */
export interface TestRecord extends StoredTestRecord {
  readonly traceOffsetsNs: Readonly<Record<string, number>>;
}

/** Returns the options with which to reproduce a run. */
export function specToRepeat({ options, ending }: Pick<TestRecord, 'options' | 'ending'>): RunSpec {
  if (ending?.sweep === undefined) {
    return { ...options, timeLimitMs: ending?.timeLimitMs ?? options.timeLimitMs };
  }
  // Without a time limit, the run ends after its strikes.
  const keys = options.given.options.filter((key) => key !== 'sweep' && key !== 'timeLimitMs');
  return {
    ...options,
    scenario: 'sweep',
    sweep: ending.sweep,
    given: { ...options.given, options: [...keys, 'sweep'] },
  };
}

const maxFolderAttempts = 100;

/** Creates the folder for a new run. Throws a ChaosError on failure. */
export function createRunFolder(runsDirectory: string, testName: string, startedAt: Date): string {
  const time = startedAt.toISOString().replaceAll(/[-:]/g, '');
  for (let attempt = 1; ; attempt++) {
    const folder = resolve(runsDirectory, testName, attempt === 1 ? time : `${time}-${attempt}`);
    makeDirectories(dirname(folder));
    // This call is only a safety check: it throws if the test's folder is a symbolic link. The runs
    // directory may come from an untrusted source, and a link could redirect our writes anywhere.
    listDirectory(runsDirectory, testName);

    try {
      mkdirSync(folder);
    } catch (error) {
      // Retry with a different name. EEXIST means that another run started in the same millisecond.
      // ENOENT means that another run has just removed the parent folder because it was empty.
      const code = errorCode(error);
      if ((code === 'EEXIST' || code === 'ENOENT') && attempt < maxFolderAttempts) {
        continue;
      }
      throw writeError(error, folder);
    }
    return folder;
  }
}

/**
 * Creates a directory and any missing parents. Avoids Node's recursive `mkdir`, which hangs if the
 * OS keeps returning ENOENT, as it does under /proc.
 */
export function makeDirectories(path: string, flag = '--runs-dir'): void {
  const missing: string[] = [];
  for (let current = path; !existsSync(current) && dirname(current) !== current; current = dirname(current)) {
    missing.unshift(current);
  }

  for (const directory of missing) {
    try {
      mkdirSync(directory);
    } catch (error) {
      // Another run may have created the directory concurrently.
      const exists = errorCode(error) === 'EEXIST';
      if (exists && statSync(directory, { throwIfNoEntry: false })?.isDirectory()) {
        continue;
      }
      throw writeError(error, directory, flag);
    }
  }
}

/**
 * Removes a run's folder if it contains only the options, which means that the run ended before its
 * nodes started.
 */
export function removeIfEmpty(folder: string): boolean {
  // Another process may already have removed the run's folder.
  if (!existsSync(folder)) {
    return true;
  }
  if (readdirSync(folder).some((name) => name !== runFiles.test)) {
    return false;
  }
  rmSync(folder, { recursive: true });
  try {
    // Remove the test's folder too. `rmdirSync` fails if the folder contains other runs.
    rmdirSync(dirname(folder));
  } catch {
    // The test has other runs, so keep its folder.
  }
  return true;
}

/** Replaces a file atomically, so readers never see a partial write. */
export function writeRunFile(folder: string, name: string, content: string): void {
  const path = join(folder, name);
  try {
    replaceFile(path, [content]);
  } catch (error) {
    throw writeError(error, path);
  }
}

function writeRunJson(folder: string, name: string, document: object): void {
  writeRunFile(folder, name, `${JSON.stringify(document, bigintReplacer, 2)}\n`);
}

export function writeTestRecord(folder: string, test: TestRecord): void {
  writeRunJson(folder, runFiles.test, { format: testMigrations.length, ...test });
}

export function writeResults(folder: string, results: Results): void {
  writeRunJson(folder, runFiles.results, { format: resultsMigrations.length, ...results });
}

/** Reads `test.json`. Throws a UsageError if the folder does not contain a valid run. */
export function readTestRecord(folder: string): TestRecord {
  const remedy = 'Restore it, or check the history alone with `raft-chaos check`.';
  return withSafeCommand(
    readRunJson(folder, runFiles.test, { schema: testRecordSchema, update: migrateTest, remedy }),
    folder,
  );
}

/** Like `migrate`, for a test record. It also refuses one whose history is of a newer version. */
export function migrateTest(document: unknown, source: string): unknown {
  const test = migrate(document, testMigrations, source);
  requireKnownFormat(recordOf(test)['historyFormat'], historyFormat, `the history of ${source}`);
  return withoutFormat(test);
}

/**
 * Removes the version, which only a document's reader and writer know. Returns undefined if it is
 * not a version.
 */
export function withoutFormat(document: unknown): unknown {
  if (!isRecord(document) || !Number.isInteger(document['format']) || Number(document['format']) < 0) {
    return undefined;
  }
  const { format: _, ...fields } = document;
  return fields;
}

/**
 * Rebuilds the command of the run at `path` from its options, because users paste it into a shell
 * and the stored one may be untrusted.
 */
export function withSafeCommand(test: StoredTestRecord, path: string): TestRecord {
  // A replayed or shrunk run follows a fixed list of faults, which flags cannot express. So it is
  // repeated with `raft-chaos replay`.
  const isReplay = test.options.plannedEpisodes !== undefined || test.command.startsWith('raft-chaos replay ');
  const command = isReplay ? replayCommandOf(path, test.options) : restoreCommand(specToRepeat(test), test.command);
  // Also convert the trace offsets to numbers. If a trace counts nanoseconds since 1970, its offset
  // is so large that `parseJson` has returned a bigint.
  const traceOffsetsNs = Object.fromEntries(Object.entries(test.traceOffsetsNs).map(([id, ns]) => [id, Number(ns)]));
  // If the command is a JavaScript API call, comment it out, because it is not safe to paste into a
  // shell.
  return { ...test, traceOffsetsNs, command: command.startsWith('raft-chaos ') ? command : `# ${command}` };
}

function freeTextOf(options: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== redacted && isFreeText(value)));
}

/** The system options that a user may have to give again to repeat a run, as `NAME=VALUE`. */
function optionsToConfirm({ system: { module, options, overridden } }: RunSpec): string[] {
  const chosen = Object.entries(options).filter(([name]) => module !== null && overridden.includes(name));
  return formatPairs(freeTextOf(Object.fromEntries(chosen)));
}

/** The user's modules that a run needs, by the name of their option. */
export function modulesOf({ system, workload, nemeses }: RunSpec): Readonly<Record<string, string | null>> {
  const nemesisModules = nemeses
    .filter(({ name }) => isModule(name))
    .map(({ name, options }) => formatNemesis({ name, options: freeTextOf(options) }));
  return {
    system: system.module,
    workload: workload.module,
    nemesis: nemesisModules.length === 0 ? null : nemesisModules.join(','),
  };
}

/** Returns the options that the API's `replay` needs for a run, whose `spec` must be redacted. */
export function replayOptionsOf(spec: RunSpec): Readonly<Record<string, string | readonly string[]>> {
  const modules = Object.entries(modulesOf(spec)).filter((entry): entry is [string, string] => entry[1] !== null);
  const option = optionsToConfirm(spec);
  return { ...Object.fromEntries(modules), ...(option.length > 0 && { option }) };
}

/**
 * Returns the command that replays a run, whose `spec` must be redacted. If a system, workload or
 * nemesis was passed to the API as an object (*inline*), it has no path to put in a flag, so this
 * returns an API call instead.
 */
export function replayCommandOf(folder: string, spec: RunSpec): string {
  const modules = Object.entries(modulesOf(spec)).flatMap(([option, path]) => (path === null ? [] : { option, path }));
  const pairs = optionsToConfirm(spec);
  if (modules.some(({ path }) => isInline(path))) {
    const confirmed = pairs.length > 0 ? [`option: ${JSON.stringify(pairs)}`] : [];
    const options = [...modules.map(({ option }) => option), ...confirmed].join(', ');
    return `replay(${JSON.stringify(folder)}, { ${options} })`;
  }

  const flags = modules.map(({ option, path }) => `--${option} ${shellQuote(path)}`);
  flags.push(...pairs.map((pair) => `--option ${shellQuote(pair)}`));
  if (spec.kubernetes !== undefined) {
    flags.push(`--kubernetes ${shellQuote(spec.kubernetes)}`);
  }
  return ['raft-chaos replay', shellQuote(folder), ...flags].join(' ');
}

/**
 * Reads a run's results. Returns null if the run has not been checked. Throws a UsageError if the
 * file is corrupt.
 */
export function readResults(folder: string): Results | null {
  if (resolveFile(folder, runFiles.results) === null) {
    return null;
  }
  const remedy = `Remove it, then check the run again: \`raft-chaos check ${shellQuote(folder)}\`.`;
  const update = (document: unknown, source: string) => withoutFormat(migrate(document, resultsMigrations, source));
  return readRunJson(folder, runFiles.results, { schema: resultsSchema, update, remedy });
}

/**
 * The maximum size of a JSON file that is read from a run's folder, in bytes. This is far more than
 * any run produces. Parsing holds several copies of the text in memory, so a huge file could
 * exhaust it.
 */
export const maxJsonBytes = 1 << 28;

interface DocumentReader<Document> {
  /** It only validates: the document is kept as it is, with its order of fields. */
  readonly schema: GenericSchema<unknown, Document>;
  /** Brings the parsed JSON up to date. `source` names it in errors. */
  update(document: unknown, source: string): unknown;
  /** What to do if the document is invalid. */
  readonly remedy: string;
}

function readRunJson<Document>(folder: string, name: string, reader: DocumentReader<Document>): Document {
  const path = join(folder, name);
  const json = readRunFile(path, 'Pass a run folder, such as runs/latest. `raft-chaos list runs` lists them.');
  return parseDocument(path, json, reader);
}

/** Throws a UsageError if the file is a link, is too large, or cannot be read. */
export function readRunFile(path: string, remedy?: string): string {
  try {
    // A missing file is read all the same, to get the operating system's error message.
    return readFileSync(resolveFile(dirname(path), basename(path), maxJsonBytes) ?? path, 'utf8');
  } catch (error) {
    if (error instanceof UsageError) {
      throw error;
    }
    throw new UsageError('no-run', `${path} cannot be read: ${(error as Error).message}`, { remedy });
  }
}

/** Parses, migrates and validates untrusted JSON. `source` names it in errors. */
export function parseDocument<Document>(
  source: string,
  json: string,
  { schema, update, remedy }: DocumentReader<Document>,
): Document {
  const invalid = (problem: string) =>
    new UsageError('bad-run', `${source} ${problem}`, {
      remedy: `The file is corrupt. ${remedy}`,
    });
  let document: unknown;
  try {
    document = parseJson(json);
  } catch (error) {
    throw invalid(`is not JSON: ${(error as Error).message}`);
  }

  const current = update(document, source);
  if (!conforms(schema, current)) {
    const fields = current === undefined && isRecord(document) ? ['format'] : invalidFields(schema, current);
    throw invalid(`has missing or invalid fields: ${fields.join(', ')}`);
  }
  return current;
}

function conforms<Document>(schema: GenericSchema<unknown, Document>, document: unknown): document is Document {
  return is(schema, document);
}

/**
 * Reads a stored run's history. The history is empty if the run ended before recording began. It
 * has a `cut` if the run did not finish.
 */
export function readRunHistory(folder: string): HistoryFile {
  return streamRunHistory(folder, (operations) => [...operations]);
}

/** Like `readRunHistory`, but `keep` stores the operations. It may be called twice. */
export function streamRunHistory<Kept>(
  folder: string,
  keep: (operations: Iterable<Operation>) => Kept,
): Omit<HistoryFile, 'operations'> & { readonly operations: Kept } {
  const path = join(folder, runFiles.history);
  if (resolveFile(folder, runFiles.history) === null) {
    return { format: 'jsonl', operations: keep([]), warnings: [`${path} not found: the run recorded no operations`] };
  }
  const test = resolveFile(folder, runFiles.test) === null ? null : readTestRecord(folder);
  const warnings: string[] = [];
  const read = (file: HistoryStream) => ({
    operations: keep(migrateHistory(file.operations, test?.historyFormat ?? 0)),
    cut: file.cut(),
  });
  const { operations, cut } = streamHistory(path, 'jsonl', (text) => warnings.push(text), read, { timeUnit: 'ns' });
  // The folder of a shrunk history has no `ending` either, but it is always invalid.
  const isUnfinished = test !== null && test.ending === undefined && readResults(folder)?.valid !== false;
  const unfinished = isUnfinished ? { sentence: 'The run did not finish', isInOrder: true } : undefined;
  return { format: 'jsonl', operations, warnings, cut: cut ?? unfinished };
}
