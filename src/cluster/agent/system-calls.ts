import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The supported CPU architectures, in the column order of `node-image/system-calls.txt`. */
export const processors = ['x86-64', 'arm64'] as const;
export type Processor = (typeof processors)[number];

/** Returns an architecture's system call numbers by name. `folder` contains `system-calls.txt`. */
export function readSyscallNumbers(folder: string, processor: Processor): ReadonlyMap<string, number> {
  const lines = readFileSync(join(folder, 'system-calls.txt'), 'utf8').split('\n');
  return new Map(
    lines.flatMap((line) => {
      const [name = '', ...columns] = line.split(/ +/);
      const number = Number(columns[processors.indexOf(processor)]);
      return Number.isInteger(number) ? [[name, number] as const] : [];
    }),
  );
}

/** The bits of a futex call's second argument that hold its command. */
export const futexCommandBits = 0x7f;
/**
 * The futex commands whose timeout is a point in time, not a duration: LOCK_PI, WAIT_BITSET,
 * WAIT_REQUEUE_PI and LOCK_PI2.
 */
export const absoluteFutexCommands: readonly number[] = [6, 9, 11, 13];
