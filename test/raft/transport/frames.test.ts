import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteWriter } from '../../../src/base/bytes.ts';
import { checksum } from '../../../src/raft/checksum.ts';
import { encodeFrame, type Frame, FrameReader } from '../../../src/raft/transport/frames.ts';
import { maxFrameBytes } from '../../../src/raft/transport/limits.ts';
import { frame, framed, messages } from '../messages.ts';
import { bytesOf } from './peers.ts';

/** All frames that are complete with this chunk. */
function taken(reader: FrameReader, chunk: Uint8Array): Frame[] {
  const frames: Frame[] = [];
  reader.push(chunk);
  for (let item = reader.next(); item !== null; item = reader.next()) {
    frames.push(item);
  }
  return frames;
}

/** Reads the stream in chunks, split at these offsets. */
function readInChunks(stream: Uint8Array, cuts: readonly number[]): Frame[] {
  const reader = new FrameReader(maxFrameBytes);
  const offsets = [0, ...cuts.map((cut) => cut % (stream.length + 1)), stream.length].toSorted((a, b) => a - b);
  return offsets.slice(1).flatMap((end, index) => taken(reader, stream.slice(offsets[index], end)));
}

const malformed = expect.objectContaining({ code: 'malformed' });

/** A frame of any body, with its right checksum. */
function sealed(body: ByteWriter): Uint8Array {
  const bytes = body.finish();
  return new ByteWriter().u32(bytes.length).u32(checksum(bytes)).raw(bytes).finish();
}

describe('frames', () => {
  it.each(Object.entries(messages))('carry %s, in whatever chunks', async (_kind, message) => {
    await fc.assert(
      fc.property(fc.array(framed(message), { minLength: 1, maxLength: 4 }), fc.array(fc.nat()), (frames, cuts) => {
        expect(readInChunks(bytesOf(...frames), cuts)).toEqual(frames);
      }),
    );
  });

  it('of all kinds can be read from a stream, however it is cut', async () => {
    await fc.assert(
      fc.property(fc.array(frame, { maxLength: 8 }), fc.array(fc.nat(), { maxLength: 20 }), (frames, cuts) => {
        const stream = bytesOf(...frames);
        expect(readInChunks(stream, cuts)).toEqual(frames);
        expect(readInChunks(stream, [...stream.keys()])).toEqual(frames);
      }),
    );
  });

  it('are returned as soon as their last byte has arrived', () => {
    const [ping, pong] = [
      { kind: 'ping', sequence: 0 },
      { kind: 'pong', sequence: 0, directoryId: 0, peerDirectoryIds: new Map() },
    ] as const;
    const stream = bytesOf(ping, pong);
    const reader = new FrameReader(maxFrameBytes);
    const input = [...stream].map((byte) => taken(reader, Uint8Array.of(byte)).map(({ kind }) => kind));
    const nothing = (frame: Frame) => Array.from({ length: bytesOf(frame).length - 1 }, () => []);
    expect(input).toEqual([...nothing(ping), ['ping'], ...nothing(pong), ['pong']]);
  });

  it('are malformed with any flipped bit; a longer length yields no frame', async () => {
    await fc.assert(
      fc.property(frame, fc.nat(), fc.nat(7), (item, index, bit) => {
        const bytes = encodeFrame(item);
        const at = index % bytes.length;
        bytes[at] = (bytes[at] ?? 0) ^ (1 << bit);
        const length = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
        const reader = new FrameReader(maxFrameBytes);
        if (length > bytes.length - 8 && length <= 16 * 1024 * 1024) {
          expect(taken(reader, bytes)).toEqual([]);
          if (length < 100_000) {
            expect(() => taken(reader, new Uint8Array(length))).toThrow(malformed);
          }
        } else {
          expect(() => taken(reader, bytes)).toThrow(malformed);
        }
      }),
      { numRuns: 1000 },
    );
  });

  it.each([0, 16 * 1024 * 1024 + 1, 0xffffffff])(
    'are malformed with a length of %i, detected from the header',
    (length) => {
      const header = new ByteWriter().u32(length).u32(0).finish();
      expect(() => taken(new FrameReader(maxFrameBytes), header)).toThrow(malformed);
      const reader = new FrameReader(maxFrameBytes);
      expect(taken(reader, header.slice(0, 7))).toEqual([]);
      expect(() => taken(reader, header.slice(7))).toThrow(malformed);
    },
  );

  it('may be as long as 16 MiB', () => {
    const header = new ByteWriter()
      .u32(16 * 1024 * 1024)
      .u32(0)
      .finish();
    expect(taken(new FrameReader(maxFrameBytes), header)).toEqual([]);
  });

  it.each([
    ['an unknown kind', new ByteWriter().u8(6)],
    ['bytes left over', new ByteWriter().u8(2).u8(0)],
    ['a version that is no longer understood', new ByteWriter().u8(0).u32(0).string('c').string('a').string('b')],
    ['an unknown kind of message', new ByteWriter().u8(1).u53(1).u8(15).u53(1)],
    ['a message that is cut off', new ByteWriter().u8(1).u53(1).u8(4).u53(1)],
    ['a flag that is neither', new ByteWriter().u8(1).u53(1).u8(3).u53(1).u8(2)],
    ['an unknown code of an answer', new ByteWriter().u8(1).u53(1).u8(11).u53(1).u32(1).u53(1).u8(0).u8(200).u8(0)],
  ])('are malformed with %s, whatever their checksum says', (_message, body) => {
    expect(() => taken(new FrameReader(maxFrameBytes), sealed(body))).toThrow(malformed);
  });
});
