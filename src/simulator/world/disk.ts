// The disk of a simulated host. It is made of these parts:
//
// - file-tree.ts stores the files, both as cached and as durable, and simulates power loss.
// - disk-port.ts and file-system.ts turn a process's calls into operations on that tree.
// - disk-scheduler.ts decides when each operation takes effect, and whether it fails.

import { isHarnessFile } from '../../base/harness-files.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type {
  DelayDistribution,
  DiscardedChange,
  DiskCounters,
  DiskFault,
  DiskOperationKind,
  LostWrite,
  UnsyncedLoss,
} from '../../base/ports/conditions.ts';
import type { Disk } from '../../base/ports/disk.ts';
import type { FileSystem } from '../../base/ports/file-system.ts';
import type { Random } from '../../base/random.ts';
import type { VirtualClock } from './clock.ts';
import { sampleDelayNs } from './delays.ts';
import { diskPort, type Locks } from './disk-port.ts';
import { type DiskOutcome, DiskScheduler } from './disk-scheduler.ts';
import { type DiskOperation, fileAt, isSync, splitPath } from './file-calls.ts';
import { FileStore, memoryFileSystem } from './file-system.ts';
import { find, losePower, StoredDirectory } from './file-tree.ts';
import { LossRecorder } from './loss-recorder.ts';
import type { VirtualProcess } from './process.ts';

/**
 * A virtual host's disk. It outlives the processes that use it. Power loss is simulated in
 * file-tree.ts. Faults and power losses spare the harness's files (base/harness-files.ts).
 */
export interface MemoryDisk {
  /** Returns the `Disk` through which a process accesses this disk. */
  port(process: VirtualProcess): Disk;
  /**
   * Returns this disk as a general file system, for programs that use `node:fs` and not `Disk`.
   * `clock` is the process's clock.
   */
  files(process: VirtualProcess, clock: Clock): FileSystem;
  /**
   * Aborts the pending calls of a dying process. Each call may or may not take effect. All written
   * data remains readable.
   */
  crash(): void;
  /**
   * Simulates a power loss. Pending calls are aborted as in `crash`, and then each unsynced change
   * is randomly kept or lost. If `extent` is `all`, every unsynced change is lost. Returns what
   * was lost.
   */
  powerLoss(random: Random, extent?: UnsyncedLoss): readonly DiscardedChange[];
  /**
   * Arranges for a process to be killed partway through a sequence of disk calls. Counting from
   * now, the `call`-th mutating call (one-based) and all later ones have no effect. `kill` receives
   * the kind and path of that call, and must kill the process. Returns a function that cancels this
   * arrangement.
   *
   * If the call is asynchronous, the process first finishes its current event. If it is
   * synchronous, the process is killed during the call, which then throws `ProcessExitError`.
   *
   * If `call` is `'tear'`, the process is killed at the next sync of a file that has an unsynced
   * write of several sectors, so that a power loss can tear that write.
   */
  killAtCall(call: number | 'tear', kill: (callName: string) => void): () => void;
  /** Sets the function that is called whenever a sync begins. */
  onSync(listener: () => void): void;
  /** Sets the function that is called just before each call, and just after its effect. */
  onCall(listener: (when: 'before' | 'after', operation: DiskOperation) => void): void;
  /**
   * Injects a disk fault, such as slow or failing calls, until `heal` is called with the same
   * `fault` name. Several faults can be active at once.
   */
  impair(fault: string, diskFault: DiskFault): void;
  /**
   * Ends a disk fault. Once the disk is no longer slow, pending calls that were slowed complete, so
   * that the fault has no lingering effect.
   */
  heal(fault: string): void;
  /**
   * Flips one bit (0 to 7) of a byte in a file. The durable data, the page cache and any unsynced
   * writes to that byte are all changed. Flipping the bit again restores the byte, unless it has
   * been overwritten. Returns false if there is no such byte.
   */
  flipBit(path: string, byteOffset: number, bit: number): boolean;
  /** The content of a file as a process sees it, or null if there is no such file. */
  content(path: string, start?: number): Uint8Array | null;
  /** 0 if there is no such file. */
  sizeOf(path: string): number;
  /**
   * The sorted names in a directory as a process sees them; empty if there is no such directory.
   */
  names(directory: string): readonly string[];
  /** Copies all files as a process sees them. Returns a function that durably puts them back. */
  copy(): () => void;
  /** Durably removes all files. */
  wipe(): void;
  /** Durably replaces the content of a file, if it exists. */
  overwrite(path: string, bytes: Uint8Array): void;
  counters(): DiskCounters;
  /**
   * Begins to record the writes that power losses discard, which costs time and memory. Call it
   * before a process starts. Returns a function that lists the writes lost so far.
   */
  recordLostWrites(): () => readonly LostWrite[];
  /** Whether the error was caused by a fault injected into this disk. */
  isInjectedError(error: Error): boolean;
  /** Whether a disk call that a fault has slowed is still in progress. */
  isWaitingForSlowCall(): boolean;
}

export interface MemoryDiskOptions {
  /** The latency of `fdatasync` and `syncDirectory`. */
  readonly syncLatency?: DelayDistribution;
  /** The latency of reading bytes. */
  readonly readLatency?: DelayDistribution;
  readonly otherLatency?: DelayDistribution;
  /**
   * Decides each operation's duration and error, overriding the latency options. Tests use it to
   * make a specific call fail.
   */
  readonly decide?: (operation: DiskOperation) => DiskOutcome;
}

const defaults = {
  syncLatency: { kind: 'uniform', minNs: 200_000, maxNs: 2_000_000 },
  readLatency: { kind: 'uniform', minNs: 5_000, maxNs: 50_000 },
  otherLatency: { kind: 'uniform', minNs: 5_000, maxNs: 50_000 },
} satisfies MemoryDiskOptions;

export function memoryDisk(clock: VirtualClock, random: Random, options: MemoryDiskOptions = {}): MemoryDisk {
  const root = new StoredDirectory();
  const store = new FileStore(root);
  const locks: Locks = new Map();
  const decide = options.decide ?? randomLatency(random, { ...defaults, ...options });
  const scheduler = new DiskScheduler(clock, random, decide);
  const checkSpace = (path: string): void => {
    if (!isHarnessFile(path)) {
      scheduler.faults.checkSpace();
    }
  };
  let flippedBits = 0;
  const isTearableSync = ({ kind, path }: DiskOperation): boolean =>
    kind === 'fdatasync' && fileAt(root, path)?.hasTearableWrite === true;

  return {
    port: (process) =>
      diskPort({
        root,
        process,
        locks,
        checkSpace,
        recorder: scheduler.recorder,
        perform: scheduler.executorFor(process),
      }),
    files: (process, processClock) =>
      memoryFileSystem({
        store,
        clock: processClock,
        runSync: (operation) => scheduler.runSync(process, operation),
        runAsync: scheduler.executorFor(process),
        checkSpace,
        recorder: scheduler.recorder,
      }),

    crash: () => {
      scheduler.abortPendingCalls();
      scheduler.recorder?.abortCalls();
    },
    powerLoss: (powerLossRandom, extent = 'random') => {
      scheduler.abortPendingCalls();
      scheduler.recorder?.beginCut();
      const { discarded, fileChanges } = losePower(root, powerLossRandom, extent);
      scheduler.recorder?.endCut(fileChanges);
      return discarded;
    },
    killAtCall: (call, kill) =>
      call === 'tear' ? scheduler.killAtCall(1, kill, isTearableSync) : scheduler.killAtCall(call, kill),
    onCall: (listener) => {
      scheduler.onCall = listener;
    },
    onSync: (listener) => {
      scheduler.onSync = listener;
    },
    impair: (fault, diskFault) => scheduler.faults.add(fault, diskFault),
    heal: (fault) => scheduler.heal(fault),
    flipBit: (path, byteOffset, bit) => {
      const flipped = fileAt(root, path)?.flipBit(byteOffset, bit) ?? false;
      if (flipped) {
        flippedBits += 1;
      }
      return flipped;
    },

    content: (path, start) => fileAt(root, path)?.content(start) ?? null,
    sizeOf: (path) => fileAt(root, path)?.size ?? 0,
    names: (path) => {
      const inode = find(root, splitPath(path));
      return inode instanceof StoredDirectory ? inode.list() : [];
    },
    copy: () => {
      const image = root.toImage();
      return () => root.restore(image);
    },
    wipe: () => store.clear(),
    overwrite: (path, bytes) => {
      const file = fileAt(root, path);
      file?.applyChange({ kind: 'truncate', length: 0 });
      file?.applyChange({ kind: 'write', position: 0, bytes });
      file?.markSynced(file.changeCount);
    },
    recordLostWrites: () => {
      const recorder = new LossRecorder(root, () => clock.nowNs());
      scheduler.recorder = recorder;
      return () => recorder.lostWrites();
    },
    counters: () => ({ ...scheduler.counters, flippedBits, refused: { ...scheduler.errorCounts } }),
    isWaitingForSlowCall: () => scheduler.isWaitingForSlowCall(),
    isInjectedError: (error) => scheduler.isInjectedError(error),
  };
}

function randomLatency(
  random: Random,
  { syncLatency, readLatency, otherLatency }: Required<Omit<MemoryDiskOptions, 'decide'>>,
): (operation: DiskOperation) => DiskOutcome {
  const latencyOf = (kind: DiskOperationKind): DelayDistribution => {
    if (isSync(kind)) {
      return syncLatency;
    }
    return kind === 'read' ? readLatency : otherLatency;
  };
  return ({ kind }) => ({ delayNs: sampleDelayNs(latencyOf(kind), random), error: null });
}
