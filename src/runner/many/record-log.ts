// Keeps the records of many runs. Each is appended to a file when its run ends, and the report is
// renewed as they come in, so that even SIGKILL loses only the runs in progress.

import type { Context } from '../progress.ts';
import type { RunRecord } from './record.ts';
import { wasInterrupted } from './record.ts';
import type { RecordFile } from './record-file.ts';
import type { ManyResult } from './report/write-report.ts';
import type { Ending } from './summarize.ts';
import type { RunCounts } from './summary.ts';
import type { Tally } from './tally.ts';
import { countedAs, countVerdicts } from './verdict.ts';

interface StoredRecords {
  readonly file: RecordFile;
  /** Has the records that the file already has. */
  readonly tally: Tally;
  /** The number of runs that are planned. Null for as many as time allows. */
  readonly requested: number | null;
}

/** Summarizes the tally, and writes the result. */
export type Report = (ending: Ending) => ManyResult;

/** A report takes longer than a simulated run, so valid ones renew it only this often. */
const reportIntervalMs = 60_000;

export class RecordLog {
  readonly report: Report;
  readonly #stored: StoredRecords;
  readonly #context: Context;
  readonly #counts: Record<keyof RunCounts, number>;
  #reportedAtMs = 0;

  /** Writes a first report. */
  constructor(stored: StoredRecords, context: Context, report: Report) {
    this.#stored = stored;
    this.#context = context;
    this.report = report;
    this.#counts = countVerdicts(stored.tally.groups());
    this.#checkpoint();
  }

  /** Stores and emits the record of a run that has ended. Throws if it cannot be written. */
  add(record: RunRecord): void {
    this.#stored.file.append(record);
    this.#stored.tally.add(record);
    if (record.folder !== null || Date.now() - this.#reportedAtMs > reportIntervalMs) {
      this.#checkpoint();
    }
    if (!wasInterrupted(record)) {
      this.#counts[countedAs(record)]++;
    }
    this.#context.emit({ type: 'record', record, counts: { ...this.#counts }, requested: this.#stored.requested });
  }

  /** Stores the record of a run that has been shrunk, in place of the one that it had. */
  replace(original: RunRecord, shrunk: RunRecord): void {
    this.#stored.file.replace(original, shrunk);
    this.#stored.tally.addShrunk(shrunk);
    this.#checkpoint();
  }

  /** The report is marked as interrupted, in case this process never replaces it. */
  #checkpoint(): void {
    this.report({ wasInterrupted: true, mayBeRunning: true });
    this.#reportedAtMs = Date.now();
  }
}
