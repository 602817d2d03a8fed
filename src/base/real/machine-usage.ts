// Measures how much of its CPUs and memory a Linux machine uses. In a container, the limits of its
// cgroup (version 1 or 2) count too. The load average would not do: it lags by a minute, and
// includes processes that wait for a disk.

import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';

/** Shares of the tightest limit, from 0 to 1. They are 0 where they cannot be measured. */
export interface MachineUsage {
  readonly cpu: number;
  readonly memory: number;
}

/** Returns a function that measures the usage since its previous call. */
export function usageMeter(read = readOrEmpty): () => MachineUsage {
  let before = readCounters(read);
  return () => {
    const now = readCounters(read);
    const ofMachine = 1 - (now.idleTicks - before.idleTicks) / (now.ticks - before.ticks);
    const ofCgroup = (now.cgroupMs - before.cgroupMs) / (now.atMs - before.atMs) / now.cgroupCores;
    before = now;
    return { cpu: largest(ofMachine, ofCgroup), memory: now.memory };
  };
}

/** A counter or limit that the machine lacks is NaN. */
function readCounters(read: (path: string) => string) {
  const number = (path: string, pattern = /^(\d+)/) => Number(pattern.exec(read(path))?.[1]);
  const cgroup = (file: string, pattern?: RegExp) => number(`/sys/fs/cgroup/${file}`, pattern);
  // The columns are user, nice, system, idle, iowait, irq, softirq and steal.
  const ticks = read('/proc/stat').split(/\s+/, 9).slice(1).map(Number);
  const quota =
    cgroup('cpu.max') / cgroup('cpu.max', / (\d+)/) || cgroup('cpu/cpu.cfs_quota_us') / cgroup('cpu/cpu.cfs_period_us');
  return {
    atMs: Date.now(),
    ticks: ticks.reduce((sum, count) => sum + count, 0),
    idleTicks: Number(ticks[3]) + Number(ticks[4]),
    cgroupMs: cgroup('cpu.stat', /usage_usec (\d+)/) / 1e3 || cgroup('cpuacct/cpuacct.usage') / 1e6,
    cgroupCores: Math.min(quota || Number.POSITIVE_INFINITY, availableParallelism()),
    // The page cache is left out, because it gives way.
    memory: largest(
      1 - number('/proc/meminfo', /MemAvailable: +(\d+)/) / number('/proc/meminfo', /MemTotal: +(\d+)/),
      cgroup('memory.stat', /^anon (\d+)/m) / cgroup('memory.max'),
      cgroup('memory/memory.stat', /^total_rss (\d+)/m) / cgroup('memory/memory.limit_in_bytes'),
    ),
  };
}

function largest(...shares: readonly number[]): number {
  return Math.min(1, Math.max(0, ...shares.filter(Number.isFinite)));
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
