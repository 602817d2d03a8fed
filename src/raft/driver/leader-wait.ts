import type { Clock, Timer } from '../../base/ports/clock.ts';
import { leaderOf, type State } from '../protocol/state.ts';
import type { Pause } from '../requests/retry.ts';
import { Waiters } from '../requests/waiters.ts';

/**
 * The number of held-back requests that are retried every 50 ms to probe whether the known leader is ready to serve. If one of them succeeds, all the
 * others are retried.
 */
const probes = 10;
const probeEveryMs = 50;

/**
 * Holds back requests that found no leader to serve them. All of them are retried when this node learns of a new leader, or becomes ready to serve as
 * leader itself.
 *
 * A leader on another node may be known but not ready yet, for example during a leadership transfer. Nothing tells this node when it becomes ready,
 * so a few requests are retried at short intervals to find out.
 */
export class LeaderWait implements Pause {
  readonly #clock: Clock;
  readonly #waiters: Waiters;
  /**
   * Counts the events that justify a retry: a new leader, a new term, or this node becoming ready to serve as leader. If the count changed during a
   * request's failed attempt, the request is retried without waiting.
   */
  #news = 0;
  #isLed = false;
  #mayRetry = false;
  #nextProbe: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#waiters = new Waiters(clock);
  }

  stepped(before: State, after: State): void {
    this.#isLed = leaderOf(after) !== null;
    if (!isNews(before, after)) return;
    this.#news++;
    this.#release();
  }

  mark(): number {
    return this.#news;
  }

  async after(mark: number, timeoutMs: number): Promise<void> {
    const look = () => this.#mayRetry || mark !== this.#news || null;
    const waiting = this.#waiters.until(look, { timeoutMs, late: () => true });
    if (this.#waiters.count > 0) this.#probeLater();
    await waiting;
  }

  served(): void {
    this.#release();
  }

  /** Wakes all waiting requests because the node is stopping. Their next attempt will fail for that reason. */
  end(): void {
    this.#news++;
    this.#nextProbe?.cancel();
    this.#release();
  }

  #release(most?: number): void {
    this.#mayRetry = true;
    this.#waiters.check(most);
    this.#mayRetry = false;
  }

  #probeLater(): void {
    this.#nextProbe ??= this.#clock.setTimer(probeEveryMs, () => {
      this.#nextProbe = null;
      if (this.#isLed) this.#release(probes);
      if (this.#waiters.count > 0) this.#probeLater();
    });
  }
}

/**
 * Whether a protocol step changed the leader status: there is a new leader or a new term, or this node has become ready to serve requests as leader.
 */
function isNews(before: State, after: State): boolean {
  const leader = leaderOf(after);
  if (leader === null) return false;
  return leader !== leaderOf(before) || after.term !== before.term || (isReady(after) && !isReady(before));
}

function isReady({ role, commitIndex }: State): boolean {
  return role.name !== 'leader' || (role.transfer === null && commitIndex >= role.termStart);
}
