// Keeps some subscriptions (watches or consumers) open through faults. The harness closes a client
// after a timeout, so a client that reads often loses its subscription in every pause or partition.
// So one read-only client of each node, the second, is made *long-lived*. It avoids timeouts by
// reading seldom, and only just after its node has acknowledged a write, which shows that the node
// is responsive.

import { type Clock, nowMs } from '../base/ports/clock.ts';
import type { IdleClient } from './workload.ts';

const readIntervalMs = 2000;
const maxAckAgeMs = 50;

export class LongLivedReaders {
  readonly #clock: Clock;
  /** The numbers of each node's read-only clients. */
  readonly #readers = new Map<string, Set<number>>();
  /** The node that received each client's latest write. */
  readonly #writers = new Map<number, string>();
  /**
   * For each node, the times of its latest acknowledged write and of its latest long-lived read.
   */
  readonly #ackMs = new Map<string, number>();
  readonly #readMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Registers a read-only client, and returns whether it is its node's long-lived one. */
  includes({ number, node }: IdleClient): boolean {
    const [, second] = this.#readers.getOrInsertComputed(node, () => new Set()).add(number);
    return number === second;
  }

  noteWrite({ number, node }: IdleClient): void {
    this.#writers.set(number, node);
  }

  noteAck(client: number): void {
    const node = this.#writers.get(client);
    if (node !== undefined) {
      this.#ackMs.set(node, nowMs(this.#clock));
    }
  }

  /** Returns whether the node's long-lived reader may read now, and if so, records the read. */
  takeTurn(node: string): boolean {
    const timeMs = nowMs(this.#clock);
    const ageIn = (times: Map<string, number>) => timeMs - (times.get(node) ?? Number.NEGATIVE_INFINITY);
    const isTurn = ageIn(this.#ackMs) <= maxAckAgeMs && ageIn(this.#readMs) >= readIntervalMs;
    if (isTurn) {
      this.#readMs.set(node, timeMs);
    }
    return isTurn;
  }
}
