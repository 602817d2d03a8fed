import { readOrEmpty } from './processes.ts';
import type { ClockShifts } from './protocol.ts';
import { absoluteFutexCommands, futexCommandBits } from './system-calls.ts';

/** A thread's wait until a point in time. The program names that point by its own clock, but the kernel compares it with the true one. */
export interface AbsoluteWait {
  readonly clock: keyof ClockShifts;
  /** The call and the thread's name, such as `futex of VM Thread`. */
  readonly description: string;
}

const futexLockPi = 6;
const futexByWallClock = 0x100;
/** CLOCK_REALTIME, CLOCK_REALTIME_ALARM and CLOCK_TAI. */
const wallClocks = [0, 8, 11];

/**
 * Returns the absolute wait that a thread is in at this moment, or null. `thread` is its directory in `/proc`, and `numbers` has the system calls by
 * name.
 */
export function absoluteWaitOf(thread: string, numbers: ReadonlyMap<string, number>): AbsoluteWait | null {
  const [number, first, second = 0, , fourth] = readOrEmpty(`${thread}/syscall`).split(' ').map(Number);
  const waitOf = (call: string, isWall: boolean): AbsoluteWait => ({
    clock: isWall ? 'wall' : 'monotonic',
    description: `${call} of ${readOrEmpty(`${thread}/comm`).trim()}`,
  });
  if (number === numbers.get('clock_nanosleep') && second & 1)
    return waitOf('clock_nanosleep', wallClocks.includes(first ?? 0));
  // A futex call that a pause has interrupted goes on as `restart_syscall`, with the same arguments.
  const isFutex =
    number === numbers.get('futex') ||
    (number === numbers.get('restart_syscall') && readOrEmpty(`${thread}/wchan`).includes('futex'));
  const command = second & futexCommandBits;
  if (!isFutex || !absoluteFutexCommands.includes(command) || fourth === 0) return null;
  return waitOf('futex', command === futexLockPi || (second & futexByWallClock) !== 0);
}
