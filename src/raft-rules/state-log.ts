import type { State } from '../raft/protocol/state.ts';
import type { LogView } from './invariants.ts';

/** Adapts the log in a node's state to the interface that the rules use. */
export class StateLog implements LogView {
  readonly #state: Pick<State, 'log' | 'logStart'>;

  constructor(state: Pick<State, 'log' | 'logStart'>) {
    this.#state = state;
  }

  get start(): number {
    return this.#state.logStart.index;
  }

  get last(): number {
    return this.#state.log.last;
  }

  termAt(index: number): number | null {
    const { log, logStart } = this.#state;
    if (index === logStart.index) {
      return logStart.term;
    }
    return index >= log.first && index <= log.last ? log.get(index).term : null;
  }
}
