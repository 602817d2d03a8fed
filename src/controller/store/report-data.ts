import { statSync } from 'node:fs';
import { UsageError } from '../../base/errors.ts';
import type { Results } from '../../checker/verdict.ts';
import type { TargetFailure } from '../recurrence.ts';
import { parseDocument, readRunFile, type TestRecord, withSafeCommand } from './run-folder.ts';
import { embeddedRunSchema } from './schemas.ts';

/** The data that a run's report embeds, so that the file alone reproduces the run. */
export interface EmbeddedRun {
  /** Unless the run was simulated, its options have the episodes that it played. */
  readonly test: TestRecord;
  readonly results: Pick<Results, 'valid'>;
  /** A replay looks for this failure. It is null unless the run was invalid. */
  readonly failure: TargetFailure | null;
  /** Describes the event that caused the first reported anomaly. Null if it is not known. */
  readonly cause: string | null;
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
  const run = parseDocument(`the run in ${path}`, json, embeddedRunSchema, 'Ask for a new copy.') as EmbeddedRun;
  // Rebuild the command that repeats the run, because users paste it into a shell.
  return { ...run, test: withSafeCommand(run.test, path) };
}
