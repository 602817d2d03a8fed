import { closeSync, openSync, readSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { threadId } from 'node:worker_threads';
import { gunzipSync, gzipSync } from 'node:zlib';

const pathPrefix = join(tmpdir(), `raft-chaos-spool-${process.pid}-${threadId}`);
let fileCount = 0;

/**
 * Text that grows throughout a run, and goes to disk in compressed blocks. It may contain secrets,
 * so the file has no name: it vanishes when it is closed, or the process dies.
 */
export class Spool {
  length = 0;
  #blockChars: number;
  #pending = '';
  #file: number | null = null;
  readonly #blockSizes: number[] = [];

  /** With `blockChars` of infinity, everything stays in memory. */
  constructor(blockChars: number) {
    this.#blockChars = blockChars;
  }

  append(text: string): void {
    this.length += text.length;
    this.#pending += text;
    // Blocks end with a line, so that each can be read on its own.
    if (this.#pending.length >= this.#blockChars && text.endsWith('\n')) {
      this.#writeBlock();
    }
  }

  *texts(): Generator<string> {
    for (const block of this.#storedBlocks()) {
      yield gunzipSync(block).toString();
    }
    yield this.#pending;
  }

  /** Yields what `split('\n')` would return for the whole text. */
  *lines(): Generator<string> {
    let last = '';
    for (const text of this.texts()) {
      const lines = text.split('\n');
      last = lines.pop()!;
      yield* lines;
    }
    yield last;
  }

  /** Yields the parts of a gzip file. */
  *compressed(): Generator<Buffer> {
    yield* this.#storedBlocks();
    yield gzipSync(this.#pending);
  }

  /** Afterwards, the text cannot be read. */
  close(): void {
    if (this.#file !== null) {
      closeSync(this.#file);
    }
    this.#file = null;
    this.#blockChars = Number.POSITIVE_INFINITY;
  }

  #writeBlock(): void {
    try {
      if (this.#file === null) {
        const path = `${pathPrefix}-${fileCount++}`;
        this.#file = openSync(path, 'wx+', 0o600);
        rmSync(path);
      }
      const block = gzipSync(this.#pending, { level: 1 });
      writeFileSync(this.#file, block);
      this.#blockSizes.push(block.length);
      this.#pending = '';
    } catch {
      // The caller is the simulated program, which must not notice a full disk of the harness.
      this.#blockChars = Number.POSITIVE_INFINITY;
    }
  }

  *#storedBlocks(): Generator<Buffer> {
    let position = 0;
    for (const size of this.#blockSizes) {
      const block = Buffer.alloc(size);
      position += readSync(this.#file!, block, 0, size, position);
      yield block;
    }
  }
}
