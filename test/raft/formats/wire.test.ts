import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { encodeFrame, FrameReader, protocolVersion, supportedProtocols } from '../../../src/raft/transport/frames.ts';
import { maxFrameBytes } from '../../../src/raft/transport/limits.ts';
import { previousRelease } from '../previous-release.ts';
import { expectGolden, mapValues, readGolden } from './golden.ts';
import { frames } from './samples.ts';

describe.each(supportedProtocols)('version $version', (protocol) => {
  const { version } = protocol;
  const golden = `wire-${version}`;
  const named = Object.fromEntries(
    frames.map((frame, index) => [
      `${index} ${frame.kind === 'message' ? frame.message.kind : frame.kind}`,
      frame.kind === 'hello' ? { ...frame, version } : frame,
    ]),
  );

  it('writes the golden frames', () => {
    expectGolden(
      golden,
      mapValues(named, (frame) => encodeFrame(frame, protocol)),
    );
  });

  it('reads the golden frames', () => {
    const reader = new FrameReader(maxFrameBytes, [protocol]);
    const decoded = mapValues(readGolden(golden), (bytes) => {
      reader.push(bytes);
      return reader.next();
    });
    expect(decoded).toEqual(named);
  });

  it('agrees with the newest on the frames that are sent without regard to a version', () => {
    const common = frames.filter(({ kind }) => ['understands', 'identify', 'ping', 'pong', 'fragment'].includes(kind));
    expect(common.map((frame) => encodeFrame(frame, protocol))).toEqual(common.map((frame) => encodeFrame(frame)));
  });
});

it("the supported versions reach from the newest to the previous release's", () => {
  const versions = supportedProtocols.map(({ version }) => version);
  expect(versions).toEqual(versions.map((_, index) => protocolVersion - index));
  expect(versions, 'a rolling upgrade needs this version').toContain(previousRelease.protocolVersion);
});

it('the previous release is the last that the changelog upgrades from', () => {
  const changelog = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8');
  expect(/^### Upgrading from (\S+)$/m.exec(changelog)?.[1]).toBe(previousRelease.commit);
});
