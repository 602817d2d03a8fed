import { assert } from '../../base/assert.ts';
import { type Callback, ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { DelayDistribution, DiskCounters, DiskFault, DiskOperationKind } from '../../base/ports/conditions.ts';
import { type Disk, type DiskFile, directoryInUse, writeThenSync } from '../../base/ports/disk.ts';
import { splitDiskPath } from '../../base/ports/disk-path.ts';
import { ProcessExitError } from '../../base/ports/event-loop.ts';
import type { FileSystem } from '../../base/ports/file-system.ts';
import type { Random } from '../../base/random.ts';
import type { VirtualClock } from './clock.ts';
import { sampleDelayNs } from './delays.ts';
import { ActiveDiskFaults } from './disk-faults.ts';
import {
  type DiskOperation,
  type FileOperation,
  fileAt,
  fileOperation,
  makeDirectory,
  openFile,
  readFile,
  remove,
  rename,
  splitPath,
} from './file-calls.ts';
import { FileStore, memoryFileSystem } from './file-system.ts';
import { find, findDirectory, losePower, StoredDirectory, type StoredFile } from './file-tree.ts';
import type { VirtualProcess } from './process.ts';

/**
 * A virtual host's disk. It outlives the processes that use it. Power loss is simulated in
 * file-tree.ts.
 */
export interface MemoryDisk {
  /** Returns the `Disk` through which a process accesses this disk. */
  port(process: VirtualProcess): Disk;
  /**
   * Returns a file system view of this disk, for a process that does not use the `Disk` interface.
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
   * is randomly kept or lost.
   */
  powerLoss(random: Random): void;
  /**
   * Stops a process partway through a sequence of calls. Counting from now, the `call`-th mutating
   * call (one-based) and all later ones have no effect. `kill` receives the kind and path of that
   * call, and must kill the process. Returns a function that cancels the stop.
   *
   * If the call is asynchronous, the process first finishes its current event. If it is
   * synchronous, the process is killed during the call, which then throws `ProcessExitError`.
   */
  killAtCall(call: number, kill: (callName: string) => void): () => void;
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
  content(path: string): Uint8Array | null;
  /**
   * The sorted names in a directory as a process sees them; empty if there is no such directory.
   */
  names(directory: string): readonly string[];
  counters(): DiskCounters;
  /** Whether the error was caused by a fault injected into this disk. */
  isInjectedError(error: Error): boolean;
  /** Whether a disk call that a fault has slowed is still in progress. */
  isWaitingForSlowCall(): boolean;
}

/** The simulated duration of one disk operation, and its error, if any. */
export interface DiskOutcome {
  readonly delayNs: number;
  /** The OS error code if the operation fails without taking effect, otherwise null. */
  readonly error: string | null;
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

/** Calls that change nothing on the disk. */
const readOnlyKinds: readonly DiskOperationKind[] = ['open', 'read', 'list', 'lock', 'close'];

type DiskExecutor = <T>(operation: FileOperation<T>, done: Callback<T>) => void;

export function memoryDisk(clock: VirtualClock, random: Random, options: MemoryDiskOptions = {}): MemoryDisk {
  const root = new StoredDirectory();
  const store = new FileStore(root);
  const locks: Locks = new Map();
  /**
   * The calls in progress, keyed by the function that performs each. `end` completes the call and
   * notifies the process.
   */
  const pendingCalls = new Map<() => unknown, { readonly isSlowed: boolean; readonly end: () => void }>();
  const slowedCalls = () => [...pendingCalls.values()].filter(({ isSlowed }) => isSlowed);
  const decide = options.decide ?? randomLatency(random, { ...defaults, ...options });
  const activeFaults = new ActiveDiskFaults(random.fork('impairments'));
  const errorCounts = { ENOSPC: 0, EIO: 0 };
  const injectedErrors = new WeakSet<Error>();
  const counters = {
    operations: 0,
    slowed: 0,
    slowedNs: 0,
    normalSyncs: 0,
    normalSyncsNs: 0,
    flippedBits: 0,
    lostWrites: 0,
    tornWrites: 0,
  };
  const recordLatency = (kind: DiskOperationKind, slowed: boolean, ns: number): void => {
    if (slowed) {
      counters.slowed += 1;
      counters.slowedNs += ns;
    } else if (isSync(kind)) {
      counters.normalSyncs += 1;
      counters.normalSyncsNs += ns;
    }
  };

  let killPoint: { callsLeft: number; callName: string; readonly kill: (callName: string) => void } | null = null;
  const killIfDue = (): void => {
    if (killPoint === null || killPoint.callsLeft > 0) {
      return;
    }
    const { callName, kill } = killPoint;
    killPoint = null;
    kill(callName);
  };
  /**
   * Counts a mutating call, and returns true if it must have no effect because the call number set
   * by `killAtCall` has been reached.
   */
  const isPastKillPoint = ({ kind, path }: DiskOperation): boolean => {
    if (killPoint === null || readOnlyKinds.includes(kind)) {
      return false;
    }
    killPoint.callsLeft -= 1;
    if (killPoint.callsLeft === 0) {
      killPoint.callName = `${kind} of ${path}`;
      clock.schedule(0, killIfDue);
    }
    return killPoint.callsLeft <= 0;
  };

  /**
   * Starts an operation. Picks a random duration and returns a function that completes the
   * operation.
   */
  const startOperation = <T>(operation: FileOperation<T>) => {
    const decision = decide(operation);
    const { extraNs, error } = activeFaults.sampleEffect(operation.kind);
    counters.operations += 1;
    const finish = (): Outcome<T> => {
      const outcome = runOperation(operation, decision.error ?? error);
      if (outcome.ok) {
        return outcome;
      }
      const { code } = outcome.error;
      if (code === 'ENOSPC' || code === 'EIO') {
        errorCounts[code] += 1;
        if (decision.error === null) {
          injectedErrors.add(outcome.error);
        }
      }
      return outcome;
    };
    return { durationNs: decision.delayNs + extraNs, isSlowed: extraNs > 0, finish };
  };
  const executorFor =
    (process: VirtualProcess): DiskExecutor =>
    (operation, done) => {
      if (!process.alive || isPastKillPoint(operation)) {
        return;
      }
      const { durationNs, isSlowed, finish } = startOperation(operation);
      const startNs = clock.nowNs();
      const end = (): void => {
        if (!pendingCalls.delete(finish)) {
          return;
        }
        recordLatency(operation.kind, isSlowed, clock.nowNs() - startNs);
        const outcome = finish();
        process.deliver(() => done(outcome));
      };
      pendingCalls.set(finish, { isSlowed, end });
      clock.schedule(durationNs, end);
    };
  const performNow = <T>(process: VirtualProcess, operation: FileOperation<T>): T => {
    if (process.alive && isPastKillPoint(operation)) {
      killIfDue();
    }
    if (!process.alive) {
      throw new ProcessExitError('the process has exited');
    }
    const { durationNs, isSlowed, finish } = startOperation(operation);
    recordLatency(operation.kind, isSlowed, durationNs);
    process.block(durationNs);
    const outcome = finish();
    if (!outcome.ok) {
      throw outcome.error;
    }
    return outcome.value;
  };
  const crash = (): void => {
    for (const finish of pendingCalls.keys()) {
      if (random.integer(0, 1) === 1) {
        finish();
      }
    }
    pendingCalls.clear();
  };
  return {
    port: (process) => diskPort(root, process, executorFor(process), () => activeFaults.checkSpace(), locks),
    files: (process, processClock) =>
      memoryFileSystem({
        store,
        clock: processClock,
        runSync: (operation) => performNow(process, operation),
        runAsync: executorFor(process),
        checkSpace: () => activeFaults.checkSpace(),
      }),
    crash,
    powerLoss: (powerLossRandom) => {
      crash();
      const { lost, torn } = losePower(root, powerLossRandom);
      counters.lostWrites += lost;
      counters.tornWrites += torn;
    },
    killAtCall: (call, kill) => {
      killPoint = { callsLeft: call, callName: '', kill };
      return () => {
        killPoint = null;
      };
    },
    impair: (fault, diskFault) => activeFaults.add(fault, diskFault),
    heal: (fault) => {
      activeFaults.remove(fault);
      if (!activeFaults.isSlow) {
        for (const { end } of slowedCalls()) {
          clock.schedule(0, end);
        }
      }
    },
    flipBit: (path, byteOffset, bit) => {
      const flipped = fileAt(root, path)?.flipBit(byteOffset, bit) ?? false;
      if (flipped) {
        counters.flippedBits += 1;
      }
      return flipped;
    },
    content: (path) => fileAt(root, path)?.content() ?? null,
    names: (path) => {
      const inode = find(root, splitPath(path));
      return inode instanceof StoredDirectory ? inode.list() : [];
    },
    counters: () => ({ ...counters, refused: { ...errorCounts } }),
    isWaitingForSlowCall: () => slowedCalls().length > 0,
    isInjectedError: (error) => {
      for (let cause: unknown = error; cause instanceof Error; cause = cause.cause) {
        if (injectedErrors.has(cause)) {
          return true;
        }
      }
      return false;
    },
  };
}

function randomLatency(
  random: Random,
  { syncLatency, readLatency, otherLatency }: Required<Omit<MemoryDiskOptions, 'decide'>>,
): (operation: DiskOperation) => DiskOutcome {
  return ({ kind }) => {
    const latency = isSync(kind) ? syncLatency : kind === 'read' ? readLatency : otherLatency;
    return { delayNs: sampleDelayNs(latency, random), error: null };
  };
}

function isSync(kind: DiskOperationKind): boolean {
  return kind === 'fdatasync' || kind === 'sync-directory';
}

function runOperation<T>({ kind, path, effect, onError }: FileOperation<T>, error: string | null): Outcome<T> {
  if (error !== null) {
    onError?.();
    return failure(new ChaosError(error, `${kind} ${path}: ${error}`));
  }
  try {
    return success(effect());
  } catch (error) {
    if (!(error instanceof ChaosError)) {
      throw error;
    }
    const { code, message, remedy } = error;
    return failure(new ChaosError(code, `${kind} ${path}: ${message}`, { cause: error, remedy }));
  }
}

/** Maps each locked directory to the process holding the lock. */
type Locks = Map<StoredDirectory, { readonly process: VirtualProcess }>;

/** Implements `Disk` for one process. `checkSpace` throws if the disk is full. */
function diskPort(
  root: StoredDirectory,
  process: VirtualProcess,
  perform: DiskExecutor,
  checkSpace: () => void,
  locks: Locks,
): Disk {
  const call = <T>(kind: DiskOperationKind, path: string, done: Callback<T>, effect: () => T): void =>
    perform(fileOperation(kind, path, effect), done);
  return {
    open: (path, done, access) =>
      call('open', path, done, () => {
        if (access === 'read' && fileAt(root, path) === null) {
          throw new ChaosError('ENOENT', 'no such file');
        }
        return createDiskFile(openFile(root, splitPath(path), checkSpace), path, perform, checkSpace);
      }),
    readFile: (path, done) => call('read', path, done, () => readFile(root, splitPath(path))),
    list: (path, done) => call('list', path, done, () => findDirectory(root, splitPath(path)).list()),
    makeDirectory: (path, done) =>
      call('make-directory', path, done, () => makeDirectory(root, splitPath(path), checkSpace)),
    rename: (from, to, done) => call('rename', from, done, () => rename(root, splitPath(from), splitPath(to))),
    remove: (path, done) => call('remove', path, done, () => remove(root, splitPath(path))),
    syncDirectory: (path, done) => {
      // The sync covers only changes made before it was called.
      const names = splitDiskPath(path);
      const directory = names.ok ? find(root, names.value) : undefined;
      const changeCount = directory?.changeCount ?? 0;
      call('sync-directory', path, done, () => {
        const inode = findDirectory(root, splitPath(path));
        if (inode === directory) {
          inode.markSynced(changeCount);
        }
      });
    },
    lock: (path, done) =>
      call('lock', path, done, () => {
        const directory = findDirectory(root, splitPath(path));
        if (locks.get(directory)?.process.alive) {
          throw directoryInUse(path);
        }
        const lock = { process };
        locks.set(directory, lock);
        const unlock = (): void => {
          if (locks.get(directory) === lock) {
            locks.delete(directory);
          }
        };
        return { release: (onReleased) => call('lock', path, onReleased, unlock) };
      }),
  };
}

function createDiskFile(file: StoredFile, path: string, perform: DiskExecutor, checkSpace: () => void): DiskFile {
  let closed = false;
  const call = <T>(
    kind: DiskOperationKind,
    byteCount: number,
    done: Callback<T>,
    effect: () => T,
    onError = () => {},
  ): void => {
    const wasClosed = closed;
    const unlessClosed = (): T => {
      if (wasClosed) {
        throw new ChaosError('EBADF', 'the file is closed');
      }
      return effect();
    };
    perform({ kind, path, byteCount, effect: unlessClosed, onError }, done);
  };
  const diskFile: DiskFile = {
    read: (position, length, done) => {
      assert(Number.isSafeInteger(position) && position >= 0, () => `invalid file position: ${position}`);
      call('read', 0, done, () => file.content(position, position + length));
    },
    write: (position, bytes, done) => {
      assert(Number.isSafeInteger(position) && position >= 0, () => `invalid file position: ${position}`);
      const written = bytes.slice();
      call('write', written.length, done, () => {
        if (written.length === 0) {
          return;
        }
        if (position + written.length > file.size) {
          checkSpace();
        }
        file.applyChange({ kind: 'write', position, bytes: written });
      });
    },
    writeDurably: (position, bytes, done) => writeThenSync(diskFile, position, bytes, done),
    truncate: (length, done) => {
      assert(Number.isSafeInteger(length) && length >= 0, () => `invalid file length: ${length}`);
      call('truncate', 0, done, () => file.applyChange({ kind: 'truncate', length }));
    },
    fdatasync: (done) => {
      // The sync covers only bytes written before it was called.
      const changeCount = file.changeCount;
      call(
        'fdatasync',
        0,
        done,
        () => file.markSynced(changeCount),
        () => file.markSyncFailed(changeCount),
      );
    },
    close: (done) => {
      call('close', 0, done, () => {});
      closed = true;
    },
  };
  return diskFile;
}
