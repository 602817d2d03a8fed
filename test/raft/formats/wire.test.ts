import { expect, it } from 'vitest';
import { encodeFrame, FrameReader, protocolVersion } from '../../../src/raft/transport/frames.ts';
import { maxFrameBytes } from '../../../src/raft/transport/limits.ts';
import { expectGolden, mapValues, readGolden } from './golden.ts';
import { frames } from './samples.ts';

const golden = `wire-${protocolVersion}`;
const named = Object.fromEntries(
  frames.map((frame, index) => [`${index} ${frame.kind === 'message' ? frame.message.kind : frame.kind}`, frame]),
);

it('writes the golden frames', () => {
  expectGolden(golden, mapValues(named, encodeFrame));
});

it('reads the golden frames', () => {
  const reader = new FrameReader(maxFrameBytes);
  const decoded = mapValues(readGolden(golden), (bytes) => {
    reader.push(bytes);
    return reader.next();
  });
  expect(decoded).toEqual(named);
});
