import { type Clock, nowMs } from '../../base/ports/clock.ts';
import type { Event } from '../protocol/events.ts';
import type { State } from '../protocol/state.ts';
import { termAt } from '../protocol/step-context.ts';

/**
 * The maximum number of times that election timeouts are doubled. Elections also fail while a
 * majority is down, which drives the timeouts to this limit. It is kept low so that a leader is
 * elected quickly once those nodes return.
 */
const maxDoublings = 4;
/**
 * How long a leader must remain stable before the backed-off election timeouts are halved again, as
 * a multiple of the maximum election timeout.
 */
const stableAfterTimeouts = 20;

/**
 * Lengthens election timeouts when the nodes are too slow to finish an election in time. Otherwise
 * each election would be interrupted by the next.
 *
 * Timeouts double after each failed election. An election has failed if this node does not hear
 * from a winner before its election timeout. A winner that is heard in time and later disappears
 * does not count as a failure: it has crashed or been partitioned, and longer timeouts would not
 * help.
 *
 * Timeouts are halved when a leader commits its first entry, and then periodically while it remains
 * leader.
 */
export class ElectionBackoff {
  readonly #clock: Clock;
  readonly #stableAfterMs: number;
  #doublings: number;
  #term: number;
  /**
   * The status of the current term's leader, as observed by this node:
   * - `none`: this node has not heard from a leader.
   * - `heard`: it heard from the leader before an election timeout elapsed.
   * - `late`: it heard from the leader only after an election timeout.
   * - `committed`: the leader has committed an entry.
   */
  #leaderStatus: 'none' | 'heard' | 'late' | 'committed';
  /** Whether an election timeout has elapsed on this node since the current term began. */
  #hasTimedOut = false;
  /**
   * When the election timeouts were last halved or the leader committed its first entry, in
   * milliseconds.
   */
  #lastHalvedMs = 0;

  constructor(clock: Clock, maxElectionMs: number, recovered: State) {
    this.#clock = clock;
    this.#stableAfterMs = stableAfterTimeouts * maxElectionMs;
    const lastTerm = termAt(recovered, recovered.log.last);
    this.#term = recovered.term;
    this.#leaderStatus = lastTerm === recovered.term ? 'committed' : 'none';
    // Estimate the backoff after a restart. Terms that passed without adding a log entry suggest
    // failed elections. Double the timeouts at most once for them, because this node may simply
    // have been down for most of those terms.
    this.#doublings = recovered.term > lastTerm + 1 ? 1 : 0;
  }

  /**
   * Adjusts the election timeouts after a protocol step. `state` is the resulting state, and
   * `events` are the events that the step handled.
   */
  onStep(state: State, events: readonly Event[]): void {
    if (state.term > this.#term) {
      this.#onNewTerm(state.term);
    } else if (state.role.name !== 'leader' && events.some(isElectionTimeout)) {
      this.#hasTimedOut = true;
    }
    this.#observeLeader(state);

    if (termAt(state, state.commitIndex) !== state.term) {
      return;
    }
    if (this.#leaderStatus !== 'committed') {
      // This term's leader has committed its first entry, so undo one doubling. Do not reset the
      // backoff entirely: an election that succeeded with long timeouts might still fail with the
      // original ones.
      this.#doublings = Math.max(0, this.#doublings - 1);
      this.#leaderStatus = 'committed';
      this.#lastHalvedMs = nowMs(this.#clock);
    } else if (this.#doublings > 0 && nowMs(this.#clock) - this.#lastHalvedMs > this.#stableAfterMs) {
      this.#doublings--;
      this.#lastHalvedMs = nowMs(this.#clock);
    }
  }

  /** Returns the multiplier for an election timeout that starts now. */
  multiplier({ role }: State): number {
    // Skip the backoff in two cases. A pre-candidate that times out only asks for prevotes again,
    // which interrupts no election. A follower that heard from its leader in time has no slow
    // election to wait for.
    const skipsBackoff = role.name === 'pre-candidate' || (role.name === 'follower' && this.#leaderStatus === 'heard');
    return skipsBackoff ? 1 : 1 << this.#doublings;
  }

  /**
   * Records the start of a new term and thus a new election. Doubles the election timeouts if the
   * previous election failed.
   */
  #onNewTerm(term: number): void {
    const hasFailed = this.#leaderStatus === 'none' || this.#leaderStatus === 'late';
    if (hasFailed) {
      this.#doublings = Math.min(maxDoublings, this.#doublings + 1);
    }
    this.#term = term;
    this.#leaderStatus = 'none';
    this.#hasTimedOut = false;
  }

  #observeLeader({ role }: State): void {
    const hasLeader = role.name === 'leader' || (role.name === 'follower' && role.leader !== null);
    if (!hasLeader || this.#leaderStatus === 'committed') {
      return;
    }
    if (this.#hasTimedOut) {
      this.#leaderStatus = 'late';
    } else if (this.#leaderStatus === 'none') {
      this.#leaderStatus = 'heard';
    }
  }
}

function isElectionTimeout(event: Event): boolean {
  return event.type === 'timeout' && event.timer === 'election';
}
