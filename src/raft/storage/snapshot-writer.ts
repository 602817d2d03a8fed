import { concatBytes } from '../../base/bytes.ts';
import type { SnapshotMeta } from '../protocol/messages.ts';
import type { Directory, OpenFile } from './directory.ts';
import { checksumBytes, encodeHeader, type SnapshotHeader, sealChunk } from './snapshot-format.ts';

/**
 * A snapshot file is written and synced in batches of this many bytes. A single sync at the end
 * would stall log writes for too long.
 */
const syncBatchBytes = 1024 * 1024;

/**
 * Writes a snapshot file, which consists of a header and chunks. Each chunk is a checksum followed
 * by up to `chunkBytes` of data. The header is written last because it contains the data length.
 */
export class SnapshotWriter {
  readonly #file: OpenFile;
  readonly #snapshot: SnapshotMeta;
  readonly #chunkBytes: number;
  readonly #headerBytes: number;
  /** Full chunks that have not yet been written to the file. */
  #chunks: Uint8Array[] = [];
  #writtenChunks = 0;
  /** The chunk currently being filled. It holds `#partialBytes` bytes of data. */
  #partial: Uint8Array;
  #partialBytes = 0;

  private constructor(file: OpenFile, snapshot: SnapshotMeta, chunkBytes: number) {
    this.#file = file;
    this.#snapshot = snapshot;
    this.#chunkBytes = chunkBytes;
    this.#headerBytes = encodeHeader(this.#header()).length;
    this.#partial = new Uint8Array(checksumBytes + chunkBytes);
  }

  static async open(
    directory: Directory,
    name: string,
    snapshot: SnapshotMeta,
    chunkBytes: number,
  ): Promise<SnapshotWriter> {
    const file = await directory.open(name);
    await file.closeOnError(() => file.truncate(0));
    return new SnapshotWriter(file, snapshot, chunkBytes);
  }

  get dataBytes(): number {
    return (this.#writtenChunks + this.#chunks.length) * this.#chunkBytes + this.#partialBytes;
  }

  async write(data: Uint8Array): Promise<void> {
    for (let consumed = 0; consumed < data.length;) {
      const part = data.subarray(consumed, consumed + this.#chunkBytes - this.#partialBytes);
      this.#partial.set(part, checksumBytes + this.#partialBytes);
      this.#partialBytes += part.length;
      consumed += part.length;
      if (this.#partialBytes < this.#chunkBytes) {
        return;
      }

      this.#finishChunk();
      if (this.#chunks.length * this.#chunkBytes < syncBatchBytes) {
        continue;
      }
      const { position, bytes } = this.#takeChunks();
      await this.#file.writeDurably(position, bytes);
    }
  }

  /** Completes the file, makes it durable and closes it. */
  async finish(): Promise<void> {
    const header = encodeHeader(this.#header());
    if (this.#partialBytes > 0) {
      this.#finishChunk();
    }
    if (this.#chunks.length > 0) {
      const { position, bytes } = this.#takeChunks();
      await this.#file.write(position, bytes);
    }

    await this.#file.write(0, header);
    await this.#file.sync();
    await this.close();
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  #finishChunk(): void {
    const chunk = this.#partial.subarray(0, checksumBytes + this.#partialBytes);
    sealChunk(chunk, this.#writtenChunks + this.#chunks.length);
    this.#chunks.push(chunk);
    this.#partial = new Uint8Array(checksumBytes + this.#chunkBytes);
    this.#partialBytes = 0;
  }

  /** Dequeues all full chunks. Returns their file offset and their bytes. */
  #takeChunks(): { readonly position: number; readonly bytes: Uint8Array } {
    const position = this.#headerBytes + this.#writtenChunks * (checksumBytes + this.#chunkBytes);
    this.#writtenChunks += this.#chunks.length;
    return { position, bytes: concatBytes(this.#chunks.splice(0)) };
  }

  #header(): SnapshotHeader {
    return { snapshot: this.#snapshot, dataBytes: this.dataBytes, chunkBytes: this.#chunkBytes };
  }
}
