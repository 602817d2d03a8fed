import { readOrEmpty } from './processes.ts';
import type { ClockShifts } from './protocol.ts';
import { absoluteFutexCommands, futexCommandBits } from './system-calls.ts';

/**
 * A thread's wait with an absolute timeout. Such waits matter during a clock fault: the program
 * computes the deadline from its skewed clock, but the kernel compares it with the real clock, so
 * the wait ends too early or too late.
 */
export interface AbsoluteWait {
  readonly clock: keyof ClockShifts;
  /** The call and the thread's name, such as `futex of VM Thread`. */
  readonly description: string;
}

/** TIMER_ABSTIME, a flag of `clock_nanosleep`. */
const timerAbsoluteTime = 1;
/** FUTEX_LOCK_PI, a futex command whose timeout is always on the wall clock. */
const futexLockPi = 6;
const futexClockRealtime = 0x100;
/** CLOCK_REALTIME, CLOCK_REALTIME_ALARM and CLOCK_TAI. */
const wallClockIds = [0, 8, 11];

/**
 * Returns the absolute wait that a thread is in at this moment, or null. `thread` is its directory
 * in `/proc`, and `syscallNumbers` has the system calls by name.
 */
export function readAbsoluteWait(thread: string, syscallNumbers: ReadonlyMap<string, number>): AbsoluteWait | null {
  const [syscall, ...args] = readOrEmpty(`${thread}/syscall`).split(' ').map(Number);
  const toWait = (call: string, isWallClock: boolean): AbsoluteWait => ({
    clock: isWallClock ? 'wall' : 'monotonic',
    description: `${call} of ${readOrEmpty(`${thread}/comm`).trim()}`,
  });

  if (syscall === syscallNumbers.get('clock_nanosleep')) {
    const [clockId = 0, flags = 0] = args;
    return flags & timerAbsoluteTime ? toWait('clock_nanosleep', wallClockIds.includes(clockId)) : null;
  }

  // A futex call that was interrupted by a pause resumes as `restart_syscall`, with the same
  // arguments.
  const isFutex =
    syscall === syscallNumbers.get('futex') ||
    (syscall === syscallNumbers.get('restart_syscall') && readOrEmpty(`${thread}/wchan`).includes('futex'));
  const [, operation = 0, , timeoutPointer] = args;
  const command = operation & futexCommandBits;
  if (!isFutex || !absoluteFutexCommands.includes(command) || timeoutPointer === 0) {
    return null;
  }
  return toWait('futex', command === futexLockPi || (operation & futexClockRealtime) !== 0);
}
