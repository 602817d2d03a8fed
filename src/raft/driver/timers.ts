import { type Clock, nowMs, type Timer } from '../../base/ports/clock.ts';
import type { Random } from '../../base/random.ts';
import type { TimerName } from '../protocol/events.ts';

export interface Timing {
  /**
   * The range from which each election timeout is drawn, in milliseconds. With lease reads, its
   * minimum must be the same on all nodes. See section 5.2 of the Raft paper.
   */
  readonly electionTimeoutMs: readonly [low: number, high: number];
  /**
   * The interval between a leader's heartbeats. It must be at most half the minimum election
   * timeout. Defaults to 75 ms or a quarter of that timeout, whichever is less.
   */
  readonly heartbeatIntervalMs: number;
}

/**
 * The default timeouts, suitable for a local network. The election timeout should be much longer
 * than the message delivery time (Raft paper, section 5.6).
 */
export const defaultTiming: Timing = { electionTimeoutMs: [300, 600], heartbeatIntervalMs: 75 };

/**
 * A timer counts as late if it fires more than this many milliseconds after its deadline. This
 * happens when the process was busy or paused.
 */
const lateThresholdMs = 10;

interface RunningTimer {
  readonly timer: Timer;
  /** When `timer` fires. */
  readonly firesMs: number;
  /**
   * When the timeout is due. `set` may postpone this beyond `firesMs` without replacing `timer`.
   * When `timer` then fires, a new one is started for the remaining time.
   */
  deadlineMs: number;
}

/**
 * A node's election and heartbeat timers.
 *
 * If a timer fires late because the process was busy or paused, it waits one more millisecond
 * before it acts. This lets the node first handle the messages that arrived in the meantime, such
 * as a heartbeat that makes an election unnecessary.
 */
export class Timers {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #timing: Timing;
  readonly #onTimeout: (timer: TimerName) => void;
  readonly #running: Record<TimerName, RunningTimer | null> = { election: null, heartbeat: null };

  constructor(clock: Clock, random: Random, timing: Timing, onTimeout: (timer: TimerName) => void) {
    this.#clock = clock;
    this.#random = random;
    this.#timing = timing;
    this.#onTimeout = onTimeout;
  }

  /** Starts or restarts a timer, scaling its usual duration by `factor`. */
  set(name: TimerName, factor = 1): void {
    const delayMs = factor * this.#nextDelayMs(name);
    const deadlineMs = nowMs(this.#clock) + delayMs;

    // If the timer will fire before the new deadline, only move the deadline. That is cheaper than
    // a new timer, and every message from the leader restarts the election timer.
    const running = this.#running[name];
    if (running !== null && running.firesMs <= deadlineMs) {
      running.deadlineMs = deadlineMs;
      return;
    }
    this.cancel(name);
    this.#start(name, delayMs);
  }

  /**
   * Schedules a candidate to resend its vote requests after the maximum election timeout. A
   * candidate sends no heartbeats, so the heartbeat timer is reused for this purpose.
   */
  setVoteResend(): void {
    this.cancel('heartbeat');
    this.#start('heartbeat', this.#timing.electionTimeoutMs[1]);
  }

  cancel(name: TimerName): void {
    this.#running[name]?.timer.cancel();
    this.#running[name] = null;
  }

  stop(): void {
    this.cancel('election');
    this.cancel('heartbeat');
  }

  #nextDelayMs(name: TimerName): number {
    const { electionTimeoutMs, heartbeatIntervalMs } = this.#timing;
    return name === 'heartbeat' ? heartbeatIntervalMs : this.#random.integer(...electionTimeoutMs);
  }

  #start(name: TimerName, delayMs: number, { wasLate } = { wasLate: false }): void {
    const firesMs = nowMs(this.#clock) + delayMs;
    const timer = this.#clock.setTimer(delayMs, () => {
      this.#running[name] = null;
      const lateMs = nowMs(this.#clock) - running.deadlineMs;
      if (running.deadlineMs > firesMs) {
        this.#start(name, lateMs < 0 ? -lateMs : 1);
      } else if (!wasLate && lateMs > lateThresholdMs) {
        this.#start(name, 1, { wasLate: true });
      } else {
        this.#onTimeout(name);
      }
    });
    const running: RunningTimer = { timer, firesMs, deadlineMs: firesMs };
    this.#running[name] = running;
  }
}
