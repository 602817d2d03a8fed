import { describe, expect, it } from 'vitest';
import { checkHistory } from '../../../src/controller/check/check-history.ts';
import { CsvParser } from '../../../src/history/formats/csv.ts';
import { EdnHistoryParser, JsonHistoryParser } from '../../../src/history/formats/edn-history.ts';
import { formatEdn } from '../../../src/history/formats/edn-writer.ts';
import { JsonlParser } from '../../../src/history/formats/jsonl.ts';

type Line = Readonly<Record<string, unknown>>;

function parserOf(lines: readonly Line[], renaming: Readonly<Record<string, string>> = {}) {
  const parser = new JsonlParser('history.jsonl', { renaming: new Map(Object.entries(renaming)) });
  for (const line of lines) {
    parser.line(JSON.stringify(line));
  }
  return parser;
}

/** Reads the same operations from EDN. */
function readEdn(...lines: readonly Line[]) {
  const parser = new EdnHistoryParser('history.edn');
  parser.push(lines.map(formatEdn).join('\n'));
  return parser.end();
}

const refusal = expect.objectContaining({ code: 'bad-history' });

const put = { process: 'a', f: 'put', key: 'x', value: 'v1', start: 1, end: 2 };
const get = { process: 'b', f: 'get', key: 'x', start: 3, end: 4 };

describe('unknown fields', () => {
  it.each<[string, Line]>([
    ['output=result', { ...get, output: 'v1' }],
    ['response=result', { ...get, response: 'v1' }],
    ['Result=result', { ...get, Result: 'v1' }],
    ['return_value=result', { ...get, value: null, return_value: 'v1' }],
    ['ergebnis=result', { ...get, ergebnis: 'v1' }],
    ['ret=result', { process: 'b', f: 'txn', value: [['r', 'x', null]], ret: [['r', 'x', 1]], start: 3, end: 4 }],
    ['output=result', { process: 'b', f: 'cas', key: 'x', value: [1, 2], output: false, start: 3, end: 4 }],
    ['client=process', { client: 'b', f: 'get', key: 'x', result: 'v1', start: 3, end: 4 }],
    ['thread_id=process', { thread_id: 4, f: 'get', key: 'x', result: 'v1', start: 3, end: 4 }],
    ['register=key', { process: 'b', f: 'get', register: 'x', result: 'v1', start: 3, end: 4 }],
    ['lock=key', { process: 'b', f: 'acquire', lock: 'x', result: true, start: 3, end: 4 }],
    ['amount=value', { process: 'b', f: 'increment', amount: 5, result: 5, start: 3, end: 4 }],
    ['status=type,timeout=info', { ...get, result: null, status: 'timeout' }],
    ['err=error', { ...get, result: null, err: 'connection reset' }],
    ['op=f', { process: 'b', op: 'enqueue', value: [1, 2], start: 3, end: 4 }],
    ['type=f', { process: 'b', type: 'get', key: 'x', result: 'v1', start: 3, end: 4 }],
    ['timestamp=time', { process: 'b', type: 'invoke', f: 'read', value: null, timestamp: 5 }],
    ['started=start,finished=end', { process: 'b', type: 'ok', f: 'read', value: 5, started: 5, finished: 6 }],
    ['value.key=key,value.value=value', { process: 'b', f: 'put', value: { key: 'x', value: 1 }, start: 3, end: 4 }],
    [
      'value.input=key,value.output=result',
      { process: 'b', f: 'get', value: { input: 'x', output: 1 }, start: 3, end: 4 },
    ],
  ])('are refused in JSON and EDN until they are renamed: %s', (renaming, line) => {
    expect(() => parserOf([line])).toThrow(refusal);
    expect(() => new JsonHistoryParser('history.json').push(JSON.stringify([line]))).toThrow(refusal);
    expect(() => readEdn(line)).toThrow(refusal);
    const fieldNames = Object.fromEntries(renaming.split(',').map((pair) => pair.split('=')));
    expect(() => parserOf([line], fieldNames).end()).not.toThrow();
  });

  it('inside a value are data, and an invalid verdict says how to rename them', () => {
    const lines = [
      { process: 0, f: 'write', value: { k: 'x', v: 1 }, start: 1, end: 2 },
      { process: 0, f: 'write', value: { k: 'y', v: 2 }, start: 3, end: 4 },
      { process: 0, f: 'read', value: { k: 'x', v: 1 }, start: 5, end: 6 },
    ];
    const check = (renaming = {}) => checkHistory(parserOf(lines, renaming).end().operations, { format: 'jsonl' });

    expect(check()).toMatchObject({ valid: false, warnings: [{ sentence: expect.stringContaining('--rename') }] });
    expect(check({ 'value.k': 'key', 'value.v': 'value' }).valid).toBe(true);
  });

  it('can be dropped even if they are a column without a name', () => {
    const parser = new CsvParser('history.csv', { renaming: new Map([['column1', '']]) });
    parser.push(',process,f,value,start,end\n0,a,write,1,1,2\n');
    expect(parser.end().operations).toHaveLength(2);
  });

  it('are named with their line, the known fields and --rename', () => {
    expect(() => parserOf([put, { ...get, result: 'v1', latency: 5, region: null }])).toThrow(
      expect.objectContaining({
        message: expect.stringMatching(/line 2: .* "latency", "region"$/),
        remedy: expect.stringMatching(/process, f, key, .*result.*`--rename latency=`/),
      }),
    );
  });

  it.each<[string, Line]>([
    ['the nemesis', { type: 'info', process: 'nemesis', f: 'kill', value: null, output: 'killed' }],
    ['a document under a key', { ...put, value: { key: 'x', value: 1 } }],
    ['a document without a key', { ...put, key: null, value: { key: 'x', title: 'a' } }],
  ])('are allowed in %s', (_, line) => expect(parserOf([line]).end().warnings).toEqual([]));

  const read = { type: 'invoke', process: 0, f: 'read', value: null };
  const cas = { ...read, f: 'cas', value: [1, 2] };

  it('are ignored in EDN if they only annotate an operation', () => {
    const keyed = { ...read, key: 'x' };
    const { warnings } = readEdn({ ...keyed, 'op-index': 0 }, { ...keyed, type: 'ok', value: 1, ts: 7 }, cas, {
      ...cas,
      type: 'info',
      tries: 2,
    });
    expect(warnings).toEqual([expect.stringMatching(/: op-index, ts, tries$/)]);
  });

  it('are refused in EDN if they may hold a key or a result', () => {
    expect(() => readEdn({ ...read, register: 'x' })).toThrow(refusal);
    expect(() => readEdn(read, { ...read, type: 'ok', output: 1 })).toThrow(refusal);
    expect(() => readEdn(cas, { ...cas, type: 'ok', output: false })).toThrow(refusal);
  });
});

describe('--rename entries', () => {
  it('rename fields, nested fields, operations and outcomes', () => {
    const { operations, warnings } = parserOf(
      [
        { Client: 1, Input: { Op: 1, Args: ['x', 5] }, Call: 10, Return: 20, Output: { Value: '' }, state: 'success' },
        { Client: 2, Input: { Op: 0, Args: ['x'] }, Call: 30, Return: 40, Output: { Value: 5 }, state: 'success' },
      ],
      {
        ...{ Client: 'process', 'Input.Op': 'f', 'Input.Args.0': 'key', 'Input.Args.1': 'value', Call: 'start' },
        ...{ Return: 'end', 'Output.Value': 'result', state: 'type', success: 'ok', 0: 'get', 1: 'put' },
      },
    ).end();
    expect(warnings).toEqual([]);
    expect(operations).toMatchObject([
      { type: 'invoke', process: 1, f: 'put', key: 'x', value: 5 },
      { type: 'ok', process: 1, f: 'put', key: 'x' },
      { type: 'invoke', process: 2, f: 'get', key: 'x' },
      { type: 'ok', process: 2, f: 'get', key: 'x', value: 5 },
    ]);
    expect(checkHistory(operations, { format: 'jsonl' }).valid).toBe(true);
  });

  it('can drop a field, and warn if they match nothing', () => {
    const { warnings } = parserOf([{ ...get, result: 1, kind: 'x' }], { kind: '', outptu: 'result' }).end();
    expect(warnings).toEqual([expect.stringContaining('matched nothing for outptu')]);
  });
});

it('a result need not repeat the key that is in the value', () => {
  const { operations } = parserOf([
    { process: 0, f: 'add', value: ['x', 1], result: 'OK', start: 1, end: 2 },
    { process: 0, f: 'read', value: ['x', null], result: [1, 2], start: 3, end: 4 },
  ]).end();
  expect(operations.map(({ key, value }) => [key, value])).toEqual([
    ['x', 1],
    ['x', 'OK'],
    ['x', null],
    ['x', [1, 2]],
  ]);
});

it('a completion may have its output in "result"', () => {
  const [, completion] = parserOf([
    { type: 'invoke', process: 0, f: 'cas', value: [1, 2] },
    { type: 'ok', process: 0, f: 'cas', value: [1, 2], result: false },
  ]).end().operations;
  expect(completion).toMatchObject({ type: 'ok', value: false });
});
