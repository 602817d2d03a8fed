import { closeSync, fdatasyncSync, openSync, readFileSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';

/** Machine measurements: CPU time per process, and raw disk latency. */
const ticksPerSecond = 100;

/** The CPU seconds of a process until now, its children not included. */
export function cpuSeconds(pid) {
  const afterName = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1).split(' ');
  return (Number(afterName[11]) + Number(afterName[12])) / ticksPerSecond;
}

/** The CPU seconds of the whole machine, including steal time. */
export function systemCpuSeconds() {
  const [user, nice, system, , , irq, softirq, steal] = readFileSync('/proc/stat', 'utf8')
    .split('\n')[0]
    .split(/ +/)
    .slice(1);
  return [user, nice, system, irq, softirq, steal].reduce((sum, ticks) => sum + Number(ticks), 0) / ticksPerSecond;
}

/**
 * Measures a small write and its fdatasync on an idle disk: at the end of a growing file, whose new
 * size must become durable too, and inside a preallocated one.
 */
export function measureRawDisk(directory, times) {
  const path = join(directory, 'bare-disk');
  const file = openSync(path, 'w');
  const bytes = Buffer.alloc(128, 'x');
  const timed = () =>
    Array.from({ length: times }, (_, at) => {
      const startedMs = performance.now();
      writeSync(file, bytes, 0, bytes.length, at * bytes.length);
      fdatasyncSync(file);
      return performance.now() - startedMs;
    });
  const appendMs = timed();
  const overwriteMs = timed();
  closeSync(file);
  unlinkSync(path);
  return { appendMs, overwriteMs };
}

export function median(numbers) {
  const sorted = [...numbers].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)];
}
