// Lets the built-in node act like an application that keeps its state in its own database, apart
// from the Raft log.

import { assert } from '../../base/assert.ts';
import { ByteReader, ByteWriter, concatBytes } from '../../base/bytes.ts';
import { asChaosError, type ChaosError } from '../../base/errors.ts';
import { type Clock, sleep, toPromise } from '../../base/ports/clock.ts';
import type { Disk, DiskFile } from '../../base/ports/disk.ts';
import { checksum } from '../../raft/checksum.ts';
import type { DeliveredMessage } from '../../raft/deliveries.ts';
import type { ChangeResult } from './commands.ts';
import type { NodeState } from './node-state.ts';

interface StoredStateOptions {
  readonly clock: Clock;
  readonly disk: Disk;
  /** The directory that holds the state file. It is created if it does not exist. */
  readonly directory: string;
  readonly state: NodeState;
  /** How long changes are batched. As in many databases, a crash loses the most recent ones. */
  readonly batchWindowMs: number;
  /** Called once if the disk fails. */
  readonly onError?: (error: ChaosError) => void;
}

/**
 * Persists a node's state in a dedicated file, as a database would. The file starts with a full
 * copy of the state, followed by all later messages. Each record consists of a checksum, a
 * position or `noPosition`, the log ID or 0, a length and the payload.
 */
export class StoredState {
  /** The position of the last durable message, or null during a restore. */
  position: number | null = 0;
  /**
   * The random ID of the Raft log that the messages are from, if known. It is stored with each
   * record.
   */
  logId: number | null = null;
  /** The error that stopped all further writes, or null while the disk is healthy. */
  #error: ChaosError | null = null;
  /** The results of applying the file's messages when it was opened, keyed by position. */
  readonly loadedResults = new Map<number, ChangeResult>();
  readonly #options: StoredStateOptions;
  readonly #path: string;
  #file: DiskFile | null = null;
  #endOffset = 0;
  /**
   * The messages that are waiting to be written. Their payloads are not copied, because the library
   * guarantees that the application may keep them.
   */
  #pending: DeliveredMessage[] = [];
  #lastPendingPosition = 0;
  #writing: Promise<void> | null = null;

  private constructor(options: StoredStateOptions) {
    this.#options = options;
    this.#path = `${options.directory}/state`;
  }

  /** Opens a node's state file and loads it into `state`. */
  static async open(options: StoredStateOptions): Promise<StoredState> {
    const { clock, disk, directory, state } = options;
    const stored = new StoredState(options);
    await toPromise<void>(clock, (done) => disk.makeDirectory(directory, done));
    const bytes = await toPromise<Uint8Array | null>(clock, (done) => disk.readFile(stored.#path, done));
    if (bytes === null) {
      await stored.replace(0);
      return stored;
    }

    for (const { position, logId, payload, end } of readRecords(bytes)) {
      const isFirstRecord = stored.#endOffset === 0;
      if (isFirstRecord) {
        state.restore(payload);
      } else {
        stored.loadedResults.set(position, state.apply({ position, payload }));
      }
      stored.position = position === noPosition ? null : position;
      stored.logId = logId === 0 ? null : logId;
      stored.#endOffset = end;
    }
    assert(stored.#endOffset > 0, () => `${stored.#path} must start with a full copy of the state`);

    const file = await stored.#reopenFile();
    // A crash may have left a partial record at the end of the file, so truncate after the last
    // complete one.
    await toPromise<void>(clock, (done) => file.truncate(stored.#endOffset, done));
    return stored;
  }

  /** Stores a message, batching it with others that arrive within a short window. */
  add({ position, payload }: DeliveredMessage): void {
    this.#pending.push({ position, payload });
    this.#lastPendingPosition = position;
    if (this.#error === null) {
      this.#writing ??= this.#write();
    }
  }

  /** Replaces the file with a full copy of the current state, which it says is at `position`. */
  async replace(position: number | null): Promise<void> {
    const { clock, disk, directory, state } = this.#options;
    await this.#writing;
    const record = encodeRecord({ position: position ?? noPosition, payload: state.snapshot() }, this.logId);

    // Write a new file and rename it, so that a crash leaves either the old or the new state.
    const tempPath = `${this.#path}.new`;
    const file = await toPromise<DiskFile>(clock, (done) => disk.open(tempPath, done));
    await toPromise<void>(clock, (done) => file.truncate(0, done));
    await toPromise<void>(clock, (done) => file.writeDurably(0, record, done));
    await toPromise<void>(clock, (done) => file.close(done));
    await toPromise<void>(clock, (done) => disk.rename(tempPath, this.#path, done));
    await toPromise<void>(clock, (done) => disk.syncDirectory(directory, done));

    await this.#reopenFile();
    this.#endOffset = record.length;
    this.position = position;
  }

  /**
   * Reads the file and discards the bytes, to imitate the disk access of a database that takes a
   * snapshot. Rejects if the disk fails.
   */
  async read(): Promise<void> {
    const { clock, disk } = this.#options;
    await toPromise(clock, (done) => disk.readFile(this.#path, done));
  }

  throwIfFailed(): void {
    if (this.#error !== null) {
      throw this.#error;
    }
  }

  /** Waits until all added messages are durable. Rejects if the disk fails. */
  async flush(): Promise<void> {
    await this.#writing;
    this.throwIfFailed();
  }

  /** Writes the added messages, and closes the file. */
  async close(): Promise<void> {
    await this.#writing;
    const file = this.#file;
    this.#file = null;
    if (file !== null) {
      await toPromise<void>(this.#options.clock, (done) => file.close(done));
    }
  }

  async #reopenFile(): Promise<DiskFile> {
    const { clock, disk } = this.#options;
    await this.close();
    const file = await toPromise<DiskFile>(clock, (done) => disk.open(this.#path, done));
    this.#file = file;
    return file;
  }

  /** Writes batches until no message is pending, or the disk fails. */
  async #write(): Promise<void> {
    const { clock, batchWindowMs, onError } = this.#options;
    try {
      while (this.#pending.length > 0) {
        await sleep(clock, batchWindowMs);
        const bytes = concatBytes(this.#pending.splice(0).map((message) => encodeRecord(message, this.logId)));
        const position = this.#lastPendingPosition;
        await toPromise<void>(clock, (done) => this.#file?.writeDurably(this.#endOffset, bytes, done));
        this.#endOffset += bytes.length;
        this.position = position;
      }
    } catch (thrown) {
      this.#error = asChaosError(thrown, 'the database');
      onError?.(this.#error);
    }
    this.#writing = null;
  }
}

const writer = new ByteWriter(16 * 1024);

function encodeRecord({ position, payload }: DeliveredMessage, logId: number | null): Uint8Array {
  // The zero reserves the place of the checksum, which is filled in afterwards (little-endian).
  const record = writer
    .clear()
    .u32(0)
    .u53(position)
    .u53(logId ?? 0)
    .bytes(payload)
    .finish();
  new DataView(record.buffer, record.byteOffset).setUint32(0, checksum(record, checksumBytes), true);
  return record;
}

/** Yields records, stopping at the first one that is incomplete or corrupt. */
function* readRecords(
  bytes: Uint8Array,
): Generator<DeliveredMessage & { readonly logId: number; readonly end: number }> {
  for (let start = 0; start + headerBytes <= bytes.length;) {
    const reader = new ByteReader(bytes, start);
    const sum = reader.u32();
    const position = reader.u53();
    const logId = reader.u53();
    const length = reader.u32();
    const end = start + headerBytes + length;
    if (end > bytes.length || checksum(bytes, start + checksumBytes, end) !== sum) {
      return;
    }
    yield { position, logId, payload: bytes.subarray(end - length, end), end };
    start = end;
  }
}

const noPosition = Number.MAX_SAFE_INTEGER;
const checksumBytes = 4;
/** The checksum, the position and log ID (u53), and the payload's length (u32). */
const headerBytes = checksumBytes + 8 + 8 + 4;
