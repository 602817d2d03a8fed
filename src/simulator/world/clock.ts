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
  const queue = new EventQueue();
  let now = 0;
  let eventCount = 0;
  let hasPendingContinuations = true;
  /** Functions to call at the current virtual time, each in its own turn of Node's event loop. */
  const pendingTurns: (() => (() => void) | null)[] = [];
  let turnCleanup: (() => void) | null = null;
  let holdCount = 0;
  /** Schedules more turns of Node's event loop. Null while the clock is not running. */
  let resumeLoop: (() => void) | null = null;

  const nowNs = (): number => now;
  const setProcessTimer = (
    process: VirtualProcess | null,
    time: HostTime,
    delayMs: number,
    callback: () => void,
  ): Timer => {
    assert(Number.isFinite(delayMs) && delayMs >= 0, () => `timer delay must be finite and >= 0, got ${delayMs}`);
    return queue.push(time.timerDueNs(process?.nowNs ?? now, delayMs), process, callback);
  };
  const schedule = (delayNs: number, action: () => void): void => {
    invariant(Number.isSafeInteger(delayNs) && delayNs >= 0, () => `delayNs must be an integer >= 0, got ${delayNs}`);
    queue.push(now + delayNs, null, action);
  };
  const promise: Clock['promise'] = (executor) =>
    new Promise((resolve, reject) => {
      executor(
        (value) => {
          hasPendingContinuations = true;
          resolve(value);
        },
        (reason) => {
          hasPendingContinuations = true;
          reject(reason);
        },
      );
    });

  const endTurn = (): void => {
    const cleanup = turnCleanup;
    turnCleanup = null;
    cleanup?.();
  };

  /**
   * Runs simulated events for one turn of Node's event loop. Returns early if promise continuations
   * or `process.nextTick` callbacks may be pending, so that Node runs them before the next event.
   * Returns true if `shouldStop` returned true or no event is left up to `untilNs`.
   */
  const runTurn = (untilNs: number, shouldStop: () => boolean): boolean => {
    endTurn();
    for (let count = 0; count < maxEventsPerTurn && holdCount === 0; count++) {
      if (hasPendingContinuations) {
        hasPendingContinuations = false;
        return false;
      }
      if (pendingTurns.length > 0) {
        turnCleanup = pendingTurns.shift()?.() ?? null;
        return false;
      }
      if (shouldStop()) {
        return true;
      }
      const event = queue.peek();
      if (event === undefined || event.timeNs > untilNs) {
        return true;
      }
      queue.pop();
      now = event.timeNs;
      eventCount += 1;
      if (event.process === null) {
        event.action?.();
      } else {
        event.process.deliverEvent(event);
      }
    }
    return false;
  };

  /** Runs the events up to `untilNs`, or until `shouldStop` returns true. */
  const runEvents = (untilNs: number, shouldStop: () => boolean): Promise<void> => {
    assert(resumeLoop === null, 'the virtual clock is already running');
    return new Promise((resolve, reject) => {
      let scheduledTurns = 0;
      const end = (settle: () => void): void => {
        resumeLoop = null;
        endTurn();
        settle();
      };
      const turn = (): void => {
        scheduledTurns -= 1;
        if (resumeLoop !== scheduleTurns || holdCount > 0) {
          return;
        }
        try {
          // The last turn of a batch runs no events and only cleans up after the previous one. Node
          // may handle real I/O next, which must not run in the context of a simulated process.
          if (scheduledTurns === 0) {
            endTurn();
          } else if (runTurn(untilNs, shouldStop)) {
            end(resolve);
          }
        } catch (error) {
          end(() => reject(error));
        }
        if (resumeLoop === scheduleTurns) {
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
      resumeLoop = scheduleTurns;
      scheduleTurns();
    });
  };

  const trueTime = new HostTime();
  return {
    nowNs,
    wallMs: () => trueTime.wallMs(now),
    setTimer: (delayMs, callback) => setProcessTimer(null, trueTime, delayMs, callback),
    soon: (callback) => void queue.push(now, null, callback),
    promise,
    schedule,
    startProcess: (name, time = trueTime, onUncaught) => {
      const process = new VirtualProcess(
        name,
        { nowNs, schedule, soon: (entry) => void pendingTurns.push(entry) },
        onUncaught ?? null,
      );
      const processClock: Clock = {
        nowNs: () => time.nowNs(process.nowNs),
        wallMs: () => time.wallMs(process.nowNs),
        setTimer: (delayMs, callback) => setProcessTimer(process, time, delayMs, callback),
        soon: (callback) => void queue.push(now, process, callback),
        promise,
      };
      return { process, clock: processClock };
    },
    run: async (untilNs = Number.POSITIVE_INFINITY) => {
      await runEvents(untilNs, () => false);
      if (Number.isFinite(untilNs)) {
        now = Math.max(now, untilNs);
      }
    },
    drive: async (promise, untilNs = Number.POSITIVE_INFINITY) => {
      let settled = false;
      const settle = (): void => {
        settled = true;
      };
      void promise.then(settle, settle);
      hasPendingContinuations = true;
      await runEvents(untilNs, () => settled);
      if (!settled) {
        throw unsettledError(queue.size);
      }
      return promise;
    },
    hold: () => {
      holdCount += 1;
      return () => {
        holdCount -= 1;
        if (holdCount === 0) {
          resumeLoop?.();
        }
      };
    },
    eventCount: () => eventCount,
  };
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
