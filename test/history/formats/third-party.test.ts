import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import type { HistoryFormat } from '../../../src/history/formats/format.ts';
import { readHistory } from '../../../src/history/read-file.ts';

let folder: string;

function read(text: string | Uint8Array, format: HistoryFormat | 'auto' = 'auto') {
  const path = join(folder, 'history');
  writeFileSync(path, text);
  return readHistory(path, format);
}

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'raft-chaos-third-party-'));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const invokeAndOk = [
  { index: 0, type: 'invoke', process: 3, f: 'write', value: 1 },
  { index: 1, type: 'ok', process: 3, f: 'write', value: 1 },
];

describe('Jepsen EDN', () => {
  it.each([
    ['a vector', '[{:type :invoke, :process 3, :f :write, :value 1}\n {:type :ok, :process 3, :f :write, :value 1}]'],
    [
      'a list, with comments',
      '; x\n({:type :invoke :process 3 :f :write :value 1} ; y\n{:type :ok :process 3 :f :write :value 1})',
    ],
    ['one a line', '{:type :invoke, :process 3, :f :write, :value 1}\n{:type :ok, :process 3, :f :write, :value 1}\n'],
    [
      'names as strings',
      '[{"type" "invoke" "process" 3 "f" "write" "value" 1}{"type" "ok" "process" 3 "f" "write" "value" 1}]',
    ],
    [
      'records',
      '#jepsen.history.Op{:index 0, :type :invoke, :process 3, :f :write, :value 1}\n#jepsen.history.Op{:index 1, :type :ok, :process 3, :f :write, :value 1}',
    ],
  ])('%s', (_, text) => {
    expect(read(text)).toEqual({ format: 'edn', operations: invokeAndOk, warnings: [] });
  });

  it('keeps times, errors, nodes and longs, and notes of the nemesis and of clients', () => {
    const { operations } = read(`
      [{:type :info, :process :nemesis, :f :start, :value nil, :time 5}
       {:type :invoke, :process 0, :f :write, :value 9007199254740993, :time 6, :node "n1"}
       {:type :info, :process 0, :f :write, :value 9007199254740993, :time 7, :error :timeout}
       {:type :info, :process 0, :f :crash}
       {:type :invoke, :process 1, :f :cas, :value [1 2]}
       {:type :fail, :process 1, :f :cas, :value [1 2], :error [:not-found "no such lease"]}]`);
    expect(operations).toEqual([
      { index: 0, time: 5, type: 'info', process: 'nemesis', f: 'start', value: null },
      { index: 1, time: 6, type: 'invoke', process: 0, f: 'write', value: 9007199254740993n, node: 'n1' },
      {
        index: 2,
        time: 7,
        type: 'info',
        process: 0,
        f: 'write',
        value: 9007199254740993n,
        error: { code: 'timeout', message: 'timeout' },
      },
      { index: 3, type: 'info', process: 0, f: 'crash' },
      { index: 4, type: 'invoke', process: 1, f: 'cas', value: [1, 2] },
      {
        index: 5,
        type: 'fail',
        process: 1,
        f: 'cas',
        value: [1, 2],
        error: { code: 'not-found', message: 'no such lease' },
      },
    ]);
  });

  it('defaults to one client without :process, and to transactions without :f', () => {
    const { operations } = read('{:type :invoke :value [[:r 0 nil]]}\n{:type :ok :value [[:r 0 1]]}');
    expect(operations.map(({ process, f }) => [process, f])).toEqual([
      [0, 'txn'],
      [0, 'txn'],
    ]);
  });

  it('sorts by time, and drops a truncated last operation with a warning', () => {
    const { operations, warnings } = read(
      '[{:type :invoke :process 0 :f :read :time 9}\n{:type :invoke :process 1 :f :read :time 8}\n{:type :ok :process 0 :f :re',
    );
    expect(operations.map(({ process, time }) => [process, time])).toEqual([
      [1, 8],
      [0, 9],
    ]);
    expect(warnings).toEqual([expect.stringContaining('line 3, column 1: the file seems to be cut off')]);
  });

  it('renumbers operations by position, with a warning', () => {
    const { operations, warnings } = read(
      '{:index 7, :type :invoke, :process 3, :f :write, :value 1}\n{:index 9, :type :ok, :process 3, :f :write, :value 1}',
    );
    expect(operations).toEqual(invokeAndOk);
    expect(warnings).toEqual([expect.stringContaining('first difference: 7 is operation 0')]);
  });

  it('splits the [key value] pairs of an independent workload', () => {
    const { operations } = read(`
      [{:type :invoke :process 0 :f :write :value [5 1]} {:type :invoke :process 1 :f :read :value [5 nil]}
       {:type :ok :process 0 :f :write :value [5 1]} {:type :ok :process 1 :f :read :value [5 1]}
       {:type :invoke :process 0 :f :cas :value ["k" [1 2]]} {:type :info :process 0 :f :cas :value ["k" [1 2]]}]`);
    expect(operations.map(({ key, value }) => [key, value])).toEqual([
      [5, 1],
      [5, null],
      [5, 1],
      [5, 1],
      ['k', [1, 2]],
      ['k', [1, 2]],
    ]);
  });

  it.each([
    ['a cas of a register without key', '[{:type :invoke :process 0 :f :cas :value [1 2]}]', [1, 2]],
    [
      'a transaction of two parts',
      '[{:type :invoke :process 0 :f :txn :value [[:r 0 nil] [:r 1 nil]]}]',
      [
        ['r', 0, null],
        ['r', 1, null],
      ],
    ],
  ])('does not split %s', (_, text, value) => {
    expect(read(text).operations).toMatchObject([{ value }]);
    expect(read(text).operations[0]).not.toHaveProperty('key');
  });

  it.each([
    ['[{:type :invoke :process 0 :f :read}\n 7]', 'line 2, column 2: expected an operation, found 7'],
    ['{:type :asked :process 0 :f :read}', 'line 1, column 1: type: expected invoke'],
    ['{:type :ok :process [1] :f :read}', 'process: expected an integer or a name, found [1]'],
    ['{:type :invoke :process 0 :f 3}', 'f: expected a name, found 3'],
    ['{:type :invoke :process 0 :f :read :time "x"}', 'time: expected a number'],
    [
      '{:type :invoke :process 1 :f :read} {:type :ok :process 0 :f :read}',
      'process 0 completes "read" (ok), but has no pending invocation',
    ],
    [
      '{:type :invoke :process 0 :f :read}\n{:type :invoke :process 0 :f :read}',
      'while its "read" of line 1 is still pending',
    ],
    ['{:type :invoke\n :process}', 'line 1, column 1: the last key of a map has no value'],
    ['[{:type :invoke)]', 'line 1, column 16: expected the end of the map that begins at line 1, column 2, found )'],
    ['{:f :read\n{:f :read}\n', 'line 1, column 1: this operation is never closed'],
    ['{:f "read}\n{:f :read}', 'line 1, column 5: this string is never closed'],
    ['\n\0\0{:f :read}', 'line 2, column 1: unexpected control character'],
  ])('%j is rejected with its location', (text, problem) => {
    expect(() => read(text, 'edn')).toThrow(UsageError);
    expect(() => read(text, 'edn')).toThrow(problem);
    expect(() => read(text, 'edn')).toThrow(join(folder, 'history'));
  });

  it('reports the line of invalid UTF-8', () => {
    const bytes = Buffer.concat([
      Buffer.from('[{:type :invoke :process 0 :f :read}\n"'),
      Buffer.from([0xff]),
      Buffer.from('"]'),
    ]);
    expect(() => read(bytes)).toThrow('line 2: not UTF-8');
  });

  it('reads a line of any length in chunks', { tags: 'slow' }, () => {
    const pair = '{:type :invoke, :process 0, :f :read, :value nil} {:type :ok, :process 0, :f :read, :value "é€"} ';
    const { operations } = read(`[${pair.repeat(30_000)}]`);
    expect(operations).toHaveLength(60_000);
    expect(operations.every(({ type, value }) => value === (type === 'ok' ? 'é€' : null))).toBe(true);
  });
});

describe("Jepsen's operations in JSON", () => {
  const invoke = '{"type": "invoke", "process": 3, "f": "write", "value": 1}';
  const ok = '{"type": "ok", "process": 3, "f": "write", "value": 1}';

  it.each([
    ['an array', `[${invoke}, ${ok}]`],
    ['an array over several lines', `\ufeff\n [\n${invoke.replaceAll(', ', ',\n  ')}\n,\n${ok}\n]\n`],
    ['objects over several lines', `${invoke.replaceAll(', ', ',\n  ')}\n${ok}`],
  ])('%s', (_, text) => {
    expect(read(text)).toEqual({ format: 'json', operations: invokeAndOk, warnings: [] });
  });

  it('may have custom indices, any errors, 64-bit integers, brackets in strings, and no process or f', () => {
    const { format, operations, warnings } = read(
      '{"index": 10, "type": "invoke", "value": [["append", "]}\\"{", 9007199254740993]]}\n{"index": 12, "type": "info", "value": null, "error": "timeout"}\n',
    );
    expect(format).toBe('jsonl');
    expect(operations).toEqual([
      { index: 0, type: 'invoke', process: 0, f: 'txn', value: [['append', ']}"{', 9007199254740993n]] },
      { index: 1, type: 'info', process: 0, f: 'txn', value: null, error: { code: 'timeout', message: 'timeout' } },
    ]);
    expect(warnings).toEqual([expect.stringContaining('10 is operation 0')]);
  });

  it('drop a truncated last operation with a warning', () => {
    const { operations, warnings } = read(`[${invoke},\n${ok.slice(0, -4)}`);
    expect(operations).toHaveLength(1);
    expect(warnings).toEqual([expect.stringContaining('line 2, column 1: the file seems to be cut off')]);
    expect(read(`[${invoke},\n${ok}`).warnings).toEqual([expect.stringContaining('cut off')]);
  });

  it.each([
    [`[${invoke},\n 7]`, 'line 2, column 2: expected an operation, found 7'],
    [`[${invoke}\n${ok}]`, 'line 2, column 1: expected ",", found {'],
    [`[${invoke},]`, 'expected a value, found ]'],
    ['[{"type": "invoke", "value": [1,,2]}]', 'line 1, column 33: expected a value, found ,'],
    ['[{"type": "invoke", "value":, "f": "read"}]', 'line 1, column 29: expected a value, found ,'],
    ['[{"type": "invoke", "value": NaN}]', 'line 1, column 30: not JSON: NaN'],
    ['[{"type": "invoke", "value" 1}]', 'line 1, column 29: expected ":", found 1'],
    ['[{"type": "invoke",\n  "process": 0 "f": "read"}]', 'line 2, column 16: expected ",", found "'],
    ['[{"type": "asked", "process": 0, "f": "read"}]', 'line 1, column 2: type: expected invoke'],
    [`[${ok}, ${invoke}]`, 'process 3 completes "write" (ok), but has no pending invocation'],
    [`[{"value": ${'['.repeat(1001)}${']'.repeat(1001)}}]`, 'nested more than 1000 deep'],
    ['7', 'expected an operation, found 7'],
  ])('%j is rejected with its location', (text, problem) => {
    expect(() => read(text, 'json')).toThrow(UsageError);
    expect(() => read(text, 'json')).toThrow(problem);
    expect(() => read(text, 'json')).toThrow(join(folder, 'history'));
  });

  it('reads a line of any length in chunks', { tags: 'slow' }, () => {
    const pair = '{"type":"invoke","process":0,"f":"é\\\\"},{"type":"ok","process":0,"f":"é\\\\"}';
    const { operations } = read(`[${Array(30_000).fill(pair).join(',')}]`);
    expect(operations).toHaveLength(60_000);
  });
});

describe("Porcupine's logs", () => {
  const line = (text: string) => `INFO  jepsen.util - ${text.replaceAll(' | ', '\t')}\n`;

  it('reads every kind of line', () => {
    const text = [
      '0 | :invoke | :read | nil',
      '1 | :invoke | :cas | [3 0]',
      '0 | :ok | :read | 4',
      '1 | :fail | :cas | [3 0]',
      '2 | :invoke | :write | 2',
      '2 | :info | :write | :timed-out',
      '3 | :invoke | :read | nil',
      '3 | :fail | :read | :timed-out',
      ':nemesis | :info | :start | "cut off {:n1 #{:n2}}"',
    ];
    const { operations, format, warnings } = read(`${text.map(line).join('')}WARN  other.thing - hello\n`);
    expect(format).toBe('porcupine');
    expect(operations.map(({ process, type, f, value, error }) => [process, type, f, value, error?.code])).toEqual([
      [0, 'invoke', 'read', null, undefined],
      [1, 'invoke', 'cas', [3, 0], undefined],
      [0, 'ok', 'read', 4, undefined],
      [1, 'fail', 'cas', [3, 0], undefined],
      [2, 'invoke', 'write', 2, undefined],
      [2, 'info', 'write', undefined, 'timed-out'],
      [3, 'invoke', 'read', null, undefined],
      [3, 'fail', 'read', undefined, 'timed-out'],
      ['nemesis', 'info', 'start', '"cut off {:n1 #{:n2}}"', undefined],
    ]);
    expect(warnings).toEqual([expect.stringContaining('skipped 1 lines')]);
  });

  it.each([
    [line('0 | :invoke'), 'line 1: expected process, :type, :f and value'],
    [
      line('0 | :invoke | :read | nil') + line('0 | :okay | :read | 1'),
      'type: expected invoke, ok, fail or info, found "okay"',
    ],
    [line('0 | :invoke | :write | [1'), 'expected a value, found [1'],
    [line('0 | :ok | :read | 1') + line('0 | :invoke | :read | nil'), 'has no pending invocation'],
    ['nothing of the kind\n', 'the file contains no operations'],
  ])('%j is rejected with its line', (text, problem) => {
    expect(() => read(text, 'porcupine')).toThrow(UsageError);
    expect(() => read(text, 'porcupine')).toThrow(problem);
  });

  it('reads its key-value files', () => {
    const { operations, format } = read(
      '{:process 0, :type :invoke, :f :append, :key "k", :value "x"}\n{:process 0, :type :ok, :f :append, :key "k", :value "x"}\n',
    );
    expect(format).toBe('porcupine');
    expect(operations).toMatchObject([{ key: 'k', value: 'x', f: 'append' }, { type: 'ok' }]);
  });
});

describe("Jepsen's history.txt", () => {
  it('has tabs between process, type, f, value and error', () => {
    const { operations, format } = read(
      '0\t:invoke\t:write\t[5 1]\n:nemesis\t:info\t:start\tnil\n0\t:info\t:write\t[5 1]\t[:timeout "no answer"]\n1\t:invoke\t:read\t[5 nil]\n1\t:fail\t:read\t[5 nil]\tconnection refused\n',
    );
    expect(format).toBe('txt');
    expect(operations).toMatchObject([
      { process: 0, type: 'invoke', f: 'write', key: 5, value: 1 },
      { process: 'nemesis', type: 'info', f: 'start' },
      { process: 0, type: 'info', key: 5, value: 1, error: { code: 'timeout', message: 'no answer' } },
      { process: 1, type: 'invoke', f: 'read', key: 5, value: null },
      { process: 1, type: 'fail', f: 'read', key: 5, value: null },
    ]);
  });
});

describe('the format', () => {
  it('is detected from the start of the file', () => {
    expect(read('{"index":0,"type":"invoke","process":0,"f":"read"}\n').format).toBe('jsonl');
    expect(read('').format).toBe('jsonl');
    expect(read('\n; all is well\n[]').format).toBe('edn');
  });

  it('can be set explicitly, and is then enforced', () => {
    expect(() => read('[{:type :invoke :process 0 :f :read}]', 'jsonl')).toThrow('not JSON');
    expect(() => read('[{"index":0}]', 'jsonl')).toThrow('line 1: expected an operation');
  });
});
