import { closeSync, openSync, writeFileSync } from 'node:fs';
import { type ChaosError, writeError } from '../base/errors.ts';
import type { HistorySink } from './writer.ts';

const maxBatchLength = 1 << 16;

/**
 * Appends text to a file. Appends are batched per event loop turn, so a crash loses at most the
 * last turn's text. Large batches are flushed early. Once a write fails, every later call throws
 * that error.
 */
export class FileSink implements HistorySink {
  readonly #path: string;
  readonly #fd: number;
  #batch = '';
  #failure: ChaosError | null = null;
  #closed = false;

  constructor(path: string) {
    this.#path = path;
    try {
      this.#fd = openSync(path, 'a');
    } catch (thrown) {
      throw writeError(thrown, path);
    }
  }

  append(text: string): void {
    if (this.#batch === '') {
      setImmediate(() => this.#flush());
    }
    this.#batch += text;
    if (this.#batch.length >= maxBatchLength) {
      this.#flush();
    }
    if (this.#failure !== null) {
      throw this.#failure;
    }
  }

  /** Flushes the remaining text and closes the file. Further calls do nothing. */
  close(): void {
    if (this.#closed) {
      return;
    }
    this.#closed = true;
    this.#flush();
    closeSync(this.#fd);
    if (this.#failure !== null) {
      throw this.#failure;
    }
  }

  /**
   * Writes the buffered text to the file. Errors are stored rather than thrown, because there is no
   * caller to catch them at the end of an event loop turn.
   */
  #flush(): void {
    try {
      if (this.#failure === null && this.#batch !== '') {
        writeFileSync(this.#fd, this.#batch);
      }
    } catch (thrown) {
      this.#failure = writeError(thrown, this.#path);
    }
    this.#batch = '';
  }
}
