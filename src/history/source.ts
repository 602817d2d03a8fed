import { spawnSync } from 'node:child_process';
import { closeSync, fstatSync, mkdtempDisposableSync, openSync, readSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { asChaosError, UsageError } from '../base/errors.ts';

/**
 * Reads a file's bytes, more than once if necessary. A pipe can be read only once, so its contents
 * are copied to an anonymous temporary file. A gzip file is decompressed into such a file too.
 */
export class FileSource {
  /** What messages call the file. */
  readonly name: string;
  /** Whether `chunks` has found a gzip file that ends too early. */
  isCut = false;
  /** The pipe, until it has been copied to its end. Null for a regular file. */
  #pipeFd: number | null = null;
  /** The regular file that has the bytes. */
  #fd: number;
  #isDecompressed = false;
  readonly #ownFds: number[] = [];

  /** `-` is the standard input. Throws a `no-history` UsageError if the file cannot be read. */
  constructor(path: string) {
    this.name = path === '-' ? 'standard input' : path;
    this.#fd = path === '-' ? 0 : this.#open(() => openSync(path, 'r'));
    if (!withReadError(this.name, () => fstatSync(this.#fd).isFile())) {
      this.#pipeFd = this.#fd;
      this.#fd = this.#open(createAnonymousFile);
    }
  }

  /** Yields the bytes from the start. Throws a `bad-history` UsageError for a damaged gzip file. */
  *chunks(): Generator<Uint8Array, undefined> {
    if (!this.#isDecompressed && this.isGzip()) {
      withReadError(this.name, () => this.#copyPipe(Number.POSITIVE_INFINITY));
      const compressedFd = this.#fd;
      this.#fd = this.#open(createAnonymousFile);
      this.isCut = gunzip(this.name, compressedFd, this.#fd) === 'cut';
      this.#isDecompressed = true;
    }
    for (let position = 0, chunk = this.#read(0); chunk.length > 0; chunk = this.#read(position)) {
      position += chunk.length;
      yield chunk;
    }
  }

  [Symbol.dispose](): void {
    for (const fd of this.#ownFds) {
      closeSync(fd);
    }
  }

  /** Checks for gzip's two magic bytes, because a pipe has no file extension. */
  isGzip(): boolean {
    const [first, second] = this.#read(0);
    return first === 0x1f && second === 0x8b;
  }

  #open(open: () => number): number {
    const fd = withReadError(this.name, open);
    this.#ownFds.push(fd);
    return fd;
  }

  /** Only the last chunk is short, however a pipe's writer has split the bytes. */
  #read(position: number): Uint8Array {
    return withReadError(this.name, () => {
      this.#copyPipe(position + chunkBytes);
      const chunk = new Uint8Array(chunkBytes);
      return chunk.subarray(0, readSync(this.#fd, chunk, 0, chunkBytes, position));
    });
  }

  /** Copies from the pipe until the copy has `size` bytes, or the pipe ends. */
  #copyPipe(size: number): void {
    while (this.#pipeFd !== null && fstatSync(this.#fd).size < size) {
      const chunk = new Uint8Array(chunkBytes);
      const count = readSync(this.#pipeFd, chunk);
      writeFileSync(this.#fd, chunk.subarray(0, count));
      this.#pipeFd = count === 0 ? null : this.#pipeFd;
    }
  }
}

/**
 * Chunks are small so that the text and the operations parsed from one are short-lived. V8 can then
 * free them in its cheap collections of the young generation.
 */
const chunkBytes = 1 << 16;

const cutStatus = 2;

const gunzipProgram = `
  const fs = require('node:fs');
  const { size } = fs.fstatSync(0);
  const gunzip = require('node:zlib').createGunzip({ chunkSize: ${chunkBytes} });
  fs.createReadStream('', { fd: 0, start: 0 }).pipe(gunzip).on('data', (chunk) => fs.writeFileSync(1, chunk));
  gunzip.on('end', () => require('node:assert')(gunzip.bytesWritten === size, 'other data follows it'));
  process.on('uncaughtException', (error) => {
    fs.writeSync(2, error.message);
    process.exit(error.code === 'Z_BUF_ERROR' ? ${cutStatus} : 1);
  });`;

/**
 * Decompresses a whole file. Histories are read synchronously, but Node's zlib streams are
 * asynchronous, so this function runs them in a subprocess and waits for it. Decompressing in
 * advance also verifies gzip's checksum before any checker sees the data.
 */
function gunzip(path: string, inputFd: number, outputFd: number): 'whole' | 'cut' {
  const { status, signal, error, stderr } = spawnSync(process.execPath, ['-e', gunzipProgram], {
    stdio: [inputFd, outputFd, 'pipe'],
    env: { ...process.env, NODE_OPTIONS: '' },
  });
  if (status !== 0 && status !== cutStatus) {
    throw new UsageError('bad-history', `cannot decompress ${path}: ${error?.message ?? signal ?? stderr}`, {
      remedy: `If the file is damaged, copy it again. Its contents must also fit into ${tmpdir()}.`,
    });
  }
  return status === 0 ? 'whole' : 'cut';
}

/** Creates a temporary file and unlinks it, so that the OS reclaims it even after a crash. */
function createAnonymousFile(): number {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'raft-chaos-'));
  return openSync(join(folder.path, 'history'), 'wx+');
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
