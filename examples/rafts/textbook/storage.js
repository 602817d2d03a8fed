// Keeps Raft's persistent state: the term, the vote, the latest snapshot, and the log after it.
// Each change is a JSON line in a write-ahead log, and is durable when its method returns.

import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeSync } from 'node:fs';

export class Storage {
  term = 0;
  votedFor = null;
  /** Has the state machine's `data`, and the `index` and `term` of the last entry in it. */
  snapshot;

  #entries = [];
  #folder;
  #file;

  /** Recovers the state from `folder`. If that is undefined, nothing is read or written. */
  constructor(folder, initialData) {
    this.#folder = folder;
    this.snapshot = { index: 0, term: 0, data: initialData };
    if (folder !== undefined) {
      this.#recover();
    }
  }

  get lastIndex() {
    return this.snapshot.index + this.#entries.length;
  }

  get lastTerm() {
    return this.termAt(this.lastIndex);
  }

  entryAt(index) {
    return this.#entries[index - this.snapshot.index - 1];
  }

  /** Returns undefined before the snapshot's index, and after the end of the log. */
  termAt(index) {
    return index === this.snapshot.index ? this.snapshot.term : this.entryAt(index)?.term;
  }

  entriesAfter(index, maxCount = Number.POSITIVE_INFINITY) {
    const start = index - this.snapshot.index;
    return this.#entries.slice(start, start + maxCount);
  }

  /** Returns `[index, term]` for the snapshot, and for the first entry of each later term. */
  termChanges() {
    return [this.snapshot, ...this.#entries]
      .map(({ term }, offset) => [this.snapshot.index + offset, term])
      .filter(([index, term]) => term !== this.termAt(index - 1));
  }

  saveVote(term, votedFor) {
    this.#save({ term, votedFor });
  }

  /** Replaces the log from the index `from` on. */
  saveEntries(from, entries) {
    this.#save({ from, entries });
  }

  /** Keeps the entries after the snapshot, unless the log conflicts with it. */
  saveSnapshot(snapshot) {
    this.#entries = this.termAt(snapshot.index) === snapshot.term ? this.entriesAfter(snapshot.index) : [];
    this.snapshot = snapshot;
    if (this.#folder !== undefined) {
      closeSync(this.#file);
      this.#rewrite();
    }
  }

  #save(record) {
    this.#apply(record);
    if (this.#folder !== undefined) {
      writeSync(this.#file, `${JSON.stringify(record)}\n`);
      fsyncSync(this.#file);
    }
  }

  #apply({ snapshot, from, entries, term, votedFor }) {
    if (snapshot !== undefined) {
      this.snapshot = snapshot;
    }
    if (entries !== undefined) {
      this.#entries.splice(from - this.snapshot.index - 1, this.#entries.length, ...entries);
    }
    if (term !== undefined) {
      this.term = term;
      this.votedFor = votedFor;
    }
  }

  #recover() {
    for (const record of readRecords(`${this.#folder}/wal`)) {
      this.#apply(record);
    }
    // New records must not follow a torn one.
    this.#rewrite();
  }

  /** Atomically replaces the write-ahead log by one that has the whole state in a single record. */
  #rewrite() {
    const { snapshot, term, votedFor } = this;
    const wholeState = { snapshot, term, votedFor, from: snapshot.index + 1, entries: this.#entries };
    this.#file = openSync(`${this.#folder}/wal.new`, 'w');
    writeSync(this.#file, `${JSON.stringify(wholeState)}\n`);
    fsyncSync(this.#file);
    renameSync(`${this.#folder}/wal.new`, `${this.#folder}/wal`);

    // A rename is durable only once its folder is synced.
    const folder = openSync(this.#folder, 'r');
    fsyncSync(folder);
    closeSync(folder);
  }
}

function readRecords(path) {
  const records = [];
  for (const line of existsSync(path) ? readFileSync(path, 'utf8').split('\n') : []) {
    try {
      records.push(JSON.parse(line));
    } catch {
      // The file ends here, or a power cut tore this record before the node could act on it.
      break;
    }
  }
  return records;
}
