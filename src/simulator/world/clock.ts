import { assert } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/ports/clock.ts';
import { EventQueue } from './event-queue.ts';
import { HostTime } from './host-time.ts';
import { invariant } from './invariant.ts';
import { VirtualProcess } from './process.ts';

/** A clock that runs in virtual time. Time advances only during `run` or `drive`, jumping from one event to the next. */
export interface VirtualClock extends Clock {
  /**
   * Calls `action` after `delayNs` nanoseconds (an integer). The call is not tied to any simulated process, so pausing or killing a process does not
   * affect it.
   */
  schedule(delayNs: number, action: () => void): void;
  /**
   * Creates a simulated process and its clock. The clock's timers fire only while the process is alive and not paused. `uncaught` handles errors
   * thrown by the process.
   *
   * The process reads the time from `time`, its host's clock, which outlives the process. Stepping that clock or changing its rate does not affect
   * timers that are already set.
   */
  startProcess(
    name: string,
    time?: HostTime,
    uncaught?: (error: unknown) => void,
  ): { readonly process: VirtualProcess; readonly clock: Clock };
  /**
   * Runs all events up to `untilNs`, or until none are left if `untilNs` is omitted. If an event throws, the clock stops and the error is rethrown
   * here. The clock can be run again afterwards, and the failed event is not repeated.
   */
  run(untilNs?: number): Promise<void>;
  /**
   * Runs until `promise` settles, and returns its outcome. Rejects with `deadlock` if no events are left, or with `virtual-timeout` if `untilNs` is
   * reached first.
   */
  drive<T>(promise: Promise<T>, untilNs?: number): Promise<T>;
  /**
   * Freezes virtual time until the returned function is called. Use it for work that happens in real time, such as on another thread. The clock must
   * be running.
   */
  hold(): () => void;
  /** The number of events that have happened. */
  eventCount(): number;
}

/**
 * Creates a virtual clock. Simultaneous events run in the order in which they were scheduled. When an event settles a promise created by
 * `clock.promise`, all continuations run before the next event.
 */
export function virtualClock(): VirtualClock {
  const queue = new EventQueue();
  let now = 0;
  let eventCount = 0;
  let continuationsWait = true;
  /** Functions to call at the current virtual time, each in its own turn of Node's event loop. */
  const entries: (() => (() => void) | null)[] = [];
  let leave: (() => void) | null = null;
  let holds = 0;
  /** Schedules more turns of Node's event loop. Null while the clock is not running. */
  let goOn: (() => void) | null = null;

  const nowNs = (): number => now;
  const setTimerOf = (process: VirtualProcess | null, time: HostTime, delayMs: number, fire: () => void): Timer => {
    assert(Number.isFinite(delayMs) && delayMs >= 0, () => `a timer's delay is finite and not negative: ${delayMs}`);
    return queue.push(time.timerNs(process?.nowNs ?? now, delayMs), process, fire);
  };
  const schedule = (delayNs: number, action: () => void): void => {
    invariant(Number.isSafeInteger(delayNs) && delayNs >= 0, () => `a delay in whole nanoseconds, not ${delayNs}`);
    queue.push(now + delayNs, null, action);
  };
  const promise: Clock['promise'] = (executor) =>
    new Promise((resolve, reject) => {
      executor(
        (value) => {
          continuationsWait = true;
          resolve(value);
        },
        (reason) => {
          continuationsWait = true;
          reject(reason);
        },
      );
    });

  const endTurn = (): void => {
    const left = leave;
    leave = null;
    left?.();
  };

  /**
   * Runs simulated events for one turn of Node's event loop. Returns early if promise continuations or `process.nextTick` callbacks may be pending,
   * so that Node runs them before the next event. Returns true if `stop` returned true or no event is left up to `untilNs`.
   */
  const runTurn = (untilNs: number, stop: () => boolean): boolean => {
    endTurn();
    for (let count = 0; count < eventsPerTurn && holds === 0; count++) {
      if (continuationsWait) {
        continuationsWait = false;
        return false;
      }
      if (entries.length > 0) {
        leave = entries.shift()?.() ?? null;
        return false;
      }
      if (stop()) return true;
      const event = queue.peek();
      if (event === undefined || event.timeNs > untilNs) return true;
      queue.pop();
      now = event.timeNs;
      eventCount += 1;
      if (event.process === null) event.action?.();
      else event.process.deliverEvent(event);
    }
    return false;
  };

  /** Runs the events up to `untilNs`, or until `stop` returns true. */
  const runEvents = (untilNs: number, stop: () => boolean): Promise<void> => {
    assert(goOn === null, 'a virtual clock is run by one caller at a time');
    return new Promise((resolve, reject) => {
      let planned = 0;
      const end = (settle: () => void): void => {
        goOn = null;
        endTurn();
        settle();
      };
      const turn = (): void => {
        planned -= 1;
        if (goOn !== plan || holds > 0) return;
        try {
          // The last turn of a batch runs no events and only cleans up after the previous one. Node may handle real I/O next, which must not run in
          // the context of a simulated process.
          if (planned === 0) endTurn();
          else if (runTurn(untilNs, stop)) end(resolve);
        } catch (error) {
          end(() => reject(error));
        }
        if (goOn === plan) plan();
      };
      const plan = (): void => {
        // A batch that has begun is not topped up. Node would handle real I/O after its remaining turns, the last of which would not clean up.
        if (planned > 0) return;
        for (; planned < turnsAhead; planned++) setImmediate(turn);
      };
      goOn = plan;
      plan();
    });
  };

  const trueTime = new HostTime();
  return {
    nowNs,
    wallMs: () => trueTime.wallMs(now),
    setTimer: (delayMs, fire) => setTimerOf(null, trueTime, delayMs, fire),
    soon: (callback) => void queue.push(now, null, callback),
    promise,
    schedule,
    startProcess: (name, time = trueTime, uncaught) => {
      const process = new VirtualProcess(
        name,
        { nowNs, schedule, soon: (entry) => void entries.push(entry) },
        uncaught ?? null,
      );
      const own: Clock = {
        nowNs: () => time.nowNs(process.nowNs),
        wallMs: () => time.wallMs(process.nowNs),
        setTimer: (delayMs, fire) => setTimerOf(process, time, delayMs, fire),
        soon: (callback) => void queue.push(now, process, callback),
        promise,
      };
      return { process, clock: own };
    },
    run: async (untilNs = Number.POSITIVE_INFINITY) => {
      await runEvents(untilNs, () => false);
      if (Number.isFinite(untilNs)) now = Math.max(now, untilNs);
    },
    drive: async (promise, untilNs = Number.POSITIVE_INFINITY) => {
      let settled = false;
      const settle = (): void => {
        settled = true;
      };
      void promise.then(settle, settle);
      continuationsWait = true;
      await runEvents(untilNs, () => settled);
      if (!settled) throw neverSettled(queue.size);
      return promise;
    },
    hold: () => {
      holds += 1;
      return () => {
        holds -= 1;
        if (holds === 0) goOn?.();
      };
    },
    eventCount: () => eventCount,
  };
}

/** The maximum number of simulated events per turn of Node's event loop. The limit gives Node a chance to handle signals and other real events. */
const eventsPerTurn = 1 << 16;

/** The number of event loop turns scheduled in one batch. Batching saves time because Node does not poll for real events between the turns. */
const turnsAhead = 64;

/** Node's original `setImmediate`, saved because tests may replace the global. */
const { setImmediate } = globalThis;

function neverSettled(eventsLeft: number): ChaosError {
  if (eventsLeft === 0) return new ChaosError('deadlock', 'no event is left, and what is waited for has not happened');
  return new ChaosError('virtual-timeout', 'the virtual time allowed is over, and what is waited for has not happened');
}
