import { IntList } from '../../int-list.ts';

/**
 * The events that a search records for a call:
 * - `used`: a required call took effect.
 * - `usedThoughFree`: an optional call took effect.
 * - `freed`: a required write became optional, because an overwrite may have hidden its effect.
 * - `dropped`: an optional call completed without being applied.
 */
export const used = 0;
export const usedThoughFree = 1;
export const freed = 2;
export const dropped = 3;
/** The entry recorded when the search advances past a completion. It is not associated with a call. */
export const passed = -1;

/** An undo log of the changes that a search has made on the path to its current configuration. */
export class Trail {
  /** Each entry packs a call and its event into one number. */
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

  recordPassed(): void {
    this.#entries.push(passed);
  }

  /** Removes and returns the last entry, which is either `passed` or a value to decode with `callOf` and `entryKindOf`. */
  pop(): number {
    return this.#entries.pop();
  }

  /**
   * Returns the call numbers in the order in which the calls took effect. A call that was immediately overwritten is placed just before the call that
   * overwrote it.
   */
  order(calls: number): Int32Array {
    const taken = new Uint8Array(calls);
    for (let place = 0; place < this.#entries.length; place++) {
      const entry = this.#entries.at(place);
      if (isUse(entry)) taken[callOf(entry)] = 1;
    }
    const order = new Int32Array(calls);
    let length = 0;
    for (let place = 0; place < this.#entries.length; place++) {
      const entry = this.#entries.at(place);
      if (!isUse(entry)) continue;
      // The entries directly after an overwrite list the open writes that it may have hidden. Any of them that the search never applied goes just
      // before the overwrite, where its effect is invisible.
      for (let next = place + 1; next < this.#entries.length; next++) {
        const other = this.#entries.at(next);
        if (other === passed || entryKindOf(other) !== freed) break;
        if (taken[callOf(other)] === 0) order[length++] = callOf(other);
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

function isUse(entry: number): boolean {
  return entry !== passed && entryKindOf(entry) <= usedThoughFree;
}
