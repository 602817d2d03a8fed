import { RaftError } from '../errors.ts';

/** The memory overhead per request, in bytes, excluding its message. Covers the timer, the promise and the protocol's record. */
const requestBytes = 1024;

/** Tracks this node's pending user requests and their approximate memory usage. */
export class Load {
  readonly #maxBytes: number;
  #requests = 0;
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get requests(): number {
    return this.#requests;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Counts a request and its memory toward the load until `wait` settles. Rejects with `overloaded` if the load would exceed the limit, unless this
   * is the only request.
   */
  async held<T>(messageBytes: number, wait: () => Promise<T>): Promise<T> {
    const bytes = requestBytes + messageBytes;
    if (this.#requests > 0 && this.#bytes + bytes > this.#maxBytes) {
      const waiting = `${this.#requests} requests with ${this.#bytes} bytes already wait for the cluster`;
      throw new RaftError('overloaded', `${waiting}: ask again when some are answered`, true);
    }
    this.#requests++;
    this.#bytes += bytes;
    try {
      return await wait();
    } finally {
      this.#requests--;
      this.#bytes -= bytes;
    }
  }
}
