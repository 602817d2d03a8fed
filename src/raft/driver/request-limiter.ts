import { RaftError } from '../errors.ts';

/**
 * The memory overhead per request, in bytes, excluding its message. Covers the timer, the promise
 * and the protocol's record.
 */
const requestOverheadBytes = 1024;

/** Tracks this node's pending user requests and their approximate memory usage. */
export class RequestLimiter {
  readonly #maxBytes: number;
  requests = 0;
  bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /**
   * Counts a request and its memory toward the load until `wait` settles. Rejects with `overloaded`
   * if the load would exceed the limit, unless this is the only request.
   */
  async track<T>(messageBytes: number, wait: () => Promise<T>): Promise<T> {
    const bytes = requestOverheadBytes + messageBytes;
    if (this.requests > 0 && this.bytes + bytes > this.#maxBytes) {
      const usage = `${this.requests} requests (${this.bytes} bytes) are already pending`;
      throw new RaftError('overloaded', `${usage}: retry later`, true);
    }
    this.requests++;
    this.bytes += bytes;
    try {
      return await wait();
    } finally {
      this.requests--;
      this.bytes -= bytes;
    }
  }
}
