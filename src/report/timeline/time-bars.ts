import type { Pair } from '../../history/operation.ts';
import { type Html, html } from '../html.ts';

/**
 * Draws operations as bars on a shared axis that is not to scale. Invocations and completions are spaced evenly in the order in which they occurred.
 * This shows which operations overlapped, even if others are far apart in time.
 */
export class TimeBars {
  /** The axis position of each invocation and completion, keyed by history index. */
  readonly #positions: ReadonlyMap<number, number>;

  constructor(pairs: readonly Pair[]) {
    const events = pairs.flatMap(({ invocation, completion }) =>
      completion === null ? [invocation.index] : [invocation.index, completion.index],
    );
    this.#positions = new Map([...new Set(events)].sort((a, b) => a - b).map((index, position) => [index, position]));
  }

  draw(pair: Pair): Html {
    const { from, to } = this.#span(pair);
    const isOpen = pair.completion === null || pair.completion.type === 'info';
    const [x, end] = [this.#percent(from), this.#percent(to)];
    return html`<svg class="bar${isOpen && ' open'}" height="14" aria-hidden="true"><rect x="${x}%" y="3" width="${round(end - x)}%" height="8" rx="3"/></svg>`;
  }

  /**
   * Returns the start and end of an operation's bar. An operation with an unknown outcome may take effect later, so its bar extends to the end of the
   * axis.
   */
  #span({ invocation, completion }: Pair): { readonly from: number; readonly to: number } {
    const from = this.#positions.get(invocation.index) ?? 0;
    const isOpen = completion === null || completion.type === 'info';
    return { from, to: isOpen ? this.#positions.size : (this.#positions.get(completion.index) ?? from) };
  }

  #percent(position: number): number {
    return round((100 * position) / Math.max(1, this.#positions.size));
  }
}

function round(number: number): number {
  return Math.round(number * 100) / 100;
}
