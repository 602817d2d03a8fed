import type { Random } from '../../../src/base/random.ts';
import type { Write } from '../../../src/raft/protocol/events.ts';
import type { SnapshotMeta } from '../../../src/raft/protocol/messages.ts';
import { FileStorage } from '../../../src/raft/storage/file-storage.ts';
import { type DiskChange, fastClock, PlainDisk } from './plain-disk.ts';
import {
  applied,
  bytes,
  type Contents,
  drawWrite,
  nothing,
  recovered,
  StorageIncarnation,
  snapshotOf,
  textOf,
} from './storage-incarnation.ts';

/** So small that a few writes fill a segment, and few bytes have several chunks. */
const smallFiles = { segmentBytes: 2048, snapshotChunkBytes: 200 };

export function incarnationOn(disk: PlainDisk): StorageIncarnation {
  return new StorageIncarnation(fastClock, new FileStorage(fastClock, disk, 'data', smallFiles));
}

/** The storage's durability guarantees, and the states that recovery may find. */
export class Guarantees {
  /** The contents after none, one, two... of the writes. */
  readonly #after: Contents[] = [nothing];
  #durable = 0;
  #storing: SnapshotMeta | null = null;
  #stored: readonly SnapshotMeta[] = [];
  readonly #texts = new Map<string, string>();

  get contents(): Contents {
    return this.#after.at(-1) ?? nothing;
  }

  given(write: Write): void {
    this.#after.push(applied(this.contents, write));
  }

  durable(writes: number): void {
    this.#durable = writes;
  }

  /** All writes are durable, and this is the state after a restart. */
  restarted({ start, entries }: Pick<Contents, 'start' | 'entries'>): void {
    const latest = { ...this.contents, start, entries };
    this.#after.length = 0;
    this.#after.push(latest);
    this.#durable = 0;
    this.#texts.clear();
  }

  storing(snapshot: SnapshotMeta): void {
    this.#storing = snapshot;
    this.#after.push({ ...this.#pop(), snapshots: [...this.#stored, snapshot] });
  }

  stored(): void {
    if (this.#storing !== null) {
      this.#stored = [...this.#stored, this.#storing];
    }
    this.#storing = null;
  }

  /** All states that recovery may find now, as strings. */
  possible(): Set<string> {
    const texts = new Set<string>();
    const storing = this.#storing === null ? [] : [[...this.#stored, this.#storing]];
    for (let writes = this.#durable; writes < this.#after.length; writes++) {
      for (const snapshots of [this.#stored, ...storing]) {
        const key = `${writes} ${snapshots.length}`;
        const text = this.#texts.get(key) ?? textOf(recovered({ ...(this.#after[writes] ?? nothing), snapshots }));
        this.#texts.set(key, text);
        texts.add(text);
      }
    }
    return texts;
  }

  #pop(): Contents {
    return this.#after.pop() ?? nothing;
  }
}

/**
 * A random incarnation of a node's storage, with every kind of operation: votes, entries large and
 * small, alone and in groups, truncations, snapshots taken while it is written, snapshots received
 * and given up, restarts. After each step `guarantees` says what is to be found.
 */
export class Script {
  readonly guarantees = new Guarantees();
  readonly disk: PlainDisk;
  readonly #random: Random;
  #incarnation: StorageIncarnation;
  #given = 0;

  /** `changed` is called for each change of the disk. */
  constructor(random: Random, changed: (change: DiskChange) => void = () => {}) {
    this.#random = random;
    this.disk = new PlainDisk(new Map(), changed);
    this.#incarnation = incarnationOn(this.disk);
  }

  /** All states that recovery may find now, as strings. */
  possible(): Set<string> {
    this.guarantees.durable(this.#incarnation.durable.at(-1) ?? 0);
    return this.guarantees.possible();
  }

  async run(steps: number): Promise<void> {
    await this.#open();
    for (let step = 0; step < steps; step++) {
      const choice = this.#random.integer(0, 19);
      if (choice < 12) {
        await this.#write(this.#random.pick([1, 1, 1, 2, 5]));
      } else if (choice < 16) {
        await this.#saveWhileWriting();
      } else if (choice < 18) {
        await this.#receive();
      } else {
        await this.#restart();
      }
      if (this.#incarnation.failed.length > 0) {
        throw this.#incarnation.failed[0]!;
      }
    }
  }

  async close(): Promise<void> {
    await this.#incarnation.close();
  }

  async #open(): Promise<void> {
    this.guarantees.durable(this.#given);
    this.#incarnation = incarnationOn(this.disk);
    const { durable } = await this.#incarnation.open();
    this.#given = 0;
    if (!this.possible().has(textOf(durable))) {
      throw new Error(`found what was not written: ${textOf(durable)}`);
    }
    const { snapshot, entries } = durable;
    this.guarantees.restarted({ start: snapshot ?? { index: 0, term: 0 }, entries });
  }

  #give(write: Write): Promise<void> {
    this.guarantees.given(write);
    return this.#incarnation.commit(write);
  }

  async #write(count: number): Promise<void> {
    const input: Promise<void>[] = [];
    for (let at = 0; at < count; at++) {
      this.#given += 1;
      input.push(this.#give(drawWrite(this.#random, this.#given, this.guarantees.contents)));
    }
    await Promise.all(input);
  }

  async #saveWhileWriting(): Promise<void> {
    const { contents } = this.guarantees;
    const { start, entries, snapshots } = contents;
    const newest = Math.max(start.index, snapshots.at(-1)?.index ?? 0);
    const lastIndex = start.index + entries.length;
    if (lastIndex <= newest) {
      return this.#write(1);
    }
    const index = this.#random.integer(newest + 1, lastIndex);
    const own = entries[index - start.index - 1];
    if (own === undefined) {
      return;
    }
    const snapshot = snapshotOf(index, own.term);
    this.guarantees.storing(snapshot);
    const saved = this.#incarnation
      .save(snapshot, bytes(this.#random.integer(0, 900), index))
      .then(() => this.guarantees.stored());
    await this.#write(this.#random.integer(1, 4));
    await saved;
  }

  async #receive(): Promise<void> {
    const { start, entries, term } = this.guarantees.contents;
    const snapshot = snapshotOf(start.index + entries.length + this.#random.integer(1, 5), term);
    const data = bytes(this.#random.integer(1, 900), snapshot.index);
    if (this.#random.integer(0, 2) === 0) {
      await this.#incarnation.receive(snapshot, 0, data, false);
    }
    const half = this.#random.integer(1, data.length);
    if (half < data.length) {
      await this.#incarnation.receive(snapshot, 0, data.subarray(0, half), false);
    }
    this.guarantees.storing(snapshot);
    const offset = half < data.length ? half : 0;
    await this.#incarnation.receive(snapshot, offset, data.subarray(offset), true);
    this.guarantees.stored();
    this.#given += 1;
    const restartAfter = { index: snapshot.index, term: snapshot.term };
    const { votedFor } = this.guarantees.contents;
    await this.#give({ write: this.#given, term, votedFor, restartAfter, truncateFrom: null, entries: [] });
  }

  async #restart(): Promise<void> {
    await this.#incarnation.close();
    await this.#open();
  }
}
