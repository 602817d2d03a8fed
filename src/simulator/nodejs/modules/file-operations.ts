// The functions of `node:fs`, each written once as a generator of system calls (file-syscalls.ts).
// files.ts derives their synchronous, callback and promise variants.
//
// As in Node, a function may take several system calls, and a crash can come between any two. For
// example, `writeFile` opens and truncates, writes, and closes, so a kill can leave an empty file.
//
// Each system call has two names. In `paths.syscall('unlink', 'remove', path)`, the first is the
// one in Node's error messages, and the second is the method of the simulated file system. The same
// goes for `syscall({ call: 'fsync' }, 'sync', fd)`.

import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { errorCode } from '../../../base/errors.ts';
import type { FileSyscalls } from '../../../base/ports/file-system.ts';
import type { Random } from '../../../base/random.ts';
import { fileError } from '../system-error.ts';
import {
  type Bytes,
  encodePath,
  encodingOf,
  type Mode,
  normalizePosition,
  type Options,
  type Position,
  parseMode,
  parseRange,
  type Range,
  type TextOptions,
  type Time,
  textOptions,
  toBytes,
  toEpochMs,
  toOpenFlags,
  umask,
  validateFd,
  validateLength,
} from './file-arguments.ts';
import { toDirent, toStats } from './file-objects.ts';
import { type FileSteps, type PathResolver, syscall } from './file-syscalls.ts';

type Data = string | Bytes;

/** The chunk size for reading and writing whole files. */
const chunkBytes = 512 * 1024;

const tempNameChars = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789';

/** Returns the operations of one program, under their names in `node:fs`. */
export function createFileOperations(paths: PathResolver, random: Random) {
  const mode = (value: Mode) => ({ mode: parseMode(value) });
  const owner = (userId: number, groupId: number) => ({ userId, groupId });
  const times = (atime: Time, mtime: Time) => ({ atimeMs: toEpochMs(atime), mtimeMs: toEpochMs(mtime) });

  return {
    open: open.bind(null, paths),
    close,
    read,
    write,
    readFile: readFile.bind(null, paths),
    writeFile: writeOperation(paths, 'w'),
    ftruncate,
    mkdir: mkdir.bind(null, paths),
    mkdtemp: mkdtemp.bind(null, paths, random),
    readdir: readdir.bind(null, paths),
    rm: rm.bind(null, paths),
    copyFile: copyFile.bind(null, paths),
    lstat: statOperation(paths, 'lstat'),
    stat: statOperation(paths, 'stat'),
    fstat: statOperation(paths, 'fstat'),
    chmod: setAttributes(paths, 'chmod', mode),
    fchmod: setAttributes(paths, 'fchmod', mode),
    chown: setAttributes(paths, 'chown', owner),
    fchown: setAttributes(paths, 'fchown', owner),
    lchown: setAttributes(paths, 'lchown', owner),
    utimes: setAttributes(paths, 'utime', times),
    futimes: setAttributes(paths, 'futime', times),
    lutimes: setAttributes(paths, 'lutime', times),
    *access(path: unknown): FileSteps<void> {
      yield* paths.syscall('access', 'status', path);
    },
    appendFile: writeOperation(paths, 'a'),
    readv: vectoredIo(read),
    writev: vectoredIo(write),
    fsync: syncOperation('fsync'),
    fdatasync: syncOperation('fdatasync'),
    truncate: (file: unknown, length?: number | null) =>
      withOpen(paths, file, { flag: 'r+' }, (fd) => ftruncate(fd, length)),
    rename: twoPathOperation(paths, 'rename'),
    link: twoPathOperation(paths, 'link'),
    *unlink(path: unknown): FileSteps<void> {
      yield* paths.syscall('unlink', 'remove', path);
    },
    *rmdir(path: unknown, options?: Options<{ recursive: boolean }>): FileSteps<void> {
      if (options?.recursive === true) {
        yield* rm(paths, path, options);
      } else {
        yield* paths.syscall('rmdir', 'removeDirectory', path);
      }
    },
    realpath: realpath.bind(null, paths),
    /** Always fails, because the simulated disk has no symbolic links. */
    *readlink(path: unknown): FileSteps<never> {
      yield* paths.syscall('readlink', 'status', path);
      throw fileError('EINVAL', 'readlink', paths.resolve(path).path);
    },
  };
}

function* open(
  paths: PathResolver,
  pathArg: unknown,
  flags: string | number | null = 'r',
  mode: Mode = 0o666,
): FileSteps<number> {
  const { path, absolutePath } = paths.resolve(pathArg);
  return yield* syscall({ call: 'open', path }, 'open', absolutePath, toOpenFlags(flags ?? 'r', mode));
}

function* close(fd: number): FileSteps<void> {
  yield* syscall({ call: 'close' }, 'close', validateFd(fd));
}

/** Opens a file for the duration of an operation, unless `file` is already a descriptor. */
function* withOpen<Value>(
  paths: PathResolver,
  file: unknown,
  { flag, mode }: { readonly flag: string | number; readonly mode?: Mode | undefined },
  use: (fd: number) => FileSteps<Value>,
): FileSteps<Value> {
  if (typeof file === 'number') {
    return yield* use(file);
  }
  const fd = yield* open(paths, file, flag, mode);
  try {
    return yield* use(fd);
  } finally {
    yield* close(fd);
  }
}

function* read(fd: number, target: Bytes, from?: number | Range, size?: number, filePos?: Position): FileSteps<number> {
  const { offset, length, position } = parseRange(target, from, size, filePos);
  if (length === 0) {
    return 0;
  }
  const bytes = yield* syscall({ call: 'read' }, 'read', validateFd(fd), normalizePosition(position), length);
  toBytes(target).set(bytes, offset);
  return bytes.length;
}

function* write(
  fd: number,
  data: Data,
  from?: number | Range,
  size?: number | string,
  filePos?: Position,
): FileSteps<number> {
  // Node has two signatures: `write(fd, string, position, encoding)` and
  // `write(fd, buffer, offset, length, position)`.
  if (typeof data === 'string') {
    const bytes = Buffer.from(data, encodingOf(size as string));
    return yield* syscall({ call: 'write' }, 'write', validateFd(fd), normalizePosition(from), bytes);
  }

  const bytes = toBytes(data);
  const { offset, length, position } = parseRange(data, from, size as number | undefined, filePos);
  const part = bytes.subarray(offset, offset + length);
  return yield* syscall({ call: 'write' }, 'write', validateFd(fd), normalizePosition(position), part);
}

/** Creates an operation that reads into or writes from several buffers in sequence. */
function vectoredIo(transfer: typeof read | typeof write) {
  return function* (fd: number, buffers: readonly Bytes[], start?: Position): FileSteps<number> {
    const position = normalizePosition(start);
    let total = 0;
    for (const buffer of buffers) {
      const byteCount = yield* transfer(fd, buffer, 0, buffer.byteLength, position === null ? null : position + total);
      total += byteCount;
      if (byteCount < buffer.byteLength) {
        break;
      }
    }
    return total;
  };
}

function syncOperation(call: 'fsync' | 'fdatasync') {
  return function* (fd: number): FileSteps<void> {
    yield* syscall({ call }, 'sync', validateFd(fd));
  };
}

function twoPathOperation(paths: PathResolver, call: 'rename' | 'link') {
  return function* (from: unknown, to: unknown): FileSteps<void> {
    const { path, absolutePath: source } = paths.resolve(from);
    const { path: dest, absolutePath: target } = paths.resolve(to);
    yield* syscall({ call, path, dest }, call, source, target);
  };
}

function* readFile(paths: PathResolver, file: unknown, options?: TextOptions): FileSteps<string | Buffer> {
  const { encoding, flag = 'r' } = textOptions(options);
  const content = yield* withOpen(paths, file, { flag }, function* (fd) {
    const chunks: Uint8Array[] = [];
    let chunk: Uint8Array;
    do {
      chunk = yield* syscall({ call: 'read' }, 'read', fd, null, chunkBytes);
      chunks.push(chunk);
    } while (chunk.length === chunkBytes);
    return Buffer.concat(chunks);
  });
  return !encoding || encoding === 'buffer' ? content : content.toString(encodingOf(encoding));
}

/** Creates `writeFile` or `appendFile`. */
function writeOperation(paths: PathResolver, defaultFlag: 'w' | 'a') {
  return function* (file: unknown, data: Data, options?: TextOptions): FileSteps<void> {
    const { encoding, flag = defaultFlag, mode, flush = false } = textOptions(options);
    const bytes = typeof data === 'string' ? Buffer.from(data, encodingOf(encoding)) : toBytes(data);
    yield* withOpen(paths, file, { flag, mode }, function* (fd) {
      for (let start = 0; start < bytes.length; start += chunkBytes) {
        yield* syscall({ call: 'write' }, 'write', fd, null, bytes.subarray(start, start + chunkBytes));
      }
      if (flush) {
        yield* syscall({ call: 'fsync' }, 'sync', fd);
      }
    });
  };
}

function* ftruncate(fd: number, length: number | null = 0): FileSteps<void> {
  yield* syscall({ call: 'ftruncate' }, 'truncate', validateFd(fd), validateLength(length));
}

function statOperation(paths: PathResolver, call: 'stat' | 'lstat' | 'fstat') {
  return function* (
    file: unknown,
    options?: Options<{ bigint: boolean; throwIfNoEntry: boolean }>,
  ): FileSteps<unknown> {
    try {
      const status =
        call === 'fstat' ? syscall({ call }, 'status', validateFd(file)) : paths.syscall(call, 'status', file);
      return toStats(yield* status, { isBigInt: options?.bigint === true });
    } catch (error) {
      const isMissing = errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR';
      if (options?.throwIfNoEntry === false && isMissing) {
        return undefined;
      }
      throw error;
    }
  };
}

/**
 * Creates an operation that changes a file's metadata, such as `chmod`. The arguments after the
 * file specify the new values.
 */
function setAttributes<Args extends readonly unknown[]>(
  paths: PathResolver,
  call: string,
  changes: (...args: Args) => Parameters<FileSyscalls['setStatus']>[1],
) {
  return function* (file: unknown, ...args: Args): FileSteps<void> {
    const update = changes(...args);
    const takesDescriptor = call.startsWith('f');
    if (takesDescriptor) {
      return yield* syscall({ call }, 'setStatus', validateFd(file), update);
    }
    const { path, absolutePath } = paths.resolve(file);
    yield* syscall({ call, path }, 'setStatus', absolutePath, update);
  };
}

function* mkdir(
  paths: PathResolver,
  pathArg: unknown,
  options?: Options<{ recursive: boolean; mode: Mode }> | Mode,
): FileSteps<string | undefined> {
  const { path, absolutePath } = paths.resolve(pathArg);
  const settings: Options<{ recursive: boolean; mode: Mode | undefined }> =
    typeof options === 'object' ? options : { mode: options };
  const { recursive = false, mode = 0o777 } = settings ?? {};
  const request = { path, mode: parseMode(mode) & ~umask };
  if (recursive) {
    return yield* makeWithParents(absolutePath, request);
  }
  yield* syscall({ call: 'mkdir', path }, 'makeDirectory', absolutePath, request.mode);
  return undefined;
}

/**
 * Creates a directory and its missing parents. Returns the first directory that it had to create,
 * if any. Errors name `request.path`.
 */
function* makeWithParents(
  directory: string,
  request: { readonly path: string; readonly mode: number },
): FileSteps<string | undefined> {
  const context = { call: 'mkdir', path: request.path };
  try {
    yield* syscall(context, 'makeDirectory', directory, request.mode);
    return directory;
  } catch (error) {
    const parent = dirname(directory);
    if (errorCode(error) === 'ENOENT' && parent !== directory) {
      const firstParent = yield* makeWithParents(parent, request);
      const isCreated = (yield* makeWithParents(directory, request)) !== undefined;
      return firstParent ?? (isCreated ? directory : undefined);
    }
    if (errorCode(error) === 'EEXIST' && (yield* syscall(context, 'status', directory)).isDirectory) {
      return undefined;
    }
    throw error;
  }
}

function* mkdtemp(
  paths: PathResolver,
  random: Random,
  prefix: unknown,
  options?: TextOptions,
): FileSteps<string | Buffer> {
  const { path } = paths.resolve(prefix);
  for (;;) {
    const suffix = Array.from({ length: 6 }, () => random.pick([...tempNameChars]));
    const name = path + suffix.join('');
    try {
      yield* syscall(
        { call: 'mkdtemp', path: `${path}XXXXXX` },
        'makeDirectory',
        paths.resolve(name).absolutePath,
        0o700,
      );
      return encodePath(name, options);
    } catch (error) {
      if (errorCode(error) !== 'EEXIST') {
        throw error;
      }
    }
  }
}

function* readdir(
  paths: PathResolver,
  pathArg: unknown,
  options?: Options<{ encoding: string; withFileTypes: boolean; recursive: boolean }> | string,
): FileSteps<readonly unknown[]> {
  const settings: Exclude<typeof options, string> = typeof options === 'string' ? { encoding: options } : options;
  const { withFileTypes = false, recursive = false, encoding } = settings ?? {};
  const { path } = paths.resolve(pathArg);

  const entries: unknown[] = [];
  // The loop also visits the subdirectories that it adds.
  const directories = [''];
  for (const subdir of directories) {
    const parent = subdir === '' ? path : join(path, subdir);
    for (const { name, isDirectory } of yield* paths.syscall('scandir', 'list', parent)) {
      if (recursive && isDirectory) {
        directories.push(join(subdir, name));
      }
      entries.push(withFileTypes ? toDirent(name, parent, isDirectory) : join(subdir, name));
    }
  }

  const wantsBytes = encoding === 'buffer';
  return wantsBytes && !withFileTypes ? entries.map((name) => Buffer.from(name as string)) : entries;
}

function* rm(
  paths: PathResolver,
  pathArg: unknown,
  options?: Options<{ force: boolean; recursive: boolean }>,
): FileSteps<void> {
  const { path } = paths.resolve(pathArg);
  const { force = false, recursive = false } = options ?? {};
  let isDirectory: boolean;
  try {
    const status = yield* paths.syscall('lstat', 'status', pathArg);
    isDirectory = status.isDirectory;
  } catch (error) {
    if (force && errorCode(error) === 'ENOENT') {
      return;
    }
    throw error;
  }

  if (!isDirectory) {
    return yield* paths.syscall('unlink', 'remove', pathArg);
  }
  if (!recursive) {
    throw isDirectoryError(path);
  }
  for (const { name } of yield* paths.syscall('scandir', 'list', pathArg)) {
    yield* rm(paths, join(path, name), options);
  }
  yield* paths.syscall('rmdir', 'removeDirectory', pathArg);
}

/**
 * The error that `fs.rm` throws for a directory. As in Node, its `errno` is positive, whereas other
 * errors have a negative one.
 */
function isDirectoryError(path: string): Error {
  const info = { code: 'EISDIR', message: 'is a directory', path, syscall: 'rm', errno: 21 };
  const error = new Error(`Path is a directory: rm returned EISDIR (is a directory) ${path}`);
  Object.defineProperty(error, 'name', { value: 'SystemError', writable: true, configurable: true });
  return Object.assign(error, { code: 'ERR_FS_EISDIR', info, errno: 21, syscall: 'rm', path });
}

function* copyFile(paths: PathResolver, from: unknown, to: unknown, copyFlags = 0): FileSteps<void> {
  const { path, absolutePath: source } = paths.resolve(from);
  const { path: dest, absolutePath: target } = paths.resolve(to);
  const context = { call: 'copyfile', path, dest };
  const isExclusive = (copyFlags & fs.constants.COPYFILE_EXCL) !== 0;

  const sourceFd = yield* syscall(context, 'open', source, toOpenFlags('r', 0));
  try {
    const { inode, mode } = yield* syscall(context, 'status', sourceFd);
    // Do not truncate the target on open, because it may be the same file as the source.
    const flags = { ...toOpenFlags(isExclusive ? 'wx' : 'w', mode), truncate: false };
    const targetFd = yield* syscall(context, 'open', target, flags);
    try {
      if ((yield* syscall(context, 'status', targetFd)).inode === inode) {
        return;
      }

      yield* syscall(context, 'truncate', targetFd, 0);
      yield* syscall(context, 'setStatus', targetFd, { mode });
      let writtenBytes: number;
      do {
        const chunk = yield* syscall(context, 'read', sourceFd, null, chunkBytes);
        writtenBytes = yield* syscall(context, 'write', targetFd, null, chunk);
      } while (writtenBytes === chunkBytes);
    } catch (error) {
      yield* syscall(context, 'remove', target);
      throw error;
    } finally {
      yield* syscall(context, 'close', targetFd);
    }
  } finally {
    yield* syscall(context, 'close', sourceFd);
  }
}

/**
 * Makes one system call per path component, so that the error names the first missing
 * directory.
 */
function* realpath(paths: PathResolver, pathArg: unknown, options?: TextOptions): FileSteps<string | Buffer> {
  const { absolutePath } = paths.resolve(pathArg);
  const names = absolutePath.split('/').slice(1);
  for (let count = 1; count <= names.length; count++) {
    yield* paths.syscall('lstat', 'status', `/${names.slice(0, count).join('/')}`);
  }
  return encodePath(absolutePath, options);
}

/**
 * Implements `fs.realpath.native`, which makes a single system call instead of one per path
 * component.
 */
export function* nativeRealpath(
  paths: PathResolver,
  pathArg: unknown,
  options?: TextOptions,
): FileSteps<string | Buffer> {
  yield* paths.syscall('realpath', 'status', pathArg);
  return encodePath(paths.resolve(pathArg).absolutePath, options);
}
