import { assert } from '../../base/assert.ts';
import { type Callback, ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import type { Delays, DiskCounters, DiskImpairment, DiskOperationKind } from '../../base/ports/conditions.ts';
import { type Disk, type DiskFile, directoryInUse, writeThenSync } from '../../base/ports/disk.ts';
import { diskPathNames } from '../../base/ports/disk-path.ts';
import { ProcessEnded } from '../../base/ports/event-loop.ts';
import type { FileSystem } from '../../base/ports/file-system.ts';
import type { Random } from '../../base/random.ts';
import type { VirtualClock } from './clock.ts';
import { drawDelayNs } from './delays.ts';
import { DiskImpairments } from './disk-impairments.ts';
import {
  type DiskOperation,
  type FileOperation,
  fileAt,
  makeDirectory,
  namesOf,
  openFile,
  readFile,
  remove,
  rename,
} from './file-calls.ts';
import { FileStore, memoryFileSystem } from './file-system.ts';
import {
  type DirectoryContent,
  find,
  findDirectory,
  losePower,
  StoredDirectory,
  type StoredFile,
} from './file-tree.ts';
import type { VirtualProcess } from './process.ts';

/** A virtual host's disk. It outlives the processes that use it. Power loss is simulated in file-tree.ts. */
export interface MemoryDisk {
  /** Returns the `Disk` through which a process accesses this disk. */
  port(process: VirtualProcess): Disk;
  /** Returns a file system view of this disk, for a process that does not use the `Disk` interface. `clock` is the process's clock. */
  files(process: VirtualProcess, clock: Clock): FileSystem;
  /** Aborts the pending calls of a dying process. Each call may or may not take effect. All written data remains readable. */
  crash(): void;
  /** Simulates a power loss. Pending calls are aborted as in `crash`, and then each unsynced change is randomly kept or lost. */
  powerLoss(random: Random): void;
  /**
   * Stops a process partway through a sequence of calls. Counting from now, the `call`-th mutating call (one-based) and all later ones have no
   * effect. `kill` receives the kind and path of that call, and must kill the process. Returns a function that cancels the stop.
   *
   * If the call is asynchronous, the process first finishes its current event. If it is synchronous, the process is killed during the call, which
   * then throws `ProcessEnded`.
   */
  stopAt(call: number, kill: (what: string) => void): () => void;
  /**
   * Applies an impairment, such as slow or failing calls, until `mend` is called with the same `fault` name. Several impairments can be active at
   * once.
   */
  impair(fault: string, impairment: DiskImpairment): void;
  /** Ends an impairment. Once the disk is no longer slow, the calls that were slowed complete, so that the fault does not outlast its healing. */
  mend(fault: string): void;
  /**
   * Flips one bit (0 to 7) of a byte in a file. The durable data, the page cache and any unsynced writes to that byte are all changed. Flipping the
   * bit again restores the byte, unless it has been overwritten. Returns false if there is no such byte.
   */
  flipBit(path: string, byteAt: number, bit: number): boolean;
  /** The content of a file as a process sees it, or null if there is no such file. */
  content(path: string): Uint8Array | null;
  /** The sorted names in a directory as a process sees them; empty if there is no such directory. */
  names(directory: string): readonly string[];
  /** Returns a copy of the disk's contents as processes see them, like a volume snapshot. */
  copy(): DirectoryContent;
  /** Durably replaces the disk's contents and returns the previous contents. No process may be using the disk. */
  exchange(content: DirectoryContent): DirectoryContent;
  counters(): DiskCounters;
  /** Whether the error was caused by an impairment of this disk. */
  imposed(error: Error): boolean;
  /** Whether a call is in progress that an impairment has slowed. */
  isWaitingForSlowCall(): boolean;
}

/** The simulated duration of one disk operation, and its error, if any. */
export interface DiskFate {
  readonly delayNs: number;
  /** The OS error code if the operation fails without taking effect, otherwise null. */
  readonly error: string | null;
}

export interface MemoryDiskOptions {
  /** The latency of `fdatasync` and `syncDirectory`. */
  readonly syncLatency?: Delays;
  /** The latency of reading bytes. */
  readonly readLatency?: Delays;
  readonly otherLatency?: Delays;
  /** Decides each operation's duration and error, overriding the latency options. Tests use it to make a specific call fail. */
  readonly decide?: (operation: DiskOperation) => DiskFate;
}

const defaults = {
  syncLatency: { kind: 'uniform', minNs: 200_000, maxNs: 2_000_000 },
  readLatency: { kind: 'uniform', minNs: 5_000, maxNs: 50_000 },
  otherLatency: { kind: 'uniform', minNs: 5_000, maxNs: 50_000 },
} satisfies MemoryDiskOptions;

/** Calls that change nothing on the disk. */
const harmless: readonly DiskOperationKind[] = ['open', 'read', 'list', 'lock', 'close'];

type Perform = <T>(operation: FileOperation<T>, done: Callback<T>) => void;

export function memoryDisk(clock: VirtualClock, random: Random, options: MemoryDiskOptions = {}): MemoryDisk {
  const root = new StoredDirectory();
  const store = new FileStore(root);
  const locks: Locks = new Map();
  /** The calls in progress, keyed by the function that performs each. `end` completes the call and tells the process. */
  const underWay = new Map<() => unknown, { readonly isSlowed: boolean; readonly end: () => void }>();
  const slowedCalls = () => [...underWay.values()].filter(({ isSlowed }) => isSlowed);
  const decide = options.decide ?? latencyOnly(random, { ...defaults, ...options });
  const impairments = new DiskImpairments(random.fork('impairments'));
  const refused = { ENOSPC: 0, EIO: 0 };
  const imposed = new WeakSet<Error>();
  const counters = {
    ...{ operations: 0, slowed: 0, slowedNs: 0, soundSyncs: 0, soundSyncsNs: 0 },
    ...{ flippedBits: 0, lostWrites: 0, tornWrites: 0 },
  };
  const took = (kind: DiskOperationKind, slowed: boolean, ns: number): void => {
    if (slowed) {
      counters.slowed += 1;
      counters.slowedNs += ns;
    } else if (isSync(kind)) {
      counters.soundSyncs += 1;
      counters.soundSyncsNs += ns;
    }
  };

  let stop: { callsLeft: number; what: string; readonly kill: (what: string) => void } | null = null;
  const killAtStop = (): void => {
    if (stop === null || stop.callsLeft > 0) return;
    const { what, kill } = stop;
    stop = null;
    kill(what);
  };
  /** Counts a mutating call, and returns true if it must have no effect because the call number set by `stopAt` has been reached. */
  const isStopped = ({ kind, path }: DiskOperation): boolean => {
    if (stop === null || harmless.includes(kind)) return false;
    stop.callsLeft -= 1;
    if (stop.callsLeft === 0) {
      stop.what = `${kind} of ${path}`;
      clock.schedule(0, killAtStop);
    }
    return stop.callsLeft <= 0;
  };

  /** Starts an operation. Picks a random duration and returns a function that completes the operation. */
  const begin = <T>(operation: FileOperation<T>) => {
    const fate = decide(operation);
    const { extraNs, error } = impairments.drawFor(operation.kind);
    counters.operations += 1;
    const finish = (): Outcome<T> => {
      const outcome = outcomeOf(operation, fate.error ?? error);
      if (outcome.ok) return outcome;
      const { code } = outcome.error;
      if (code === 'ENOSPC' || code === 'EIO') {
        refused[code] += 1;
        if (fate.error === null) imposed.add(outcome.error);
      }
      return outcome;
    };
    return { durationNs: fate.delayNs + extraNs, isSlowed: extraNs > 0, finish };
  };
  const performFor =
    (process: VirtualProcess): Perform =>
    (operation, done) => {
      if (!process.alive || isStopped(operation)) return;
      const { durationNs, isSlowed, finish } = begin(operation);
      const beginNs = clock.nowNs();
      const end = (): void => {
        if (!underWay.delete(finish)) return;
        took(operation.kind, isSlowed, clock.nowNs() - beginNs);
        const outcome = finish();
        process.deliver(() => done(outcome));
      };
      underWay.set(finish, { isSlowed, end });
      clock.schedule(durationNs, end);
    };
  const performNow = <T>(process: VirtualProcess, operation: FileOperation<T>): T => {
    if (process.alive && isStopped(operation)) killAtStop();
    if (!process.alive) throw new ProcessEnded('the process has ended');
    const { durationNs, isSlowed, finish } = begin(operation);
    took(operation.kind, isSlowed, durationNs);
    process.wait(durationNs);
    const outcome = finish();
    if (!outcome.ok) throw outcome.error;
    return outcome.value;
  };
  const crash = (): void => {
    for (const finish of underWay.keys()) if (random.integer(0, 1) === 1) finish();
    underWay.clear();
  };
  return {
    port: (process) =>
      diskPort(root, performFor(process), () => impairments.claimRoom(), directoryLocks(locks, process)),
    files: (process, ownClock) =>
      memoryFileSystem({
        store,
        clock: ownClock,
        now: (operation) => performNow(process, operation),
        later: performFor(process),
        claimRoom: () => impairments.claimRoom(),
      }),
    crash,
    powerLoss: (lossRandom) => {
      crash();
      const { lost, torn } = losePower(root, lossRandom);
      counters.lostWrites += lost;
      counters.tornWrites += torn;
    },
    stopAt: (call, kill) => {
      stop = { callsLeft: call, what: '', kill };
      return () => {
        stop = null;
      };
    },
    impair: (fault, impairment) => impairments.add(fault, impairment),
    mend: (fault) => {
      impairments.remove(fault);
      if (!impairments.isSlow) for (const { end } of slowedCalls()) clock.schedule(0, end);
    },
    flipBit: (path, byteAt, bit) => {
      const flipped = fileAt(root, path)?.flipBit(byteAt, bit) ?? false;
      if (flipped) counters.flippedBits += 1;
      return flipped;
    },
    content: (path) => fileAt(root, path)?.content() ?? null,
    names: (path) => {
      const found = find(root, namesOf(path));
      return found instanceof StoredDirectory ? found.list() : [];
    },
    copy: () => root.copy(),
    exchange: (content) => root.exchange(content),
    counters: () => ({ ...counters, refused: { ...refused } }),
    isWaitingForSlowCall: () => slowedCalls().length > 0,
    imposed: (error) => {
      for (let at: unknown = error; at instanceof Error; at = at.cause) if (imposed.has(at)) return true;
      return false;
    },
  };
}

function latencyOnly(
  random: Random,
  { syncLatency, readLatency, otherLatency }: Required<Omit<MemoryDiskOptions, 'decide'>>,
): (operation: DiskOperation) => DiskFate {
  return ({ kind }) => {
    const latency = isSync(kind) ? syncLatency : kind === 'read' ? readLatency : otherLatency;
    return { delayNs: drawDelayNs(latency, random), error: null };
  };
}

function isSync(kind: DiskOperationKind): boolean {
  return kind === 'fdatasync' || kind === 'sync-directory';
}

function outcomeOf<T>({ kind, path, effect, onError }: FileOperation<T>, error: string | null): Outcome<T> {
  if (error !== null) {
    onError?.();
    return failure(new ChaosError(error, `${kind} ${path}: ${error}`));
  }
  try {
    return success(effect());
  } catch (error) {
    if (!(error instanceof ChaosError)) throw error;
    const { code, message, remedy } = error;
    const options = remedy === undefined ? { cause: error } : { cause: error, remedy };
    return failure(new ChaosError(code, `${kind} ${path}: ${message}`, options));
  }
}

/** Maps each locked directory to the process holding the lock. */
type Locks = Map<StoredDirectory, { readonly process: VirtualProcess }>;

/** Locks a directory for a process, and returns a function that releases the lock. Throws if a running process holds the lock already. */
type Claim = (directory: StoredDirectory, path: string) => () => void;

function directoryLocks(locks: Locks, process: VirtualProcess): Claim {
  return (directory, path) => {
    if (locks.get(directory)?.process.alive) throw directoryInUse(path);
    const claim = { process };
    locks.set(directory, claim);
    return () => {
      if (locks.get(directory) === claim) locks.delete(directory);
    };
  };
}

/** Implements `Disk` for one process. `claimRoom` throws if the disk is full. */
function diskPort(root: StoredDirectory, perform: Perform, claimRoom: () => void, claim: Claim): Disk {
  return {
    open: (path, done, access) => {
      const effect = () => {
        if (access === 'read' && fileAt(root, path) === null) throw new ChaosError('ENOENT', 'no such file');
        return openedFile(openFile(root, namesOf(path), claimRoom), path, perform, claimRoom);
      };
      perform({ kind: 'open', path, byteCount: 0, effect }, done);
    },
    readFile: (path, done) => {
      perform({ kind: 'read', path, byteCount: 0, effect: () => readFile(root, namesOf(path)) }, done);
    },
    list: (path, done) => {
      perform({ kind: 'list', path, byteCount: 0, effect: () => findDirectory(root, namesOf(path)).list() }, done);
    },
    makeDirectory: (path, done) => {
      const effect = () => makeDirectory(root, namesOf(path), claimRoom);
      perform({ kind: 'make-directory', path, byteCount: 0, effect }, done);
    },
    rename: (from, to, done) => {
      perform(
        { kind: 'rename', path: from, byteCount: 0, effect: () => rename(root, namesOf(from), namesOf(to)) },
        done,
      );
    },
    remove: (path, done) => {
      perform({ kind: 'remove', path, byteCount: 0, effect: () => remove(root, namesOf(path)) }, done);
    },
    syncDirectory: (path, done) => {
      // The sync covers only changes made before it was called.
      const names = diskPathNames(path);
      const directory = names.ok ? find(root, names.value) : undefined;
      const covered = directory?.changeCount ?? 0;
      const effect = () => {
        const found = findDirectory(root, namesOf(path));
        if (found === directory) found.synced(covered);
      };
      perform({ kind: 'sync-directory', path, byteCount: 0, effect }, done);
    },
    lock: (path, done) => {
      const effect = () => {
        const free = claim(findDirectory(root, namesOf(path)), path);
        const release = (released: Callback<void>) =>
          perform({ kind: 'lock', path, byteCount: 0, effect: free }, released);
        return { release };
      };
      perform({ kind: 'lock', path, byteCount: 0, effect }, done);
    },
  };
}

function openedFile(file: StoredFile, path: string, perform: Perform, claimRoom: () => void): DiskFile {
  let closed = false;
  const call = <T>(
    kind: DiskOperationKind,
    byteCount: number,
    done: Callback<T>,
    effect: () => T,
    onError = () => {},
  ): void => {
    const closedBefore = closed;
    const unlessClosed = (): T => {
      if (closedBefore) throw new ChaosError('EBADF', 'the file is closed');
      return effect();
    };
    perform({ kind, path, byteCount, effect: unlessClosed, onError }, done);
  };
  const opened: DiskFile = {
    read: (position, length, done) => {
      assert(Number.isSafeInteger(position) && position >= 0, () => `a position in a file, not ${position}`);
      call('read', 0, done, () => file.content(position, position + length));
    },
    write: (position, bytes, done) => {
      assert(Number.isSafeInteger(position) && position >= 0, () => `a position in a file, not ${position}`);
      const written = bytes.slice();
      call('write', written.length, done, () => {
        if (written.length === 0) return;
        if (position + written.length > file.size) claimRoom();
        file.change({ kind: 'write', position, bytes: written });
      });
    },
    writeDurably: (position, bytes, done) => writeThenSync(opened, position, bytes, done),
    truncate: (length, done) => {
      assert(Number.isSafeInteger(length) && length >= 0, () => `a length of a file, not ${length}`);
      call('truncate', 0, done, () => file.change({ kind: 'truncate', length }));
    },
    fdatasync: (done) => {
      // The sync covers only bytes written before it was called.
      const covered = file.changeCount;
      call(
        'fdatasync',
        0,
        done,
        () => file.synced(covered),
        () => file.syncFailed(covered),
      );
    },
    close: (done) => {
      call('close', 0, done, () => {});
      closed = true;
    },
  };
  return opened;
}
