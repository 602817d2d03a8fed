import { describe, expect, test } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import { JsonlParser } from '../../../src/history/formats/jsonl.ts';
import type { ParsedHistory } from '../../../src/history/history-builder.ts';

function parse(...lines: readonly string[]): ParsedHistory {
  const parser = new JsonlParser('history.jsonl');
  for (const line of lines) {
    parser.line(line);
  }
  return parser.end();
}

function errorOf(...lines: readonly string[]): UsageError {
  try {
    parse(...lines);
  } catch (thrown) {
    expect(thrown).toBeInstanceOf(UsageError);
    return thrown as UsageError;
  }
  throw new Error('the lines were accepted');
}

const invoke = '{"index":0,"time":5,"type":"invoke","process":0,"f":"write","key":"x","value":3,"node":"n1"}';
const ok = '{"index":1,"time":7,"type":"ok","process":0,"f":"write","key":"x","value":3,"node":"n1"}';

describe('accepted', () => {
  test('operations in the native format', () => {
    const { operations, warnings } = parse(invoke, ok);
    expect(operations).toEqual([JSON.parse(invoke), JSON.parse(ok)]);
    expect(warnings).toEqual([]);
  });

  test('an error, a numeric key, and a null value', () => {
    const operation = {
      index: 0,
      type: 'invoke',
      process: 3,
      f: 'read',
      key: 7,
      value: null,
      error: { code: 'timeout', message: 'no answer' },
    };
    expect(parse(JSON.stringify(operation)).operations).toEqual([operation]);
  });

  test('missing indices are assigned; missing times, blank lines and carriage returns are ignored', () => {
    const { operations } = parse(
      '{"type":"invoke","process":0,"f":"read"}\r',
      '',
      '  ',
      '{"type":"ok","process":0,"f":"read"}',
    );
    expect(operations).toEqual([
      { index: 0, type: 'invoke', process: 0, f: 'read' },
      { index: 1, type: 'ok', process: 0, f: 'read' },
    ]);
  });

  test.each([
    ['timeout', { code: 'timeout', message: 'timeout' }],
    [['not-found', 'no such lease'], { code: 'not-found', message: 'no such lease' }],
    [[14, 'abort'], { code: '14', message: 'abort' }],
    [{ code: 'x' }, { code: 'error', message: '{"code":"x"}' }],
    [null, undefined],
  ])('errors in third-party formats: %j', (error, expected) => {
    const line = JSON.stringify({ type: 'invoke', process: 0, f: 'read', error });
    expect(parse(line).operations[0]?.error).toEqual(expected);
  });

  test('nemesis operations may overlap, and may have no invocation', () => {
    const nemesis = (type: string, f: string) => JSON.stringify({ type, process: 'nemesis', f });
    const lines = [
      nemesis('invoke', 'start-a'),
      nemesis('invoke', 'start-b'),
      nemesis('info', 'start-a'),
      nemesis('info', 'x'),
    ];
    expect(parse(...lines).operations).toHaveLength(4);
  });

  test('an operation may still be pending at the end, and an empty file is an empty history', () => {
    expect(parse(invoke).operations).toHaveLength(1);
    expect(parse()).toEqual({ operations: [], warnings: [] });
  });
});

describe('a last line without a line break', () => {
  const read = (tail: string, options = {}) => {
    const parser = new JsonlParser('history.jsonl', options);
    parser.push(`${invoke}\n${tail}`);
    return parser.end();
  };
  const line = '{"type":"ok", "process":0,"f":"write","value":[-1.5e+3,true,null,"\\u00e9\\n",{}]}';

  test('is a cut if it is the beginning of an object, perhaps followed by NUL bytes', () => {
    for (let length = 0; length < line.length; length++) {
      for (const tail of [line.slice(0, length || 1), `${line.slice(0, length)}\0\0`]) {
        expect(read(tail, { acceptsCut: true })).toMatchObject({ operations: { length: 1 }, cut: { isInOrder: true } });
        expect(() => read(tail)).toThrow('line 2: the file seems to be cut off');
      }
    }
  });

  test.each([`${ok},`, ok + ok, `${ok}{`, '{"a":1 "b"', '{"ind\n', '[1'])('%j is a syntax error', (tail) => {
    expect(() => read(tail, { acceptsCut: true })).toThrow(/line 2.*not JSON/);
  });
});

test('keeps large integers exact beside a long string', () => {
  const text = 'x\\n'.repeat(4e6);
  const [operation] = parse(`{"type":"invoke","f":"write","value":["${text}",9007199254740993,1e30]}`).operations;
  expect((operation!.value as unknown[]).slice(1)).toEqual([9007199254740993n, 1e30]);
});

describe('malformed', () => {
  const operation = (changes: Record<string, unknown>): string =>
    JSON.stringify({ index: 0, time: 5, type: 'invoke', process: 0, f: 'read', ...changes });

  test.each([
    ['no JSON', 'hello', 'not JSON'],
    ['another value', '[1]', 'expected an operation, found [1]'],
    ['null', 'null', 'expected an operation, found null'],
    ['a time that is none', operation({ time: 'noon' }), 'time: expected a number, or a string such as'],
    ['an unknown type', operation({ type: 'did' }), 'type: expected invoke, ok, fail or info, found "did"'],
    ['no type', operation({ type: undefined }), 'type: expected invoke, ok, fail or info, found nothing'],
    ['a broken process', operation({ process: 1.5 }), 'process: expected'],
    ['an empty f', operation({ f: '' }), 'f: expected a name, found ""'],
    ['a node of another type', operation({ node: [1] }), 'node: expected a name, found [1]'],
  ])('%s', (_, line, expected) => {
    const error = errorOf(line);
    expect(error.code).toBe('bad-history');
    expect(error.message).toContain('history.jsonl, line 1');
    expect(error.message).toContain(expected);
    expect(error.remedy).toContain('--format');
  });

  test('long values are truncated in errors', () => {
    expect(errorOf(operation({ node: ['x'.repeat(500)] })).message.length).toBeLessThan(200);
  });

  test('reports the column of invalid JSON', () => {
    expect(errorOf('{"index":0,}', invoke).message).toMatch(/line 1, column 12: not JSON/);
  });

  test('mismatched operations are reported with both lines', () => {
    const second = (changes: Record<string, unknown>) => operation({ index: 1, ...changes });
    expect(errorOf(operation({}), '', second({ f: 'write' })).message).toContain(
      'line 3: process 0 invokes "write" while its "read" of line 1 is still pending',
    );
    expect(errorOf(operation({}), second({ type: 'ok', time: 4 })).message).toContain(
      'line 2: process 0 completes "read" (ok), but has no pending invocation',
    );
    expect(errorOf(operation({}), second({ type: 'ok', f: 'cas' })).message).toContain(
      'line 2: the completion does not match what process 0 invoked on line 1: expected "read", found "cas"',
    );
  });
});
