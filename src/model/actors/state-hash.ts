import { mixBits } from '../../base/mix-bits.ts';
import { type Fingerprint, finish } from '../fingerprint.ts';
import type { ComponentStore } from './component-store.ts';
import type { Permutations } from './symmetry.ts';

/**
 * The state of an actor system, encoded as `[crashes, inputs, history, ...actors, ...messages]`. `crashes` counts the crashes so far, and `inputs` is
 * a bitmask of the external inputs delivered so far. The remaining elements are IDs of values in the component store (component-store.ts).
 */
export type SystemState = readonly number[];
export const place = { crashes: 0, inputs: 1, past: 2, nodes: 3 } as const;

/**
 * Computes a state's fingerprint from the content hashes of its parts, so fingerprints are stable across runs. The hashes are summed, so message
 * order does not matter. With symmetry reduction, the fingerprint is the minimum over all permutations of the actors.
 */
export class StateHash<Local, Message, Input, Past> {
  readonly #store: ComponentStore;
  readonly #permutations: Permutations<Local, Message, Input, Past> | null;
  readonly #start: number;
  readonly #channelOf: ((envelope: number) => number) | null;
  /** The high and low halves of the hash sum for each permutation of the actors. */
  readonly #sums: Int32Array;

  /** `start` is the index of the first message in a state. `channelOf` returns a message's channel, and is null for unordered networks. */
  constructor(
    store: ComponentStore,
    permutations: Permutations<Local, Message, Input, Past> | null,
    start: number,
    channelOf: ((envelope: number) => number) | null,
  ) {
    this.#store = store;
    this.#permutations = permutations;
    this.#start = start;
    this.#channelOf = channelOf;
    this.#sums = new Int32Array(2 * (permutations?.count ?? 1));
  }

  of(state: SystemState, into: Fingerprint): void {
    if (this.#permutations === null) this.#plain(state, into);
    else this.#least(state, this.#permutations, into);
  }

  #plain(state: SystemState, into: Fingerprint): void {
    const store = this.#store;
    const isOrdered = this.#channelOf !== null;
    let high = mixBits((state[place.crashes] as number) + 1);
    let low = mixBits(state[place.inputs] as number);
    for (let at = place.past; at < state.length; at++) {
      const part = state[at] as number;
      const queued = isOrdered ? this.#queued(state, at) : 0;
      high = (high + moved(store.high(part), queued)) | 0;
      low = (low + moved(store.low(part), queued)) | 0;
    }
    finish(high, low, into);
  }

  #least(state: SystemState, permutations: Permutations<Local, Message, Input, Past>, into: Fingerprint): void {
    const sums = this.#sums;
    const crashes = mixBits((state[place.crashes] as number) + 1);
    const inputs = permutations.inputs(state[place.inputs] as number);
    for (let at = 0; at < sums.length; at += 2) {
      sums[at] = crashes;
      sums[at + 1] = mixBits(inputs[at >> 1] as number);
    }
    for (let at = place.past; at < state.length; at++) {
      const from = permutations.hashesOf(state[at] as number);
      const { hashes } = permutations;
      const queued = this.#queued(state, at);
      for (let i = 0; i < sums.length; i++) sums[i] = (sums[i] as number) + moved(hashes[from + i] as number, queued);
    }
    let high = 0;
    let low = 0;
    for (let at = 0; at < sums.length; at += 2) {
      finish(sums[at] as number, sums[at + 1] as number, into);
      const nextHigh = into[0] as number;
      const nextLow = into[1] as number;
      if (at > 0 && (nextHigh > high || (nextHigh === high && nextLow >= low))) continue;
      high = nextHigh;
      low = nextLow;
    }
    into[0] = high;
    into[1] = low;
  }

  /**
   * Returns the number of messages ahead of this one in its channel. Mixing this count into the fingerprint makes it sensitive to message order
   * within a channel.
   */
  #queued(state: SystemState, at: number): number {
    const channelOf = this.#channelOf;
    if (channelOf === null || at <= this.#start) return 0;
    const channel = channelOf(state[at] as number);
    let before = 0;
    for (let i = at - 1; i >= this.#start && channelOf(state[i] as number) === channel; i--) before++;
    return before;
  }
}

/** Combines a message's hash with `queued`, the number of messages ahead of it in its channel. */
function moved(hash: number, queued: number): number {
  return queued === 0 ? hash : mixBits(hash + Math.imul(queued, 0x9e3779b1));
}
