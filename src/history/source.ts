import { closeSync, fstatSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { asChaosError, UsageError } from '../base/errors.ts';

/** Reads a file's bytes, more than once if necessary. A pipe can be read only once, so its contents are copied to an anonymous temporary file. */
export class Source {
  readonly path: string;
  readonly #file: number;
  /** The temporary copy of a pipe's contents. Null for a regular file. */
  readonly #copy: number | null;

  /** Throws a `no-history` UsageError if the file cannot be read. */
  constructor(path: string) {
    this.path = path;
    this.#file = attempt(path, () => openSync(path, 'r'));
    this.#copy = attempt(path, () => (fstatSync(this.#file).isFile() ? null : namelessFile()));
  }

  *chunks(): Generator<Uint8Array, undefined> {
    let position = 0;
    for (const file of this.#copy === null ? [this.#file] : [this.#copy, this.#file]) {
      const isPipe = this.#copy !== null && file === this.#file;
      for (;;) {
        const chunk = new Uint8Array(chunkBytes);
        const count = attempt(this.path, () => readSync(file, chunk, 0, chunkBytes, isPipe ? null : position));
        if (count === 0) break;
        if (isPipe) this.#keep(chunk.subarray(0, count), position);
        position += count;
        yield chunk.subarray(0, count);
      }
    }
  }

  close(): void {
    closeSync(this.#file);
    if (this.#copy !== null) closeSync(this.#copy);
  }

  #keep(bytes: Uint8Array, position: number): void {
    for (let written = 0; written < bytes.length; ) {
      written += writeSync(this.#copy as number, bytes, written, bytes.length - written, position + written);
    }
  }
}

const chunkBytes = 1 << 20;

/** Creates a temporary file and unlinks it, so that the OS reclaims it even after a crash. */
function namelessFile(): number {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-'));
  try {
    return openSync(join(folder, 'pipe'), 'wx+');
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function attempt<T>(path: string, call: () => T): T {
  try {
    return call();
  } catch (thrown) {
    throw new UsageError('no-history', asChaosError(thrown, `cannot read ${path}`).message, {
      remedy: 'Name a file, or the folder of a run that holds a history.jsonl.',
      cause: thrown,
    });
  }
}
