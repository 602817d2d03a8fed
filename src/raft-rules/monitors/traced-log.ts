import type { LogView } from '../invariants.ts';
import type { RecoveredTrace, TracedEntry } from '../trace.ts';

/** Returns a log of which only the last entry is known. */
export function logEndingAt(last: number, term: number): LogView {
  return { start: last, last, termAt: (index) => (index === last ? term : null) };
}

/**
 * The entries of one term, from `index` on. It is immutable, so that views of a log can share it.
 */
interface TermRun {
  readonly index: number;
  readonly term: number;
  readonly previous: TermRun | null;
}

function runAt(index: number, last: TermRun): TermRun {
  let run = last;
  while (run.index > index && run.previous !== null) {
    run = run.previous;
  }
  return run;
}

/**
 * A node's log, reconstructed from its trace. The log begins after index `start`, which is covered
 * by a snapshot.
 */
export class TracedLog implements LogView {
  start: number;
  last: number;
  #startTerm: number;
  #lastRun: TermRun;
  readonly #entries = new Map<number, TracedEntry>();

  constructor(start: number, startTerm: number) {
    this.start = start;
    this.last = start;
    this.#startTerm = startTerm;
    this.#lastRun = { index: start, term: startTerm, previous: null };
  }

  /**
   * Reconstructs the log that a node recovered from disk at startup. The trace records only the
   * entries' terms, so their content is taken from `before`, the node's log before the restart.
   */
  static recovered(terms: RecoveredTrace['terms'], last: number, before: TracedLog | null): TracedLog {
    // For example, `terms` = [[4, 1], [7, 2]] means that the log starts after entry 4, entries up
    // to 6 have term 1, and entries from 7 on have term 2.
    const [start, startTerm] = terms[0] ?? [0, 0];
    const changes = terms.slice(1).map(([index, term]) => ({ index, term }));
    const log = new TracedLog(start, startTerm);

    let term = startTerm;
    for (let index = start + 1; index <= last; index++) {
      const [nextChange] = changes;
      if (nextChange?.index === index) {
        term = nextChange.term;
        changes.shift();
      }
      const previous = before?.get(index);
      // An empty summary means that the entry's content is unknown.
      log.append(previous?.term === term ? previous : { term, summary: '' });
    }
    return log;
  }

  get(index: number): TracedEntry | undefined {
    return this.#entries.get(index);
  }

  termAt(index: number): number | null {
    return index === this.start ? this.#startTerm : (this.#entries.get(index)?.term ?? null);
  }

  /**
   * Returns a view that has only the current last index and term, and does not change with the log.
   */
  end(): LogView {
    return logEndingAt(this.last, this.termAt(this.last) ?? 0);
  }

  /** Returns a view of the log as it would be after a truncation. */
  upTo(last: number): LogView {
    return { start: Math.min(this.start, last), last, termAt: (index) => (index > last ? null : this.termAt(index)) };
  }

  /**
   * Assuming that the node has just become leader of `term`, returns a view that includes every
   * entry that it may append in that term. The view is a copy of the current entries' terms,
   * followed by an unlimited number of entries of `term`.
   */
  continuedIn(term: number): LogView {
    const { start } = this;
    const run = { index: this.last + 1, term, previous: this.#lastRun };
    const termAt = (index: number) => (index < Math.min(start, run.index) ? null : runAt(index, run).term);
    return { start: this.start, last: Number.POSITIVE_INFINITY, termAt };
  }

  append(entry: TracedEntry): void {
    this.last++;
    this.#entries.set(this.last, entry);
    if (entry.term !== this.#lastRun.term) {
      this.#lastRun = { index: this.last, term: entry.term, previous: this.#lastRun };
    }
  }

  /** Fills in the content of an entry for which only the term may be known. */
  setEntry(index: number, entry: TracedEntry): void {
    this.#entries.set(index, entry);
  }

  truncate(last: number): void {
    for (let index = this.last; index > last; index--) {
      this.#entries.delete(index);
    }
    this.last = Math.min(this.last, last);
    this.#lastRun = runAt(this.last, this.#lastRun);
  }

  /**
   * Replaces the log up to `index` with a snapshot. Later entries are kept only if the log contains
   * the snapshot's last entry, or starts after it.
   */
  installSnapshot(index: number, term: number): void {
    if (index < this.start || this.termAt(index) === term) {
      this.compact(index);
      return;
    }
    this.#entries.clear();
    this.start = index;
    this.last = index;
    this.#lastRun = { index, term, previous: null };
    this.#startTerm = term;
  }

  /** Drops the entries up to `index`, which a snapshot covers. */
  compact(index: number): void {
    const term = this.termAt(index);
    if (term === null || index <= this.start) {
      return;
    }
    for (let covered = this.start + 1; covered <= index; covered++) {
      this.#entries.delete(covered);
    }
    this.start = index;
    this.#startTerm = term;
  }
}
