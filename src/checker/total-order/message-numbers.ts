import type { PositionTable } from './position-table.ts';

/** Assigns zero-based IDs to messages in order of appearance. */
export class MessageNumbers {
  readonly messages: string[] = [];
  readonly #ids = new Map<string, number>();

  /** Assigns the next ID to a message. Returns false if the message already had one. */
  add(message: string): boolean {
    this.#ids.set(message, this.messages.length);
    return this.messages.push(message) === this.#ids.size;
  }

  /**
   * Converts delivered messages to their IDs. `from` is the position of the first message. `expected` holds the message already acknowledged or
   * delivered at each position. Nodes usually agree, and comparing against the expected message is much faster than a map lookup.
   */
  ofDelivered(delivered: readonly string[], from: number, expected: PositionTable): Int32Array {
    const ids = new Int32Array(delivered.length);
    for (let at = 0; at < delivered.length; at++) {
      const message = delivered[at] as string;
      let id = expected.get(from + at);
      if (id < 0) {
        id = this.#of(message);
        expected.set(from + at, id);
      } else if (this.messages[id] !== message) {
        id = this.#of(message);
      }
      ids[at] = id;
    }
    return ids;
  }

  /** Returns a message's ID, assigning the next one if the message is new. */
  #of(message: string): number {
    const id = this.#ids.get(message);
    if (id !== undefined) return id;
    this.add(message);
    return this.messages.length - 1;
  }
}
