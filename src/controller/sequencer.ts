// Much happens in one instant of a simulation: a node votes, a status arrives, and a fault begins.
// Their order decides what follows, so a script needs more than their time. Each entry has a
// *rank*, which counts what came before it in its instant: the simulator's events, the operations
// in the history, and the beginnings and ends of status requests.

import { type Timer, toDelayMs } from '../base/ports/clock.ts';
import type { Cluster } from '../cluster/cluster.ts';

interface Entry {
  readonly timeNs: number;
  readonly rank: number;
  action: (() => void) | null;
  timer?: Timer;
}

export class Sequencer {
  readonly #cluster: Cluster;
  #instantNs = -1;
  #count = 0;
  /** Ordered by time and rank. */
  readonly #entries: Entry[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.inspector?.events.afterEach(this.#runDue);
    cluster.view.statusListeners.push((_node, _timeoutMs, response) => {
      this.advance();
      response.then(this.advance, this.advance);
    });
  }

  /** The rank of whatever happens next. */
  get rank(): number {
    const { clock, inspector } = this.#cluster;
    return (clock.nowNs() === this.#instantNs ? this.#count : 0) + (inspector?.events.countInInstant() ?? 0);
  }

  readonly advance = (): void => {
    const { clock } = this.#cluster;
    this.#count = clock.nowNs() === this.#instantNs ? this.#count + 1 : 1;
    this.#instantNs = clock.nowNs();
    this.#runDueSoon();
  };

  /** In an edited script, the rank may never come. The action is then a nanosecond late. */
  at(timeNs: number, rank: number, action: () => void): Timer {
    const { clock } = this.#cluster;
    const entry: Entry = { timeNs, rank, action };
    const previous = this.#entries.findLastIndex((other) => (other.timeNs - timeNs || other.rank - rank) <= 0);
    this.#entries.splice(previous + 1, 0, entry);
    const setTimer = (minDelayNs: number): void => {
      entry.timer = clock.setTimer(toDelayMs(Math.max(minDelayNs, timeNs - clock.nowNs())), () => {
        setTimer(1);
        this.#runDue();
      });
    };
    setTimer(0);
    this.#runDueSoon();
    return {
      cancel: () => {
        entry.action = null;
        entry.timer?.cancel();
      },
    };
  }

  /** The caller is in the middle of its work, so this waits for a microtask. */
  #runDueSoon(): void {
    if (this.#isDue()) {
      void this.#cluster.clock.promise<void>((resolve) => resolve()).then(this.#runDue);
    }
  }

  readonly #runDue = (): void => {
    while (this.#isDue()) {
      const { timer, action } = this.#entries.shift()!;
      timer?.cancel();
      // The promise lets the action's continuations run before the simulator's next event.
      void this.#cluster.clock.promise<void>((resolve) => resolve());
      action?.();
    }
  };

  #isDue(): boolean {
    const next = this.#entries[0];
    return next !== undefined && (next.timeNs - this.#cluster.clock.nowNs() || next.rank - this.rank) <= 0;
  }
}
