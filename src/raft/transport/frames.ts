// The wire format between Raft nodes. Several frames carry a *directory id*, which identifies a
// node's data directory. Peers remember it, to notice a node that has lost its data and come back
// under the same name.

import { assert } from '../../base/assert.ts';
import { ByteReader, ByteWriter, readU32, unpinned, writeU32 } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import { checksum } from '../checksum.ts';
import { directoryIds, incarnation } from '../codec/directories.ts';
import { message } from '../codec/messages.ts';
import { type Codec, flag, list, oneOf, optional, record, text, u53 } from '../codec/values.ts';
import type { Message, NodeId } from '../protocol/messages.ts';
import type { AdvertisedAddress, Hello } from './roster.ts';

/** The newest version of the peer protocol. Any change to a frame or message requires a new one. */
export const protocolVersion = 8;

/**
 * A frame exchanged between peers:
 *
 *   body length (u32) | body checksum (u32) | body: kind (u8), content
 *
 * A connection carries Raft messages in one direction only, from the node that opened it:
 * 1. The connecting node sends `hello` in its newest version, which is then that of the connection.
 * 2. The accepting node replies with `understands`, which names the newest version it supports. If
 *    the `hello` was too new, it then closes the connection, and the other starts over in that one.
 * 3. The accepting node either sends `pong`, or sends `refused` and closes the connection. A `pong`
 *    carries the members' directory ids.
 * 4. After the first `pong`, the connecting node sends messages.
 *
 * The connecting node also sends a `ping` every 250 ms, and more often between large messages. The
 * `pong` echoes the sequence number of the last ping received. That confirms the bytes sent before
 * the ping, so more may be sent (send-window.ts). Missing pongs indicate a dead connection.
 *
 * So that any two versions can recognize each other, `hello` starts with its version in all of
 * them. `understands`, `identify`, `ping`, `pong` and `fragment` are the same in all versions.
 */
export type Frame =
  | ({ readonly kind: 'hello'; readonly version: number } & Hello)
  /** The sender numbers its messages, so that the receiver can drop duplicates. */
  | { readonly kind: 'message'; readonly number: number; readonly message: Message }
  | { readonly kind: 'ping'; readonly sequence: number }
  | ({ readonly kind: 'pong'; readonly sequence: number } & KnownDirectories)
  /** `isRemoved` is true if the receiver of this frame is no longer a member. */
  | { readonly kind: 'refused'; readonly reason: string; readonly isRemoved: boolean }
  | { readonly kind: 'understands'; readonly newest: number }
  /**
   * Large `message` frames are sent in parts, and this frame announces one part. `bytes` is the
   * part's length. The data follows directly, outside of any frame, so that it need not be copied
   * or checksummed a second time.
   */
  | ({ readonly kind: 'fragment'; readonly bytes: number } & FragmentPosition)
  /**
   * Passes on the addresses of members that the connecting node may be unable to find. As long as
   * the accepting node knows such addresses, it sends this frame after each `pong`.
   */
  | { readonly kind: 'addresses'; readonly members: readonly AdvertisedAddress[] }
  /** Takes the place of `hello` to ask for a directory id. The node `to` sends one `pong`. */
  | { readonly kind: 'identify'; readonly to: NodeId };

/** A byte offset in a fragmented frame. `stream` identifies the frame within its connection. */
interface FragmentPosition {
  readonly stream: number;
  readonly offset: number;
}

/** The directory ids of a node and of the members it has seen. */
export interface KnownDirectories {
  readonly directoryId: number;
  readonly peerDirectoryIds: ReadonlyMap<NodeId, number>;
}

export const headerBytes = 8;

const u32: Codec<number> = {
  minBytes: 4,
  write: (writer, value) => void writer.u32(value),
  read: (reader) => reader.u32(),
};

// Codecs for the fields of the same names. `Hello` in roster.ts documents the fields of a hello.
const toDirectoryId = optional(u53);
const incarnationIds = list(u53);
const toIncarnation = optional(incarnation);
const logId = optional(u53);
const foundersId = optional(u53);
const clientAddress = optional(text);
const advertisedAddresses = list(
  record<AdvertisedAddress>((field) => ({ from: field(text), boot: field(u53), address: field(text) })),
);

const frameCodec = oneOf<Frame, 'kind'>('kind', {
  hello: (field) => ({
    kind: 'hello',
    version: field(u32),
    clusterId: field(text),
    from: field(text),
    to: field(text),
    boot: field(u53),
    address: field(text),
    configurationIndex: field(u53),
    configurationTerm: field(u53),
    directoryId: field(u53),
    toDirectoryId: field(toDirectoryId),
    incarnationIds: field(incarnationIds),
    toIncarnation: field(toIncarnation),
    logId: field(logId),
    clientAddress: field(clientAddress),
    foundersId: field(foundersId),
    leaseGrantMs: field(u53),
  }),
  message: (field) => ({ kind: 'message', number: field(u53), message: field(message) }),
  ping: (field) => ({ kind: 'ping', sequence: field(u53) }),
  pong: (field) => ({
    kind: 'pong',
    directoryId: field(u53),
    peerDirectoryIds: field(directoryIds),
    sequence: field(u53),
  }),
  refused: (field) => ({ kind: 'refused', reason: field(text), isRemoved: field(flag) }),
  understands: (field) => ({ kind: 'understands', newest: field(u32) }),
  fragment: (field) => ({ kind: 'fragment', stream: field(u53), offset: field(u53), bytes: field(u32) }),
  addresses: (field) => ({ kind: 'addresses', members: field(advertisedAddresses) }),
  identify: (field) => ({ kind: 'identify', to: field(text) }),
});

/** A version of the peer protocol. Its codec translates between today's frames and its bytes. */
export interface Protocol {
  readonly version: number;
  readonly codec: Codec<Frame>;
}

/** Consecutive versions, the newest first. */
export type Protocols = readonly [Protocol, ...Protocol[]];

/**
 * The versions that this release speaks. They must include the newest of the previous release, or a
 * rolling upgrade splits the cluster.
 */
export const supportedProtocols: Protocols = [{ version: protocolVersion, codec: frameCodec }];

const frameWriter = new ByteWriter(64 * 1024);

/** Only the frames that are the same in all versions may be sent without a `protocol`. */
export function encodeFrame(frame: Frame, protocol = supportedProtocols[0]): Uint8Array {
  // The two zeros reserve the header, which is filled in once the body is known.
  const writer = frameWriter.clear().u32(0).u32(0);
  protocol.codec.write(writer, frame);
  const bytes = writer.finish();
  writeU32(bytes, 0, bytes.length - headerBytes);
  writeU32(bytes, 4, checksum(bytes, headerBytes));
  return bytes;
}

/**
 * Extracts frames from a byte stream that arrives in chunks. After each `push`, call `next` until
 * it returns null. `next` throws `malformed` for a corrupt or oversized frame, and `newer-version`
 * for a hello in a newer protocol version. After either error, the rest of the stream is unusable.
 *
 * Frames hold views into the chunks. A frame is copied if it spans several chunks. It is also
 * copied if it is a small part of a chunk, because its payloads stay in the log and would keep the
 * whole chunk in memory.
 */
export class FrameReader {
  /** The maximum length of a frame body. It may be changed between frames. */
  maxBodyBytes: number;
  readonly #protocols: Protocols;
  #protocol: Protocol;
  #chunk: Uint8Array = noBytes;
  #offset = 0;
  /**
   * Buffers the start of a frame that spans several chunks. Only the first `#partialBytes` bytes
   * are valid.
   */
  #partial: Uint8Array = noBytes;
  #partialBytes = 0;

  constructor(maxBodyBytes: number, protocols = supportedProtocols) {
    this.maxBodyBytes = maxBodyBytes;
    this.#protocols = protocols;
    this.#protocol = protocols[0];
  }

  /** The version in which frames are read: that of the last hello, and before one the newest. */
  get protocol(): Protocol {
    return this.#protocol;
  }

  /** Whether a frame has arrived only in part. */
  get hasPartialFrame(): boolean {
    return this.#partialBytes > 0;
  }

  push(chunk: Uint8Array): void {
    assert(this.#offset === this.#chunk.length, 'all frames of a chunk must be read before the next chunk is pushed');
    this.#chunk = chunk;
    this.#offset = 0;
  }

  /** Returns the next complete frame, or null if more bytes are needed. */
  next(): Frame | null {
    if (this.#partialBytes > 0) {
      return this.#continuePartialFrame();
    }

    const bytes = this.#chunk;
    const start = this.#offset;
    const remaining = bytes.length - start;
    if (remaining === 0) {
      return null;
    }
    if (remaining < headerBytes) {
      this.#bufferUpTo(headerBytes);
      return null;
    }
    const length = this.#lengthAt(bytes, start);
    if (remaining < length) {
      this.#bufferUpTo(length);
      return null;
    }
    this.#offset += length;
    return this.#decode(bytes, start, start + length);
  }

  /**
   * Consumes up to `maxBytes` of unframed bytes from the current chunk, starting after the last
   * frame.
   */
  readRaw(maxBytes: number): Uint8Array {
    const bytes = this.#chunk.subarray(this.#offset, this.#offset + maxBytes);
    this.#offset += bytes.length;
    return bytes;
  }

  #continuePartialFrame(): Frame | null {
    if (this.#partialBytes < headerBytes) {
      this.#bufferUpTo(headerBytes);
    }
    if (this.#partialBytes < headerBytes) {
      return null;
    }

    const length = this.#lengthAt(this.#partial, 0);
    this.#bufferUpTo(length);
    if (this.#partialBytes < length) {
      return null;
    }

    const bytes = this.#partial;
    this.#partial = noBytes;
    this.#partialBytes = 0;
    return this.#decode(bytes, 0, length);
  }

  /**
   * Appends bytes from the current chunk to the buffered partial frame, until the buffer holds
   * `length` bytes or the chunk is used up.
   */
  #bufferUpTo(length: number): void {
    const rest = this.#chunk.subarray(this.#offset, this.#offset + length - this.#partialBytes);
    const bytes = this.#partialBytes + rest.length;
    if (bytes > this.#partial.length) {
      const before = this.#partial.subarray(0, this.#partialBytes);
      this.#partial = new Uint8Array(Math.min(length, maxBufferGrowth * bytes));
      this.#partial.set(before);
    }
    this.#partial.set(rest, this.#partialBytes);
    this.#partialBytes = bytes;
    this.#offset += rest.length;
  }

  #decode(bytes: Uint8Array, start: number, end: number): Frame {
    const body = start + headerBytes;
    if (checksum(bytes, body, end) !== readU32(bytes, start + 4)) {
      throw new ChaosError('malformed', 'frame checksum mismatch');
    }
    const reader = new ByteReader(unpinned(bytes.subarray(body, end)));

    // Read a hello's version first, because its other fields may differ between versions.
    if (bytes[body] === helloKind && reader.remaining > 4) {
      this.#protocol = findProtocol(this.#protocols, readU32(bytes, body + 1));
    }
    const frame = this.#protocol.codec.read(reader);
    reader.finish();
    return frame;
  }

  /** Returns the length, with the header, of the frame that begins at `start`. */
  #lengthAt(bytes: Uint8Array, start: number): number {
    const length = readU32(bytes, start);
    if (length === 0 || length > this.maxBodyBytes) {
      throw new ChaosError('malformed', `invalid frame length ${length}`);
    }
    return headerBytes + length;
  }
}

/**
 * The buffer for a partial frame is at most this many times as large as the bytes received so far.
 * A peer therefore cannot cause a large allocation just by sending a header with a bogus length.
 */
const maxBufferGrowth = 8;

const noBytes = new Uint8Array(0);

/** The first byte of a hello's body: its index in `frameCodec`. The version (u32) follows. */
const helloKind = 0;

function findProtocol(protocols: Protocols, version: number): Protocol {
  const found = protocols.find((protocol) => protocol.version === version);
  if (found !== undefined) {
    return found;
  }
  const supported = protocols.map((protocol) => protocol.version).join(' and ');
  const message = `protocol version ${version}, but this program supports only ${supported}`;
  throw new ChaosError(version > protocols[0].version ? 'newer-version' : 'malformed', message);
}
