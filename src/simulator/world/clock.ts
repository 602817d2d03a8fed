// Virtual time: a queue of events, and a loop that jumps from each to the next.
//
// Simulated code also uses promises, whose continuations only Node.js can run. So the loop works in
// turns, each of which is one `setImmediate` callback. A turn runs events until one of them may
// have queued a continuation, and then returns to Node.js. This keeps two invariants:
//
// - Events run in the order of their times, and ties in the order of their scheduling.
// - The continuations of an event finish before the next event, so real timing decides nothing.

import { assert } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/ports/clock.ts';
import { EventQueue } from './event-queue.ts';
import { HostTime } from './host-time.ts';
import { invariant } from './invariant.ts';
import { VirtualProcess } from './process.ts';

/**
 * A clock that runs in virtual time. Time advances only during `run` or `drive`, jumping from one
 * event to the next.
 */
export interface VirtualClock extends Clock {
  /**
   * Calls `action` after `delayNs` nanoseconds (an integer). The call is not tied to any simulated
   * process, so pausing or killing a process does not affect it.
   */
  schedule(delayNs: number, action: () => void): void;
  /**
   * Creates a simulated process and its clock. The clock's timers fire only while the process is
   * alive and not paused. `onUncaught` handles errors thrown by the process.
   *
   * The process reads the time from `time`, its host's clock, which outlives the process. Stepping
   * that clock or changing its rate does not affect timers that are already set.
   */
  startProcess(
    name: string,
    time?: HostTime,
    onUncaught?: (error: unknown) => void,
  ): { readonly process: VirtualProcess; readonly clock: Clock };
  /**
   * Runs all events up to `untilNs`, or until none are left if `untilNs` is omitted. If an event
   * throws, the clock stops and the error is rethrown here. The clock can be run again afterwards,
   * and the failed event is not repeated.
   */
  run(untilNs?: number): Promise<void>;
  /**
   * Runs until `promise` settles, and returns its outcome. Rejects with `deadlock` if no events are
   * left, or with `virtual-timeout` if `untilNs` is reached first.
   */
  drive<T>(promise: Promise<T>, untilNs?: number): Promise<T>;
  /**
   * Freezes virtual time until the returned function is called. Use it for work that happens in
   * real time, such as on another thread. The clock must be running.
   */
  hold(): () => void;
  /** The number of events that have happened. */
  eventCount(): number;
}

/**
 * Creates a virtual clock. Simultaneous events run in the order in which they were scheduled. When
 * an event settles a promise created by `clock.promise`, all continuations run before the next
 * event.
 */
export function virtualClock(): VirtualClock {
  const loop = new VirtualEventLoop();
  const { queue, promise } = loop;
  const trueTime = new HostTime();

  const nowNs = (): number => loop.nowNs;
  const setProcessTimer = (
    process: VirtualProcess | null,
    time: HostTime,
    delayMs: number,
    callback: () => void,
  ): Timer => {
    assert(Number.isFinite(delayMs) && delayMs >= 0, () => `timer delay must be finite and >= 0, got ${delayMs}`);
    // Count from the process's own time. A blocking call, such as a synchronous disk write,
    // advances that time beyond the loop's.
    const startNs = process?.nowNs ?? loop.nowNs;
    return queue.push(time.timerDueNs(startNs, delayMs), process, callback);
  };
  const schedule = (delayNs: number, action: () => void): void => {
    invariant(Number.isSafeInteger(delayNs) && delayNs >= 0, () => `delayNs must be an integer >= 0, got ${delayNs}`);
    queue.push(loop.nowNs + delayNs, null, action);
  };

  return {
    nowNs,
    wallMs: () => trueTime.wallMs(loop.nowNs),
    setTimer: (delayMs, callback) => setProcessTimer(null, trueTime, delayMs, callback),
    soon: (callback) => void queue.push(loop.nowNs, null, callback),
    promise,
    schedule,
    startProcess: (name, time = trueTime, onUncaught) => {
      const process = new VirtualProcess(
        name,
        { nowNs, schedule, soon: (entry) => loop.runInOwnTurn(entry) },
        onUncaught ?? null,
      );
      const processClock: Clock = {
        nowNs: () => time.nowNs(process.nowNs),
        wallMs: () => time.wallMs(process.nowNs),
        setTimer: (delayMs, callback) => setProcessTimer(process, time, delayMs, callback),
        soon: (callback) => void queue.push(loop.nowNs, process, callback),
        promise,
      };
      return { process, clock: processClock };
    },
    run: (untilNs = Number.POSITIVE_INFINITY) => loop.run(untilNs),
    drive: (work, untilNs = Number.POSITIVE_INFINITY) => loop.drive(work, untilNs),
    hold: () => loop.hold(),
    eventCount: () => loop.eventCount,
  };
}

/**
 * Work after which the turn must end, such as an event of an ordinary Node.js program, which may
 * queue continuations that the clock does not know about. It returns null, or a cleanup function to
 * call once those continuations have run.
 */
type TurnEntry = () => (() => void) | null;

/** Runs the events of a virtual clock. `VirtualClock` documents `run`, `drive` and `hold`. */
class VirtualEventLoop {
  readonly queue = new EventQueue();
  nowNs = 0;
  eventCount = 0;
  #hasPendingContinuations = true;
  readonly #pendingTurns: TurnEntry[] = [];
  #turnCleanup: (() => void) | null = null;
  #holdCount = 0;
  /** Schedules more turns of Node's event loop. Null while the clock is not running. */
  #resumeLoop: (() => void) | null = null;

  /** Creates a promise. When an event settles it, its continuations run before the next event. */
  readonly promise: Clock['promise'] = (executor) =>
    new Promise((resolve, reject) => {
      executor(
        (value) => {
          this.#hasPendingContinuations = true;
          resolve(value);
        },
        (reason) => {
          this.#hasPendingContinuations = true;
          reject(reason);
        },
      );
    });

  /** Calls `entry` at the current virtual time, before any further event. */
  runInOwnTurn(entry: TurnEntry): void {
    this.#pendingTurns.push(entry);
  }

  async run(untilNs: number): Promise<void> {
    await this.#runEvents(untilNs, () => false);
    if (Number.isFinite(untilNs)) {
      this.nowNs = Math.max(this.nowNs, untilNs);
    }
  }

  async drive<T>(promise: Promise<T>, untilNs: number): Promise<T> {
    let settled = false;
    const settle = (): void => {
      settled = true;
    };
    void promise.then(settle, settle);
    this.#hasPendingContinuations = true;

    await this.#runEvents(untilNs, () => settled);
    if (!settled) {
      throw unsettledError(this.queue.size);
    }
    return promise;
  }

  hold(): () => void {
    this.#holdCount += 1;
    return () => {
      this.#holdCount -= 1;
      if (this.#holdCount === 0) {
        this.#resumeLoop?.();
      }
    };
  }

  /** Runs the events up to `untilNs`, or until `shouldStop` returns true. */
  #runEvents(untilNs: number, shouldStop: () => boolean): Promise<void> {
    assert(this.#resumeLoop === null, 'the virtual clock is already running');
    return new Promise((resolve, reject) => {
      // Turns are scheduled in batches. This counts the remaining turns of the current batch.
      let scheduledTurns = 0;
      // Turns may still be scheduled when this call of `#runEvents` ends, and a later call may set
      // its own `#resumeLoop`. So a comparison with null would not be enough.
      const isRunning = (): boolean => this.#resumeLoop === scheduleTurns;
      const end = (settle: () => void): void => {
        this.#resumeLoop = null;
        this.#endTurn();
        settle();
      };

      const turn = (): void => {
        scheduledTurns -= 1;
        // The rest of a batch does nothing once this call has ended, or while time is on hold.
        if (!isRunning() || this.#holdCount > 0) {
          return;
        }
        try {
          // The last turn of a batch runs no events and only cleans up after the previous turn.
          // Node may handle real I/O next, which must not run in the context of a simulated
          // process.
          if (scheduledTurns === 0) {
            this.#endTurn();
          } else if (this.#runTurn(untilNs, shouldStop)) {
            end(resolve);
          }
        } catch (error) {
          end(() => reject(error));
        }
        if (isRunning()) {
          scheduleTurns();
        }
      };

      const scheduleTurns = (): void => {
        // Do not add event loop turns to a batch in progress. Node would handle real I/O between
        // the old and new turns, with no cleanup turn before it.
        if (scheduledTurns > 0) {
          return;
        }
        for (; scheduledTurns < turnsPerBatch; scheduledTurns++) {
          setImmediate(turn);
        }
      };

      this.#resumeLoop = scheduleTurns;
      scheduleTurns();
    });
  }

  /**
   * Runs simulated events for one turn of Node's event loop. Returns early if promise continuations
   * or `process.nextTick` callbacks may be pending, so that Node runs them before the next event.
   * Returns true if `shouldStop` returned true or no event is left up to `untilNs`.
   */
  #runTurn(untilNs: number, shouldStop: () => boolean): boolean {
    this.#endTurn();
    for (let count = 0; count < maxEventsPerTurn && this.#holdCount === 0; count++) {
      if (this.#hasPendingContinuations) {
        this.#hasPendingContinuations = false;
        return false;
      }
      if (this.#pendingTurns.length > 0) {
        const entry = this.#pendingTurns.shift()!;
        this.#turnCleanup = entry() ?? null;
        return false;
      }

      if (shouldStop()) {
        return true;
      }
      const event = this.queue.peek();
      if (event === undefined || event.timeNs > untilNs) {
        return true;
      }

      this.queue.pop();
      this.nowNs = event.timeNs;
      this.eventCount += 1;
      if (event.process === null) {
        event.action?.();
      } else {
        event.process.deliverEvent(event);
      }
    }
    return false;
  }

  #endTurn(): void {
    const cleanup = this.#turnCleanup;
    this.#turnCleanup = null;
    cleanup?.();
  }
}

/**
 * The maximum number of simulated events per turn of Node's event loop. The limit gives Node a
 * chance to handle signals and other real events.
 */
const maxEventsPerTurn = 1 << 16;

/**
 * The number of event loop turns scheduled in one batch. Batching saves time because Node does not
 * poll for real events between the turns.
 */
const turnsPerBatch = 64;

/** Node's original `setImmediate`, saved because tests may replace the global. */
const { setImmediate } = globalThis;

function unsettledError(eventsLeft: number): ChaosError {
  if (eventsLeft === 0) {
    return new ChaosError('deadlock', 'deadlock: the promise is pending and no events are left');
  }
  return new ChaosError('virtual-timeout', 'the promise did not settle within the virtual time limit');
}
