// Samples a node's memory and the size of its data, for the report's charts.

import { lstat, readdir } from 'node:fs/promises';
import { isHarnessFile } from '../../base/harness-files.ts';
import type { NodeUsage } from '../../history/event-values.ts';
import { readOrEmpty } from './processes.ts';

/** The pause grows with the agent's age: a minute has about 30 samples, and an hour 600. */
const pauseAtAgeMs = (ageMs: number): number => Math.max(Math.min(ageMs / 15, 5000), ageMs / 300);
/** The pause also grows with the time that a sample takes, because there may be many files. */
const pausePerCost = 50;

/**
 * Returns a function that starts a sample if one is due, and returns the one that has finished
 * since its previous call, if any. It never waits for the disk. `listProcesses` returns the `/proc`
 * directories of the node's processes.
 */
export function usageSampler(listProcesses: () => readonly string[]): () => NodeUsage | undefined {
  const finished: NodeUsage[] = [];
  let dueMs = 0;
  const sample = async (): Promise<void> => {
    const startMs = performance.now();
    dueMs = Number.POSITIVE_INFINITY;
    finished.push(await measureUsage(listProcesses()));
    dueMs = startMs + Math.max(pauseAtAgeMs(startMs), (performance.now() - startMs) * pausePerCost);
  };
  return () => {
    if (performance.now() >= dueMs) {
      // A failure ends the sampling, and must not end the agent.
      sample().catch(() => undefined);
    }
    return finished.pop();
  };
}

export async function measureUsage(processes: readonly string[]): Promise<NodeUsage> {
  // Mapped files are left out: the kernel can drop their pages, and processes share them.
  const sizesKiB = processes.flatMap((path) => /^RssAnon:\s*(\d+)/m.exec(readOrEmpty(`${path}/status`))?.[1] ?? []);
  if (sizesKiB.length === 0) {
    return { memoryBytes: null, dataBytes: null };
  }
  const memoryBytes = sizesKiB.reduce((sum, size) => sum + Number(size) * 1024, 0);
  return { memoryBytes, dataBytes: await allocatedBytes(`${processes[0]}/root`) };
}

/** Counts the blocks of the system's files in `/data`, as `du` does. Null if it is missing. */
async function allocatedBytes(nodeRoot: string): Promise<number | null> {
  const root = `${nodeRoot}/data`;
  const statOf = (path: string) => lstat(path).catch(() => null);
  const bytesByInode = new Map<string, number>();
  const paths = [root];
  for (const path of paths) {
    const stat = await statOf(path);
    if (stat?.isDirectory()) {
      for (const name of await readdir(path).catch(() => [])) {
        paths.push(`${path}/${name}`);
      }
    } else if (stat?.isFile() && !isHarnessFile(path.slice(nodeRoot.length))) {
      bytesByInode.set(`${stat.dev} ${stat.ino}`, stat.blocks * 512);
    }
  }
  // The directory vanishes with the process, and a partial sum would look like lost data.
  return (await statOf(root))?.isDirectory() ? [...bytesByInode.values()].reduce((sum, bytes) => sum + bytes, 0) : null;
}
