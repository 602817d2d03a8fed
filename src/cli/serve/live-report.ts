import { shellQuote } from '../../base/escape.ts';
import { asSentence, formatElapsed } from '../../base/format.ts';
import { analyzeHistory } from '../../checker/analyze.ts';
import type { Results } from '../../checker/verdict.ts';
import {
  readResults,
  readRunHistory,
  readTestRecord,
  runFiles,
  type TestRecord,
} from '../../controller/store/run-folder.ts';
import { modifiedAtMs } from '../../controller/store/run-list.ts';
import { renderRunReport } from '../../report/write-report.ts';

/** How long a running run may leave its history unchanged. Recovery and checking take a while. */
const maxSilenceMs = 60_000;
/** How long a run may take to begin its history. It may have to build an image first. */
const maxStartupMs = 300_000;

/** Whether a run has no report yet, and has written to its folder recently. */
export function isRunning(folder: string): boolean {
  if (modifiedAtMs(folder, runFiles.report) !== null) {
    return false;
  }
  const historyMs = modifiedAtMs(folder, runFiles.history);
  if (historyMs !== null) {
    return Date.now() - historyMs < maxSilenceMs;
  }
  return Date.now() - (modifiedAtMs(folder, runFiles.test) ?? 0) < maxStartupMs;
}

/** Describes the anomalies that an unfinished run has found, or returns an empty string. */
export function describeFound({ anomalies = [] }: TestRecord): string {
  return anomalies.map(({ kind, sentence, timeNs }) => `${kind} at ${formatElapsed(timeNs)}: ${sentence}`).join(' ');
}

/**
 * Renders a report for a run that has no report.html yet, from the files that it has written so
 * far. No checker runs: the run itself says what it has found.
 */
export function renderLiveReport(folder: string): Promise<string> {
  const test = readTestRecord(folder);
  const { operations } = readRunHistory(folder);
  const live = isRunning(folder) ? 'running' : 'silent';

  const reason =
    live === 'running'
      ? 'no anomaly has been found so far'
      : `the run has stopped writing its history. If it was killed, \`raft-chaos report ${shellQuote(folder)}\` checks it`;
  const found = describeFound(test);
  const verdict = found === '' ? { valid: 'unknown' as const, reason } : { valid: false, reason: found };
  const unchecked = (): Results => {
    const run = { ...verdict, anomalies: [] };
    // The general checks would take the end of the history for that of the run.
    return {
      ...analyzeHistory(operations, { run: () => run }),
      checkers: { run },
      summary: asSentence(verdict.reason),
    };
  };
  const stored = live === 'silent' ? readResults(folder) : null;
  const results = stored ?? unchecked();
  return renderRunReport(folder, { test, operations, results, live }, null);
}
