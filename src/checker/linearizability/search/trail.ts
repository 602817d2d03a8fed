import { IntList } from '../../../base/int-list.ts';

/**
 * The kinds of entries in the undo log of the linearizability search.
 * - `usedRequired`: a required call took effect.
 * - `usedOptional`: an optional call took effect.
 * - `madeOptional`: a required write became optional, because a concurrent write may have
 *   overwritten its value before any read saw it.
 * - `skipped`: an optional call completed without being applied.
 */
export const usedRequired = 0;
export const usedOptional = 1;
export const madeOptional = 2;
export const skipped = 3;

/**
 * The undo log entry recorded when the search moves past a completion in the history. It is not
 * associated with a call.
 */
export const advanced = -1;

/** An undo log of the choices that the search has made so far, which lets it backtrack. */
export class Trail {
  /**
   * The undo log's entries. Each packs a call's index and what the search did with that call into
   * one integer, with the kind in the lowest two bits.
   */
  readonly #entries = new IntList(256);

  get length(): number {
    return this.#entries.length;
  }

  get bytes(): number {
    return this.#entries.bytes;
  }

  record(call: number, kind: number): void {
    this.#entries.push((call << 2) | kind);
  }

  recordAdvance(): void {
    this.#entries.push(advanced);
  }

  /** Removes and returns the most recent entry in the undo log. */
  pop(): number {
    return this.#entries.pop();
  }

  /**
   * Returns the calls' indexes in the order in which the calls took effect. A call that was
   * immediately overwritten is placed just before the call that overwrote it.
   */
  order(callCount: number): Int32Array {
    const isApplied = new Uint8Array(callCount);
    for (let index = 0; index < this.#entries.length; index++) {
      const entry = this.#entries.at(index);
      if (isApplyEntry(entry)) {
        isApplied[callOf(entry)] = 1;
      }
    }

    const order = new Int32Array(callCount);
    let length = 0;
    for (let index = 0; index < this.#entries.length; index++) {
      const entry = this.#entries.at(index);
      if (!isApplyEntry(entry)) {
        continue;
      }

      // An overwrite is followed by a `madeOptional` entry for each concurrent write that it may
      // have hidden. If the search never applied such a write, place it just before the overwrite,
      // where no read can see it.
      for (let next = index + 1; next < this.#entries.length; next++) {
        const other = this.#entries.at(next);
        if (other === advanced || entryKindOf(other) !== madeOptional) {
          break;
        }
        if (isApplied[callOf(other)] === 0) {
          order[length++] = callOf(other);
        }
      }
      order[length++] = callOf(entry);
    }
    return order.subarray(0, length);
  }
}

export function callOf(entry: number): number {
  return entry >> 2;
}

export function entryKindOf(entry: number): number {
  return entry & 3;
}

function isApplyEntry(entry: number): boolean {
  return entry !== advanced && (entryKindOf(entry) === usedRequired || entryKindOf(entry) === usedOptional);
}
