// @module-tag integration

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { JsonlParser } from '../../src/history/formats/jsonl.ts';
import { dist } from './redis-nodes.ts';

/** Runs a converter, and reads its output as `raft-chaos check` does. */
function convert(converter: string, input: string, ...args: string[]) {
  const program = join(dist, 'examples/converters', `${converter}.js`);
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...args], { input, encoding: 'utf8' });
  if (status !== 0) {
    return { status, stderr, operations: [] };
  }
  const parser = new JsonlParser('converted');
  for (const line of stdout.trimEnd().split('\n')) {
    parser.line(line);
  }
  return { status, stderr, operations: parser.end().operations };
}

describe('the OTLP converter', () => {
  const span = (name: string, start: number, attributes: Readonly<Record<string, unknown>>, code = 0) => ({
    name,
    startTimeUnixNano: `17672256000000001${start}`,
    endTimeUnixNano: `17672256000000001${start + 5}`,
    attributes: Object.entries(attributes).map(([key, value]) => ({ key, value })),
    status: { code, message: 'lost' },
  });
  const traces = (...spans: readonly unknown[]) => JSON.stringify({ resourceSpans: [{ scopeSpans: [{ spans }] }] });
  const x = { 'db.key': { stringValue: 'x' }, 'thread.id': { intValue: '3' } };
  const mapping = ['db.key=key', 'db.value=value', 'db.result=result', 'thread.id=process'];

  it('turns spans into calls with nanosecond times, and skips unrelated spans', () => {
    const input = [
      traces(span('put', 10, { ...x, 'db.value': { intValue: '5' } }), span('GET /page', 11, {})),
      traces(span('get', 30, { ...x, 'db.result': { intValue: '5' } }), span('put', 50, x, 2)),
    ].join('\n');
    const { operations, stderr } = convert('otlp', input, ...mapping);
    expect(operations).toMatchObject([
      { type: 'invoke', process: 3, f: 'put', key: 'x', value: 5, time: 0 },
      { type: 'ok', time: 5 },
      { type: 'invoke', f: 'get', key: 'x', time: 20 },
      { type: 'ok', value: 5 },
      { type: 'invoke', f: 'put' },
      { type: 'info', error: { message: 'lost' } },
    ]);
    expect(stderr).toMatch(/skipped.*: 1\n/);
  });

  it.each([
    [{ intValue: '9007199254740993' }, '9007199254740993'],
    [{ arrayValue: { values: [{ doubleValue: 0.5 }, { boolValue: false }, {}] } }, [0.5, false, null]],
    [{ kvlistValue: { values: [{ key: 'a', value: { stringValue: '[b' } }] } }, { a: '[b' }],
    [{ stringValue: '[["r","x",null]]' }, [['r', 'x', null]]],
  ])('decodes the attribute %j', (attribute, value) => {
    const { operations } = convert('otlp', traces(span('put', 10, { ...x, 'db.value': attribute })), ...mapping);
    expect(operations[0]?.value).toEqual(value);
  });

  it('fails if no span is a call', () => {
    expect(convert('otlp', traces(span('put', 10, x))).status).toBe(2);
  });
});

describe('the Plume converter', () => {
  it.each([
    ['numbered transactions', 'w(1,5,0,0)\nr(2,0,0,0)\nw(1,6,1,-1)\nr(1,5,1,4)\n', 1],
    ['separator lines', 'w 1 5\nr 2 0\n=====\nr 1 5\n', 0],
  ])('reads %s', (_, input, aborted) => {
    const { operations } = convert('plume', input);
    expect(operations.filter(({ type }) => type === 'ok')).toMatchObject([
      {
        process: 0,
        f: 'txn',
        value: [
          ['w', 1, 5],
          ['r', 2, null],
        ],
      },
      { process: 1, f: 'txn', value: [['r', 1, 5]] },
    ]);
    expect(operations.filter(({ type }) => type === 'fail')).toHaveLength(aborted);
  });

  it('keeps a read of 0 if a transaction writes 0', () => {
    expect(convert('plume', 'r(1,0,0,0)\nw(1,0,1,1)\n').operations).toContainEqual(
      expect.objectContaining({ type: 'ok', value: [['r', 1, 0]] }),
    );
  });

  it('names a malformed line', () => {
    expect(convert('plume', 'w 1 5\nx\n')).toMatchObject({ status: 2, stderr: expect.stringContaining('line 2') });
  });
});
