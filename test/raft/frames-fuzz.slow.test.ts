import { describe, expect, it } from 'vitest';
import { encodeFrame, FrameReader } from '../../src/raft/transport/frames.ts';
import { maxFrameBytes } from '../../src/raft/transport/limits.ts';
import { setUp } from './frames-fuzz.fixtures.ts';

setUp();

describe('a reader', () => {
  it('joins a long frame from small chunks with little extra memory', () => {
    const long = encodeFrame({
      kind: 'message',
      number: 1,
      message: { kind: 'forward', term: 1, requests: [ask(new Uint8Array(4 * 1024 * 1024))] },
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

const ask = (payload: Uint8Array) => ({ requestId: 1, request: { type: 'broadcast', payload, stamp: null } }) as const;
