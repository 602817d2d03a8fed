import type { Entry } from '../../raft/protocol/messages.ts';
import { sameEntry } from '../../raft-rules/entries.ts';
import { checkLogMatching, type LoggedEntry, type LogView } from '../../raft-rules/invariants.ts';
import type { PlainState } from './local-state.ts';

/**
 * Adapts a node's log, or the list of committed entries, to the `LogView` interface used by the
 * checks of Raft's safety properties.
 */
export class PlainLog implements LogView {
  readonly start: number;
  readonly last: number;
  readonly #startTerm: number;
  readonly #entries: readonly Entry[];

  constructor({ logStart, log }: Pick<PlainState, 'logStart' | 'log'>) {
    this.start = logStart.index;
    this.last = logStart.index + log.length;
    this.#startTerm = logStart.term;
    this.#entries = log;
  }

  termAt(index: number): number | null {
    return index === this.start ? this.#startTerm : (this.#entries[index - this.start - 1]?.term ?? null);
  }

  /** Whether the two logs satisfy Log Matching at every index they share. */
  matches(other: PlainLog): boolean {
    if (this.#entries === other.#entries && this.start === other.start) {
      return true;
    }
    for (let index = Math.min(this.last, other.last); index > Math.max(this.start, other.start); index--) {
      if (checkLogMatching(index, this.#entryAt(index), other.#entryAt(index), sameEntry) !== null) {
        return false;
      }
    }
    return true;
  }

  #entryAt(index: number): LoggedEntry<Entry> {
    const entry = this.#entries[index - this.start - 1]!;
    return { node: '', entry, previousTerm: this.termAt(index - 1)! };
  }
}

/**
 * Whether terms never decrease along the log. This must hold because a leader appends only entries
 * from its own term, which is the latest.
 */
export function hasMonotonicTerms({ log, logStart }: PlainState): boolean {
  let previousTerm = logStart.term;
  for (const { term } of log) {
    if (term < previousTerm) {
      return false;
    }
    previousTerm = term;
  }
  return true;
}
