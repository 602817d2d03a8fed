import { type Callback, ChaosError, success } from '../../base/errors.ts';
import { formatSeconds } from '../../base/format.ts';
import { type Clock, nowMs, type Timer } from '../../base/ports/clock.ts';
import type { DirectoryLock, Disk, DiskFile } from '../../base/ports/disk.ts';
import type { NoticeCode } from '../notices.ts';
import { markFileName } from '../storage/durable-mark.ts';

/** A disk call that has been in progress for more than 5 seconds. */
export interface StalledDiskCall {
  /** The kind of call, such as `write` or `sync directory`. */
  readonly operation: string;
  readonly path: string;
  readonly elapsedMs: number;
}

interface PendingCall extends Omit<StalledDiskCall, 'elapsedMs'> {
  readonly startedMs: number;
}

type TrackCall = <T>(operation: string, path: string, done: Callback<T>) => Callback<T>;

/** How long a disk call may take before it counts as hung, in milliseconds. */
const stallThresholdMs = 5000;

/**
 * Messages name both possible causes of a hung call, because Node.js does not report whether the
 * call has reached the kernel or is still waiting for a thread.
 */
const stallCauses = "the disk hangs, or other calls of this process fill libuv's thread pool (UV_THREADPOOL_SIZE)";

/** Times every disk call in order to detect a disk that hangs without reporting an error. */
export class DiskWatchdog {
  /** The wrapped disk. Calls must go through it to be measured. */
  readonly disk: Disk;
  readonly #clock: Clock;
  readonly #notify: (message: string, code: NoticeCode) => void;
  /** The disk calls in progress, oldest first. */
  readonly #pending = new Set<PendingCall>();
  readonly #stallListeners = new Set<(error: ChaosError) => void>();
  #timer: Timer | null = null;
  /** The number of completed writes and syncs. */
  writes = 0;
  /** The total duration of all completed writes and syncs, in milliseconds. */
  writesMs = 0;
  /**
   * The most recently reported hung call, or null if no call is hung. `nextReportMs` is the age, in
   * milliseconds, at which the call will be reported again.
   */
  #reported: { readonly call: PendingCall; readonly nextReportMs: number } | null = null;

  constructor(clock: Clock, disk: Disk, notify: (message: string, code: NoticeCode) => void) {
    this.#clock = clock;
    this.#notify = notify;
    this.disk = instrumentDisk(disk, (operation, path, done) => this.#track(operation, path, done));
  }

  /** The age of the oldest call in progress, or 0 if there is none. */
  get oldestCallAgeMs(): number {
    const [oldest] = this.#pending;
    return oldest === undefined ? 0 : this.#ageMs(oldest);
  }

  /** The oldest call in progress if the disk is hung, otherwise null. */
  get stalledCall(): StalledDiskCall | null {
    const [oldest] = this.#pending;
    if (oldest === undefined) {
      return null;
    }
    const { operation, path } = oldest;
    const elapsedMs = this.oldestCallAgeMs;
    return elapsedMs < stallThresholdMs ? null : { operation, path, elapsedMs };
  }

  /**
   * Waits for `closing`, which resolves when the files are closed. Rejects with `hanging-disk` as
   * soon as the disk hangs, because `closing` might never settle.
   */
  rejectIfStalled(closing: Promise<void>): Promise<void> {
    return this.#clock.promise((resolve, reject) => {
      this.#stallListeners.add(reject);
      closing.then(resolve, reject).finally(() => this.#stallListeners.delete(reject));
      // Defer the check, so that the callbacks of completed disk calls run first. If the process
      // has just resumed from a pause, those calls would otherwise appear to be hung.
      this.#clock.soon(() => this.#checkForStall());
    });
  }

  /** Starts timing a call. Returns the callback that ends the timing and then calls `done`. */
  #track<T>(operation: string, path: string, done: Callback<T>): Callback<T> {
    const call: PendingCall = { operation, path, startedMs: nowMs(this.#clock) };
    this.#pending.add(call);
    if (this.#timer === null) {
      this.#scheduleCheck(stallThresholdMs);
    }

    return (outcome) => {
      this.#pending.delete(call);
      // Exclude the marker file that records how far the log is synced. Writes to it are never
      // synced, so counting them would understate the disk's latency.
      if ((operation === 'write' || operation === 'sync') && !path.endsWith(`/${markFileName}`)) {
        this.writes++;
        this.writesMs += this.#ageMs(call);
      }

      if (this.#reported?.call === call) {
        this.#reported = null;
        const duration = formatSeconds(this.#ageMs(call) / 1000, 0);
        this.#notify(`${formatCall(call)} completed after ${duration}`, 'slow-disk');
        this.#cancelTimer();
        this.#checkForStall();
      } else if (this.#pending.size === 0 && operation !== 'write') {
        // The disk is idle, so cancel the timer. After a write it is left running, to avoid setting
        // a new timer for each commit.
        this.#cancelTimer();
      }
      done(outcome);
    };
  }

  #ageMs(call: PendingCall): number {
    return nowMs(this.#clock) - call.startedMs;
  }

  #cancelTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #scheduleCheck(delayMs: number): void {
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = null;
      // Look for hung calls only after the other events in this event loop turn have run. After the
      // process has been paused, this timer may fire before the callbacks of disk calls that
      // completed long ago. Those calls would wrongly appear to be hung.
      this.#clock.soon(() => this.#checkForStall());
    });
  }

  /** The age at which the oldest call is reported next. */
  #nextReportAgeMs(): number {
    return this.#reported?.nextReportMs ?? stallThresholdMs;
  }

  /** Reports a hung call, and again whenever its age has doubled. Schedules the next check. */
  #checkForStall(): void {
    const [oldest] = this.#pending;
    if (oldest === undefined) {
      return;
    }

    const ageMs = this.#ageMs(oldest);
    if (ageMs >= this.#nextReportAgeMs()) {
      this.#reported = { call: oldest, nextReportMs: 2 * ageMs };
      const duration = formatSeconds(ageMs / 1000, 0);
      this.#notify(`${formatCall(oldest)} has taken ${duration} so far: ${stallCauses}`, 'hanging-disk');
    }
    if (ageMs >= stallThresholdMs) {
      for (const reject of this.#stallListeners) {
        reject(stalledDiskError(oldest));
      }
    }

    if (this.#timer === null) {
      this.#scheduleCheck(this.#nextReportAgeMs() - ageMs);
    }
  }
}

function formatCall({ operation, path }: PendingCall): string {
  return `"${operation} ${path}"`;
}

function stalledDiskError(call: PendingCall): ChaosError {
  return new ChaosError(
    'hanging-disk',
    `the node has stopped, but disk call ${formatCall(call)} is still pending: ${stallCauses}`,
    {
      remedy:
        'Kill the process with SIGKILL, because `process.exit` would wait for the disk, and check the disk. The directory stays locked ' +
        'until the call ends or the process dies.',
    },
  );
}

/** Wraps a disk, and the files and locks that it returns, so that every call is tracked. */
function instrumentDisk(disk: Disk, track: TrackCall): Disk {
  return {
    open: (path, done, access) => {
      const onOpened = track<DiskFile>('open', path, (outcome) =>
        done(outcome.ok ? success(instrumentFile(outcome.value, path, track)) : outcome),
      );
      disk.open(path, onOpened, access);
    },

    readFile: (path, done) => disk.readFile(path, track('read', path, done)),
    list: (directory, done) => disk.list(directory, track('list', directory, done)),
    makeDirectory: (path, done) => disk.makeDirectory(path, track('make directory', path, done)),
    rename: (from, to, done) => disk.rename(from, to, track('rename', from, done)),
    remove: (path, done) => disk.remove(path, track('remove', path, done)),
    syncDirectory: (path, done) => disk.syncDirectory(path, track('sync directory', path, done)),

    lock: (directory, done) => {
      const onLocked = track<DirectoryLock>('lock', directory, (outcome) => {
        if (!outcome.ok) {
          return done(outcome);
        }
        const { release } = outcome.value;
        done(success({ release: (onReleased) => release(track('unlock', directory, onReleased)) }));
      });
      disk.lock(directory, onLocked);
    },
  };
}

function instrumentFile(file: DiskFile, path: string, track: TrackCall): DiskFile {
  return {
    read: (position, length, done) => file.read(position, length, track('read', path, done)),
    write: (position, bytes, done) => file.write(position, bytes, track('write', path, done)),
    writeDurably: (position, bytes, done) => file.writeDurably(position, bytes, track('write', path, done)),
    truncate: (length, done) => file.truncate(length, track('truncate', path, done)),
    fdatasync: (done) => file.fdatasync(track('sync', path, done)),
    close: (done) => file.close(track('close', path, done)),
  };
}
