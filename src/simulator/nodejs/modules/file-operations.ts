import fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ChaosError } from '../../../base/errors.ts';
import type { FileCalls, OpenHow } from '../../../base/ports/file-system.ts';
import type { Random } from '../../../base/random.ts';
import { NotSimulated } from '../not-simulated.ts';
import { fileError } from '../system-error.ts';
import { direntOf, statsOf } from './file-objects.ts';

/** A system call requested by a `node:fs` operation. */
export interface AskedCall {
  readonly name: keyof FileCalls;
  readonly given: readonly unknown[];
}

/** A `node:fs` operation, written as a generator that yields system calls. The synchronous, callback and promise variants are all derived from it. */
export type FileSteps<Value> = Generator<AskedCall, Value, unknown>;

/** The system call and paths to include in an error message. */
interface ErrorPlace {
  readonly call: string;
  readonly path?: string;
  readonly dest?: string;
}

function* ask<Name extends keyof FileCalls>(
  { call, path, dest }: ErrorPlace,
  name: Name,
  ...given: Parameters<FileCalls[Name]>
): FileSteps<ReturnType<FileCalls[Name]>> {
  try {
    return (yield { name, given }) as ReturnType<FileCalls[Name]>;
  } catch (error) {
    if (!(error instanceof ChaosError)) throw error;
    // The simulated disk uses the code `bad-path` for a path that cannot exist, such as an empty one. Node reports `ENOENT` in that case.
    const shown = fileError(error.code === 'bad-path' ? 'ENOENT' : error.code, call, path, dest);
    // Attach the simulated disk's error as `cause`. If the program crashes on this error, the harness can then attribute the crash to a disk fault.
    if (error.code === 'EIO' || error.code === 'ENOSPC')
      Object.defineProperty(shown, 'cause', { value: error, configurable: true });
    throw shown;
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
const pieceBytes = 512 * 1024;

/** The permission bits cleared from every new file's mode. */
const umask = 0o022;

/** Creates the `node:fs` operations for a simulated program. `folder` returns the program's working directory. */
export function fileOperations(folder: () => string, random: Random) {
  /** Validates a path passed by the program. Returns the path to show in errors and the absolute path to use in system calls. */
  const located = (given: unknown): readonly [shown: string, full: string] => {
    const path = given instanceof URL ? fileURLToPath(given) : given instanceof Uint8Array ? textOf(given) : given;
    // If the path is invalid, call Node's `accessSync` so that it throws the usual error.
    if (typeof path !== 'string' || path.includes('\0')) fs.accessSync(path as string);
    else return [path, path === '' ? '..' : resolve(folder(), path)];
    throw new NotSimulated(`the path ${String(path)}`);
  };

  /** Makes a system call whose only argument is a path. */
  const askAt = <Name extends 'status' | 'list' | 'remove' | 'removeDirectory'>(
    call: string,
    name: Name,
    given: unknown,
  ): FileSteps<ReturnType<FileCalls[Name]>> => {
    const [path, full] = located(given);
    return ask({ call, path }, name, ...([full] as Parameters<FileCalls[Name]>));
  };

  function* open(given: unknown, flags: string | number | null = 'r', mode: Mode = 0o666): FileSteps<number> {
    const [path, full] = located(given);
    return yield* ask({ call: 'open', path }, 'open', full, openHow(flags ?? 'r', mode));
  }

  function* close(fd: number): FileSteps<void> {
    yield* ask({ call: 'close' }, 'close', descriptor(fd));
  }

  /** Opens a file for the duration of an operation, unless `file` is already a descriptor. */
  function* withOpen<Value>(
    file: unknown,
    flags: string | number,
    mode: Mode | undefined,
    use: (fd: number) => FileSteps<Value>,
  ): FileSteps<Value> {
    if (typeof file === 'number') return yield* use(file);
    const fd = yield* open(file, flags, mode);
    try {
      return yield* use(fd);
    } finally {
      yield* close(fd);
    }
  }

  function* read(fd: number, target: Bytes, from?: number | Range, size?: number, at?: Position): FileSteps<number> {
    const { offset, length, position } = rangeOf(target, from, size, at);
    if (length === 0) return 0;
    const bytes = yield* ask({ call: 'read' }, 'read', descriptor(fd), placeOf(position), length);
    bytesOf(target).set(bytes, offset);
    return bytes.length;
  }

  function* write(
    fd: number,
    data: Data,
    from?: number | Range,
    size?: number | string,
    at?: Position,
  ): FileSteps<number> {
    // Node has two signatures: `write(fd, string, position, encoding)` and `write(fd, buffer, offset, length, position)`.
    const isText = typeof data === 'string';
    const bytes = isText ? Buffer.from(data, encodingOf(size as string)) : bytesOf(data);
    const { offset, length, position } = isText
      ? { offset: 0, length: bytes.length, position: from as number }
      : rangeOf(data, from, size as number, at);
    const part = bytes.subarray(offset, offset + length);
    return yield* ask({ call: 'write' }, 'write', descriptor(fd), placeOf(position), part);
  }

  /** Reads into or writes from several buffers in sequence. */
  function* each(
    one: typeof read | typeof write,
    fd: number,
    buffers: readonly Bytes[],
    start: Position,
  ): FileSteps<number> {
    const position = placeOf(start);
    let total = 0;
    for (const buffer of buffers) {
      const done = yield* one(fd, buffer, 0, buffer.byteLength, position === null ? null : position + total);
      total += done;
      if (done < buffer.byteLength) break;
    }
    return total;
  }

  function* readFile(file: unknown, options?: TextOptions): FileSteps<string | Buffer> {
    const { encoding, flag = 'r' } = textOptions(options);
    const content = yield* withOpen(file, flag, undefined, function* (fd) {
      const pieces: Uint8Array[] = [];
      for (let got = pieceBytes; got === pieceBytes; ) {
        const piece = yield* ask({ call: 'read' }, 'read', fd, null, pieceBytes);
        pieces.push(piece);
        got = piece.length;
      }
      return Buffer.concat(pieces);
    });
    return encoding === undefined || encoding === 'buffer' ? content : content.toString(encodingOf(encoding));
  }

  function* writeFile(file: unknown, data: Data, options?: TextOptions, flags = 'w'): FileSteps<void> {
    const { encoding, flag = flags, mode, flush = false } = textOptions(options);
    const bytes = typeof data === 'string' ? Buffer.from(data, encodingOf(encoding)) : bytesOf(data);
    yield* withOpen(file, flag, mode, function* (fd) {
      for (let start = 0; start < bytes.length; start += pieceBytes)
        yield* ask({ call: 'write' }, 'write', fd, null, bytes.subarray(start, start + pieceBytes));
      if (flush) yield* ask({ call: 'fsync' }, 'sync', fd);
    });
  }

  function* ftruncate(fd: number, length: number | null = 0): FileSteps<void> {
    yield* ask({ call: 'ftruncate' }, 'truncate', descriptor(fd), lengthOf(length));
  }

  const statAs = (call: string) =>
    function* (file: unknown, options?: Options<{ bigint: boolean; throwIfNoEntry: boolean }>): FileSteps<unknown> {
      try {
        const status = call === 'fstat' ? ask({ call }, 'status', descriptor(file)) : askAt(call, 'status', file);
        return statsOf(yield* status, options?.bigint === true);
      } catch (error) {
        if (options?.throwIfNoEntry === false && /^(ENOENT|ENOTDIR)$/.test(codeOf(error))) return undefined;
        throw error;
      }
    };
  const lstat = statAs('lstat');

  /** Creates an operation that changes a file's metadata, such as `chmod`. The arguments after the file specify the new values. */
  const changing = <Given extends readonly unknown[]>(
    call: string,
    changes: (...given: Given) => Parameters<FileCalls['setStatus']>[1],
  ) =>
    function* (file: unknown, ...given: Given): FileSteps<void> {
      const wanted = changes(...given);
      if (/^f/.test(call)) return yield* ask({ call }, 'setStatus', descriptor(file), wanted);
      const [path, full] = located(file);
      yield* ask({ call, path }, 'setStatus', full, wanted);
    };
  const mode = (given: Mode) => ({ mode: modeOf(given) });
  const owner = (userId: number, groupId: number) => ({ userId, groupId });
  const times = (read: Time, written: Time) => ({ readMs: msOf(read), writtenMs: msOf(written) });

  function* mkdir(
    given: unknown,
    options?: Options<{ recursive: boolean; mode: Mode }> | Mode,
  ): FileSteps<string | undefined> {
    const [path, full] = located(given);
    const { recursive = false, mode = 0o777 } = typeof options === 'object' ? (options ?? {}) : { mode: options };
    const make = (at: string) => ask({ call: 'mkdir', path }, 'makeDirectory', at, modeOf(mode) & ~umask);
    if (!recursive) return void (yield* make(full));
    const makeAll = function* (at: string): FileSteps<string | undefined> {
      try {
        yield* make(at);
        return at;
      } catch (error) {
        if (codeOf(error) === 'ENOENT' && dirname(at) !== at) {
          const first = yield* makeAll(dirname(at));
          return (yield* makeAll(at)) === undefined ? first : (first ?? at);
        }
        const isThere = codeOf(error) === 'EEXIST' && (yield* ask({ call: 'mkdir', path }, 'status', at)).isDirectory;
        if (!isThere) throw error;
        return undefined;
      }
    };
    return yield* makeAll(full);
  }

  function* mkdtemp(prefix: unknown, options?: TextOptions): FileSteps<string | Buffer> {
    const [path] = located(prefix);
    for (;;) {
      const name = `${path}${Array.from({ length: 6 }, () => random.pick([...letters])).join('')}`;
      try {
        yield* ask({ call: 'mkdtemp', path: `${path}XXXXXX` }, 'makeDirectory', resolve(folder(), name), 0o700);
        return inEncoding(name, options);
      } catch (error) {
        if (codeOf(error) !== 'EEXIST') throw error;
      }
    }
  }

  function* readdir(
    given: unknown,
    options?: Options<{ encoding: string; withFileTypes: boolean; recursive: boolean }> | string,
  ): FileSteps<readonly unknown[]> {
    const { withFileTypes = false, recursive = false, encoding } = typeof options === 'object' ? (options ?? {}) : {};
    const [path] = located(given);
    const found: unknown[] = [];
    const directories = [''];
    for (const within of directories) {
      const parent = join(path, within);
      for (const { name, isDirectory } of yield* askAt('scandir', 'list', within === '' ? given : parent)) {
        if (recursive && isDirectory) directories.push(join(within, name));
        found.push(withFileTypes ? direntOf(name, within === '' ? path : parent, isDirectory) : join(within, name));
      }
    }
    const wantsBytes = (typeof options === 'string' ? options : encoding) === 'buffer';
    return wantsBytes && !withFileTypes ? found.map((name) => Buffer.from(name as string)) : found;
  }

  function* rm(given: unknown, options?: Options<{ force: boolean; recursive: boolean }>): FileSteps<void> {
    const [path] = located(given);
    const { force = false, recursive = false } = options ?? {};
    let isDirectory: boolean;
    try {
      ({ isDirectory } = yield* askAt('lstat', 'status', given));
    } catch (error) {
      if (force && codeOf(error) === 'ENOENT') return;
      throw error;
    }
    if (!isDirectory) return yield* askAt('unlink', 'remove', given);
    if (!recursive) throw isDirectoryError(path);
    for (const { name } of yield* askAt('scandir', 'list', given)) yield* rm(join(path, name), options);
    yield* askAt('rmdir', 'removeDirectory', given);
  }

  function* copyFile(from: unknown, to: unknown, how = 0): FileSteps<void> {
    const [path, source] = located(from);
    const [dest, target] = located(to);
    const place = { call: 'copyfile', path, dest };
    const mustBeNew = (how & fs.constants.COPYFILE_EXCL) !== 0;
    const reading = yield* ask(place, 'open', source, openHow('r', 0));
    try {
      const { inode, mode } = yield* ask(place, 'status', reading);
      // Do not truncate the target on open, because it may be the same file as the source.
      const how = { ...openHow(mustBeNew ? 'wx' : 'w', mode), empties: false };
      const writing = yield* ask(place, 'open', target, how);
      try {
        if ((yield* ask(place, 'status', writing)).inode === inode) return;
        yield* ask(place, 'truncate', writing, 0);
        yield* ask(place, 'setStatus', writing, { mode });
        for (let got = pieceBytes; got === pieceBytes; ) {
          const piece = yield* ask(place, 'read', reading, null, pieceBytes);
          got = yield* ask(place, 'write', writing, null, piece);
        }
      } catch (error) {
        yield* ask(place, 'remove', target);
        throw error;
      } finally {
        yield* ask(place, 'close', writing);
      }
    } finally {
      yield* ask(place, 'close', reading);
    }
  }

  /** Implements `fs.realpath.native`, which makes a single system call instead of one per path component. */
  function* nativeRealpath(given: unknown, options?: TextOptions): FileSteps<string | Buffer> {
    yield* askAt('realpath', 'status', given);
    return inEncoding(located(given)[1], options);
  }

  const operations = {
    ...{ open, close, read, write, readFile, writeFile, ftruncate, mkdir, mkdtemp, readdir, rm, copyFile },
    ...{ lstat, stat: statAs('stat'), fstat: statAs('fstat') },
    ...{ chmod: changing('chmod', mode), fchmod: changing('fchmod', mode) },
    ...{ chown: changing('chown', owner), fchown: changing('fchown', owner), lchown: changing('lchown', owner) },
    ...{ utimes: changing('utime', times), futimes: changing('futime', times), lutimes: changing('lutime', times) },
    *access(path: unknown): FileSteps<void> {
      yield* askAt('access', 'status', path);
    },
    *appendFile(file: unknown, data: Data, options?: TextOptions): FileSteps<void> {
      yield* writeFile(file, data, options, 'a');
    },
    *readv(fd: number, buffers: readonly Bytes[], position?: Position): FileSteps<number> {
      return yield* each(read, fd, buffers, position);
    },
    *writev(fd: number, buffers: readonly Bytes[], position?: Position): FileSteps<number> {
      return yield* each(write, fd, buffers, position);
    },
    *fsync(fd: number): FileSteps<void> {
      yield* ask({ call: 'fsync' }, 'sync', descriptor(fd));
    },
    *fdatasync(fd: number): FileSteps<void> {
      yield* ask({ call: 'fdatasync' }, 'sync', descriptor(fd));
    },
    *truncate(file: unknown, length?: number | null): FileSteps<void> {
      yield* withOpen(file, 'r+', undefined, (fd) => ftruncate(fd, length));
    },
    *rename(from: unknown, to: unknown): FileSteps<void> {
      const [path, source] = located(from);
      const [dest, target] = located(to);
      yield* ask({ call: 'rename', path, dest }, 'rename', source, target);
    },
    *link(from: unknown, to: unknown): FileSteps<void> {
      const [path, source] = located(from);
      const [dest, target] = located(to);
      yield* ask({ call: 'link', path, dest }, 'link', source, target);
    },
    *unlink(path: unknown): FileSteps<void> {
      yield* askAt('unlink', 'remove', path);
    },
    *rmdir(path: unknown, options?: Options<{ recursive: boolean }>): FileSteps<void> {
      if (options?.recursive === true) yield* rm(path, options);
      else yield* askAt('rmdir', 'removeDirectory', path);
    },
    /** Makes one system call per path component, so that the error names the first missing directory. */
    *realpath(given: unknown, options?: TextOptions): FileSteps<string | Buffer> {
      const [, full] = located(given);
      const names = full.split('/').slice(1);
      for (let count = 1; count <= names.length; count++)
        yield* askAt('lstat', 'status', `/${names.slice(0, count).join('/')}`);
      return inEncoding(full, options);
    },
    /** Always fails, because the simulated disk has no symbolic links. */
    *readlink(path: unknown): FileSteps<never> {
      yield* askAt('readlink', 'status', path);
      throw fileError('EINVAL', 'readlink', located(path)[0]);
    },
  };
  return { operations, nativeRealpath };
}

const letters = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789';

const { O_WRONLY, O_RDWR, O_APPEND, O_CREAT, O_EXCL, O_TRUNC, O_SYNC, O_DSYNC } = fs.constants;

function openHow(flags: string | number, mode: Mode): OpenHow {
  const bits = typeof flags === 'number' ? flags : flagsOf(flags);
  const has = (bit: number): boolean => (bits & bit) !== 0;
  return {
    reads: !has(O_WRONLY),
    writes: has(O_WRONLY | O_RDWR),
    appends: has(O_APPEND),
    creates: has(O_CREAT),
    mustBeNew: has(O_EXCL),
    empties: has(O_TRUNC),
    syncs: has(O_SYNC | O_DSYNC),
    mode: modeOf(mode) & ~umask,
  };
}

function flagsOf(text: string): number {
  if (!/^(rs?|sr|wx?|xw|a[xs]?|[xs]a)\+?$/.test(text))
    throw argumentError('ERR_INVALID_ARG_VALUE', `The argument 'flags' is invalid. Received '${text}'`);
  const kind = text.includes('w') ? O_CREAT | O_TRUNC : text.includes('a') ? O_CREAT | O_APPEND : 0;
  const access = text.includes('+') ? O_RDWR : kind === 0 ? 0 : O_WRONLY;
  return kind | access | (text.includes('x') ? O_EXCL : 0) | (text.includes('s') ? O_SYNC : 0);
}

function argumentError(code: string, message: string): TypeError {
  return Object.assign(new TypeError(message), { code });
}

/** The error that `fs.rm` throws for a directory. As in Node, its `errno` is positive, whereas other errors have a negative one. */
function isDirectoryError(path: string): Error {
  const info = { code: 'EISDIR', message: 'is a directory', path, syscall: 'rm', errno: 21 };
  const error = new Error(`Path is a directory: rm returned EISDIR (is a directory) ${path}`);
  Object.defineProperty(error, 'name', { value: 'SystemError', writable: true, configurable: true });
  return Object.assign(error, { code: 'ERR_FS_EISDIR', info, errno: 21, syscall: 'rm', path });
}

function descriptor(fd: unknown): number {
  if (Number.isInteger(fd) && (fd as number) >= 0) return fd as number;
  // The file descriptor is invalid, so call Node's `fstatSync` to throw the usual error.
  fs.fstatSync(fd as number);
  throw new NotSimulated(`the file descriptor ${String(fd)}`);
}

function codeOf(error: unknown): string {
  return (error as { readonly code?: string }).code ?? '';
}

function textOptions(options: TextOptions | undefined): Exclude<TextOptions, string | null> {
  return typeof options === 'string' ? { encoding: options } : (options ?? {});
}

/** Returns a path as a string, or as a buffer if the options request one. */
function inEncoding(path: string, options: TextOptions | undefined): string | Buffer {
  return textOptions(options).encoding === 'buffer' ? Buffer.from(path) : path;
}

function encodingOf(encoding: string | null | undefined): BufferEncoding {
  return (encoding ?? 'utf8') as BufferEncoding;
}

function bytesOf(data: Bytes): Uint8Array {
  if (!ArrayBuffer.isView(data))
    throw argumentError(
      'ERR_INVALID_ARG_TYPE',
      `The "data" argument must be of type string or an instance of Buffer, TypedArray, or DataView. Received ${typeof data}`,
    );
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

function modeOf(mode: Mode): number {
  return (typeof mode === 'string' ? Number.parseInt(mode, 8) : mode) & 0o7777;
}

function msOf(time: Time): number {
  return time instanceof Date ? time.getTime() : Number(time) * 1000;
}

/** Validates a truncation length. As in Node, a negative length is treated as zero. */
function lengthOf(length: number | null): number {
  if (Number.isInteger(length ?? 0)) return Math.max(0, length ?? 0);
  throw argumentError(
    'ERR_INVALID_ARG_TYPE',
    `The "len" argument must be of type number. Received ${JSON.stringify(length)}`,
  );
}

/**
 * Converts a file position to a number. Returns null, meaning the current position, if the argument is not a non-negative integer. Node treats such
 * arguments the same way.
 */
function placeOf(position: Position): number | null {
  const isPlace = typeof position === 'bigint' || Number.isInteger(position);
  return isPlace && Number(position) >= 0 ? Number(position) : null;
}

/** The range of a buffer to read or write. Callers pass the bounds either as separate arguments or as an object. */
function rangeOf(target: Bytes, from: number | Range | undefined, size: number | undefined, at: Position) {
  const given = typeof from === 'object' && from !== null ? from : { offset: from, length: size, position: at };
  const offset = given.offset ?? 0;
  const length = given.length ?? target.byteLength - offset;
  if (offset < 0 || length < 0 || offset + length > target.byteLength)
    throw Object.assign(new RangeError(`The value of "length" is out of range. Received ${length}`), {
      code: 'ERR_OUT_OF_RANGE',
    });
  return { offset, length, position: given.position };
}
