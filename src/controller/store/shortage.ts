// A run that exhausts its memory or its disk has no verdict. So the load ends while enough is left
// for the final reads, the check and the report.

import { statfsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { heapLimitBytes } from '../../base/real/heap-limit.ts';
import { freeMemoryBytes } from '../check/search-limits.ts';
import { runFiles } from './run-folder.ts';

/** The check and the report need up to this multiple of the memory that the load has taken. */
const reserveFactor = 2;
const minMemoryReserveBytes = 256e6;
const diskReserveBytes = 1e9;
/** Before compression, a node's trace has up to this multiple of the history's size. */
const traceFactor = 3;
/**
 * V8 lets garbage grow to three times the live data. Once the load has added this much to the heap,
 * it is told to collect sooner. Shorter runs are spared the CPU time that this costs.
 */
const largeGrowthBytes = 64e6;
/** Measuring takes system calls, so it is done only at every nth call. */
const callsPerMeasurement = 128;

/** How the nodes' files will be collected, which takes space only after the load. */
interface Collection {
  readonly tracedNodeCount: number;
  readonly usesTmpdir: boolean;
}

/**
 * Returns a function that says what is running short, if anything. It is called for each operation
 * of the load, and counts only what has been used since the first call. So a short run still works
 * on a machine that has little to begin with.
 */
export function shortageFinder(folder: string, collection: Collection): () => string | undefined {
  let callCount = 0;
  let measure: (() => string | undefined) | undefined;
  return () => {
    measure ??= startMeasuring(folder, collection);
    return ++callCount % callsPerMeasurement === 0 ? measure() : undefined;
  };
}

function startMeasuring(folder: string, { tracedNodeCount, usesTmpdir }: Collection): () => string | undefined {
  const start = { heap: usedHeapBytes(), memory: freeMemoryBytes(), disk: freeDiskBytes(folder) };
  const limitBytes = heapLimitBytes();
  const maxLiveBytes = start.heap + (limitBytes - start.heap) / (1 + reserveFactor);
  let collectAtBytes = maxLiveBytes;
  let isLarge = false;

  return () => {
    if (!isLarge && usedHeapBytes() - start.heap > largeGrowthBytes) {
      isLarge = true;
      setFlagsFromString('--heap-growing-percent=25');
    }
    // Only a collection tells live data from garbage.
    if (usedHeapBytes() > collectAtBytes) {
      collectGarbage();
      if (usedHeapBytes() > maxLiveBytes) {
        const flag = `--max-old-space-size=${Math.round((4 * limitBytes) / 2 ** 20)}`;
        return `Node's heap was running short (allow more, as with NODE_OPTIONS=${flag})`;
      }
      collectAtBytes = Math.max(maxLiveBytes, usedHeapBytes() + limitBytes / 10);
    }

    // Other systems than Linux do not count their caches as free memory.
    const memory = freeMemoryBytes();
    const reserveBytes = Math.max(minMemoryReserveBytes, reserveFactor * (usedHeapBytes() - start.heap));
    if (process.platform === 'linux' && memory < Math.min(start.memory / 2, reserveBytes)) {
      return `the machine had only ${Math.round(memory / 1e6)} MB of memory left`;
    }
    const disk = freeDiskBytes(folder);
    const historyBytes = statSync(join(folder, runFiles.history), { throwIfNoEntry: false })?.size ?? 0;
    const collectedBytes = traceFactor * tracedNodeCount * historyBytes;
    if (disk < Math.min(start.disk / 2, diskReserveBytes) + collectedBytes) {
      return describeDisk(disk, '--runs-dir');
    }
    const temporary = usesTmpdir ? freeDiskBytes(tmpdir()) : Infinity;
    return temporary < collectedBytes ? describeDisk(temporary, 'TMPDIR') : undefined;
  };
}

function describeDisk(freeBytes: number, setting: string): string {
  return `the disk had only ${Math.round(freeBytes / 1e6)} MB left for the nodes' files (choose another with ${setting})`;
}

/** Leaves out the young generation, which is mostly garbage, and has a limit of its own. */
function usedHeapBytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith('new_'));
  return spaces.reduce((sum, space) => sum + space.space_used_size, 0);
}

function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc()');
  // Simulated programs must not find `gc` among their globals.
  setFlagsFromString('--no-expose-gc');
}

/** NaN if the folder is gone, which the run reports in another way. */
function freeDiskBytes(folder: string): number {
  try {
    const { bavail, bsize } = statfsSync(folder);
    return bavail * bsize;
  } catch {
    return Number.NaN;
  }
}
