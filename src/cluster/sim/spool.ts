import { closeSync, openSync, readSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { threadId } from 'node:worker_threads';
import { gunzipSync, gzipSync } from 'node:zlib';
import { binarySearch } from '../../base/binary-search.ts';

const pathPrefix = join(tmpdir(), `raft-chaos-spool-${process.pid}-${threadId}`);
let fileCount = 0;

/** Roughly how much of a node's output and trace stays in memory. */
export const bufferedChars = 256 * 1024;

/**
 * Text that grows throughout a run, and goes to disk in compressed blocks. It may contain secrets,
 * so the file has no name: it vanishes when it is closed, or the process dies.
 */
export class Spool {
  length = 0;
  readonly #blockChars: number;
  #usesDisk: boolean;
  #pending = '';
  #file: number | null = null;
  #fileBytes = 0;
  readonly #blocks: { readonly end: number; readonly compressed?: () => Buffer; readonly plain?: Buffer }[] = [];

  /** The blocks are the same in memory as on disk, so that storing a run cannot change it. */
  constructor({ usesDisk = true, blockChars = bufferedChars } = {}) {
    this.#usesDisk = usesDisk;
    this.#blockChars = blockChars;
  }

  append(text: string): void {
    this.length += text.length;
    this.#pending += text;
    // Blocks end with a line, so that each can be read on its own.
    if (this.#pending.length >= this.#blockChars && text.endsWith('\n')) {
      const plain = Buffer.from(this.#pending);
      this.#blocks.push({ end: this.length, ...((this.#usesDisk && this.#store(plain)) || { plain }) });
      this.#pending = '';
    }
  }

  /** Returns the text from `start` to the end of that block. */
  read(start: number): string {
    const index = binarySearch(0, this.#blocks.length, (i) => this.#blocks[i]!.end > start);
    const { plain, compressed } = this.#blocks[index] ?? {};
    const text = String(compressed ? gunzipSync(compressed()) : (plain ?? this.#pending));
    return text.slice(start - (this.#blocks[index - 1]?.end ?? 0));
  }

  *texts(): Generator<string> {
    for (const { end } of [{ end: 0 }, ...this.#blocks]) {
      yield this.read(end);
    }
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
    for (const { plain, compressed } of this.#blocks) {
      yield compressed?.() ?? gzipSync(plain!);
    }
    yield gzipSync(this.#pending);
  }

  /** Afterwards, the text cannot be read. */
  close(): void {
    if (this.#file !== null) {
      closeSync(this.#file);
    }
    this.#file = null;
    this.#usesDisk = false;
  }

  #store(plain: Buffer): { compressed: () => Buffer } | null {
    try {
      if (this.#file === null) {
        const path = `${pathPrefix}-${fileCount++}`;
        this.#file = openSync(path, 'wx+', 0o600);
        rmSync(path);
      }
      const block = gzipSync(plain, { level: 1 });
      writeFileSync(this.#file, block);
      const compressed = this.#load.bind(this, this.#fileBytes, block.length);
      this.#fileBytes += block.length;
      return { compressed };
    } catch {
      // The caller is the simulated program, which must not notice a full disk of the harness.
      this.#usesDisk = false;
      return null;
    }
  }

  #load(position: number, size: number): Buffer {
    const block = Buffer.alloc(size);
    readSync(this.#file!, block, 0, size, position);
    return block;
  }
}
