import { closeSync, fdatasync, open, openSync, readSync, write } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startLagMonitor } from '../../base/real/lag-monitor.ts';
import type { AgentLoad } from './protocol.ts';

/** Measures how long machine load stalls a node, independently of the program the node runs. */
export interface LoadMeter {
  /** Returns the node's longest stalls since the previous call. */
  takeSample(): AgentLoad;
}

/**
 * Creates a load meter for a node. `listThreads` returns the `/proc` directories of the node's
 * threads.
 */
export function loadMeter(listThreads: () => readonly string[]): LoadMeter {
  const waits = new ThreadWaits();
  const lagMonitor = startLagMonitor(() => waits.sample());
  const disk = diskProbe();
  return {
    takeSample: () => ({
      timersLateMs: lagMonitor.takeMaxLagMs(),
      processorWaitMs: waits.takeWorstMs(listThreads()),
      diskWriteMs: disk.takeWorstMs(),
    }),
  };
}

interface ThreadTimes {
  readonly cpuMs: number;
  /** Total time the thread spent runnable but waiting for a CPU. */
  readonly waitedMs: number;
}

/**
 * The number of threads whose CPU wait times are sampled continuously. Only the busiest are
 * watched, because a server may have hundreds of threads.
 */
const maxWatchedThreads = 4;

interface Thread {
  readonly times: ThreadTimes;
  /**
   * A decaying sum of the thread's CPU time: the time used since the last call of `takeWorstMs`,
   * plus half of the sum at that call.
   */
  readonly recentCpuMs: number;
}

/**
 * Measures the longest time that the node's busiest thread waited for a CPU. The other threads are
 * ignored, because they can wait without delaying any response.
 */
class ThreadWaits {
  #threads = new Map<string, Thread>();
  readonly #watched = new Map<string, { waitedMs: number; worstMs: number }>();
  /** The watched threads' files stay open, because opening costs more than reading. */
  readonly #files = new Map<string, number>();
  readonly #line = Buffer.alloc(64);

  /**
   * Samples each watched thread's total CPU wait time, and keeps the largest increase between two
   * samples. The kernel adds a wait to the total only when the wait ends, so one long wait shows up
   * as one large increase.
   */
  sample(): void {
    for (const [name, thread] of this.#watched) {
      const waitedMs = this.#readTimes(name)?.waitedMs ?? thread.waitedMs;
      thread.worstMs = Math.max(thread.worstMs, waitedMs - thread.waitedMs);
      thread.waitedMs = waitedMs;
    }
  }

  /**
   * Returns the busiest thread's longest wait since the previous call, in milliseconds, or null if
   * no thread was being watched. `names` lists the `/proc` directories of all current threads.
   */
  takeWorstMs(names: readonly string[]): number | null {
    this.sample();

    // Rank the threads by how busy they have been.
    const threads = names.flatMap((name): [string, Thread][] => {
      const times = this.#readTimes(name);
      this.#close(name);
      if (times === null) {
        return [];
      }
      const previous = this.#threads.get(name);
      const recentCpuMs =
        previous === undefined ? times.cpuMs : times.cpuMs - previous.times.cpuMs + previous.recentCpuMs / 2;
      return [[name, { times, recentCpuMs }]];
    });
    threads.sort(([, a], [, b]) => b.recentCpuMs - a.recentCpuMs);

    // Only watched threads have a measurement. If they have all exited, use the thread that was
    // busiest at the previous call.
    const candidates = [...threads.map(([name]) => name), ...this.#watched.keys()];
    const busiest = candidates.map((name) => this.#watched.get(name)).find((watched) => watched !== undefined);
    const worstMs = busiest?.worstMs ?? null;

    // Watch the busiest threads until the next call.
    this.#threads = new Map(threads);
    for (const name of this.#watched.keys()) {
      this.#close(name);
    }
    this.#watched.clear();
    for (const [name, { times }] of threads.slice(0, maxWatchedThreads)) {
      this.#watched.set(name, { waitedMs: times.waitedMs, worstMs: 0 });
    }
    return worstMs;
  }

  /** Returns null if the thread has exited, or the kernel lacks scheduler statistics. */
  #readTimes(name: string): ThreadTimes | null {
    try {
      const file = this.#files.getOrInsertComputed(name, () => openSync(`${name}/schedstat`, 'r'));
      const length = readSync(file, this.#line, 0, this.#line.length, 0);
      const fields = this.#line.toString('latin1', 0, length).split(' ');
      return fields.length < 2 ? null : { cpuMs: Number(fields[0]) / 1e6, waitedMs: Number(fields[1]) / 1e6 };
    } catch {
      return null;
    }
  }

  #close(name: string): void {
    const file = this.#files.get(name);
    if (file !== undefined) {
      closeSync(file);
      this.#files.delete(name);
    }
  }
}

/**
 * Times 4 KiB writes to the disk that holds the node's data. Each call to `takeWorstMs` starts a
 * new write, unless one is still in progress.
 */
function diskProbe(): { takeWorstMs(): number } {
  // The file stays open. A `FileHandle` would throw if it were garbage collected.
  const file = promisify(open)(join(tmpdir(), 'raft-chaos-disk-probe'), 'w');
  const block = new Uint8Array(4096);
  let writeStartMs: number | null = null;
  let worstMs = 0;
  const elapsedMs = (): number => (writeStartMs === null ? 0 : performance.now() - writeStartMs);

  const timeWrite = async (): Promise<void> => {
    writeStartMs = performance.now();
    try {
      const fd = await file;
      await promisify(write)(fd, block, 0, block.length, 0);
      await promisify(fdatasync)(fd);
      worstMs = Math.max(worstMs, elapsedMs());
    } catch {
      // Ignore errors: this probe detects slow disks, not full or read-only ones.
    }
    writeStartMs = null;
  };

  return {
    takeWorstMs: () => {
      const resultMs = Math.max(worstMs, elapsedMs());
      worstMs = 0;
      if (writeStartMs === null) {
        void timeWrite();
      }
      return resultMs;
    },
  };
}
