import { statSync } from 'node:fs';
import type { InferOutput } from 'valibot';
import { UsageError } from '../../base/errors.ts';
import { migrate } from '../../base/stored-format.ts';
import { isRecord } from '../../base/value-checks.ts';
import { embeddedRunMigrations } from './migrations/embedded-run.ts';
import { testMigrations } from './migrations/test-record.ts';
import {
  migrateTest,
  parseDocument,
  readRunFile,
  type TestRecord,
  withoutFormat,
  withSafeCommand,
} from './run-folder.ts';
import { embeddedRunSchema } from './schemas.ts';

/** The data that a run's report embeds, so that the file alone reproduces the run. */
export interface EmbeddedRun extends Readonly<InferOutput<typeof embeddedRunSchema>> {
  readonly test: TestRecord;
}

/** Returns the document to embed. */
export function withFormats(run: EmbeddedRun): object {
  return { format: embeddedRunMigrations.length, ...run, test: { format: testMigrations.length, ...run.test } };
}

function update(document: unknown, source: string): unknown {
  const run = withoutFormat(migrate(document, embeddedRunMigrations, source));
  return isRecord(run) ? { ...run, test: migrateTest(run['test'], source) } : run;
}

/**
 * The start tag of the element that holds an `EmbeddedRun`. Text from a run cannot forge it,
 * because reports escape `<`.
 */
export const embeddedRunTag = '<script type="application/json" id="embedded-run">';

/**
 * Users name a run by its folder or by its report file. Returns true for a file. A path that cannot
 * be examined is judged by its extension.
 */
export function isReportPath(path: string): boolean {
  try {
    return !statSync(path).isDirectory();
  } catch {
    return /\.html?$/i.test(path);
  }
}

/**
 * Reads the run that a report embeds. The file is untrusted: nothing else in it is interpreted.
 * Throws a UsageError if there is no such run.
 */
export function readEmbeddedRun(path: string): EmbeddedRun {
  const page = readRunFile(path);
  const start = page.indexOf(embeddedRunTag);
  if (/^<!doctype html>/i.test(page) && !page.includes('</html>', start)) {
    throw new UsageError('bad-run', `${path} is truncated`, { remedy: 'Copy or download the report again.' });
  }
  if (start < 0) {
    throw new UsageError('no-run', `${path} is not the report of a finished run`, {
      remedy:
        "Pass a run's folder or its report.html. The report of an imported history or of a nightly run cannot be replayed.",
    });
  }

  const json = page.slice(start + embeddedRunTag.length, page.indexOf('</script>', start));
  const run = parseDocument(`the run in ${path}`, json, {
    schema: embeddedRunSchema,
    update,
    remedy: 'Ask for a new copy.',
  });
  // Rebuild the command that repeats the run, because users paste it into a shell.
  return { ...run, test: withSafeCommand(run.test, path) };
}
