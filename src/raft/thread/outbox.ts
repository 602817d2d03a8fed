import type { MessagePort, Worker } from 'node:worker_threads';
import { totalLength } from '../../base/bytes.ts';

const batchDelayMs = 5;

/**
 * Sends items to the other thread in order. All items added in one event loop turn are batched into a single message, because every message wakes the
 * other thread. An item's `payloads` are packed into one buffer, because a message with many buffers is expensive to send.
 */
export class Outbox<Item extends { readonly type: string; payloads?: Uint8Array[] }> {
  readonly #port: Pick<MessagePort | Worker, 'postMessage'>;
  readonly #atEndOfTurn: (flush: () => void) => void;
  readonly #header: (() => Item) | null;
  #items: Item[] = [];
  #buffers: ArrayBuffer[] = [];
  /** When the next batch is due: 0 for the end of this event loop turn, or Infinity if none is scheduled. */
  #dueMs = Number.POSITIVE_INFINITY;
  #sentMs = 0;
  #timer: NodeJS.Timeout | undefined;

  /** `header` creates an item that is sent at the start of every batch. */
  constructor(
    port: Pick<MessagePort | Worker, 'postMessage'>,
    atEndOfTurn: (flush: () => void) => void,
    header: (() => Item) | null = null,
  ) {
    this.#port = port;
    this.#atEndOfTurn = atEndOfTurn;
    this.#header = header;
  }

  /** The most recently added item, if it has not been sent yet. Callers may still append data to it. */
  get last(): Item | undefined {
    return this.#items.at(-1);
  }

  /** Adds an item to be sent at the end of this event loop turn. Ownership of `buffers` is transferred to the other thread. */
  add(item: Item, ...buffers: readonly ArrayBuffer[]): void {
    this.#items.push(item);
    this.#buffers.push(...buffers);
    this.flushWithin(0);
  }

  /** Adds a non-urgent item. It is sent with the next urgent item or 5 ms after the previous message, whichever comes first. */
  addDeferred(item: Item): void {
    this.#items.push(item);
    this.flushWithin(this.#sentMs + batchDelayMs - performance.now());
  }

  /** Sends a batch within `delayMs`, even if it has only its header. With 0 or less, it is sent at the end of this event loop turn. */
  flushWithin(delayMs: number): void {
    const dueMs = delayMs <= 0 ? 0 : performance.now() + delayMs;
    if (dueMs >= this.#dueMs) return;
    this.#dueMs = dueMs;
    clearTimeout(this.#timer);
    if (delayMs <= 0) this.#atEndOfTurn(() => this.#flush());
    else this.#timer = setTimeout(() => this.#flush(), delayMs);
  }

  #flush(): void {
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#sentMs = performance.now();
    const [items, buffers] = [this.#items, this.#buffers];
    this.#items = [];
    this.#buffers = [];
    for (const item of items) if (item.payloads !== undefined) buffers.push(pack(item.payloads));
    if (this.#header !== null) items.unshift(this.#header());
    this.#port.postMessage(items, buffers);
  }
}

/** Copies the payloads into a single buffer, and replaces each with its copy. */
function pack(payloads: Uint8Array[]): ArrayBuffer {
  const buffer = new ArrayBuffer(totalLength(payloads));
  let end = 0;
  for (const [index, payload] of payloads.entries()) {
    const copy = new Uint8Array(buffer, end, payload.length);
    copy.set(payload);
    payloads[index] = copy;
    end += payload.length;
  }
  return buffer;
}
