// A timeout closes a client, so a busy one loses its subscription in every pause or partition. To
// test subscriptions that live through faults, the second read-only client of each node keeps its
// own until it breaks. It reads seldom, and only just after its node has acknowledged a write.

import { getOrCreate } from '../base/multimap.ts';
import { type Clock, nowMs } from '../base/ports/clock.ts';
import type { IdleClient } from './workload.ts';

const readIntervalMs = 2000;
const maxAckAgeMs = 50;

export class LongLivedReaders {
  readonly #clock: Clock;
  /** By node, the numbers of its read-only clients. */
  readonly #readers = new Map<string, Set<number>>();
  /** By client number, the node of its latest write. */
  readonly #writers = new Map<number, string>();
  /** By node, the times of the latest acknowledgement and of the latest read. */
  readonly #ackMs = new Map<string, number>();
  readonly #readMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether this read-only client is long-lived. */
  includes({ number, node }: IdleClient): boolean {
    const [, second] = getOrCreate(this.#readers, node, () => new Set()).add(number);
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

  /** Whether the node's long-lived reader may read now. If so, that counts as its read. */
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
