import { closeSync, fstatSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { asChaosError, UsageError } from '../base/errors.ts';

/**
 * Reads a file's bytes, more than once if necessary. A pipe can be read only once, so its contents
 * are copied to an anonymous temporary file.
 */
export class FileSource {
  readonly path: string;
  readonly #fd: number;
  /** The temporary copy of a pipe's contents. Null for a regular file. */
  readonly #spoolFd: number | null;

  /** Throws a `no-history` UsageError if the file cannot be read. */
  constructor(path: string) {
    this.path = path;
    this.#fd = withReadError(path, () => openSync(path, 'r'));
    this.#spoolFd = withReadError(path, () => (fstatSync(this.#fd).isFile() ? null : createAnonymousFile()));
  }

  /** Yields the bytes from the start. For a pipe, the copy of what has been read comes first. */
  *chunks(): Generator<Uint8Array, undefined> {
    let position = 0;
    for (const file of this.#spoolFd === null ? [this.#fd] : [this.#spoolFd, this.#fd]) {
      const isPipe = this.#spoolFd !== null && file === this.#fd;
      for (;;) {
        const chunk = new Uint8Array(chunkBytes);
        const count = withReadError(this.path, () => readSync(file, chunk, 0, chunkBytes, isPipe ? null : position));
        if (count === 0) {
          break;
        }
        if (isPipe) {
          this.#spool(chunk.subarray(0, count), position);
        }
        position += count;
        yield chunk.subarray(0, count);
      }
    }
  }

  close(): void {
    closeSync(this.#fd);
    if (this.#spoolFd !== null) {
      closeSync(this.#spoolFd);
    }
  }

  #spool(bytes: Uint8Array, position: number): void {
    for (let written = 0; written < bytes.length; ) {
      written += writeSync(this.#spoolFd!, bytes, written, bytes.length - written, position + written);
    }
  }
}

const chunkBytes = 1 << 20;

/** Creates a temporary file and unlinks it, so that the OS reclaims it even after a crash. */
function createAnonymousFile(): number {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-'));
  try {
    return openSync(join(folder, 'pipe'), 'wx+');
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function withReadError<T>(path: string, call: () => T): T {
  try {
    return call();
  } catch (thrown) {
    throw new UsageError('no-history', asChaosError(thrown, `cannot read ${path}`).message, {
      remedy: 'Specify a history file, or a run folder that contains history.jsonl.',
      cause: thrown,
    });
  }
}
