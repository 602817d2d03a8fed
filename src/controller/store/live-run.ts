import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';
import { resolveFile } from '../../base/real/folder-files.ts';
import type { Operation } from '../../history/operation.ts';
import { type OperationCounts, RunCounters } from '../run-counters.ts';
import { runFiles } from './run-folder.ts';

export interface LiveState {
  /** Time since the start of the run. */
  readonly elapsedMs: number;
  readonly counts: OperationCounts;
  /** Human-readable descriptions of the active faults. */
  readonly faults: readonly string[];
  /** Operation outcome counts for each of the last 60 seconds, oldest first. */
  readonly recent: readonly OperationCounts[];
}

export const recentSeconds = 60;
const maxBytesPerPoll = 1 << 24;

/** Tails a running test's history. Each call to `poll` reads only what was appended since the previous call. */
export class LiveRun {
  readonly #folder: string;
  readonly #counters = new RunCounters();
  readonly #countsBySecond = new Map<number, { ok: number; fail: number; info: number }>();
  #readBytes = 0;
  #timeNs = 0;

  constructor(folder: string) {
    this.#folder = folder;
  }

  poll(): LiveState {
    for (const line of this.#readNewLines().split('\n')) {
      const operation = parseOperation(line);
      if (operation !== null) this.#count(operation);
    }
    const second = Math.floor(this.#timeNs / 1e9);
    const recent = Array.from({ length: Math.min(recentSeconds, second + 1) }, (_, secondsAgo) => second - secondsAgo)
      .reverse()
      .map((bucket) => this.#countsBySecond.get(bucket) ?? { ok: 0, fail: 0, info: 0 });
    for (const bucket of this.#countsBySecond.keys())
      if (bucket <= second - recentSeconds) this.#countsBySecond.delete(bucket);
    return { elapsedMs: this.#timeNs / 1e6, counts: this.#counters.counts, faults: this.#counters.faults, recent };
  }

  #count(operation: Operation): void {
    this.#counters.count(operation);
    this.#timeNs = Math.max(this.#timeNs, operation.time ?? 0);
    if (operation.process === 'nemesis' || operation.type === 'invoke') return;
    const second = Math.floor(this.#timeNs / 1e9);
    const counts = this.#countsBySecond.get(second) ?? { ok: 0, fail: 0, info: 0 };
    counts[operation.type]++;
    this.#countsBySecond.set(second, counts);
  }

  /**
   * Returns the complete lines appended to the history since the previous call. Returns an empty string on error, so that one unreadable history does
   * not break a view that shows several runs.
   */
  #readNewLines(): string {
    try {
      const path = resolveFile(this.#folder, runFiles.history);
      return path === null ? '' : this.#read(path);
    } catch {
      return '';
    }
  }

  #read(path: string): string {
    const file = openSync(path, constants.O_RDONLY | (constants.O_NOFOLLOW ?? 0));
    try {
      const length = Math.max(0, Math.min(fstatSync(file).size - this.#readBytes, maxBytesPerPoll));
      const bytes = Buffer.alloc(length);
      const read = bytes.subarray(0, readSync(file, bytes, 0, length, this.#readBytes));
      const end = read.lastIndexOf('\n') + 1;
      // Skip any line longer than the read buffer, since no operation is that long.
      this.#readBytes += end === 0 && length === maxBytesPerPoll ? length : end;
      return read.toString('utf8', 0, end);
    } finally {
      closeSync(file);
    }
  }
}

/** Parses a history line. Returns null if it is not a valid operation, since the file may come from anywhere. */
function parseOperation(line: string): Operation | null {
  try {
    const { type, process, f, time, value } = (JSON.parse(line) ?? {}) as Partial<Operation>;
    const isValidType = type === 'invoke' || type === 'ok' || type === 'fail' || type === 'info';
    if (!isValidType || typeof f !== 'string' || process === undefined || !Number.isFinite(time)) return null;
    return { index: 0, time: time ?? 0, type, process, f, value };
  } catch {
    return null;
  }
}
