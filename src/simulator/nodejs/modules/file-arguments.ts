// Parses the many forms that the arguments of `node:fs` can take. Invalid ones throw Node's errors,
// because packages test for their codes.

import fs from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { OpenFlags } from '../../../base/ports/file-system.ts';
import { NotSimulatedError } from '../not-simulated.ts';

export type Bytes = NodeJS.ArrayBufferView;
export type Mode = string | number;
export type Time = string | number | Date;

export type Options<Fields> = Partial<Fields> | null;
export type TextOptions = Options<{ encoding: string; flag: string | number; mode: Mode; flush: boolean }> | string;

/** The file offset at which a read or write starts. Null means the current file position. */
export type Position = number | bigint | null | undefined;
export type Range = Options<{ offset: number; length: number; position: Position }>;

/** The permission bits cleared from every new file's mode. */
export const umask = 0o022;

export function validatePath(pathArg: unknown): string {
  let path = pathArg;
  if (pathArg instanceof URL) {
    path = fileURLToPath(pathArg);
  } else if (pathArg instanceof Uint8Array) {
    path = String(Buffer.from(pathArg));
  }
  if (typeof path === 'string' && !path.includes('\0')) {
    return path;
  }

  // The path is invalid, so call Node's `accessSync` to throw the usual error.
  fs.accessSync(path as never);
  throw new NotSimulatedError(`the path ${String(path)}`);
}

const { O_WRONLY, O_RDWR, O_APPEND, O_CREAT, O_EXCL, O_TRUNC, O_SYNC, O_DSYNC } = fs.constants;

export function toOpenFlags(flags: string | number, mode: Mode): OpenFlags {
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

/** The flag strings that `fs.open` accepts. Each may be followed by `+`. */
const validFlags = ['r', 'rs', 'sr', 'w', 'wx', 'xw', 'a', 'ax', 'xa', 'as', 'sa'];

/** Converts flags such as `wx` or `r+` to the bits of `open(2)`. */
function parseFlags(text: string): number {
  if (!validFlags.includes(String(text).replace(/\+$/, ''))) {
    throw argumentError('ERR_INVALID_ARG_VALUE', `The argument 'flags' is invalid. Received '${text}'`);
  }

  const letterBits = { w: O_CREAT | O_TRUNC, a: O_CREAT | O_APPEND, x: O_EXCL, s: O_SYNC };
  let bits = 0;
  for (const [letter, bit] of Object.entries(letterBits)) {
    if (text.includes(letter)) {
      bits |= bit;
    }
  }

  if (text.includes('+')) {
    return bits | O_RDWR;
  }
  return text.includes('r') ? bits : bits | O_WRONLY;
}

function argumentError(code: string, message: string): TypeError {
  return Object.assign(new TypeError(message), { code });
}

export function validateFd(fd: unknown): number {
  if (typeof fd === 'number' && Number.isInteger(fd) && fd >= 0) {
    return fd;
  }
  // The file descriptor is invalid, so call Node's `fstatSync` to throw the usual error.
  fs.fstatSync(fd as never);
  throw new NotSimulatedError(`the file descriptor ${String(fd)}`);
}

export function textOptions(options: TextOptions | undefined): Exclude<TextOptions, string | null> {
  return typeof options === 'string' ? { encoding: options } : (options ?? {});
}

/** Returns a path as a string, or as a buffer if the options request one. */
export function encodePath(path: string, options: TextOptions | undefined): string | Buffer {
  return textOptions(options).encoding === 'buffer' ? Buffer.from(path) : path;
}

export function encodingOf(encoding: string | null | undefined): BufferEncoding {
  return (encoding ?? 'utf8') as BufferEncoding;
}

export function toBytes(data: Bytes): Uint8Array {
  if (!ArrayBuffer.isView(data)) {
    throw argumentError(
      'ERR_INVALID_ARG_TYPE',
      `The "data" argument must be of type string or an instance of Buffer, TypedArray, or DataView. Received ${typeof data}`,
    );
  }
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

export function parseMode(mode: Mode): number {
  return (typeof mode === 'string' ? Number.parseInt(mode, 8) : mode) & 0o7777;
}

export function toEpochMs(time: Time): number {
  return time instanceof Date ? time.getTime() : Number(time) * 1000;
}

/** Validates a truncation length. As in Node, a negative length is treated as zero. */
export function validateLength(length: number | null): number {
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
export function normalizePosition(position: unknown): number | null {
  const isInteger = typeof position === 'bigint' || Number.isInteger(position);
  return isInteger && Number(position) >= 0 ? Number(position) : null;
}

/**
 * The range of a buffer to read or write. Callers pass the bounds either as separate arguments or
 * as an object.
 */
export function parseRange(
  target: Bytes,
  from: number | Range | undefined,
  size: number | undefined,
  filePos: Position,
) {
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
