// Keeps Raft's persistent state in two files: the latest snapshot, and a write-ahead log of JSON
// lines with the term, the vote and the entries. Votes are synced at once, and entries in the
// background, in groups. A snapshot is durable before the log loses the entries that it covers.

import { closeSync, existsSync, fsync, fsyncSync, openSync, readFileSync, renameSync, writeSync } from 'node:fs';

export class Storage {
  term = 0;
  votedFor = null;
  /** Has the `index` and `term` of its last entry, and the `config` and the state at that entry. */
  snapshot;
  /** The entry before the log. The snapshot may cover a few more. */
  base = { index: 0, term: 0 };
  durableIndex;

  #entries = [];
  #folder;
  #file;
  #onDurable;
  /** The sync in progress, with its `file` and the last `index` that it covers. */
  #syncing = null;
  #needsAnotherSync = false;

  /** Recovers the state from `folder`. Calls `onDurable(index)` after each sync of entries. */
  constructor(folder, firstSnapshot, onDurable) {
    this.#folder = folder;
    this.#onDurable = onDurable;
    this.snapshot = readRecords(`${folder}/snapshot`)[0] ?? firstSnapshot;
    for (const record of readRecords(`${folder}/wal`)) {
      this.#apply(record);
    }
    if (this.base.index > this.snapshot.index) {
      throw new Error('entries are missing after the snapshot');
    }

    // The node may have crashed after storing a leader's snapshot, and before discarding its log.
    if (!this.has(this.snapshot)) {
      this.#apply({ base: idOf(this.snapshot) });
    }
    // New records must not follow a torn one.
    this.compact(this.snapshot.index);
    this.durableIndex = this.lastIndex;
  }

  get lastIndex() {
    return this.base.index + this.#entries.length;
  }

  get lastTerm() {
    return this.termAt(this.lastIndex);
  }

  entryAt(index) {
    return this.#entries[index - this.base.index - 1];
  }

  /** Returns undefined before the base, and after the end of the log. */
  termAt(index) {
    return index === this.base.index ? this.base.term : this.entryAt(index)?.term;
  }

  has({ index, term }) {
    return this.termAt(index) === term;
  }

  entriesAfter(index, maxCount = Number.POSITIVE_INFINITY) {
    const start = index - this.base.index;
    return this.#entries.slice(start, start + maxCount);
  }

  /** Returns the latest configuration up to `lastIndex`, or else that of the snapshot. */
  configAt(lastIndex) {
    for (let index = lastIndex; index > this.snapshot.index; index--) {
      const { members } = this.entryAt(index);
      if (members !== undefined) {
        return { index, members };
      }
    }
    return this.snapshot.config;
  }

  /** Returns `[index, term]` for the base, and for the first entry of each later term. */
  termChanges() {
    return [this.base, ...this.#entries]
      .map(({ term }, offset) => [this.base.index + offset, term])
      .filter(([index, term]) => term !== this.termAt(index - 1));
  }

  saveVote(term, votedFor) {
    this.#write({ term, votedFor });
    fsyncSync(this.#file);
  }

  /** Replaces the log from the index `from` on. */
  saveEntries(from, entries) {
    this.durableIndex = Math.min(this.durableIndex, from - 1);
    this.#limitSyncTo(from - 1);
    this.#write({ from, entries });
    this.#sync();
  }

  /** Writes this node's snapshot in the background. Tells `done` whether it is now the latest. */
  buildSnapshot(snapshot, done) {
    const file = this.#create('snapshot.built', snapshot);
    fsync(file, (error) => {
      if (error) {
        throw error;
      }
      closeSync(file);
      // A leader's snapshot may have been installed meanwhile.
      const isLatest = snapshot.index > this.snapshot.index;
      if (isLatest) {
        this.#rename('snapshot.built', 'snapshot');
        this.snapshot = snapshot;
      }
      done(isLatest);
    });
  }

  /** Stores a leader's snapshot. Keeps the log only if that has the snapshot's last entry. */
  installSnapshot(snapshot) {
    const file = this.#create('snapshot.received', snapshot);
    fsyncSync(file);
    closeSync(file);
    this.#rename('snapshot.received', 'snapshot');
    this.snapshot = snapshot;
    if (this.has(snapshot)) {
      this.durableIndex = Math.max(this.durableIndex, snapshot.index);
      return;
    }

    this.durableIndex = snapshot.index;
    this.#limitSyncTo(0);
    this.#write({ base: idOf(snapshot) });
    this.#sync();
  }

  /** Drops the entries up to `index`, by atomically replacing the write-ahead log. */
  compact(index) {
    if (index < this.base.index) {
      return;
    }
    const { term, votedFor } = this;
    const base = { index, term: this.termAt(index) };
    const record = { term, votedFor, base, from: index + 1, entries: this.entriesAfter(index) };
    this.#apply(record);

    // A sync in progress closes its file when it ends.
    if (this.#file !== undefined && this.#file !== this.#syncing?.file) {
      closeSync(this.#file);
    }
    this.#file = this.#create('wal.new', record);
    fsyncSync(this.#file);
    this.#rename('wal.new', 'wal');
  }

  #sync() {
    this.#needsAnotherSync = this.#syncing !== null;
    if (this.#needsAnotherSync) {
      return;
    }
    const sync = { file: this.#file, index: this.lastIndex };
    this.#syncing = sync;
    fsync(sync.file, (error) => {
      if (error) {
        throw error;
      }
      if (sync.file !== this.#file) {
        closeSync(sync.file);
      }
      this.#syncing = null;
      this.durableIndex = Math.max(this.durableIndex, sync.index);
      if (this.#needsAnotherSync) {
        this.#sync();
      }
      this.#onDurable(sync.index);
    });
  }

  /** A sync in progress does not cover the entries that are about to be written after `index`. */
  #limitSyncTo(index) {
    if (this.#syncing !== null) {
      this.#syncing.index = Math.min(this.#syncing.index, index);
    }
  }

  #write(record) {
    this.#apply(record);
    writeSync(this.#file, `${JSON.stringify(record)}\n`);
  }

  #apply({ base, from, entries, term, votedFor }) {
    if (base !== undefined) {
      this.base = base;
      this.#entries = [];
    }
    if (entries !== undefined) {
      this.#entries.splice(from - this.base.index - 1, this.#entries.length, ...entries);
    }
    if (term !== undefined) {
      this.term = term;
      this.votedFor = votedFor;
    }
  }

  #create(name, record) {
    const file = openSync(`${this.#folder}/${name}`, 'w');
    writeSync(file, `${JSON.stringify(record)}\n`);
    return file;
  }

  /** A rename is durable only once its folder is synced. */
  #rename(from, to) {
    renameSync(`${this.#folder}/${from}`, `${this.#folder}/${to}`);
    const folder = openSync(this.#folder, 'r');
    fsyncSync(folder);
    closeSync(folder);
  }
}

function idOf({ index, term }) {
  return { index, term };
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
