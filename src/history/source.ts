import { spawnSync } from 'node:child_process';
import { closeSync, fstatSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { asChaosError, UsageError } from '../base/errors.ts';

/**
 * Reads a file's bytes, more than once if necessary. A pipe can be read only once, so its contents
 * are copied to an anonymous temporary file. A gzip file is decompressed into such a file too.
 */
export class FileSource {
  readonly path: string;
  readonly #fd: number;
  /** The temporary copy of a pipe's contents. Null for a regular file. */
  readonly #spoolFd: number | null;
  #decompressedFd: number | null = null;

  /** Throws a `no-history` UsageError if the file cannot be read. */
  constructor(path: string) {
    this.path = path;
    this.#fd = withReadError(path, () => openSync(path, 'r'));
    this.#spoolFd = withReadError(path, () => (fstatSync(this.#fd).isFile() ? null : createAnonymousFile()));
  }

  /** Yields the bytes from the start. Throws a `bad-history` UsageError for a damaged gzip file. */
  *chunks(): Generator<Uint8Array, undefined> {
    if (this.#decompressedFd === null && this.isGzip()) {
      for (const _ of this.#unreadChunks()) {
        // Read a pipe to its end, so that its temporary copy is complete.
      }
      this.#decompressedFd = withReadError(this.path, createAnonymousFile);
      gunzip(this.path, this.#spoolFd ?? this.#fd, this.#decompressedFd);
    }
    yield* this.#decompressedFd === null ? this.#rawChunks() : this.#read(this.#decompressedFd, 'file');
  }

  close(): void {
    closeSync(this.#fd);
    for (const fd of [this.#spoolFd, this.#decompressedFd]) {
      if (fd !== null) {
        closeSync(fd);
      }
    }
  }

  /** Checks for gzip's two magic bytes, because a pipe has no file extension. */
  isGzip(): boolean {
    const head: number[] = [];
    for (const chunk of this.#rawChunks()) {
      head.push(...chunk.subarray(0, 2));
      if (head.length >= 2) {
        break;
      }
    }
    return head[0] === 0x1f && head[1] === 0x8b;
  }

  /**
   * Yields the bytes without decompressing them. For a pipe, replays the temporary copy and then
   * reads on.
   */
  *#rawChunks(): Generator<Uint8Array, undefined> {
    yield* this.#read(this.#spoolFd ?? this.#fd, 'file');
    yield* this.#unreadChunks();
  }

  /**
   * Yields the rest of a pipe, and appends it to the temporary copy. Yields nothing for a regular
   * file.
   */
  *#unreadChunks(): Generator<Uint8Array, undefined> {
    if (this.#spoolFd === null) {
      return;
    }
    for (const chunk of this.#read(this.#fd, 'pipe')) {
      this.#spool(chunk, fstatSync(this.#spoolFd).size);
      yield chunk;
    }
  }

  *#read(fd: number, kind: 'file' | 'pipe'): Generator<Uint8Array, undefined> {
    for (let position = 0; ;) {
      const chunk = new Uint8Array(chunkBytes);
      const count = withReadError(this.path, () =>
        readSync(fd, chunk, 0, chunkBytes, kind === 'pipe' ? null : position),
      );
      if (count === 0) {
        return;
      }
      position += count;
      yield chunk.subarray(0, count);
    }
  }

  #spool(bytes: Uint8Array, position: number): void {
    for (let written = 0; written < bytes.length;) {
      written += writeSync(this.#spoolFd!, bytes, written, bytes.length - written, position + written);
    }
  }
}

/**
 * Chunks are small so that the text and the operations parsed from one are short-lived. V8 can then
 * free them in its cheap collections of the young generation.
 */
const chunkBytes = 1 << 16;

const gunzipProgram = `
  const fs = require('node:fs');
  const input = fs.createReadStream('', { fd: 0, start: 0 });
  const gunzip = require('node:zlib').createGunzip({ chunkSize: ${chunkBytes} });
  require('node:stream/promises').pipeline(input, gunzip, fs.createWriteStream('', { fd: 1 })).catch((error) => {
    fs.writeSync(2, error.message);
    process.exitCode = 1;
  });`;

/**
 * Decompresses a whole file. Histories are read synchronously, but Node's zlib streams are
 * asynchronous, so this function runs them in a subprocess and waits for it. Decompressing in
 * advance also verifies gzip's checksum before any checker sees the data.
 */
function gunzip(path: string, inputFd: number, outputFd: number): void {
  const { status, signal, error, stderr } = spawnSync(process.execPath, ['-e', gunzipProgram], {
    stdio: [inputFd, outputFd, 'pipe'],
    env: { ...process.env, NODE_OPTIONS: '' },
  });
  if (status !== 0) {
    throw new UsageError('bad-history', `cannot decompress ${path}: ${error?.message ?? signal ?? stderr}`, {
      remedy: `If the file is truncated or damaged, copy it again, or recover its beginning with \`gzip -dc\`. Its contents must also fit into ${tmpdir()}.`,
    });
  }
}

/** Creates a temporary file and unlinks it, so that the OS reclaims it even after a crash. */
function createAnonymousFile(): number {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-'));
  try {
    return openSync(join(folder, 'history'), 'wx+');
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
