import { shellQuote } from '../../base/escape.ts';
import { analyzeHistory } from '../../checker/analyze.ts';
import { readResults, readRunHistory, readTestRecord, runFiles } from '../../controller/store/run-folder.ts';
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

/**
 * Renders a report for a run that has no report.html yet, from the files that it has written so
 * far. No checker runs: a partial history would mislead some of them.
 */
export function renderLiveReport(folder: string): Promise<string> {
  const test = readTestRecord(folder);
  const { operations } = readRunHistory(folder);
  const live = isRunning(folder) ? 'running' : 'silent';

  const reason =
    live === 'running'
      ? 'the history is checked when the run has ended'
      : `the run has stopped writing its history. If it was killed, \`raft-chaos report ${shellQuote(folder)}\` checks it`;
  const unchecked = () => analyzeHistory(operations, { run: () => ({ valid: 'unknown', reason, anomalies: [] }) });
  const stored = live === 'silent' ? readResults(folder) : null;
  const results = stored ?? unchecked();
  return renderRunReport(folder, { test, operations, results, live }, null);
}
