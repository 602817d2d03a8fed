import { present } from '../../../base/assert.ts';
import { concatBytes } from '../../../base/bytes.ts';
import { ChaosError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports/clock.ts';
import type { FileSystem } from '../../../base/ports/file-system.ts';
import type { Random } from '../../../base/random.ts';
import { errno, toErrno } from './wasi-errno.ts';
import type { WasmMemory } from './web-assembly.ts';

/** The parts of a simulated machine that a WebAssembly program uses. */
export interface WasiMachine {
  readonly clock: Pick<Clock, 'nowNs' | 'wallMs'>;
  readonly files: Pick<FileSystem, 'callSync'>;
  readonly random: Random;
  /** Prints a line of the program's output. */
  readonly print: (line: string) => void;
}

/**
 * An open file, directory or connection. Operations that the stream does not implement fail with
 * `EINVAL`.
 */
export interface OpenStream {
  /** Returns an empty array at end of file. */
  read?(length: number): Uint8Array;
  /** Returns the number of bytes written. */
  write?(bytes: Uint8Array): number;
  /**
   * Seeks relative to the start (0), the current position (1) or the end (2). Returns the new
   * position.
   */
  seek?(offset: number, from: number): number;
  /** The file descriptor on the simulated disk. */
  readonly fd?: number;
  close(): void;
}

/** Thrown to unwind the program's stack when it exits. */
export class ProgramExit extends Error {
  override readonly name = 'ProgramExit';
  readonly status: number;

  constructor(status: number, cause: Error | null) {
    super(`the program exited with status ${status}`, { cause });
    this.status = status;
  }
}

/** The root directory's descriptor. The C library opens all paths relative to it. */
const rootFd = 3;
const fileTypes = { directory: 3, file: 4, characters: 2 } as const;
/** Bits in the `oflags`, `fdflags` and `rights` arguments of `path_open`. */
const flags = { create: 1, exclusive: 4, truncate: 8, append: 1, sync: 0x12, read: 2n, write: 0x40n } as const;
const whence = { start: 0, current: 1 } as const;
const wallClockId = 0;
const littleEndian = true;

type PathOpenArgs = [
  directory: number,
  links: number,
  path: number,
  length: number,
  openFlags: number,
  rights: bigint,
  inherited: bigint,
  mode: number,
  result: number,
];

type SystemCall = (...args: never[]) => number;

/**
 * Implements the WASI system calls (`wasi_snapshot_preview1`) for one WebAssembly program on a
 * simulated machine.
 */
export class Wasi {
  /** Open files, keyed by descriptor. */
  readonly openFiles = new Map<number, OpenStream>();
  /**
   * The most recent disk error. If the program exits, this error is reported as the cause, so the
   * harness can attribute the exit to a disk fault.
   */
  diskError: Error | null = null;
  /** The program's memory. Must be set before the program runs. */
  memory: WasmMemory | null = null;
  readonly #machine: WasiMachine;
  #view = new DataView(new ArrayBuffer(0));
  #partialLine = '';

  constructor(machine: WasiMachine) {
    this.#machine = machine;
    const output: OpenStream = { write: (bytes) => this.#print(bytes), close: () => undefined };
    for (const fd of [0, 1, 2]) {
      this.openFiles.set(fd, output);
    }
  }

  /**
   * A view of the program's current memory. Do not keep it across calls into the program, because
   * the memory may grow.
   */
  get view(): DataView {
    const { buffer } = present(this.memory, 'the WebAssembly memory is not set');
    if (this.#view.buffer !== buffer) {
      this.#view = new DataView(buffer);
    }
    return this.#view;
  }

  bytes(pointer: number, length: number): Uint8Array {
    return new Uint8Array(this.view.buffer, pointer, length);
  }

  /** Adds an open file at the lowest free descriptor and returns that descriptor. */
  add(stream: OpenStream): number {
    let fd = rootFd + 1;
    while (this.openFiles.has(fd)) {
      fd += 1;
    }
    this.openFiles.set(fd, stream);
    return fd;
  }

  /** Calls `action`. Returns 0 on success, or the error number on failure. */
  tryCall(action: () => void): number {
    try {
      action();
      return 0;
    } catch (error) {
      const number = toErrno(error);
      if (number === errno.EIO || number === errno.ENOSPC) {
        this.diskError = error as Error;
      }
      return number;
    }
  }

  /**
   * The system calls, under their WASI names. Each returns an error number, or 0. Paths and results
   * are passed as addresses in the program's memory.
   */
  readonly calls: Readonly<Record<string, SystemCall>> = {
    environ_sizes_get: (count: number, size: number) => {
      this.#writeU32(count, 0);
      this.#writeU32(size, 0);
      return 0;
    },
    environ_get: () => 0,
    clock_time_get: (clock: number, _precision: bigint, result: number) => {
      const { nowNs, wallMs } = this.#machine.clock;
      const timeNs = clock === wallClockId ? BigInt(wallMs()) * 1_000_000n : BigInt(nowNs());
      this.view.setBigUint64(result, timeNs, littleEndian);
      return 0;
    },
    proc_exit: (status: number) => {
      throw new ProgramExit(status, this.diskError);
    },

    fd_prestat_get: (fd: number, result: number) => {
      if (fd !== rootFd) {
        return errno.EBADF;
      }
      // The tag of a directory, and the length of its name.
      this.#writeU32(result, 0);
      this.#writeU32(result + 4, '/'.length);
      return 0;
    },
    fd_prestat_dir_name: (_fd: number, path: number) => {
      this.view.setUint8(path, '/'.charCodeAt(0));
      return 0;
    },
    path_open: (...args: PathOpenArgs) =>
      this.tryCall(() => {
        const [_directory, _links, path, length, openFlags, rights, _inherited, mode, result] = args;
        const name = this.#readPath(path, length);
        const stream = name === '/dev/urandom' ? this.#randomBytes() : this.#openFile(name, openFlags, rights, mode);
        this.#writeU32(result, this.add(stream));
      }),
    fd_close: (fd: number) =>
      this.tryCall(() => {
        const stream = this.#getStream(fd);
        this.openFiles.delete(fd);
        stream.close();
      }),
    fd_read: (fd: number, iovecs: number, count: number, result: number) =>
      this.tryCall(() => {
        let totalBytes = 0;
        for (let piece = 0; piece < count; piece++) {
          const [pointer, length] = this.#readIovec(iovecs, piece);
          const bytes = length === 0 ? new Uint8Array(0) : requireMethod(this.#getStream(fd).read)(length);
          this.bytes(pointer, bytes.length).set(bytes);
          totalBytes += bytes.length;
          if (bytes.length < length) {
            break;
          }
        }
        this.#writeU32(result, totalBytes);
      }),
    fd_write: (fd: number, iovecs: number, count: number, result: number) =>
      this.tryCall(() => {
        const written = Array.from({ length: count }, (_, piece) => this.bytes(...this.#readIovec(iovecs, piece)));
        const write = requireMethod(this.#getStream(fd).write);
        this.#writeU32(result, write(concatBytes(written)));
      }),
    fd_seek: (fd: number, offset: bigint, from: number, result: number) =>
      this.tryCall(() => {
        const seek = requireMethod(this.#getStream(fd).seek);
        const position = seek(Number(offset), from);
        this.view.setBigUint64(result, BigInt(position), littleEndian);
      }),
    fd_sync: (fd: number) => this.tryCall(() => this.#callDisk('sync', this.#diskFd(fd))),
    fd_filestat_set_size: (fd: number, size: bigint) =>
      this.tryCall(() => this.#callDisk('truncate', this.#diskFd(fd), Number(size))),
    fd_fdstat_set_flags: () => 0,
    fd_fdstat_get: (fd: number, result: number) => {
      // Eight bytes with the type and no flags, and then sixteen that grant all rights.
      this.bytes(result, 8)
        .fill(0)
        .set([fileTypeOf(fd)]);
      this.bytes(result + 8, 16).fill(0xff);
      return 0;
    },
    fd_filestat_get: (fd: number, result: number) => this.tryCall(() => this.#writeFilestat(this.#diskFd(fd), result)),
    path_filestat_get: (_fd: number, _links: number, path: number, length: number, result: number) =>
      this.tryCall(() => this.#writeFilestat(this.#readPath(path, length), result)),
    path_create_directory: (_fd: number, path: number, length: number) =>
      this.tryCall(() => this.#callDisk('makeDirectory', this.#readPath(path, length), 0o755)),
    path_unlink_file: (_fd: number, path: number, length: number) =>
      this.tryCall(() => this.#callDisk('remove', this.#readPath(path, length))),
    path_rename: (_fd: number, from: number, fromLength: number, _to: number, to: number, toLength: number) =>
      this.tryCall(() => this.#callDisk('rename', this.#readPath(from, fromLength), this.#readPath(to, toLength))),
  };

  get #callDisk(): FileSystem['callSync'] {
    return this.#machine.files.callSync;
  }

  #writeU32(pointer: number, value: number): void {
    this.view.setUint32(pointer, value, littleEndian);
  }

  /** Returns an absolute path, without empty or `.` segments. */
  #readPath(pointer: number, length: number): string {
    const path = new TextDecoder().decode(this.bytes(pointer, length));
    const segments = path.split('/').filter((segment) => segment !== '' && segment !== '.');
    return `/${segments.join('/')}`;
  }

  /** The address and length of one buffer in an iovec array. */
  #readIovec(iovecs: number, index: number): readonly [pointer: number, length: number] {
    const entry = iovecs + index * 8;
    return [this.view.getUint32(entry, littleEndian), this.view.getUint32(entry + 4, littleEndian)];
  }

  #getStream(fd: number): OpenStream {
    const stream = this.openFiles.get(fd);
    if (stream === undefined) {
      throw new ChaosError('EBADF', 'bad file descriptor');
    }
    return stream;
  }

  #diskFd(fd: number): number {
    const { fd: diskFd } = this.#getStream(fd);
    if (diskFd === undefined) {
      throw new ChaosError('EINVAL', 'not a file');
    }
    return diskFd;
  }

  #openFile(path: string, openFlags: number, rights: bigint, mode: number): OpenStream {
    const appends = (mode & flags.append) !== 0;
    const fd = this.#callDisk('open', path, {
      read: (rights & flags.read) !== 0n,
      write: (rights & flags.write) !== 0n,
      append: appends,
      mode: 0o644,
      create: (openFlags & flags.create) !== 0,
      exclusive: (openFlags & flags.exclusive) !== 0,
      truncate: (openFlags & flags.truncate) !== 0,
      sync: (mode & flags.sync) !== 0,
      // Appends must reach the disk in order, as on common file systems. Redis relies on that: it
      // loads a log whose end is missing, but refuses to start if the log has a gap.
      orderedWrites: appends,
    });

    let position = 0;
    return {
      fd,
      read: (length) => {
        const bytes = this.#callDisk('read', fd, position, length);
        position += bytes.length;
        return bytes;
      },
      write: (bytes) => {
        const written = this.#callDisk('write', fd, position, bytes);
        position += written;
        return written;
      },
      seek: (offset, from) => {
        if (from === whence.start) {
          position = offset;
        } else if (from === whence.current) {
          position += offset;
        } else {
          position = this.#callDisk('status', fd).bytes + offset;
        }
        return position;
      },
      close: () => this.#callDisk('close', fd),
    };
  }

  #randomBytes(): OpenStream {
    return {
      read: (length) => Uint8Array.from({ length }, () => this.#machine.random.integer(0, 255)),
      close: () => undefined,
    };
  }

  #writeFilestat(file: string | number, result: number): void {
    const { isDirectory, inode, bytes, atimeMs, mtimeMs, ctimeMs } = this.#callDisk('status', file);
    const { view } = this;
    // The device, the inode, the type, the number of links and the size.
    const fields = [1, inode, isDirectory ? fileTypes.directory : fileTypes.file, 1, bytes];
    const times = [atimeMs, mtimeMs, ctimeMs].map((ms) => ms * 1e6);
    for (const [index, field] of [...fields, ...times].entries()) {
      view.setBigUint64(result + index * 8, BigInt(field), littleEndian);
    }
  }

  #print(bytes: Uint8Array): number {
    const lines = (this.#partialLine + new TextDecoder().decode(bytes)).split('\n');
    this.#partialLine = lines.pop() ?? '';
    for (const line of lines) {
      this.#machine.print(line);
    }
    return bytes.length;
  }
}

function fileTypeOf(fd: number): number {
  if (fd < rootFd) {
    return fileTypes.characters;
  }
  return fd === rootFd ? fileTypes.directory : fileTypes.file;
}

function requireMethod<Method>(method: Method | undefined): Method {
  if (method === undefined) {
    throw new ChaosError('EINVAL', 'operation not supported on this file');
  }
  return method;
}
