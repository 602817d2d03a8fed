import type { MessagePort, Worker } from 'node:worker_threads';
import { lengthOf } from '../../base/bytes.ts';

const calmMs = 5;

/**
 * Sends items to the other thread in order. All items added in one event loop turn are batched into a single message, because every message wakes the
 * other thread. An item's `payloads` are packed into one buffer, because a message with many buffers is expensive to send.
 */
export class Outbox<Item extends object> {
  readonly #port: Pick<MessagePort | Worker, 'postMessage'>;
  readonly #atEndOfTurn: (flush: () => void) => void;
  #items: Item[] = [];
  #buffers: ArrayBuffer[] = [];
  #isDue = false;
  #sentMs = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(port: Pick<MessagePort | Worker, 'postMessage'>, atEndOfTurn: (flush: () => void) => void) {
    this.#port = port;
    this.#atEndOfTurn = atEndOfTurn;
  }

  /** The most recently added item, if it has not been sent yet. Callers may still append data to it. */
  get last(): Item | undefined {
    return this.#items.at(-1);
  }

  /** Adds an item to be sent at the end of this event loop turn. Ownership of `buffers` is transferred to the other thread. */
  add(item: Item, ...buffers: readonly ArrayBuffer[]): void {
    this.#items.push(item);
    this.#buffers.push(...buffers);
    if (this.#isDue) return;
    this.#isDue = true;
    this.#atEndOfTurn(() => this.#flush());
  }

  /** Adds a non-urgent item. It is sent with the next urgent item or 5 ms after the previous message, whichever comes first. */
  addCalmly(item: Item): void {
    const restMs = this.#sentMs + calmMs - performance.now();
    if (restMs <= 0) {
      this.add(item);
      return;
    }
    this.#items.push(item);
    this.#timer ??= setTimeout(() => this.#flush(), restMs);
  }

  #flush(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#isDue = false;
    this.#sentMs = performance.now();
    const [items, buffers] = [this.#items, this.#buffers];
    this.#items = [];
    this.#buffers = [];
    for (const item of items) if (hasPayloads(item)) buffers.push(pack(item));
    this.#port.postMessage(items, buffers);
  }
}

interface WithPayloads {
  payloads: Uint8Array[];
}

function hasPayloads(item: object): item is WithPayloads {
  return 'payloads' in item;
}

/** Copies an item's payloads into a single buffer. */
function pack(item: WithPayloads): ArrayBuffer {
  const buffer = new ArrayBuffer(lengthOf(item.payloads));
  let end = 0;
  item.payloads = item.payloads.map((payload) => {
    const copy = new Uint8Array(buffer, end, payload.length);
    copy.set(payload);
    end += payload.length;
    return copy;
  });
  return buffer;
}
