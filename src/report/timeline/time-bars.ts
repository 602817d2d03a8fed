import { sortedIndices } from '../../checker/verdict.ts';
import { indicesOf, type Pair } from '../../history/operation.ts';
import { type Html, html } from '../html.ts';

/**
 * Draws operations as bars on a shared axis that is not to scale. Invocations and completions are
 * spaced evenly in the order in which they occurred. This shows which operations overlapped, even
 * if others are far apart in time.
 */
export class TimeBars {
  /** The axis position of each invocation and completion, keyed by history index. */
  readonly #positions: ReadonlyMap<number, number>;

  constructor(pairs: readonly Pair[]) {
    const events = sortedIndices(pairs.flatMap(indicesOf));
    this.#positions = new Map(events.map((index, position) => [index, position]));
  }

  /**
   * An operation with an unknown outcome may take effect later, so its bar extends to the end of
   * the axis.
   */
  draw({ invocation, completion }: Pair): Html {
    const from = this.#positions.get(invocation.index) ?? 0;
    const isOpen = completion === null || completion.type === 'info';
    const to = isOpen ? this.#positions.size : (this.#positions.get(completion.index) ?? from);
    const x = this.#percent(from);
    const end = this.#percent(to);
    return html`<svg class="bar${isOpen && ' open'}" height="14" aria-hidden="true"><rect x="${x}%" y="3" width="${round(end - x)}%" height="8" rx="3"/></svg>`;
  }

  #percent(position: number): number {
    return round((100 * position) / Math.max(1, this.#positions.size));
  }
}

function round(number: number): number {
  return Math.round(number * 100) / 100;
}
