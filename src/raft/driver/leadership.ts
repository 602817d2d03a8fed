// Implements `Raft.whileLeading`, which runs a user's function only while this node is the leader.

import { type Clock, sleep } from '../../base/ports/clock.ts';
import type { CallOptions, LeaderChange } from '../config.ts';
import type { AppliedMessage } from '../local-application.ts';
import type { NodeId } from '../protocol/messages.ts';
import { Waiters } from '../requests/waiters.ts';

/** An uninterrupted period during which this node is the leader. */
export interface Leadership<Result = unknown> {
  /**
   * This leader's term, which is higher than that of any earlier leader. Pass it to other systems
   * as a fencing token, so that they can reject requests from earlier leaders.
   */
  readonly term: number;
  /** Aborted as soon as this node learns that it is no longer the leader. */
  readonly signal: AbortSignal;
  /**
   * Like `Raft.broadcast`, but scoped to this leadership: the message is never delivered after a
   * later leader's message. Fails with `deposed` once another leader has taken over.
   */
  broadcast(payload: Uint8Array, options?: CallOptions): Promise<number>;
  /** Like `Raft.apply`, but scoped to this leadership. See `broadcast`. */
  apply(payload: Uint8Array, options?: CallOptions): Promise<AppliedMessage<Result>>;
}

/** The delay between attempts to catch up with the log, in milliseconds. */
const catchUpRetryMs = 100;

interface LeaderTerm {
  readonly term: number;
  readonly controller: AbortController;
}

/** Runs the user's `work` function while this node is the leader. */
export class LeaderTaskRunner {
  readonly #clock: Clock;
  readonly #self: NodeId;
  readonly #waiters: Waiters;
  /** This node's current leadership, or null if it is not the leader. */
  #current: LeaderTerm | null = null;
  #hasEnded = false;
  /** The number of `work` calls still running. */
  #running = 0;

  constructor(clock: Clock, self: NodeId) {
    this.#clock = clock;
    this.#self = self;
    this.#waiters = new Waiters(clock);
  }

  onLeaderChange({ term, leader }: LeaderChange): void {
    this.#current?.controller.abort();
    this.#current = leader === this.#self ? { term, controller: new AbortController() } : null;
    this.#waiters.check();
  }

  /** Aborts the signal passed to `work`, because the node is stopping. */
  end(): void {
    this.#hasEnded = true;
    this.#current?.controller.abort();
    this.#waiters.check();
  }

  /**
   * Aborts the signal passed to `work`. Returns null if no work is running. Otherwise, returns a
   * promise that resolves when the work finishes or the timeout expires.
   */
  finish(timeoutMs: number): Promise<unknown> | null {
    this.end();
    return this.#running === 0
      ? null
      : this.#waiters.until(() => this.#running === 0 || null, { timeoutMs, onTimeout: () => true });
  }

  /**
   * Calls `work` once each time this node becomes leader. Calls never overlap. Before each one, it
   * awaits `catchUp`, which must resolve once this node has applied everything committed by earlier
   * leaders.
   *
   * The returned promise resolves when the node stops. It rejects if `work` throws while this node
   * is still the leader.
   */
  async run(
    catchUp: () => Promise<unknown>,
    work: (term: number, signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    let last: LeaderTerm | null = null;
    const pollNextTerm = (): LeaderTerm | 'ended' | null => {
      if (this.#hasEnded) {
        return 'ended';
      }
      return this.#current === last ? null : this.#current;
    };

    for (;;) {
      const current = await this.#waiters.until(pollNextTerm);
      if (current === 'ended') {
        return;
      }
      last = current;

      const { term, controller } = current;
      const { signal } = controller;
      this.#running++;
      try {
        if (await this.#waitUntilCaughtUp(catchUp, signal)) {
          await work(term, signal);
        }
      } catch (error) {
        // Work that has lost its leadership is expected to fail.
        if (!signal.aborted) {
          throw error;
        }
      } finally {
        this.#running--;
        this.#waiters.check();
      }
    }
  }

  /**
   * Retries `catchUp` until this node has applied everything committed by earlier leaders. Returns
   * false if the node loses leadership first.
   */
  async #waitUntilCaughtUp(catchUp: () => Promise<unknown>, signal: AbortSignal): Promise<boolean> {
    while (!signal.aborted) {
      const isDone = await catchUp().then(
        () => true,
        () => false,
      );
      if (isDone) {
        return !signal.aborted;
      }
      await sleep(this.#clock, catchUpRetryMs);
    }
    return false;
  }
}
