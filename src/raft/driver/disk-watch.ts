import { type Callback, ChaosError, success } from '../../base/errors.ts';
import { type Clock, nowMs, type Timer } from '../../base/ports/clock.ts';
import type { DirectoryLock, Disk, DiskFile } from '../../base/ports/disk.ts';
import type { NoticeCode } from '../notices.ts';
import { markName } from '../storage/durable-mark.ts';

/** A disk call that has been in progress for more than 5 seconds. */
export interface HangingCall {
  /** The kind of call, such as `write` or `sync directory`. */
  readonly operation: string;
  readonly path: string;
  readonly forMs: number;
}

interface Call extends Omit<HangingCall, 'forMs'> {
  readonly sinceMs: number;
}

type Watch = <T>(operation: string, path: string, done: Callback<T>) => Callback<T>;

/** How long a disk call may take before it counts as hung, in milliseconds. */
const hangingMs = 5000;

/** Times every disk call in order to detect a disk that hangs without reporting an error. */
export class DiskWatch {
  /** The wrapped disk. Calls must go through it to be measured. */
  readonly disk: Disk;
  readonly #clock: Clock;
  readonly #tell: (what: string, code: NoticeCode) => void;
  /** The disk calls in progress, oldest first. */
  readonly #underWay = new Set<Call>();
  readonly #whenHanging = new Set<(error: ChaosError) => void>();
  #timer: Timer | null = null;
  #writes = 0;
  #writesMs = 0;
  /**
   * The most recently reported hung call, or null if no call is hung. `nextMs` is the age, in milliseconds, at which the call will be reported again.
   */
  #told: { readonly call: Call; readonly nextMs: number } | null = null;

  constructor(clock: Clock, disk: Disk, tell: (what: string, code: NoticeCode) => void) {
    this.#clock = clock;
    this.#tell = tell;
    this.disk = watchedDisk(disk, (operation, path, done) => this.#watched(operation, path, done));
  }

  /** The number of completed writes and syncs. */
  get writes(): number {
    return this.#writes;
  }

  /** The total duration of all completed writes and syncs, in milliseconds. */
  get writesMs(): number {
    return this.#writesMs;
  }

  /** The age of the oldest call in progress, or 0 if there is none. */
  get waitingMs(): number {
    const [oldest] = this.#underWay;
    return oldest === undefined ? 0 : this.#ageMs(oldest);
  }

  /** The oldest call in progress if the disk is hung, otherwise null. */
  get hanging(): HangingCall | null {
    const [oldest] = this.#underWay;
    if (oldest === undefined) return null;
    const { operation, path } = oldest;
    const forMs = this.waitingMs;
    return forMs < hangingMs ? null : { operation, path, forMs };
  }

  /**
   * Waits for `closing`, which resolves when the files are closed. Rejects with `hanging-disk` as soon as the disk hangs, because `closing` might
   * never settle.
   */
  unlessHanging(closing: Promise<void>): Promise<void> {
    return this.#clock.promise((resolve, reject) => {
      this.#whenHanging.add(reject);
      closing.then(resolve, reject).finally(() => this.#whenHanging.delete(reject));
      // The process may just have resumed from a pause, so completions that are already waiting are handled first.
      this.#clock.soon(() => this.#look());
    });
  }

  #watched<T>(operation: string, path: string, done: Callback<T>): Callback<T> {
    const call: Call = { operation, path, sinceMs: nowMs(this.#clock) };
    this.#underWay.add(call);
    if (this.#timer === null) this.#lookAfter(hangingMs);
    return (outcome) => {
      this.#underWay.delete(call);
      // Writes of the mark never wait for the disk, so counting them would understate its latency.
      if ((operation === 'write' || operation === 'sync') && !path.endsWith(`/${markName}`)) {
        this.#writes++;
        this.#writesMs += this.#ageMs(call);
      }
      if (this.#told?.call === call) {
        this.#told = null;
        this.#tell(`the disk has completed ${shown(call)} after ${seconds(this.#ageMs(call))}`, 'slow-disk');
        this.#rest();
        this.#look();
      } else if (this.#underWay.size === 0) {
        this.#rest();
      }
      done(outcome);
    };
  }

  #ageMs(call: Call): number {
    return nowMs(this.#clock) - call.sinceMs;
  }

  #rest(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #lookAfter(delayMs: number): void {
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = null;
      // Look for hung calls only after the other events in this event loop turn have run. After the process has been paused, this timer may fire
      // before the callbacks of disk calls that completed long ago. Those calls would wrongly appear to be hung.
      this.#clock.soon(() => this.#look());
    });
  }

  #look(): void {
    const [oldest] = this.#underWay;
    if (oldest === undefined) return;
    const ageMs = this.#ageMs(oldest);
    if (ageMs >= (this.#told?.nextMs ?? hangingMs)) {
      this.#told = { call: oldest, nextMs: 2 * ageMs };
      this.#tell(`the disk hangs: ${shown(oldest)} has taken ${seconds(ageMs)} so far`, 'hanging-disk');
    }
    if (ageMs >= hangingMs) for (const reject of this.#whenHanging) reject(notClosed(oldest));
    if (this.#timer === null) this.#lookAfter((this.#told?.nextMs ?? hangingMs) - ageMs);
  }
}

function shown({ operation, path }: Call): string {
  return `"${operation} ${path}"`;
}

function seconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}

function notClosed(call: Call): ChaosError {
  return new ChaosError('hanging-disk', `the node has stopped, but the disk has not completed ${shown(call)}`, {
    remedy:
      'Kill the process with SIGKILL, because `process.exit` would wait for the disk, and check the disk. The directory stays locked ' +
      'until the call ends or the process dies.',
  });
}

function watchedDisk(disk: Disk, watch: Watch): Disk {
  return {
    open: (path, done, access) => {
      const opened = watch<DiskFile>('open', path, (outcome) =>
        done(outcome.ok ? success(watchedFile(outcome.value, path, watch)) : outcome),
      );
      disk.open(path, opened, access);
    },
    readFile: (path, done) => disk.readFile(path, watch('read', path, done)),
    list: (directory, done) => disk.list(directory, watch('list', directory, done)),
    makeDirectory: (path, done) => disk.makeDirectory(path, watch('make directory', path, done)),
    rename: (from, to, done) => disk.rename(from, to, watch('rename', from, done)),
    remove: (path, done) => disk.remove(path, watch('remove', path, done)),
    syncDirectory: (path, done) => disk.syncDirectory(path, watch('sync directory', path, done)),
    lock: (directory, done) => {
      const locked = watch<DirectoryLock>('lock', directory, (outcome) => {
        if (!outcome.ok) return done(outcome);
        const { release } = outcome.value;
        done(success({ release: (released) => release(watch('unlock', directory, released)) }));
      });
      disk.lock(directory, locked);
    },
  };
}

function watchedFile(file: DiskFile, path: string, watch: Watch): DiskFile {
  return {
    read: (position, length, done) => file.read(position, length, watch('read', path, done)),
    write: (position, bytes, done) => file.write(position, bytes, watch('write', path, done)),
    writeDurably: (position, bytes, done) => file.writeDurably(position, bytes, watch('write', path, done)),
    truncate: (length, done) => file.truncate(length, watch('truncate', path, done)),
    fdatasync: (done) => file.fdatasync(watch('sync', path, done)),
    close: (done) => file.close(watch('close', path, done)),
  };
}
