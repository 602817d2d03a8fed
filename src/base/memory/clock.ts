import { assert } from '../assert.ts';
import type { Clock, Timer } from '../clock.ts';
import { ChaosError } from '../errors.ts';
import { EventQueue } from './event-queue.ts';
import { HostTime } from './host-time.ts';
import { invariant } from './invariant.ts';
import { VirtualProcess } from './process.ts';

/** A clock with virtual time. Time stands still until `run` or `drive` is called, and then jumps from event to event. */
export interface VirtualClock extends Clock {
  /**
   * Calls `action` after `delayNs` nanoseconds (an integer). The event belongs to the simulated world, so it happens even if processes are
   * paused or dead.
   */
  schedule(delayNs: number, action: () => void): void;
  /**
   * Creates a process and its clock. Timers of this clock fire only while the process may run. `time` is the clock of the host, which outlives the
   * process. Changing it does not move timers that are already set. `uncaught` handles the errors that the process throws.
   */
  startProcess(
    name: string,
    time?: HostTime,
    uncaught?: (error: unknown) => void,
  ): { readonly process: VirtualProcess; readonly clock: Clock };
  /**
   * Runs all events up to `untilNs`, or all events if `untilNs` is missing. If an event throws an error, the run ends and the error is rethrown
   * here. The clock can then be run again, without that event.
   */
  run(untilNs?: number): Promise<void>;
  /**
   * Runs until `promise` settles, and returns its outcome. Rejects with `deadlock` if no events are left, and with `virtual-timeout` at
   * `untilNs`.
   */
  drive<T>(promise: Promise<T>, untilNs?: number): Promise<T>;
  /**
   * Stops virtual time until the returned function is called, for work that happens in real time, such as that of a thread. The clock must be
   * running.
   */
  hold(): () => void;
  /** The number of events that have happened. */
  eventCount(): number;
}

/**
 * Creates a clock with virtual time. Events with the same time happen in the order in which they were scheduled. When an event settles a
 * promise of `clock.promise`, all continuations run before the next event.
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
  /** Plans further turns of Node's event loop. Null while the clock stands still. */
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
   * Runs events until the present turn of Node's event loop must end. Callbacks of `process.nextTick` and promise continuations then run before
   * the next event. Returns true if nothing is left to do.
   */
  const runTurn = (untilNs: number, stop: () => boolean): boolean => {
    endTurn();
    for (let count = 0; count < eventsPerTurn; count++) {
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
          // After the last planned turn, Node may handle real events, which belong to no simulated process. So the turn of the last process ends
          // here.
          if (planned === 0) endTurn();
          else if (runTurn(untilNs, stop)) end(resolve);
        } catch (error) {
          end(() => reject(error));
        }
        if (planned === 0 && goOn === plan) plan();
      };
      const plan = (): void => {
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

/** Maximum number of simulated events in one turn of Node's event loop. Afterwards Node can handle signals and other real events. */
const eventsPerTurn = 1 << 16;

/** The number of turns of Node's event loop that are planned at once. This saves time, because Node does not look for real events between them. */
const turnsAhead = 64;

/** The original `setImmediate` of Node, because tests may replace the global one. */
const { setImmediate } = globalThis;

function neverSettled(eventsLeft: number): ChaosError {
  if (eventsLeft === 0) return new ChaosError('deadlock', 'no event is left, and what is waited for has not happened');
  return new ChaosError('virtual-timeout', 'the virtual time allowed is over, and what is waited for has not happened');
}
