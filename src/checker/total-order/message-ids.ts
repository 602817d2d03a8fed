import type { PositionTable } from './position-table.ts';

/** Assigns zero-based IDs to messages in order of appearance. */
export class MessageIds {
  readonly messages: string[] = [];
  readonly #ids = new Map<string, number>();

  /** Assigns the next ID to a message. Returns false if the message already had one. */
  add(message: string): boolean {
    this.#ids.set(message, this.messages.length);
    return this.messages.push(message) === this.#ids.size;
  }

  /**
   * Converts delivered messages to their IDs. `from` is the position of the first message.
   * `expected` holds the message already acknowledged or delivered at each position. Nodes usually
   * agree, and comparing against the expected message is much faster than a map lookup.
   */
  toIds(delivered: readonly string[], from: number, expected: PositionTable): Int32Array {
    const ids = new Int32Array(delivered.length);
    for (let offset = 0; offset < delivered.length; offset++) {
      const message = delivered[offset]!;
      let id = expected.get(from + offset);
      if (id < 0) {
        id = this.#intern(message);
        expected.set(from + offset, id);
      } else if (this.messages[id] !== message) {
        id = this.#intern(message);
      }
      ids[offset] = id;
    }
    return ids;
  }

  /** Returns a message's ID, assigning the next one if the message is new. */
  #intern(message: string): number {
    const id = this.#ids.get(message);
    if (id !== undefined) {
      return id;
    }
    this.add(message);
    return this.messages.length - 1;
  }
}
