import { assert } from '../../base/assert.ts';
import { ByteReader, ByteWriter, putU32, u32At } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import { checksum } from '../checksum.ts';
import { directoryIds, nodeStart } from '../codec/directories.ts';
import { message } from '../codec/messages.ts';
import { type Codec, flag, list, oneOf, optional, text, u53 } from '../codec/values.ts';
import type { Message, NodeId } from '../protocol/messages.ts';
import type { Greeting } from './roster.ts';

/** The version of the peer protocol. Any change to a frame or message requires a new version. Other versions are refused. */
export const protocolVersion = 3;

/**
 * A frame exchanged between peers:
 *
 *   body length (u32) | body checksum (u32) | body: kind (u8), content
 *
 * A connection carries messages in one direction only:
 * 1. The connecting node sends `hello`, which names its protocol version.
 * 2. The accepting node replies with `understands`, which names the newest version it supports. If the `hello` was too new, it then closes the
 *    connection.
 * 3. The accepting node either sends `pong`, or sends `refused` and closes the connection. A `pong` carries the members' directory ids.
 * 4. After the first `pong`, the connecting node sends messages.
 *
 * The connecting node also sends a `ping` every 250 ms, and more often between large messages. The `pong` echoes the sequence number of the last ping
 * received. Pongs open the send window (send-window.ts), and missing pongs indicate a dead connection.
 *
 * So that any two versions can recognize each other, `hello` and `understands` must start with the same fields in all versions.
 */
export type Frame =
  | ({ readonly kind: 'hello'; readonly version: number } & Greeting)
  | { readonly kind: 'message'; readonly number: number; readonly message: Message }
  | { readonly kind: 'ping'; readonly sequence: number }
  /** `fragments` says how much of the last fragmented frame has arrived, so that a new connection can continue it. */
  | ({
      readonly kind: 'pong';
      readonly sequence: number;
      readonly fragments: FragmentPosition | null;
    } & KnownDirectories)
  /** `isRemoved` is true if the receiver of this frame is no longer a member. */
  | { readonly kind: 'refused'; readonly reason: string; readonly isRemoved: boolean }
  | { readonly kind: 'understands'; readonly newest: number }
  /** Announces a part of an encoded `message` frame. Its `bytes` follow outside of any frame, so they are neither copied nor checksummed again. */
  | ({ readonly kind: 'fragment'; readonly bytes: number } & FragmentPosition);

/** An offset in a frame that is sent in fragments. `stream` tells the frames of one sender apart. */
export interface FragmentPosition {
  readonly stream: number;
  readonly offset: number;
}

/** The directory ids of a node and of the members it has met. */
export interface KnownDirectories {
  readonly directoryId: number;
  readonly ofOthers: ReadonlyMap<NodeId, number>;
}

export const headerBytes = 8;

const u32: Codec<number> = {
  leastBytes: 4,
  write: (writer, value) => void writer.u32(value),
  read: (reader) => reader.u32(),
};

const fragmentPosition: Codec<FragmentPosition> = {
  leastBytes: 2 * u53.leastBytes,
  write: (writer, { stream, offset }) => void writer.u53(stream).u53(offset),
  read: (reader) => ({ stream: reader.u53(), offset: reader.u53() }),
};

const toDirectoryId = optional(u53);
const startIds = list(u53);
const toStart = optional(nodeStart);
const logId = optional(u53);
const clientAddress = optional(text);
const fragments = optional(fragmentPosition);

const frameCodec = oneOf<Frame, 'kind'>('kind', {
  hello: (take) => ({
    kind: 'hello',
    version: take(u32),
    clusterId: take(text),
    from: take(text),
    to: take(text),
    boot: take(u53),
    address: take(text),
    configurationIndex: take(u53),
    directoryId: take(u53),
    toDirectoryId: take(toDirectoryId),
    startIds: take(startIds),
    toStart: take(toStart),
    logId: take(logId),
    clientAddress: take(clientAddress),
  }),
  message: (take) => ({ kind: 'message', number: take(u53), message: take(message) }),
  ping: (take) => ({ kind: 'ping', sequence: take(u53) }),
  pong: (take) => ({
    kind: 'pong',
    directoryId: take(u53),
    ofOthers: take(directoryIds),
    sequence: take(u53),
    fragments: take(fragments),
  }),
  refused: (take) => ({ kind: 'refused', reason: take(text), isRemoved: take(flag) }),
  understands: (take) => ({ kind: 'understands', newest: take(u32) }),
  fragment: (take) => ({ kind: 'fragment', stream: take(u53), offset: take(u53), bytes: take(u32) }),
});

const frameWriter = new ByteWriter(64 * 1024);

export function encodeFrame(frame: Frame): Uint8Array {
  const writer = frameWriter.clear().u32(0).u32(0);
  frameCodec.write(writer, frame);
  const bytes = writer.finish();
  putU32(bytes, 0, bytes.length - headerBytes);
  putU32(bytes, 4, checksum(bytes, headerBytes));
  return bytes;
}

/**
 * Extracts frames from a byte stream that arrives in pieces. After each `push`, call `next` until it returns null. `next` throws `malformed` for a
 * corrupt or oversized frame, and `newer-version` for a greeting in a newer protocol version. After either error, the rest of the stream is unusable.
 *
 * Frames hold views into the pieces. A frame is copied only if it spans several pieces.
 */
export class FrameReader {
  /** The maximum length of a frame body. It may be changed between frames. */
  maxBodyBytes: number;
  #piece: Uint8Array = nothing;
  #at = 0;
  /** Buffers the start of a frame that spans several pieces. Only the first `#begunBytes` bytes are valid. */
  #begun: Uint8Array = nothing;
  #begunBytes = 0;

  constructor(maxBodyBytes: number) {
    this.maxBodyBytes = maxBodyBytes;
  }

  /** Whether a frame has arrived only in part. */
  get isWithinFrame(): boolean {
    return this.#begunBytes > 0;
  }

  push(piece: Uint8Array): void {
    assert(this.#at === this.#piece.length, 'all frames of a piece are taken before the next piece');
    this.#piece = piece;
    this.#at = 0;
  }

  /** Returns the next complete frame, or null if more bytes are needed. */
  next(): Frame | null {
    if (this.#begunBytes > 0) return this.#nextInPieces();
    const [bytes, start] = [this.#piece, this.#at];
    const left = bytes.length - start;
    if (left === 0) return null;
    const length = left < headerBytes ? headerBytes : this.#lengthAt(bytes, start);
    if (left < length) {
      this.#keepRest(length);
      return null;
    }
    this.#at += length;
    return decodeFrame(bytes, start, start + length);
  }

  /** Removes up to `maxBytes` that follow the last frame from the current piece. */
  raw(maxBytes: number): Uint8Array {
    const bytes = this.#piece.subarray(this.#at, this.#at + maxBytes);
    this.#at += bytes.length;
    return bytes;
  }

  #nextInPieces(): Frame | null {
    if (this.#begunBytes < headerBytes) this.#keepRest(headerBytes);
    if (this.#begunBytes < headerBytes) return null;
    const length = this.#lengthAt(this.#begun, 0);
    this.#keepRest(length);
    if (this.#begunBytes < length) return null;
    const bytes = this.#begun;
    this.#begun = nothing;
    this.#begunBytes = 0;
    return decodeFrame(bytes, 0, length);
  }

  /** Appends bytes from the current piece to the buffered partial frame, until the buffer holds `length` bytes or the piece is used up. */
  #keepRest(length: number): void {
    const rest = this.#piece.subarray(this.#at, this.#at + length - this.#begunBytes);
    const bytes = this.#begunBytes + rest.length;
    if (bytes > this.#begun.length) {
      const before = this.#begun.subarray(0, this.#begunBytes);
      this.#begun = new Uint8Array(Math.min(length, mostRoom * bytes));
      this.#begun.set(before);
    }
    this.#begun.set(rest, this.#begunBytes);
    this.#begunBytes = bytes;
    this.#at += rest.length;
  }

  #lengthAt(bytes: Uint8Array, start: number): number {
    const length = u32At(bytes, start);
    if (length === 0 || length > this.maxBodyBytes) throw new ChaosError('malformed', `a frame of ${length} bytes`);
    return headerBytes + length;
  }
}

/**
 * The buffer for a partial frame is at most this many times as large as the bytes received so far. A peer therefore cannot cause a large allocation
 * just by sending a header with a bogus length.
 */
const mostRoom = 8;

const nothing = new Uint8Array(0);

const helloKind = 0;

function decodeFrame(bytes: Uint8Array, start: number, end: number): Frame {
  const body = start + headerBytes;
  if (checksum(bytes, body, end) !== u32At(bytes, start + 4)) {
    throw new ChaosError('malformed', 'a frame with a wrong checksum');
  }
  const reader = new ByteReader(bytes, body, end);
  if (bytes[body] === helloKind && reader.remaining > 4) checkVersion(u32At(bytes, body + 1));
  const frame = frameCodec.read(reader);
  reader.finish();
  return frame;
}

function checkVersion(version: number): void {
  if (version === protocolVersion) return;
  const message = `protocol version ${version}, but this program supports only ${protocolVersion}`;
  throw new ChaosError(version > protocolVersion ? 'newer-version' : 'malformed', message);
}
