import { basename, join } from 'node:path';
import { writeError } from '../base/errors.ts';
import { namesIn, writeOutput } from '../base/real/folder-files.ts';
import { shellWord } from '../base/shown-text.ts';
import { counted, type Results } from '../checker/verdict.ts';
import { makeDirectories, runFiles, type TestRecord, writeRunFile, writeRunJson } from '../controller/run-folder.ts';
import { type SmallerHistory, smallerHistory } from '../controller/shrink/smaller-history.ts';
import type { HistoryFormat } from '../history/formats/format.ts';
import { clientPairs, type Operation } from '../history/operation.ts';
import { formatOperation } from '../history/writer.ts';
import { renderHistoryReport } from '../report/history-page.ts';
import type { ShrunkAndReported } from './shrink-and-report.ts';
import { exitStatus, interruptibly, type Terminal } from './terminal.ts';

export interface HistoryWish {
  /** Path to a run folder or a history file. The shrunk history is written inside the folder or next to the file. */
  readonly path: string;
  /** The run's test record, or null for a history file. */
  readonly test: TestRecord | null;
  readonly operations: readonly Operation[];
  readonly judge: (history: readonly Operation[]) => Results;
  /** Returns the options that make `check` judge the shrunk history the same way as the original. */
  readonly checkOptions: (small: SmallerHistory) => readonly string[];
  readonly budgetMs: number;
  readonly json: boolean;
}

/**
 * Shrinks the history of a run that cannot be repeated. Removes operations that are not needed to demonstrate the anomaly, then writes the shrunk
 * history and a report.
 */
export async function shrinkHistory(terminal: Terminal, wish: HistoryWish): Promise<ShrunkAndReported> {
  const { path, test, operations, judge, budgetMs, json } = wish;
  const endMs = performance.now() + budgetMs;
  const before = clientPairs(operations).length;
  terminal.say(`shrinking a history of ${counted(before, 'operation')}`);
  let isCutShort = false;
  const small = await interruptibly(terminal, 'keeping the smallest history so far', (interrupt) =>
    smallerHistory(operations, judge, () => {
      isCutShort ||= interrupt.requested || performance.now() > endMs;
      return isCutShort;
    }),
  );
  if (small === null || small.count === before) {
    const why = isCutShort
      ? 'the search ended before it found a smaller history; give it more time with --budget'
      : 'without any of its operations, the history would not show the same';
    if (!json) terminal.print(`not shrunk: ${why}`);
    return { status: exitStatus.unknown, json: { from: before, to: null } };
  }
  const lines = small.operations.map(formatOperation);
  const { checked, history, report, write } = test === null ? besideFile(path) : insideRun(path, test, small.results);
  const command = ['raft-chaos check', ...[checked, ...wish.checkOptions(small)].map(shellWord)].join(' ');
  write(history, lines);
  write(report, [pageOf(small, basename(history), command)]);
  if (!json) {
    terminal.printVerdict(false, small.results.summary);
    terminal.print(`  shrunk from ${counted(before, 'operation')} to ${small.count}: ${history}`);
    if (isCutShort) terminal.print(`  ${endedEarly}`);
    terminal.print(`  report: ${report}`);
    terminal.print(`  again: ${command}`);
  }
  return {
    status: exitStatus.invalid,
    json: { from: before, to: small.count, isMinimal: !isCutShort, history, report, ...small.results },
  };
}

const endedEarly = 'the search was ended early: it may find a smaller history with more time (--budget)';

/** The output paths for a shrunk history and its report. */
interface Place {
  /** The path to pass to `raft-chaos check` to judge the shrunk history. */
  readonly checked: string;
  readonly history: string;
  readonly report: string;
  write(path: string, pieces: readonly string[]): void;
}

function besideFile(path: string): Place {
  const stem = path.replace(/(\.\w+)?$/, '-smallest');
  const history = `${stem}.jsonl`;
  const write = (file: string, pieces: readonly string[]): void => {
    try {
      writeOutput(file, pieces);
    } catch (thrown) {
      throw writeError(thrown, file, null);
    }
  };
  return { checked: history, history, report: `${stem}.html`, write };
}

/** Creates a run folder for the shrunk history inside the original run's folder, so that `raft-chaos check` uses the same checkers for both. */
function insideRun(folder: string, test: TestRecord, results: Results): Place {
  const smallest = join(folder, 'smallest');
  // Called only as a safety check: `namesIn` throws if the `smallest` subfolder is a symlink. The run folder may be untrusted, and a symlink could
  // redirect the writes below to any location.
  namesIn(folder, 'smallest');
  makeDirectories(smallest);
  const { name, runId, startedAt, command, options, versions, cluster, traceOffsetsNs } = test;
  const record = { name, runId, startedAt, command, options, versions, cluster, traceOffsetsNs };
  writeRunJson(smallest, runFiles.test, record);
  writeRunJson(smallest, runFiles.results, results);
  return {
    checked: smallest,
    history: join(smallest, runFiles.history),
    report: join(smallest, runFiles.report),
    write: (path, pieces) => writeRunFile(smallest, basename(path), pieces.join('')),
  };
}

function pageOf({ operations, results }: SmallerHistory, name: string, command: string): string {
  const format: HistoryFormat = 'jsonl';
  return renderHistoryReport({ name, format, command, warnings: [], results, operations });
}
