import { present } from '../../../base/assert.ts';
import { ChaosError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports/clock.ts';
import type { FileSystem } from '../../../base/ports/file-system.ts';
import type { Random } from '../../../base/random.ts';
import type { WasmMemory } from './web-assembly.ts';

/** The parts of a simulated machine that a WebAssembly program uses. */
export interface WasiMachine {
  readonly clock: Pick<Clock, 'nowNs' | 'wallMs'>;
  readonly files: Pick<FileSystem, 'now'>;
  readonly random: Random;
  /** Prints a line of the program's output. */
  readonly print: (line: string) => void;
}

/** An open file, directory or connection. Operations that the stream does not implement fail with `EINVAL`. */
export interface OpenStream {
  /** Returns an empty array at end of file. */
  read?(length: number): Uint8Array;
  /** Returns the number of bytes written. */
  write?(bytes: Uint8Array): number;
  /** Seeks relative to the start (0), the current position (1) or the end (2). Returns the new position. */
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
    super(`the program has ended with status ${status}`, { cause });
    this.status = status;
  }
}

/** WASI error numbers. */
const errorNumbers: Readonly<Record<string, number>> = {
  ...{ EACCES: 2, EAGAIN: 6, EBADF: 8, ECONNRESET: 15, EEXIST: 20, EINVAL: 28, EIO: 29, EISDIR: 31, ENOENT: 44 },
  ...{ ENOSPC: 51, ENOSYS: 52, ENOTDIR: 54, ENOTEMPTY: 55, EPIPE: 64 },
};

export function errorNumber(error: unknown): number {
  if (!(error instanceof ChaosError)) throw error;
  return errorNumbers[error.code] ?? present(errorNumbers['EIO'], 'EIO has a number');
}

/** The root directory's descriptor. The C library opens all paths relative to it. */
const rootFd = 3;
const fileTypes = { directory: 3, file: 4, characters: 2 } as const;
const flags = { create: 1, exclusive: 4, truncate: 8, append: 1, sync: 0x12, read: 2n, write: 0x40n } as const;

type SystemCall = (...given: never[]) => number;

/** Implements the WASI system calls (`wasi_snapshot_preview1`) for one WebAssembly program on a simulated machine. */
export class Wasi {
  /** Open files, keyed by descriptor. */
  readonly open = new Map<number, OpenStream>();
  /** The most recent disk error. If the program exits, this error is reported as the cause, so the harness can attribute the exit to a disk fault. */
  diskError: Error | null = null;
  readonly #machine: WasiMachine;
  #memory: WasmMemory | null = null;
  #view = new DataView(new ArrayBuffer(0));
  #line = '';

  constructor(machine: WasiMachine) {
    this.#machine = machine;
    const output: OpenStream = { write: (bytes) => this.#print(bytes), close: () => undefined };
    for (const fd of [0, 1, 2]) this.open.set(fd, output);
  }

  /** The program's memory. Must be set before the program runs. */
  set memory(memory: WasmMemory) {
    this.#memory = memory;
  }

  /** A view of the program's current memory. Do not keep it across calls into the program, because the memory may grow. */
  get view(): DataView {
    const { buffer } = present(this.#memory, 'the program has its memory');
    if (this.#view.buffer !== buffer) this.#view = new DataView(buffer);
    return this.#view;
  }

  bytes(at: number, length: number): Uint8Array {
    return new Uint8Array(this.view.buffer, at, length);
  }

  /** Adds an open file at the lowest free descriptor and returns that descriptor. */
  add(stream: OpenStream): number {
    let fd = rootFd + 1;
    while (this.open.has(fd)) fd += 1;
    this.open.set(fd, stream);
    return fd;
  }

  /** Calls `act`. Returns 0 on success, or the error number on failure. */
  attempt(act: () => void): number {
    try {
      act();
      return 0;
    } catch (error) {
      const number = errorNumber(error);
      if (number === errorNumbers['EIO'] || number === errorNumbers['ENOSPC']) this.diskError = error as Error;
      return number;
    }
  }

  readonly calls: Readonly<Record<string, SystemCall>> = {
    environ_sizes_get: (count: number, size: number) => this.#put(count, 0) || this.#put(size, 0),
    environ_get: () => 0,
    clock_time_get: (clock: number, _precision: bigint, result: number) => {
      const { nowNs, wallMs } = this.#machine.clock;
      this.view.setBigUint64(result, clock === 0 ? BigInt(wallMs()) * 1_000_000n : BigInt(nowNs()), true);
      return 0;
    },
    proc_exit: (status: number) => {
      throw new ProgramExit(status, this.diskError);
    },

    fd_prestat_get: (fd: number, result: number) => {
      if (fd !== rootFd) return present(errorNumbers['EBADF'], 'EBADF has a number');
      return this.#put(result, 0) || this.#put(result + 4, 1);
    },
    fd_prestat_dir_name: (_fd: number, path: number) => {
      this.view.setUint8(path, '/'.charCodeAt(0));
      return 0;
    },
    path_open: (
      ...[, , path, length, how, rights, , mode, result]: [
        directory: number,
        links: number,
        path: number,
        length: number,
        how: number,
        rights: bigint,
        inherited: bigint,
        mode: number,
        result: number,
      ]
    ) =>
      this.attempt(() => {
        const name = this.#path(path, length);
        const stream = name === '/dev/urandom' ? this.#randomBytes() : this.#file(name, how, rights, mode);
        this.#put(result, this.add(stream));
      }),
    fd_close: (fd: number) =>
      this.attempt(() => {
        const stream = this.#opened(fd);
        this.open.delete(fd);
        stream.close();
      }),
    fd_read: (fd: number, pieces: number, count: number, result: number) =>
      this.attempt(() => {
        let sum = 0;
        for (let piece = 0; piece < count; piece++) {
          const [at, length] = this.#piece(pieces, piece);
          const bytes = length === 0 ? new Uint8Array(0) : called(this.#opened(fd).read)(length);
          this.bytes(at, bytes.length).set(bytes);
          sum += bytes.length;
          if (bytes.length < length) break;
        }
        this.#put(result, sum);
      }),
    fd_write: (fd: number, pieces: number, count: number, result: number) =>
      this.attempt(() => {
        const written = Array.from({ length: count }, (_, piece) => this.bytes(...this.#piece(pieces, piece)));
        this.#put(result, called(this.#opened(fd).write)(joined(written)));
      }),
    fd_seek: (fd: number, offset: bigint, from: number, result: number) =>
      this.attempt(() => {
        const position = called(this.#opened(fd).seek)(Number(offset), from);
        this.view.setBigUint64(result, BigInt(position), true);
      }),
    fd_sync: (fd: number) => this.attempt(() => this.#files('sync', this.#diskFile(fd))),
    fd_filestat_set_size: (fd: number, size: bigint) =>
      this.attempt(() => this.#files('truncate', this.#diskFile(fd), Number(size))),
    fd_fdstat_set_flags: () => 0,
    fd_fdstat_get: (fd: number, result: number) => {
      const type = fd < rootFd ? fileTypes.characters : fd === rootFd ? fileTypes.directory : fileTypes.file;
      this.bytes(result, 24).fill(0).set([type]);
      this.bytes(result + 8, 16).fill(0xff);
      return 0;
    },
    fd_filestat_get: (fd: number, result: number) => this.attempt(() => this.#putStatus(this.#diskFile(fd), result)),
    path_filestat_get: (_fd: number, _links: number, path: number, length: number, result: number) =>
      this.attempt(() => this.#putStatus(this.#path(path, length), result)),
    path_create_directory: (_fd: number, path: number, length: number) =>
      this.attempt(() => this.#files('makeDirectory', this.#path(path, length), 0o755)),
    path_unlink_file: (_fd: number, path: number, length: number) =>
      this.attempt(() => this.#files('remove', this.#path(path, length))),
    path_rename: (_fd: number, from: number, fromLength: number, _to: number, to: number, toLength: number) =>
      this.attempt(() => this.#files('rename', this.#path(from, fromLength), this.#path(to, toLength))),
  };

  get #files(): FileSystem['now'] {
    return this.#machine.files.now;
  }

  #put(at: number, value: number): 0 {
    this.view.setUint32(at, value, true);
    return 0;
  }

  #path(at: number, length: number): string {
    return `/${new TextDecoder().decode(this.bytes(at, length))}`.replace(/\/\.?(?=\/|$)/g, '') || '/';
  }

  /** The address and length of one buffer in an iovec array. */
  #piece(pieces: number, number: number): readonly [at: number, length: number] {
    return [this.view.getUint32(pieces + number * 8, true), this.view.getUint32(pieces + number * 8 + 4, true)];
  }

  #opened(fd: number): OpenStream {
    const stream = this.open.get(fd);
    if (stream === undefined) throw new ChaosError('EBADF', 'no open file has this descriptor');
    return stream;
  }

  #diskFile(fd: number): number {
    const { fd: found } = this.#opened(fd);
    if (found === undefined) throw new ChaosError('EINVAL', 'not a file');
    return found;
  }

  #file(path: string, how: number, rights: bigint, mode: number): OpenStream {
    const appends = (mode & flags.append) !== 0;
    const fd = this.#files('open', path, {
      ...{ reads: (rights & flags.read) !== 0n, writes: (rights & flags.write) !== 0n, appends, mode: 0o644 },
      ...{ creates: (how & flags.create) !== 0, mustBeNew: (how & flags.exclusive) !== 0 },
      ...{ empties: (how & flags.truncate) !== 0, syncs: (mode & flags.sync) !== 0 },
      // Redis relies on the usual file systems: it loads a log whose end is missing, but refuses to start if the log has a gap.
      keepsOrder: appends,
    });
    let position = 0;
    return {
      fd,
      read: (length) => {
        const bytes = this.#files('read', fd, position, length);
        position += bytes.length;
        return bytes;
      },
      write: (bytes) => {
        const written = this.#files('write', fd, position, bytes);
        position += written;
        return written;
      },
      seek: (offset, from) => {
        position = offset + (from === 0 ? 0 : from === 1 ? position : this.#files('status', fd).bytes);
        return position;
      },
      close: () => this.#files('close', fd),
    };
  }

  #randomBytes(): OpenStream {
    return {
      read: (length) => Uint8Array.from({ length }, () => this.#machine.random.integer(0, 255)),
      close: () => undefined,
    };
  }

  #putStatus(file: string | number, result: number): void {
    const { isDirectory, inode, bytes, readMs, writtenMs, changedMs } = this.#files('status', file);
    const { view } = this;
    const fields = [1, inode, isDirectory ? fileTypes.directory : fileTypes.file, 1, bytes];
    const times = [readMs, writtenMs, changedMs].map((ms) => ms * 1e6);
    for (const [place, field] of [...fields, ...times].entries())
      view.setBigUint64(result + place * 8, BigInt(field), true);
  }

  #print(bytes: Uint8Array): number {
    const lines = (this.#line + new TextDecoder().decode(bytes)).split('\n');
    this.#line = lines.pop() ?? '';
    for (const line of lines) this.#machine.print(line);
    return bytes.length;
  }
}

function called<Method>(method: Method | undefined): Method {
  if (method === undefined) throw new ChaosError('EINVAL', 'this file does not have the operation');
  return method;
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.length;
  }
  return bytes;
}
