import { type Clock, nowMs, promised, sleep } from '../../base/ports/clock.ts';
import type { RaftDriver } from '../driver/driver.ts';
import { LeaderWait } from '../driver/leader-wait.ts';
import type { Place } from '../driver/waiting-requests.ts';
import { type Exclusion, exclusionError, RaftError } from '../errors.ts';
import { positionOf } from '../protocol/applied.ts';
import type { Request } from '../protocol/messages.ts';
import { leaderOf, type State } from '../protocol/state.ts';
import type { Trouble } from '../transport/outage.ts';
import type { Goal } from './goals.ts';
import { type RequestOptions, retried } from './retry.ts';
import { Waiters } from './waiters.ts';

export interface RequestsPorts {
  readonly clock: Clock;
  /** Returns the node's driver. Throws `stopped` if the node no longer accepts requests. */
  readonly driver: () => RaftDriver;
  /** Returns this node's state, or null before it has started. The state remains available while the node is stopping. */
  readonly state: () => State | null;
  /** Returns the reason the other members permanently reject this node, or null if they accept it. */
  readonly exclusion: () => Exclusion | null;
  /** The reasons why other members are not connected. */
  readonly troubles: () => readonly Trouble[];
}

/** The interval, in milliseconds, at which this node checks whether a cluster change has taken effect after the response to it was lost. */
const lookEveryMs = 50;
/** The error codes that a request fails with when there is no leader. */
const withoutLeader = ['no-leader', 'leadership-lost'];

/** Sends this node's user requests to the cluster, retrying as needed. */
export class Requests {
  readonly #ports: RequestsPorts;
  readonly #leaders: LeaderWait;
  /** Callers waiting for this node to observe a requested change, or for all in-flight requests to finish. */
  readonly #waiters: Waiters;
  /** The number of requests that have been passed to the driver but not yet answered. */
  #attempts = 0;
  #ended: RaftError | null = null;

  constructor(ports: RequestsPorts) {
    this.#ports = ports;
    this.#leaders = new LeaderWait(ports.clock);
    this.#waiters = new Waiters(ports.clock);
  }

  stepped(before: State, after: State): void {
    this.#waiters.check();
    this.#leaders.stepped(before, after);
  }

  /** Immediately retries all requests that are waiting for a leader. */
  retryNow(): void {
    this.#leaders.served();
  }

  /** Fails all waiting requests with this error, because the node has stopped. */
  end(error: RaftError): void {
    this.#ended = error;
    this.#waiters.check();
    this.#leaders.end();
  }

  /** Sends a request to the leader, retrying while there is none. See `retried`. */
  ask(request: Request, options: RequestOptions): Promise<Place> {
    const { timeoutMs, isIdempotent } = options;
    const isRepeated = isIdempotent && request.type === 'broadcast';
    const sized = isRepeated ? { timeoutMs, isIdempotent, payloadBytes: request.payload.length } : options;
    return this.#retried(sized, (leftMs) => this.#attempt(request, leftMs));
  }

  read(timeoutMs: number): Promise<Place> {
    return this.#retried({ timeoutMs, isIdempotent: true }, (leftMs) =>
      promised<Place>(this.#ports.clock, (done) => this.#ports.driver().readBarrier(leftMs, done)),
    );
  }

  /**
   * Requests a cluster change by calling `ask`. Resolves as soon as this node's own state shows the change, without waiting for the response, which
   * may be lost.
   *
   * If the state showed the desired result even before the request, that proves nothing, because the state may be stale. In that case, this waits for
   * a successful response.
   */
  async reach(goal: Goal, timeoutMs: number, ask: () => Promise<unknown>): Promise<void> {
    let answer: 'none' | 'done' | { readonly error: unknown } = 'none';
    const answered = (outcome: typeof answer): void => {
      answer = outcome;
      this.#waiters.check();
    };
    let wasReached = this.#isReached(goal);
    const look = (): true | null => {
      if (this.#ended !== null) throw this.#ended;
      if (typeof answer === 'object') throw answer.error;
      const isReached = this.#isReached(goal);
      const isNew = isReached && !wasReached;
      wasReached = isReached;
      return isNew || (answer === 'done' && (isReached || goal.isProvedByAnswer)) || null;
    };
    const late = () => {
      throw new RaftError('timeout', `${goal.missed} within ${timeoutMs} ms`, false);
    };
    const reached = this.#waiters.until(look, { timeoutMs, late });
    ask().then(
      () => answered('done'),
      (error: unknown) => answered({ error }),
    );
    await reached;
  }

  /**
   * Sends a request for a cluster change, such as a new membership. If the request ends with an unknown outcome, this node performs a linearizable
   * read and then looks for the change in its own state:
   * - If the change is complete, the call succeeds.
   * - If a later leader could still complete it, the node looks again, until the timeout expires.
   * - Otherwise, the call rejects with the original error.
   */
  async askFor(goal: Goal, request: Request, options: RequestOptions): Promise<void> {
    const { clock } = this.#ports;
    const endMs = nowMs(clock) + options.timeoutMs;
    try {
      await this.ask(request, options);
    } catch (error) {
      if (!(error instanceof RaftError) || error.definite) throw error;
      for (;;) {
        const leftMs = endMs - nowMs(clock);
        const isCurrent = leftMs > 0 && (await this.read(leftMs).then(always, never));
        const state = isCurrent ? this.#ports.state() : null;
        if (state !== null && goal.isReached(state)) return;
        if (state === null || !goal.isOpen(state)) throw error;
        await sleep(clock, lookEveryMs);
      }
    }
  }

  /** Fails the requests that are waiting for a leader. Resolves once all other requests have been answered or the timeout expires. */
  async finish(timeoutMs: number): Promise<void> {
    this.#leaders.end();
    await this.#waiters.until(() => this.#attempts === 0 || null, { timeoutMs, late: () => true });
  }

  #isReached(goal: Goal): boolean {
    const state = this.#ports.state();
    return state !== null && goal.isReached(state);
  }

  async #retried(options: RequestOptions, attempt: (leftMs: number) => Promise<Place>): Promise<Place> {
    // Fail immediately if the node is not running. The call is made only because it throws in that case.
    this.#ports.driver();
    return await retried(this.#ports.clock, this.#leaders, options, (leftMs) =>
      this.#counted(() => attempt(leftMs).catch((error: unknown) => this.#explain(error))),
    ).catch((error: unknown) => this.#blame(error));
  }

  /**
   * Makes one attempt at a request. If the attempt fails for a session message, this node looks up the message's sequence number in its own copy of
   * the session. If the message was delivered after all, the attempt succeeds with that position.
   */
  async #attempt(request: Request, leftMs: number): Promise<Place> {
    const { clock, driver } = this.#ports;
    try {
      return await promised<Place>(clock, (done) => driver().request(request, leftMs, done));
    } catch (error) {
      const stamp = request.type === 'broadcast' ? request.stamp : null;
      const state = this.#ports.state();
      const position = stamp === null || state === null ? null : positionOf(state.applied, stamp);
      if (state === null || position === null) throw error;
      return { index: state.commitIndex, position };
    }
  }

  /**
   * Rethrows the error from a failed attempt. If the attempt found no leader and the other members permanently refuse this node, throws an error that
   * explains the refusal instead. That error is not retried, because this node will never find a leader.
   */
  #explain(error: unknown): never {
    const exclusion = this.#ports.exclusion();
    if (!(error instanceof RaftError) || !withoutLeader.includes(error.code) || exclusion === null) throw error;
    throw exclusionError(exclusion, error.definite);
  }

  /**
   * Throws a request's final error. If this node still knows of no leader, the error also lists the disconnected members and why they are
   * disconnected.
   */
  #blame(error: unknown): never {
    const state = this.#ports.state();
    const troubles = state === null || leaderOf(state) !== null ? [] : this.#ports.troubles();
    const isLate = error instanceof RaftError && [...withoutLeader, 'timeout'].includes(error.code);
    if (!isLate || troubles.length === 0) throw error;
    const { code, message, definite } = error;
    const remedies = new Set(troubles.map(({ remedy }) => remedy ?? 'See the notices of this node.'));
    const what = troubles.map((trouble) => trouble.what).join(', and ');
    throw new RaftError(code, `${message}; this node ${what}`, definite, { remedy: [...remedies].join(' ') });
  }

  async #counted(attempt: () => Promise<Place>): Promise<Place> {
    this.#attempts++;
    try {
      return await attempt();
    } finally {
      this.#attempts--;
      if (this.#attempts === 0) this.#waiters.check();
    }
  }
}

const always = () => true;
const never = () => false;
