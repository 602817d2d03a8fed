import * as fs from 'node:fs';
import { join } from 'node:path';
import { asChaosError, type Callback, ChaosError, failure, success } from '../errors.ts';
import type { Disk, DiskFile } from '../ports/disk.ts';
import { splitDiskPath } from '../ports/disk-path.ts';
import { lockDirectory } from './directory-lock.ts';

/**
 * Implements `Disk` for the files under `root`. Paths cannot escape `root`, except through symlinks
 * inside it. `makeDirectory` creates missing parents and succeeds if the directory already exists.
 * `remove` works only on files. New files are accessible only to their owner. Errors carry the OS
 * error code, the operation and the path.
 */
export function realDisk(root: string): Disk {
  /** Calls `operate` with the real path, or fails through `done` if `path` is invalid. */
  const withPath = <T>(path: string, done: Callback<T>, operate: (file: string) => void): void => {
    const names = splitDiskPath(path);
    if (names.ok) {
      operate(join(root, ...names.value));
    } else {
      setImmediate(done, names);
    }
  };

  return {
    open: (path, done, access) =>
      withPath(path, done, (file) => (access === 'read' ? openReadOnly(file, done) : openFile(file, done))),
    readFile: (path, done) => withPath(path, done, (file) => readWholeFile(file, done)),
    list: (directory, done) => withPath(directory, done, (file) => listNames(file, done)),
    makeDirectory: (path, done) =>
      withPath(path, done, (file) =>
        fs.mkdir(file, { recursive: true, mode: 0o700 }, toSystemCallback(`make directory ${file}`, done)),
      ),
    rename: (from, to, done) =>
      withPath(from, done, (source) => {
        withPath(to, done, (target) =>
          fs.rename(source, target, toSystemCallback(`rename ${source} to ${target}`, done)),
        );
      }),
    remove: (path, done) => withPath(path, done, (file) => fs.unlink(file, toSystemCallback(`remove ${file}`, done))),
    syncDirectory: (path, done) => withPath(path, done, (file) => syncDirectory(file, done)),
    lock: (directory, done) => withPath(directory, done, (file) => lockDirectory(file, done)),
  };
}

/**
 * On Linux, opens a file twice: once for ordinary calls, and once with O_DSYNC for `writeDurably`.
 * On macOS that flag does not flush the drive's cache. Only F_FULLFSYNC does, which Node.js issues
 * for `fdatasync`.
 */
function openFile(file: string, done: Callback<DiskFile>): void {
  const { O_RDWR, O_CREAT, O_WRONLY, O_DSYNC } = fs.constants;
  const failed = (error: Error): void => done(failure(asChaosError(error, `open ${file}`)));
  fs.open(file, O_RDWR | O_CREAT, 0o600, (error, descriptor) => {
    if (error !== null) {
      failed(error);
    } else if (process.platform !== 'linux') {
      done(success(createDiskFile(file, descriptor)));
    } else {
      fs.open(file, O_WRONLY | O_DSYNC, (durableError, durable) => {
        if (durableError === null) {
          done(success(createDiskFile(file, descriptor, durable)));
        } else {
          fs.close(descriptor, () => failed(durableError));
        }
      });
    }
  });
}

function openReadOnly(file: string, done: Callback<DiskFile>): void {
  fs.open(file, fs.constants.O_RDONLY, (error, descriptor) => {
    if (error !== null) {
      done(failure(asChaosError(error, `open ${file}`)));
    } else {
      done(success(createDiskFile(file, descriptor)));
    }
  });
}

function readWholeFile(file: string, done: Callback<Uint8Array | null>): void {
  fs.readFile(file, (error, content) => {
    if (error === null) {
      done(success(new Uint8Array(content.buffer, content.byteOffset, content.length)));
    } else {
      done(error.code === 'ENOENT' ? success(null) : failure(asChaosError(error, `read ${file}`)));
    }
  });
}

function listNames(directory: string, done: Callback<readonly string[]>): void {
  fs.readdir(directory, (error, names) => {
    done(error === null ? success(names.sort()) : failure(asChaosError(error, `list ${directory}`)));
  });
}

function syncDirectory(directory: string, done: Callback<void>): void {
  const finish = toSystemCallback(`sync directory ${directory}`, done);
  fs.open(directory, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY, (openError, descriptor) => {
    if (openError !== null) {
      finish(openError);
    } else {
      fs.fsync(descriptor, (syncError) => fs.close(descriptor, (closeError) => finish(syncError ?? closeError)));
    }
  });
}

/**
 * Implements `DiskFile` for an open file. Calls after `close` fail with EBADF. `close` waits for
 * pending calls, because the OS reuses descriptor numbers and a late call could hit a different
 * file.
 *
 * Writes through `durable`, a second descriptor for the same file, are durable when the call
 * returns. Without one, a durable write is followed by a sync.
 */
function createDiskFile(file: string, descriptor: number, durable = descriptor): DiskFile {
  let pendingCalls = 0;
  /** The callback of `close`. Null while the file is open. */
  let finishClose: SystemCallback | null = null;

  /** Makes a call unless the file is closed, and counts it while it is pending. */
  const run = <T>(operation: string, done: Callback<T>, start: (finish: SystemCallback<T>) => void): void => {
    if (finishClose !== null) {
      setImmediate(done, failure(new ChaosError('EBADF', `${operation} ${file}: the file is closed`)));
      return;
    }
    pendingCalls += 1;
    start((error, value) => {
      pendingCalls -= 1;
      if (pendingCalls === 0 && finishClose !== null) {
        closeDescriptors(descriptor, durable, finishClose);
      }
      done(error == null ? success(value as T) : failure(asChaosError(error, `${operation} ${file}`)));
    });
  };

  return {
    read: (position, length, done) =>
      run('read', done, (finish) => readAll(descriptor, position, new Uint8Array(length), finish)),
    write: (position, bytes, done) => run('write', done, (finish) => writeAll(descriptor, position, bytes, finish)),
    writeDurably: (position, bytes, done) =>
      run('write durably', done, (finish) =>
        writeAll(durable, position, bytes, (error) =>
          error == null && durable === descriptor ? fs.fdatasync(descriptor, finish) : finish(error),
        ),
      ),
    truncate: (length, done) => run('truncate', done, (finish) => fs.ftruncate(descriptor, length, finish)),
    fdatasync: (done) => run('fdatasync', done, (finish) => fs.fdatasync(descriptor, finish)),
    close: (done) => {
      const finish = toSystemCallback(`close ${file}`, done);
      if (finishClose !== null) {
        setImmediate(finish, new ChaosError('EBADF', `close ${file}: the file is closed`));
        return;
      }

      finishClose = finish;
      if (pendingCalls === 0) {
        closeDescriptors(descriptor, durable, finish);
      }
    },
  };
}

function closeDescriptors(descriptor: number, durable: number, finish: SystemCallback): void {
  fs.close(descriptor, (error) => {
    if (durable === descriptor) {
      finish(error);
    } else {
      fs.close(durable, (durableError) => finish(error ?? durableError));
    }
  });
}

/** Reads until `bytes` is full or the file ends, retrying after short reads. */
function readAll(
  descriptor: number,
  position: number,
  bytes: Uint8Array,
  finish: SystemCallback<Uint8Array>,
  offset = 0,
): void {
  fs.read(descriptor, bytes, offset, bytes.length - offset, position + offset, (error, count) => {
    const bytesRead = offset + count;
    if (error !== null || count === 0 || bytesRead === bytes.length) {
      finish(error, bytes.subarray(0, bytesRead));
    } else {
      readAll(descriptor, position, bytes, finish, bytesRead);
    }
  });
}

/** Writes all bytes, retrying after short writes. */
function writeAll(descriptor: number, position: number, bytes: Uint8Array, finish: SystemCallback<void>): void {
  fs.write(descriptor, bytes, 0, bytes.length, position, (error, written) => {
    if (error !== null || written === bytes.length) {
      finish(error);
    } else if (written === 0) {
      finish(new ChaosError('EIO', 'write returned 0 bytes without an error'));
    } else {
      writeAll(descriptor, position + written, bytes.subarray(written), finish);
    }
  });
}

type SystemCallback<T = unknown> = (error: Error | null | undefined, value?: T) => void;

function toSystemCallback(context: string, done: Callback<void>): SystemCallback {
  return (error) => done(error == null ? success(undefined) : failure(asChaosError(error, context)));
}
