import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type Docker from 'dockerode';
import { expect, it } from 'vitest';
import { collectNode, splitStreams } from '../../../src/cluster/docker/collect.ts';
import { withDirectory } from '../../cli/command-line.ts';

// The second line's length puts a line break into its frame's header.
const lines = ['up\n', `${'x'.repeat(0x0a00)}\n`, 'panic: gone'];
const stamped = lines.map((line) => `1970-01-01T00:00:01.000000000Z ${line}`);
const frame = (text: string) => Buffer.from([1, 0, 0, 0, 0, 0, text.length >> 8, text.length, ...Buffer.from(text)]);

it.each([
  ['in frames', Buffer.concat(stamped.map(frame))],
  ['of a terminal', Buffer.from(stamped.join(''))],
])('keeps all output %s, wherever its chunks end', (_, log) =>
  withDirectory(async (folder) => {
    const chunks = [...Array.from(log.subarray(0, 60), (byte) => Buffer.of(byte)), log.subarray(60)];
    const modem = { dial: (_: unknown, done: (error: null, log: Buffer[]) => void) => done(null, chunks) };
    await collectNode([{ id: 'id', modem } as unknown as Docker.Container], folder, { sinceS: 0, originMs: 0 });

    expect(readFileSync(join(folder, 'stdout.log'), 'utf8')).toBe(lines.join(''));
    expect(readFileSync(join(folder, 'stdout.origins.jsonl'), 'utf8')).toBe('{"time":1000000000}\n'.repeat(3));
    expect(splitStreams(log).stdout.map(String)).toEqual(stamped);
  }),
);
