import { binarySearch } from '../../base/binary-search.ts';

/** A position in a log, and the history index of the first response that showed it. */
export interface Mark {
  readonly position: number;
  readonly index: number;
}

/** The mark before any response. Its position is lower than every real one, including offset 0. */
const noMark: Mark = { position: -1, index: -1 };

/**
 * The highest position that responses have shown, as a function of time. This is all that the
 * checker needs to remember about real time.
 *
 * If the responses #4, #6 and #9 show the positions 2, 1 and 5, the mark rises twice: to 2 at #4,
 * and to 5 at #9. A write that is invoked at #7 must then get a position above `before(7)`, which
 * is 2.
 */
export class HighWaterMark {
  /** The highest position so far, or -1. */
  position = noMark.position;
  // The history index and the position of each rise, in ascending order. Two arrays take less
  // memory than millions of objects.
  readonly #indices: number[] = [];
  readonly #positions: number[] = [];

  /** Records a response. New maxima must be passed in the order of the history. */
  raise(position: number, index: number): void {
    if (position > this.position) {
      this.position = position;
      this.#indices.push(index);
      this.#positions.push(position);
    }
  }

  /** The highest position shown before a history index. Both fields are -1 if there is none. */
  before(index: number): Mark {
    const next = binarySearch(0, this.#indices.length, (rise) => this.#indices[rise]! >= index);
    return next === 0 ? noMark : this.#rise(next - 1);
  }

  /** The first response that showed at least this position. There must be one. */
  firstReaching(position: number): Mark {
    return this.#rise(binarySearch(0, this.#positions.length, (rise) => this.#positions[rise]! >= position));
  }

  #rise(rise: number): Mark {
    return { position: this.#positions[rise]!, index: this.#indices[rise]! };
  }
}
