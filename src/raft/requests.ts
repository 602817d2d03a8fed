import { type Clock, nowMs, promised, sleep } from '../base/clock.ts';
import type { RaftDriver } from './driver.ts';
import { type Exclusion, exclusionError, RaftError } from './errors.ts';
import type { Goal } from './goals.ts';
import { LeaderWait } from './leader-wait.ts';
import { positionOf } from './protocol/applied.ts';
import type { Request } from './protocol/messages.ts';
import { leaderOf, type State } from './protocol/state.ts';
import { type RequestOptions, retried } from './retry.ts';
import type { Trouble } from './transport/outage.ts';
import { Waiters } from './waiters.ts';
import type { Place } from './waiting-requests.ts';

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

/** How often this node checks whether a later leader has completed a change, in milliseconds. */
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
    return this.#retried(options, (leftMs) => this.#attempt(request, leftMs));
  }

  read(timeoutMs: number): Promise<Place> {
    return this.#retried({ timeoutMs, isIdempotent: true }, (leftMs) =>
      promised<Place>(this.#ports.clock, (done) => this.#ports.driver().readBarrier(leftMs, done)),
    );
  }

  /**
   * Requests a change by calling `ask`, and resolves once this node observes the change, even if the response is lost. If the change appears to be in
   * place already, this also waits for the response, because the node's state may be stale.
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
   * Like `ask`, but for a cluster change. If the response is lost, this node catches up with the cluster and checks its own state for the change. It
   * keeps checking as long as a later leader could still complete the change.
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
    // `driver` throws if the node is not running.
    this.#ports.driver();
    return await retried(this.#ports.clock, this.#leaders, options, (leftMs) =>
      this.#counted(() => attempt(leftMs).catch((error: unknown) => this.#explain(error))),
    ).catch((error: unknown) => this.#blame(error));
  }

  /** Sends a request once. If the response to a stamped message is lost, the local state may still prove that the message was delivered. */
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
   * Rethrows a request's error, or throws a more specific one if the other members reject this node. In that case the request is not retried, because
   * this node will never find a leader.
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
