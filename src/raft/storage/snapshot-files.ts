import { assert } from '../../base/assert.ts';
import type { SnapshotMeta } from '../protocol/messages.ts';
import type { Directory } from './directory.ts';
import { SnapshotReader } from './snapshot-format.ts';
import { SnapshotWriter } from './snapshot-writer.ts';
import type { SnapshotChunk, SnapshotChunkWrite } from './storage.ts';

/** The temporary file names used for snapshots until they are complete and durable. */
const tempNames = { taken: 'snapshot-taken.tmp', received: 'snapshot-received.tmp' } as const;
export const snapshotTempNames: readonly string[] = Object.values(tempNames);

/** Whether a snapshot was taken by this node or received from the leader. */
export type SnapshotOrigin = keyof typeof tempNames;

const snapshotNamePattern = /^snapshot-([0-9]+)\.snap$/;
const maxSnapshots = 2;

/**
 * Manages the `snapshot-<index>.snap` files in a directory. A file gets its final name only after
 * it is complete and durable. Calls must not overlap, because opening a missing file creates it: a
 * read during `prune` could recreate a removed file.
 */
export class SnapshotFiles {
  readonly #directory: Directory;
  readonly #chunkBytes: number;
  /** The indices of the complete snapshots, newest first. */
  #indices: number[] = [];
  readonly #writers = new Map<SnapshotOrigin, SnapshotWriter>();

  constructor(directory: Directory, chunkBytes: number) {
    this.#directory = directory;
    this.#chunkBytes = chunkBytes;
  }

  /**
   * Verifies the newest snapshot in full, so that a node that cannot restore its state fails to
   * start. Returns the snapshot's metadata, or null if there is no snapshot.
   */
  async open(names: readonly string[]): Promise<SnapshotMeta | null> {
    this.#indices = snapshotIndices(names);
    const newest = this.#indices[0];
    if (newest === undefined) {
      return null;
    }
    return await this.#withReader(newest, async (reader) => {
      await reader.check();
      return reader.snapshot;
    });
  }

  /** Stores the next chunk. Offset 0 starts over, and the last chunk completes the snapshot. */
  async store(origin: SnapshotOrigin, { snapshot, offset, data, last }: SnapshotChunkWrite): Promise<void> {
    const name = tempNames[origin];
    if (offset === 0) {
      await this.#writers.get(origin)?.close();
      this.#writers.delete(origin);
      this.#writers.set(origin, await SnapshotWriter.open(this.#directory, name, snapshot, this.#chunkBytes));
    }

    const writer = this.#writers.get(origin);
    assert(writer?.dataBytes === offset, () => `the chunk at offset ${offset} follows the previous chunk`);
    await writer.write(data);
    if (!last) {
      return;
    }
    this.#writers.delete(origin);
    await this.#finish(writer, name, snapshot.index);
  }

  async read(index: number, offset: number, maxBytes: number): Promise<SnapshotChunk | null> {
    if (!this.#indices.includes(index)) {
      return null;
    }
    return await this.#withReader(index, (reader) => reader.read(offset, maxBytes));
  }

  /** Deletes old snapshots. It keeps the two newest, and the snapshots at `keptIndexes`. */
  async prune(keptIndexes: readonly number[]): Promise<void> {
    const obsolete = this.#indices.slice(maxSnapshots).filter((index) => !keptIndexes.includes(index));
    this.#indices = this.#indices.filter((index) => !obsolete.includes(index));
    for (const index of obsolete) {
      await this.#directory.remove(snapshotFileName(index));
    }
  }

  get newestIndex(): number {
    return this.#indices[0] ?? 0;
  }

  async close(): Promise<void> {
    for (const writer of this.#writers.values()) {
      await writer.close();
    }
  }

  async #finish(writer: SnapshotWriter, name: string, index: number): Promise<void> {
    await writer.finish();
    await this.#directory.rename(name, snapshotFileName(index));
    this.#indices = [...new Set([index, ...this.#indices])].sort((a, b) => b - a);
  }

  async #withReader<T>(index: number, use: (reader: SnapshotReader) => Promise<T>): Promise<T> {
    const reader = await SnapshotReader.open(this.#directory, snapshotFileName(index), index);
    try {
      return await use(reader);
    } finally {
      await reader.close();
    }
  }
}

/** Extracts the snapshot indices from a directory listing, newest first. */
export function snapshotIndices(names: readonly string[]): number[] {
  return names.flatMap((name) => snapshotNamePattern.exec(name)?.slice(1).map(Number) ?? []).sort((a, b) => b - a);
}

export function snapshotFileName(index: number): string {
  return `snapshot-${index}.snap`;
}
