import { basename, join } from 'node:path';
import { writeError } from '../../base/errors.ts';
import { plural } from '../../base/format.ts';
import { listDirectory, writeOutput } from '../../base/real/folder-files.ts';
import type { Results } from '../../checker/verdict.ts';
import { historyFormat } from '../../controller/store/migrations/events.ts';
import {
  makeDirectories,
  runFiles,
  type TestRecord,
  writeResults,
  writeRunFile,
  writeTestRecord,
} from '../../controller/store/run-folder.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';
import { formatOperation } from '../../history/writer.ts';
import { renderHistoryReport } from '../../report/history-page.ts';
import type { Context } from '../../runner/progress.ts';
import { minimizeHistory } from '../../runner/shrink/minimize-history.ts';
import { exitStatus } from '../../runner/status.ts';

interface HistoryShrinkRequest {
  /**
   * Path to a run folder or a history file. The shrunk history is written inside the folder or next
   * to the file.
   */
  readonly path: string;
  /** The contents of the run's `test.json`, or null for a history file. */
  readonly test: TestRecord | null;
  readonly operations: readonly Operation[];
  readonly check: (history: readonly Operation[]) => Results;
  /**
   * Returns the command that checks the shrunk history at `path` in the same way as the original.
   */
  readonly commandOf: (path: string) => string;
  readonly budgetMs: number;
}

/**
 * The result of shrinking a history. `from` and `to` count the operations before and after, and
 * `to` is null if none could be removed. `history` and `report` are paths, and `status` is the exit
 * status.
 */
export type HistoryShrinkResult = { readonly status: number; readonly from: number; readonly isMinimal: boolean } & (
  | { readonly to: null; readonly reason: string }
  | ({ readonly to: number; readonly history: string; readonly report: string; readonly command: string } & Results)
);

/**
 * Shrinks the history of a run that cannot be repeated. Removes operations that are not needed to
 * demonstrate the anomaly, then writes the shrunk history and a report.
 */
export async function shrinkHistory(
  request: HistoryShrinkRequest,
  { interrupt, emit }: Context,
): Promise<HistoryShrinkResult> {
  const { path, test, operations, check } = request;
  const endMs = performance.now() + request.budgetMs;
  const from = clientPairs(operations).length;
  emit({ type: 'log', message: `shrinking a history of ${plural(from, 'operation')}` });

  // The callback stops the search after an interrupt, or when the time is up. The result may then
  // not be minimal.
  let isMinimal = true;
  const shrunk = await minimizeHistory(operations, check, () => {
    isMinimal &&= !interrupt.requested && performance.now() <= endMs;
    return !isMinimal;
  });
  if (shrunk === null || shrunk.count === from) {
    const reason = isMinimal ? 'the anomaly needs every operation of the history' : 'no smaller history was found';
    return { status: exitStatus.unknown, from, isMinimal, to: null, reason };
  }

  const { results } = shrunk;
  const { checkPath, history, report, write } = test === null ? fileOutput(path) : runOutput(path, test, results);
  const command = request.commandOf(checkPath);
  write(history, shrunk.operations.map(formatOperation));

  const page = {
    name: basename(history),
    format: 'jsonl',
    command,
    warnings: [],
    results,
    operations: shrunk.operations,
    shrunkFrom: { path: test === null ? basename(path) : `../${runFiles.report}`, operations: from },
  };
  write(report, [renderHistoryReport(page)]);
  return { status: exitStatus.invalid, from, isMinimal, to: shrunk.count, history, report, command, ...results };
}

/** The output paths for a shrunk history and its report. */
interface Output {
  /** The path to pass to `raft-chaos check` to check the shrunk history. */
  readonly checkPath: string;
  readonly history: string;
  readonly report: string;
  write(path: string, chunks: readonly string[]): void;
}

/** For `history.edn`, the output is `history-smallest.jsonl` and `history-smallest.html`. */
function fileOutput(path: string): Output {
  const stem = path.replace(/(\.\w+)?$/, '-smallest');
  const history = `${stem}.jsonl`;
  const write = (file: string, chunks: readonly string[]): void => {
    try {
      writeOutput(file, chunks);
    } catch (thrown) {
      throw writeError(thrown, file, null);
    }
  };
  return { checkPath: history, history, report: `${stem}.html`, write };
}

/**
 * Creates a run folder for the shrunk history inside the original run's folder, so that
 * `raft-chaos check` uses the same checkers for both.
 */
function runOutput(folder: string, test: TestRecord, results: Results): Output {
  const smallest = join(folder, 'smallest');
  // A safety check: `listDirectory` throws if the `smallest` subfolder is a symlink. The run folder
  // may be untrusted, and a symlink could redirect the writes below to any location.
  listDirectory(folder, 'smallest');
  makeDirectories(smallest);

  const { name, runId, startedAt, command, options, versions, cluster, traceOffsetsNs } = test;
  const record = { historyFormat, name, runId, startedAt, command, options, versions, cluster, traceOffsetsNs };
  writeTestRecord(smallest, record);
  writeResults(smallest, results);
  return {
    checkPath: smallest,
    history: join(smallest, runFiles.history),
    report: join(smallest, runFiles.report),
    write: (path, chunks) => writeRunFile(smallest, basename(path), chunks.join('')),
  };
}
