// Keeps the records of many runs. Each is appended to a file when its run ends, and the report is
// renewed as they come in, so that even SIGKILL loses only the runs in progress.

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeError } from '../../base/errors.ts';
import type { Context } from '../progress.ts';
import type { RunRecord } from './record.ts';
import { latestRecords, wasInterrupted } from './record.ts';
import type { ManyResult } from './report/write-report.ts';
import { resultFiles } from './report/write-report.ts';
import type { Ending } from './summarize.ts';
import type { RunCounts } from './summary.ts';
import { countedAs, countRecords } from './verdict.ts';

interface StoredRecords {
  readonly folder: string;
  /** The records that the folder already has. */
  readonly records: readonly RunRecord[];
  /** The number of runs that are planned. Null for as many as time allows. */
  readonly requested: number | null;
  /** The flag with which the user can choose another folder. */
  readonly flag: string;
}

export type Report = (records: readonly RunRecord[], ending: Ending) => ManyResult;

/** A report summarizes all records, so valid simulated runs renew it only this often. */
const reportIntervalMs = 60_000;

export class RecordLog {
  readonly #stored: StoredRecords;
  readonly #context: Context;
  readonly #report: Report;
  readonly #records: RunRecord[];
  readonly #counts: Record<keyof RunCounts, number>;
  #reportedAtMs = 0;

  /** Writes a first report. `report` must summarize the records, and write the result. */
  constructor(stored: StoredRecords, context: Context, report: Report) {
    this.#stored = stored;
    this.#context = context;
    this.#report = report;
    this.#records = [...stored.records];
    this.#counts = countRecords(stored.records.filter((record) => !wasInterrupted(record)));
    this.#checkpoint();
  }

  get records(): readonly RunRecord[] {
    return latestRecords(this.#records);
  }

  /** Stores and emits the record of a run that has ended. Throws if it cannot be written. */
  add(record: RunRecord): void {
    this.update(record);
    if (!wasInterrupted(record)) {
      this.#counts[countedAs(record)]++;
    }
    this.#context.emit({ type: 'record', record, counts: { ...this.#counts }, requested: this.#stored.requested });
  }

  /** Stores a record in place of the run's earlier one. */
  update(record: RunRecord): void {
    const path = join(this.#stored.folder, resultFiles.records);
    try {
      appendFileSync(path, `${JSON.stringify(record)}\n`);
    } catch (thrown) {
      throw writeError(thrown, path, this.#stored.flag);
    }
    this.#records.push(record);
    if (record.folder !== null || Date.now() - this.#reportedAtMs > reportIntervalMs) {
      this.#checkpoint();
    }
  }

  report(ending: Ending): ManyResult {
    return this.#report(this.records, ending);
  }

  /** The report is marked as interrupted, in case this process never replaces it. */
  #checkpoint(): void {
    this.report({ wasInterrupted: true, mayBeRunning: true });
    this.#reportedAtMs = Date.now();
  }
}
