import { assert } from '../../base/assert.ts';
import type { EventWrapper } from '../../base/ports/event-loop.ts';
import { addNodeLocator, heartbeat } from '../../base/subprocess/watchdog.ts';
import { SimulatorError } from './invariant.ts';

/**
 * The name of the process whose event is running, so that the watchdog thread can say which node
 * has blocked the main thread. It is not set for processes that use `VirtualProcess.enter`.
 */
let running: string | undefined;
addNodeLocator(() => running);

/** The clock operations that a process depends on. */
interface Scheduler {
  nowNs(): number;
  schedule(delayNs: number, action: () => void): void;
  /**
   * Calls `entry` in the next turn of Node's event loop, before any other event. `entry` returns a
   * function to call at the end of that turn, or null.
   */
  soon(entry: () => (() => void) | null): void;
}

/**
 * A process on a virtual host. All its timer, disk and connection events arrive through `deliver`.
 * Events are queued in order while the process is paused, and dropped once it is dead.
 */
export class VirtualProcess {
  readonly name: string;
  readonly #clock: Scheduler;
  readonly #onUncaught: ((error: unknown) => void) | null;
  /**
   * Set if the process runs ordinary Node.js code, which does not use the clock port. Each event
   * then runs through this wrapper in its own turn of Node's event loop, so that its promise
   * continuations finish before the next event. If null, events are called directly.
   */
  enter: EventWrapper | null = null;
  /** The functions to call when the process is killed. */
  readonly exitListeners: (() => void)[] = [];
  /** `resuming` means working off the events that were queued during a pause or a blocking call. */
  #state: 'running' | 'paused' | 'resuming' | 'dead' = 'running';
  #queuedEvents: (() => void)[] = [];
  /**
   * The time at which the process's latest blocking call, such as a synchronous disk read,
   * completes.
   */
  #blockedUntilNs = 0;

  /**
   * `onUncaught` handles errors thrown by the process's code and must kill the process. If it is
   * null, such an error aborts the whole simulation.
   */
  constructor(name: string, clock: Scheduler, onUncaught: ((error: unknown) => void) | null) {
    this.name = name;
    this.#clock = clock;
    this.#onUncaught = onUncaught;
  }

  get alive(): boolean {
    return this.#state !== 'dead';
  }

  /**
   * The current simulation time for this process, without clock skew. A blocking call returns
   * instantly but adds its duration to this value, so it can be ahead of the simulation's clock.
   */
  get nowNs(): number {
    return Math.max(this.#clock.nowNs(), this.#blockedUntilNs);
  }

  /**
   * Simulates a blocking call. The running code continues immediately, but the process's next event
   * is deferred until `durationNs` has elapsed.
   */
  block(durationNs: number): void {
    this.#blockedUntilNs = this.nowNs + durationNs;
    if (this.#state !== 'running') {
      return;
    }
    this.#state = 'resuming';
    this.#clock.schedule(0, () => this.#deliverNextQueued());
  }

  deliver(action: () => void): void {
    if (this.#state === 'running') {
      this.#call(action);
    } else if (this.#state !== 'dead') {
      this.#queuedEvents.push(action);
    }
  }

  /**
   * Delivers a clock event to the process. While the process is paused, the event is queued and can
   * still be cancelled.
   */
  deliverEvent(event: { readonly action: (() => void) | null }): void {
    if (this.#state !== 'running') {
      this.deliver(() => event.action?.());
    } else if (event.action !== null) {
      this.#call(event.action);
    }
  }

  /** Pauses the process, like SIGSTOP. Virtual time keeps advancing. */
  pause(): void {
    assert(this.#state !== 'dead', 'cannot pause a dead process');
    this.#state = 'paused';
  }

  /**
   * Resumes a paused process, like SIGCONT. Queued events are delivered one at a time, ahead of
   * newer ones.
   */
  resume(): void {
    if (this.#state !== 'paused') {
      return;
    }
    this.#state = 'resuming';
    this.#clock.schedule(0, () => this.#deliverNextQueued());
  }

  /** Kills the process immediately, like SIGKILL. */
  kill(): void {
    this.#state = 'dead';
    this.#queuedEvents = [];
    for (const listener of this.exitListeners.splice(0)) {
      listener();
    }
  }

  #deliverNextQueued(): void {
    if (this.#state !== 'resuming') {
      return;
    }
    const waitNs = this.nowNs - this.#clock.nowNs();
    if (waitNs > 0) {
      this.#clock.schedule(waitNs, () => this.#deliverNextQueued());
      return;
    }
    const next = this.#queuedEvents.shift();
    if (next === undefined) {
      this.#state = 'running';
    } else {
      this.#clock.schedule(0, () => this.#deliverNextQueued());
      this.#call(next);
    }
  }

  #call(action: () => void): void {
    const { enter } = this;
    if (enter !== null) {
      this.#clock.soon(() => (this.alive ? enter(action) : null));
      return;
    }
    const caller = running;
    running = this.name;
    // Tell the watchdog that the thread is not blocked.
    heartbeat();
    try {
      action();
    } catch (error) {
      if (this.#onUncaught === null || error instanceof SimulatorError) {
        throw error;
      }
      // Ignore the error if the process had already exited when it threw.
      if (this.alive) {
        this.#onUncaught(error);
      }
    } finally {
      running = caller;
    }
  }
}
