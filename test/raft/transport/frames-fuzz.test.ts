import { afterAll, describe, expect, it } from 'vitest';
import { ByteWriter } from '../../../src/base/bytes.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { encodeFrame, FrameReader } from '../../../src/raft/transport/frames.ts';
import { maxFrameBytes } from '../../../src/raft/transport/limits.ts';
import { testScale } from '../../support/scale.ts';
import {
  chunks,
  fuzzCount,
  headerBytes,
  joined,
  mutated,
  randomBytes,
  read,
  same,
  sealed,
  validFrames,
} from './fuzz.ts';

const tallies: string[] = [];

const SEED = 20;
const originals = await validFrames(5000, SEED);

/** Runs the fuzzer. A failure reports the bytes, and the seed reproduces it. */
function fuzz(description: string, count: number, item: (random: Random, tally: Tally) => void): void {
  const random = seededRandom(SEED).fork(description);
  const tally = new Tally();
  const startMs = performance.now();
  for (let round = 0; round < count; round++) {
    item(random, tally);
  }
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  tallies.push(
    `${description}: ${tally.accepted} accepted, ${tally.refused} refused, ${tally.incomplete} incomplete, ${seconds} s`,
  );
}

class Tally {
  accepted = 0;
  refused = 0;
  incomplete = 0;

  add({ frames, malformed }: ReturnType<typeof read>): void {
    if (frames.length > 0) {
      this.accepted++;
    } else if (malformed !== null) {
      this.refused++;
    } else {
      this.incomplete++;
    }
  }
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

afterAll(() => {
  if (testScale > 1) {
    console.info(`${tallies.join('\n')}`);
  }
});

describe('fuzzed frames', () => {
  it('are never accepted with a wrong checksum', () => {
    fuzz('mutated', Math.ceil(fuzzCount * 0.4), (random, tally) => {
      const original = random.pick(originals);
      const stream = mutated(original, random);
      const result = read(chunks(stream, random));
      tally.add(result);
      // If a mutation has left the frame whole, because it is behind it or has undone itself, it is
      // no mutant.
      const taken = joined(...result.frames.map((item) => encodeFrame(item)));
      if (taken.length > 0 && !same(taken, original) && !same(taken, joined(original, original))) {
        expect.fail(`${hex(stream)} was accepted, made of ${hex(original)}`);
      }
    });
  });

  it('are accepted only if writing the result gives the same bytes again', () => {
    fuzz('mutated and sealed', Math.ceil(fuzzCount * 0.5), (random, tally) => {
      const original = random.pick(originals);
      const stream = sealed(mutated(original.subarray(headerBytes), random));
      const result = read(chunks(stream, random));
      tally.add(result);
      const taken = joined(...result.frames.map((item) => encodeFrame(item)));
      if (taken.length > 0 && !same(taken, stream)) {
        expect.fail(`${hex(stream)} is read as ${hex(taken)}`);
      }
    });
  });

  it('are read the same way, however the stream is cut', () => {
    fuzz('streams in pieces', Math.ceil(fuzzCount * 0.05), (random, tally) => {
      const bad = random.integer(1, 2) === 1 ? mutated(random.pick(originals), random) : new Uint8Array(0);
      const stream = joined(random.pick(originals), random.pick(originals), bad, random.pick(originals));
      const whole = read([stream]);
      tally.add(whole);
      const inChunks = read(chunks(stream, random));
      const byteByByte = read([...stream].map((byte) => Uint8Array.of(byte)));
      if (JSON.stringify(inChunks) !== JSON.stringify(whole)) {
        expect.fail(`${hex(stream)} in pieces`);
      }
      if (JSON.stringify(byteByByte) !== JSON.stringify(whole)) {
        expect.fail(`${hex(stream)} byte by byte`);
      }
    });
  });

  it('are rejected if they are random bytes, even with a correct checksum', () => {
    fuzz('random bytes', Math.ceil(fuzzCount * 0.05), (random, tally) => {
      const body = randomBytes(random, random.integer(0, 200));
      const stream = random.integer(1, 2) === 1 ? body : sealed(body);
      const result = read(chunks(stream, random));
      tally.add(result);
      const taken = joined(...result.frames.map((item) => encodeFrame(item)));
      if (taken.length > 0 && !same(taken, stream)) {
        expect.fail(`${hex(stream)} is read as ${hex(taken)}`);
      }
    });
  });
});

describe('a reader', () => {
  it('allocates no memory for a frame that is only announced', () => {
    const before = process.memoryUsage().arrayBuffers;
    const header = new ByteWriter().u32(maxFrameBytes).u32(0).finish();
    const readers = Array.from({ length: 1000 }, () => {
      const reader = new FrameReader(maxFrameBytes);
      for (const chunk of [header.slice(), new Uint8Array(1), new Uint8Array(100)]) {
        reader.push(chunk);
        expect(reader.next()).toBeNull();
      }
      return reader;
    });
    expect(readers).toHaveLength(1000);
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(8 * 1024 * 1024);
  });

  it('joins a long frame from small chunks with little extra memory', { tags: 'slow' }, () => {
    const long = encodeFrame({
      kind: 'message',
      number: 1,
      message: { kind: 'forward', term: 1, requests: [request(new Uint8Array(4 * 1024 * 1024))] },
    });
    const reader = new FrameReader(maxFrameBytes);
    let taken = 0;
    for (let at = 0; at < long.length; at += 3) {
      reader.push(long.slice(at, at + 3));
      if (reader.next() !== null) {
        taken += 1;
      }
    }
    expect(taken).toBe(1);
  });
});

const request = (payload: Uint8Array) =>
  ({ requestId: 1, request: { type: 'broadcast', payload, stamp: null } }) as const;
