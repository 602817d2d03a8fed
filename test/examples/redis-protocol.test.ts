import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { limits, type ParseResult, RequestParser, request } from '../../examples/library/redis-kv/resp.ts';

const byteString = fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes).toString('latin1'));
const command = fc.array(byteString, { minLength: 1, maxLength: 5 });

/** Parses a stream that is split at the given offsets. */
function parse(stream: string, cuts: readonly number[] = []): ParseResult {
  const bytes = Buffer.from(stream, 'latin1');
  const offsets = [...new Set([0, ...cuts.map((cut) => cut % (bytes.length + 1)), bytes.length])].sort((a, b) => a - b);
  const parser = new RequestParser();
  const commands: (readonly string[])[] = [];
  for (const [index, offset] of offsets.entries()) {
    const result = parser.parse(bytes.subarray(offset, offsets[index + 1] ?? bytes.length));
    commands.push(...result.commands);
    if (result.error !== null) {
      return { commands, error: result.error };
    }
  }
  return { commands, error: null };
}

describe('requests', () => {
  it('are binary-safe and independent of chunk boundaries', async () => {
    await fc.assert(
      fc.property(fc.array(command, { maxLength: 6 }), fc.array(fc.nat(), { maxLength: 12 }), (commands, cuts) => {
        expect(parse(commands.map(request).join(''), cuts)).toEqual({ commands, error: null });
      }),
    );
  });

  it('are read byte by byte', () => {
    const stream = `${request(['SET', 'k', 'two\r\nlines'])}PING\r\n${request(['GET', ''])}`;
    const everyOffset = Array.from({ length: stream.length }, (_, offset) => offset);
    expect(parse(stream, everyOffset).commands).toEqual([['SET', 'k', 'two\r\nlines'], ['PING'], ['GET', '']]);
  });

  it.each([
    ['PING\r\n', [['PING']]],
    [
      '  set  a   b \n\r\n\nget a\n',
      [
        ['set', 'a', 'b'],
        ['get', 'a'],
      ],
    ],
    ['set "a b" \'c d\' "\\x00\\n\\"" \'it\\\'s\'\r\n', [['set', 'a b', 'c d', '\0\n"', "it's"]]],
    ['*0\r\n*-1\r\n*1\r\n$4\r\nPING\r\n', [['PING']]],
    ['set "" \'\'\r\n', [['set', '', '']]],
  ])('inline and empty ones: %j', (stream, commands) => {
    expect(parse(stream)).toEqual({ commands, error: null });
  });

  it.each([
    ['*x\r\n', 'invalid multibulk length'],
    [`*${limits.arguments + 1}\r\n`, 'invalid multibulk length'],
    ['*1\r\n:4\r\n', "expected '$', got ':'"],
    ['*1\r\n$-1\r\n', 'invalid bulk length'],
    [`*1\r\n$${limits.argumentBytes + 1}\r\n`, 'invalid bulk length'],
    ['set "a\r\n', 'unbalanced quotes in request'],
    ['set "a"b\r\n', 'unbalanced quotes in request'],
    ['x'.repeat(limits.lineBytes + 1), 'too big inline request'],
    [
      `*4\r\n${`$${limits.argumentBytes}\r\n${'x'.repeat(limits.argumentBytes)}\r\n`.repeat(3)}$1\r\n`,
      'too big command',
    ],
  ])('that are malformed end the stream with the Redis error, after the valid ones: %#', (stream, problem) => {
    expect(parse(`PING\r\n${stream}`, [3, 8, 11])).toEqual({
      commands: [['PING']],
      error: `ERR Protocol error: ${problem}`,
    });
  });

  it('of a megabyte in small chunks are not copied again for each chunk', () => {
    const value = 'v'.repeat(limits.argumentBytes);
    const stream = request(['SET', 'k', value]);
    const pieces = Array.from({ length: Math.ceil(stream.length / 100) }, (_, offset) => offset * 100);
    const concat = vi.spyOn(Buffer, 'concat');
    onTestFinished(() => concat.mockRestore());
    expect(parse(stream, pieces).commands).toEqual([['SET', 'k', value]]);
    expect(concat.mock.calls.length).toBeLessThan(5);
  });
});
