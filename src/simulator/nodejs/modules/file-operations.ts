import fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ChaosError, errorCode } from '../../../base/errors.ts';
import type { FileSyscalls, OpenFlags } from '../../../base/ports/file-system.ts';
import type { Random } from '../../../base/random.ts';
import { NotSimulatedError } from '../not-simulated.ts';
import { fileError } from '../system-error.ts';
import { toDirent, toStats } from './file-objects.ts';

/** A system call requested by a `node:fs` operation. */
export interface Syscall {
  readonly name: keyof FileSyscalls;
  readonly args: readonly unknown[];
}

/**
 * A `node:fs` operation, written as a generator that yields system calls. The synchronous, callback
 * and promise variants are all derived from it.
 */
export type FileSteps<Value> = Generator<Syscall, Value, unknown>;

/** The system call and paths to include in an error message. */
interface ErrorContext {
  readonly call: string;
  readonly path?: string;
  readonly dest?: string;
}

function* syscall<Name extends keyof FileSyscalls>(
  { call, path, dest }: ErrorContext,
  name: Name,
  ...args: Parameters<FileSyscalls[Name]>
): FileSteps<ReturnType<FileSyscalls[Name]>> {
  try {
    return (yield { name, args }) as ReturnType<FileSyscalls[Name]>;
  } catch (error) {
    if (!(error instanceof ChaosError)) {
      throw error;
    }
    // The simulated disk uses the code `bad-path` for a path that cannot exist, such as an empty
    // one. Node reports `ENOENT` in that case.
    const nodeError = fileError(error.code === 'bad-path' ? 'ENOENT' : error.code, call, path, dest);
    // Attach the simulated disk's error as `cause`. If the program crashes on this error, the
    // harness can then attribute the crash to a disk fault.
    if (error.code === 'EIO' || error.code === 'ENOSPC') {
      Object.defineProperty(nodeError, 'cause', { value: error, configurable: true });
    }
    throw nodeError;
  }
}

type Bytes = NodeJS.ArrayBufferView;
type Data = string | Bytes;
type Mode = string | number;
type Time = string | number | Date;

type Options<Fields> = Partial<Fields> | null;
type TextOptions = Options<{ encoding: string; flag: string | number; mode: Mode; flush: boolean }> | string;

/** The file offset at which a read or write starts. Null means the current file position. */
type Position = number | bigint | null | undefined;
type Range = Options<{ offset: number; length: number; position: Position }>;

/** The chunk size for reading and writing whole files. */
const chunkBytes = 512 * 1024;

/** The permission bits cleared from every new file's mode. */
const umask = 0o022;

/**
 * Creates the `node:fs` operations for a simulated program. `cwd` returns the program's working
 * directory.
 */
export function createFileOperations(cwd: () => string, random: Random) {
  /**
   * Validates a path passed by the program. Returns the path to show in errors and the absolute
   * path to use in system calls.
   */
  const resolvePath = (pathArg: unknown): readonly [path: string, absolutePath: string] => {
    const path =
      pathArg instanceof URL
        ? fileURLToPath(pathArg)
        : pathArg instanceof Uint8Array
          ? String(Buffer.from(pathArg))
          : pathArg;
    // If the path is invalid, call Node's `accessSync` so that it throws the usual error.
    if (typeof path !== 'string' || path.includes('\0')) {
      fs.accessSync(path as string);
    } else {
      return [path, path === '' ? '..' : resolve(cwd(), path)];
    }
    throw new NotSimulatedError(`the path ${String(path)}`);
  };

  /** Makes a system call whose only argument is a path. */
  const pathSyscall = <Name extends 'status' | 'list' | 'remove' | 'removeDirectory'>(
    call: string,
    name: Name,
    pathArg: unknown,
  ): FileSteps<ReturnType<FileSyscalls[Name]>> => {
    const [path, absolutePath] = resolvePath(pathArg);
    return syscall({ call, path }, name, ...([absolutePath] as Parameters<FileSyscalls[Name]>));
  };

  function* open(pathArg: unknown, flags: string | number | null = 'r', mode: Mode = 0o666): FileSteps<number> {
    const [path, absolutePath] = resolvePath(pathArg);
    return yield* syscall({ call: 'open', path }, 'open', absolutePath, toOpenFlags(flags ?? 'r', mode));
  }

  function* close(fd: number): FileSteps<void> {
    yield* syscall({ call: 'close' }, 'close', validateFd(fd));
  }

  /** Opens a file for the duration of an operation, unless `file` is already a descriptor. */
  function* withOpen<Value>(
    file: unknown,
    flags: string | number,
    mode: Mode | undefined,
    use: (fd: number) => FileSteps<Value>,
  ): FileSteps<Value> {
    if (typeof file === 'number') {
      return yield* use(file);
    }
    const fd = yield* open(file, flags, mode);
    try {
      return yield* use(fd);
    } finally {
      yield* close(fd);
    }
  }

  function* read(
    fd: number,
    target: Bytes,
    from?: number | Range,
    size?: number,
    filePos?: Position,
  ): FileSteps<number> {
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
    const isText = typeof data === 'string';
    const bytes = isText ? Buffer.from(data, encodingOf(size as string)) : toBytes(data);
    const { offset, length, position } = isText
      ? { offset: 0, length: bytes.length, position: from as number }
      : parseRange(data, from, size as number, filePos);
    const part = bytes.subarray(offset, offset + length);
    return yield* syscall({ call: 'write' }, 'write', validateFd(fd), normalizePosition(position), part);
  }

  /** Creates an operation that reads into or writes from several buffers in sequence. */
  const vectoredIo = (transfer: typeof read | typeof write) =>
    function* (fd: number, buffers: readonly Bytes[], start?: Position): FileSteps<number> {
      const position = normalizePosition(start);
      let total = 0;
      for (const buffer of buffers) {
        const byteCount = yield* transfer(
          fd,
          buffer,
          0,
          buffer.byteLength,
          position === null ? null : position + total,
        );
        total += byteCount;
        if (byteCount < buffer.byteLength) {
          break;
        }
      }
      return total;
    };

  const syncOperation = (call: string) =>
    function* (fd: number): FileSteps<void> {
      yield* syscall({ call }, 'sync', validateFd(fd));
    };

  const twoPathOperation = (call: 'rename' | 'link') =>
    function* (from: unknown, to: unknown): FileSteps<void> {
      const [path, source] = resolvePath(from);
      const [dest, target] = resolvePath(to);
      yield* syscall({ call, path, dest }, call, source, target);
    };

  function* readFile(file: unknown, options?: TextOptions): FileSteps<string | Buffer> {
    const { encoding, flag = 'r' } = textOptions(options);
    const content = yield* withOpen(file, flag, undefined, function* (fd) {
      const chunks: Uint8Array[] = [];
      for (let lastLength = chunkBytes; lastLength === chunkBytes; ) {
        const chunk = yield* syscall({ call: 'read' }, 'read', fd, null, chunkBytes);
        chunks.push(chunk);
        lastLength = chunk.length;
      }
      return Buffer.concat(chunks);
    });
    return encoding === undefined || encoding === 'buffer' ? content : content.toString(encodingOf(encoding));
  }

  function* writeFile(file: unknown, data: Data, options?: TextOptions, flags = 'w'): FileSteps<void> {
    const { encoding, flag = flags, mode, flush = false } = textOptions(options);
    const bytes = typeof data === 'string' ? Buffer.from(data, encodingOf(encoding)) : toBytes(data);
    yield* withOpen(file, flag, mode, function* (fd) {
      for (let start = 0; start < bytes.length; start += chunkBytes) {
        yield* syscall({ call: 'write' }, 'write', fd, null, bytes.subarray(start, start + chunkBytes));
      }
      if (flush) {
        yield* syscall({ call: 'fsync' }, 'sync', fd);
      }
    });
  }

  function* ftruncate(fd: number, length: number | null = 0): FileSteps<void> {
    yield* syscall({ call: 'ftruncate' }, 'truncate', validateFd(fd), validateLength(length));
  }

  const statOperation = (call: string) =>
    function* (file: unknown, options?: Options<{ bigint: boolean; throwIfNoEntry: boolean }>): FileSteps<unknown> {
      try {
        const status =
          call === 'fstat' ? syscall({ call }, 'status', validateFd(file)) : pathSyscall(call, 'status', file);
        return toStats(yield* status, options?.bigint === true);
      } catch (error) {
        if (options?.throwIfNoEntry === false && /^(ENOENT|ENOTDIR)$/.test(errorCode(error) ?? '')) {
          return undefined;
        }
        throw error;
      }
    };
  const lstat = statOperation('lstat');

  /**
   * Creates an operation that changes a file's metadata, such as `chmod`. The arguments after the
   * file specify the new values.
   */
  const setAttributes = <Args extends readonly unknown[]>(
    call: string,
    changes: (...args: Args) => Parameters<FileSyscalls['setStatus']>[1],
  ) =>
    function* (file: unknown, ...args: Args): FileSteps<void> {
      const update = changes(...args);
      if (/^f/.test(call)) {
        return yield* syscall({ call }, 'setStatus', validateFd(file), update);
      }
      const [path, absolutePath] = resolvePath(file);
      yield* syscall({ call, path }, 'setStatus', absolutePath, update);
    };
  const mode = (value: Mode) => ({ mode: parseMode(value) });
  const owner = (userId: number, groupId: number) => ({ userId, groupId });
  const times = (atime: Time, mtime: Time) => ({ atimeMs: toEpochMs(atime), mtimeMs: toEpochMs(mtime) });

  function* mkdir(
    pathArg: unknown,
    options?: Options<{ recursive: boolean; mode: Mode }> | Mode,
  ): FileSteps<string | undefined> {
    const [path, absolutePath] = resolvePath(pathArg);
    const { recursive = false, mode = 0o777 } = typeof options === 'object' ? (options ?? {}) : { mode: options };
    const makeOne = (dir: string) => syscall({ call: 'mkdir', path }, 'makeDirectory', dir, parseMode(mode) & ~umask);
    if (!recursive) {
      return void (yield* makeOne(absolutePath));
    }
    const makeRecursive = function* (dir: string): FileSteps<string | undefined> {
      try {
        yield* makeOne(dir);
        return dir;
      } catch (error) {
        if (errorCode(error) === 'ENOENT' && dirname(dir) !== dir) {
          const first = yield* makeRecursive(dirname(dir));
          return (yield* makeRecursive(dir)) === undefined ? first : (first ?? dir);
        }
        const exists =
          errorCode(error) === 'EEXIST' && (yield* syscall({ call: 'mkdir', path }, 'status', dir)).isDirectory;
        if (!exists) {
          throw error;
        }
        return undefined;
      }
    };
    return yield* makeRecursive(absolutePath);
  }

  function* mkdtemp(prefix: unknown, options?: TextOptions): FileSteps<string | Buffer> {
    const [path] = resolvePath(prefix);
    for (;;) {
      const name = `${path}${Array.from({ length: 6 }, () => random.pick([...tempNameChars])).join('')}`;
      try {
        yield* syscall({ call: 'mkdtemp', path: `${path}XXXXXX` }, 'makeDirectory', resolve(cwd(), name), 0o700);
        return encodePath(name, options);
      } catch (error) {
        if (errorCode(error) !== 'EEXIST') {
          throw error;
        }
      }
    }
  }

  function* readdir(
    pathArg: unknown,
    options?: Options<{ encoding: string; withFileTypes: boolean; recursive: boolean }> | string,
  ): FileSteps<readonly unknown[]> {
    const { withFileTypes = false, recursive = false, encoding } = typeof options === 'object' ? (options ?? {}) : {};
    const [path] = resolvePath(pathArg);
    const entries: unknown[] = [];
    const directories = [''];
    for (const subdir of directories) {
      const parent = join(path, subdir);
      for (const { name, isDirectory } of yield* pathSyscall('scandir', 'list', subdir === '' ? pathArg : parent)) {
        if (recursive && isDirectory) {
          directories.push(join(subdir, name));
        }
        entries.push(withFileTypes ? toDirent(name, subdir === '' ? path : parent, isDirectory) : join(subdir, name));
      }
    }
    const wantsBytes = (typeof options === 'string' ? options : encoding) === 'buffer';
    return wantsBytes && !withFileTypes ? entries.map((name) => Buffer.from(name as string)) : entries;
  }

  function* rm(pathArg: unknown, options?: Options<{ force: boolean; recursive: boolean }>): FileSteps<void> {
    const [path] = resolvePath(pathArg);
    const { force = false, recursive = false } = options ?? {};
    let isDirectory: boolean;
    try {
      ({ isDirectory } = yield* pathSyscall('lstat', 'status', pathArg));
    } catch (error) {
      if (force && errorCode(error) === 'ENOENT') {
        return;
      }
      throw error;
    }
    if (!isDirectory) {
      return yield* pathSyscall('unlink', 'remove', pathArg);
    }
    if (!recursive) {
      throw isDirectoryError(path);
    }
    for (const { name } of yield* pathSyscall('scandir', 'list', pathArg)) {
      yield* rm(join(path, name), options);
    }
    yield* pathSyscall('rmdir', 'removeDirectory', pathArg);
  }

  function* copyFile(from: unknown, to: unknown, flags = 0): FileSteps<void> {
    const [path, source] = resolvePath(from);
    const [dest, target] = resolvePath(to);
    const context = { call: 'copyfile', path, dest };
    const mustBeNew = (flags & fs.constants.COPYFILE_EXCL) !== 0;
    const sourceFd = yield* syscall(context, 'open', source, toOpenFlags('r', 0));
    try {
      const { inode, mode } = yield* syscall(context, 'status', sourceFd);
      // Do not truncate the target on open, because it may be the same file as the source.
      const flags = { ...toOpenFlags(mustBeNew ? 'wx' : 'w', mode), truncate: false };
      const targetFd = yield* syscall(context, 'open', target, flags);
      try {
        if ((yield* syscall(context, 'status', targetFd)).inode === inode) {
          return;
        }
        yield* syscall(context, 'truncate', targetFd, 0);
        yield* syscall(context, 'setStatus', targetFd, { mode });
        for (let lastLength = chunkBytes; lastLength === chunkBytes; ) {
          const chunk = yield* syscall(context, 'read', sourceFd, null, chunkBytes);
          lastLength = yield* syscall(context, 'write', targetFd, null, chunk);
        }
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
   * Implements `fs.realpath.native`, which makes a single system call instead of one per path
   * component.
   */
  function* nativeRealpath(pathArg: unknown, options?: TextOptions): FileSteps<string | Buffer> {
    yield* pathSyscall('realpath', 'status', pathArg);
    return encodePath(resolvePath(pathArg)[1], options);
  }

  const operations = {
    open,
    close,
    read,
    write,
    readFile,
    writeFile,
    ftruncate,
    mkdir,
    mkdtemp,
    readdir,
    rm,
    copyFile,
    lstat,
    stat: statOperation('stat'),
    fstat: statOperation('fstat'),
    chmod: setAttributes('chmod', mode),
    fchmod: setAttributes('fchmod', mode),
    chown: setAttributes('chown', owner),
    fchown: setAttributes('fchown', owner),
    lchown: setAttributes('lchown', owner),
    utimes: setAttributes('utime', times),
    futimes: setAttributes('futime', times),
    lutimes: setAttributes('lutime', times),
    *access(path: unknown): FileSteps<void> {
      yield* pathSyscall('access', 'status', path);
    },
    appendFile: (file: unknown, data: Data, options?: TextOptions) => writeFile(file, data, options, 'a'),
    readv: vectoredIo(read),
    writev: vectoredIo(write),
    fsync: syncOperation('fsync'),
    fdatasync: syncOperation('fdatasync'),
    truncate: (file: unknown, length?: number | null) => withOpen(file, 'r+', undefined, (fd) => ftruncate(fd, length)),
    rename: twoPathOperation('rename'),
    link: twoPathOperation('link'),
    *unlink(path: unknown): FileSteps<void> {
      yield* pathSyscall('unlink', 'remove', path);
    },
    *rmdir(path: unknown, options?: Options<{ recursive: boolean }>): FileSteps<void> {
      if (options?.recursive === true) {
        yield* rm(path, options);
      } else {
        yield* pathSyscall('rmdir', 'removeDirectory', path);
      }
    },
    /**
     * Makes one system call per path component, so that the error names the first missing
     * directory.
     */
    *realpath(pathArg: unknown, options?: TextOptions): FileSteps<string | Buffer> {
      const [, absolutePath] = resolvePath(pathArg);
      const names = absolutePath.split('/').slice(1);
      for (let count = 1; count <= names.length; count++) {
        yield* pathSyscall('lstat', 'status', `/${names.slice(0, count).join('/')}`);
      }
      return encodePath(absolutePath, options);
    },
    /** Always fails, because the simulated disk has no symbolic links. */
    *readlink(path: unknown): FileSteps<never> {
      yield* pathSyscall('readlink', 'status', path);
      throw fileError('EINVAL', 'readlink', resolvePath(path)[0]);
    },
  };
  return { operations, nativeRealpath };
}

const tempNameChars = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789';

const { O_WRONLY, O_RDWR, O_APPEND, O_CREAT, O_EXCL, O_TRUNC, O_SYNC, O_DSYNC } = fs.constants;

function toOpenFlags(flags: string | number, mode: Mode): OpenFlags {
  const bits = typeof flags === 'number' ? flags : parseFlags(flags);
  const has = (bit: number): boolean => (bits & bit) !== 0;
  return {
    read: !has(O_WRONLY),
    write: has(O_WRONLY | O_RDWR),
    append: has(O_APPEND),
    create: has(O_CREAT),
    exclusive: has(O_EXCL),
    truncate: has(O_TRUNC),
    sync: has(O_SYNC | O_DSYNC),
    mode: parseMode(mode) & ~umask,
  };
}

function parseFlags(text: string): number {
  if (!/^(rs?|sr|wx?|xw|a[xs]?|[xs]a)\+?$/.test(text)) {
    throw argumentError('ERR_INVALID_ARG_VALUE', `The argument 'flags' is invalid. Received '${text}'`);
  }
  const kind = text.includes('w') ? O_CREAT | O_TRUNC : text.includes('a') ? O_CREAT | O_APPEND : 0;
  const access = text.includes('+') ? O_RDWR : kind === 0 ? 0 : O_WRONLY;
  return kind | access | (text.includes('x') ? O_EXCL : 0) | (text.includes('s') ? O_SYNC : 0);
}

function argumentError(code: string, message: string): TypeError {
  return Object.assign(new TypeError(message), { code });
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

function validateFd(fd: unknown): number {
  if (Number.isInteger(fd) && (fd as number) >= 0) {
    return fd as number;
  }
  // The file descriptor is invalid, so call Node's `fstatSync` to throw the usual error.
  fs.fstatSync(fd as number);
  throw new NotSimulatedError(`the file descriptor ${String(fd)}`);
}

function textOptions(options: TextOptions | undefined): Exclude<TextOptions, string | null> {
  return typeof options === 'string' ? { encoding: options } : (options ?? {});
}

/** Returns a path as a string, or as a buffer if the options request one. */
function encodePath(path: string, options: TextOptions | undefined): string | Buffer {
  return textOptions(options).encoding === 'buffer' ? Buffer.from(path) : path;
}

function encodingOf(encoding: string | null | undefined): BufferEncoding {
  return (encoding ?? 'utf8') as BufferEncoding;
}

function toBytes(data: Bytes): Uint8Array {
  if (!ArrayBuffer.isView(data)) {
    throw argumentError(
      'ERR_INVALID_ARG_TYPE',
      `The "data" argument must be of type string or an instance of Buffer, TypedArray, or DataView. Received ${typeof data}`,
    );
  }
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

function parseMode(mode: Mode): number {
  return (typeof mode === 'string' ? Number.parseInt(mode, 8) : mode) & 0o7777;
}

function toEpochMs(time: Time): number {
  return time instanceof Date ? time.getTime() : Number(time) * 1000;
}

/** Validates a truncation length. As in Node, a negative length is treated as zero. */
function validateLength(length: number | null): number {
  if (Number.isInteger(length ?? 0)) {
    return Math.max(0, length ?? 0);
  }
  throw argumentError(
    'ERR_INVALID_ARG_TYPE',
    `The "len" argument must be of type number. Received ${JSON.stringify(length)}`,
  );
}

/**
 * Converts a file position to a number. Returns null, meaning the current position, if the argument
 * is not a non-negative integer. Node treats such arguments the same way.
 */
function normalizePosition(position: Position): number | null {
  const isInteger = typeof position === 'bigint' || Number.isInteger(position);
  return isInteger && Number(position) >= 0 ? Number(position) : null;
}

/**
 * The range of a buffer to read or write. Callers pass the bounds either as separate arguments or
 * as an object.
 */
function parseRange(target: Bytes, from: number | Range | undefined, size: number | undefined, filePos: Position) {
  const range = typeof from === 'object' && from !== null ? from : { offset: from, length: size, position: filePos };
  const offset = range.offset ?? 0;
  const length = range.length ?? target.byteLength - offset;
  if (offset < 0 || length < 0 || offset + length > target.byteLength) {
    throw Object.assign(new RangeError(`The value of "length" is out of range. Received ${length}`), {
      code: 'ERR_OUT_OF_RANGE',
    });
  }
  return { offset, length, position: range.position };
}
