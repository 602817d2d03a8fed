import { describe, expect, it } from 'vitest';
import { checkHistory } from '../../../src/controller/check/check-history.ts';
import { CsvParser } from '../../../src/history/formats/csv.ts';
import { parseEdn } from '../../../src/history/formats/edn.ts';
import { EdnHistoryParser } from '../../../src/history/formats/edn-history.ts';
import { ednLines } from '../../../src/history/formats/edn-writer.ts';
import type { ReadOptions } from '../../../src/history/history-builder.ts';

function read(lines: readonly string[], options?: ReadOptions) {
  const parser = new EdnHistoryParser('history.edn', options);
  parser.push(lines.join('\n'));
  return parser.end().operations;
}

const check = (...lines: string[]) => checkHistory(read(lines), { format: 'edn' });
const call = (f: string, value: string, result = value, fields = '') =>
  `{:type :invoke, :process 0, :f :${f}, :value ${value} ${fields}}\n{:type :ok, :process 0, :f :${f}, :value ${result} ${fields}}`;

describe('the nemesis', () => {
  const nemesis = (f: string, time: number) => `{:type :info, :process :nemesis, :f :${f}, :time ${time}}\n`.repeat(2);

  it.each([
    ['start stop start', 'fault 0-1, fault 2-'],
    ['stop-partition start-partition start-partition stop-partition', 'partition 1-3, partition 2-3'],
    ['start kill pause start resume', 'kill 1-3, pause 2-4'],
    ['start kill restart stop', 'fault 0-3, kill 1-2'],
    ['kill-db kill-pd start-pd heal', 'kill-db 0-3, kill-pd 1-2'],
    ['check-clock-offsets bump-clock bitflip reset-clock', 'bump-clock 1-3, bitflip 2-2'],
  ])('%s', (names, expected) => {
    const { faults } = check(...names.split(' ').map(nemesis), call('write', '1'));
    expect(faults.map((fault) => `${fault.nemesis} ${fault.startTime}-${fault.endTime ?? ''}`).join(', ')).toBe(
      expected,
    );
  });

  it('is named in the outage that it caused', () => {
    const { outages } = check(
      '{:process 0, :f :write, :value 1, :start 1e8, :end 1.1e8}',
      '{:process 0, :f :read, :value 1, :start 9e8, :end 9.1e8}',
      nemesis('start-partition', 1e9),
      '{:process 0, :type :info, :f :write, :value 2, :start 1.2e9, :end 11e9}',
      '{:process 1, :type :info, :f :write, :value 3, :start 11.1e9, :end 20e9}',
      nemesis('stop-partition', 21e9),
      '{:process 2, :f :read, :value 1, :start 21.2e9, :end 21.21e9}',
    );
    expect(outages).toMatchObject([{ faults: [0] }]);
  });
});

describe('values', () => {
  it.each([
    ['#{1 2}', '#{2 1}', true],
    ['#{{:a 1, :b #{:x :y}} 3}', '#{3 {:b #{:y :x}, :a 1}}', true],
    ['{{:a 1, :b 2} 1}', '{{:b 2, :a 1} 1}', true],
    ['#{1 2}', '#{1 3}', false],
    ['[1 2]', '[2 1]', false],
  ])('%s equals %s: %s', (written, found, valid) => {
    expect(check(call('write', written), call('read', 'nil', found)).valid).toBe(valid);
  });

  it('the order of fields matters neither in keys nor in transactions', () => {
    const [one, other] = ['{:a 1, :b 2}', '{:b 2, :a 1}'];
    expect(check(call('write', '1', '1', `:key ${one}`), call('read', 'nil', '1', `:key ${other}`)).valid).toBe(true);
    expect(read([call('txn', `[[:w :x ${one}]]`, `[[:w :x ${other}]]`)])).toHaveLength(2);
  });

  it('names of Object.prototype mean nothing', () => {
    expect(parseEdn('[#constructor 1 \\toString]')).toEqual([1, 'toString']);
  });

  it('an export quotes processes, and has keywords in keyed transactions', () => {
    const operation = { index: 0, type: 'invoke', process: 'line 1', f: 'txn', key: 7, value: [['w', 1, 2]] } as const;
    const lines = [...ednLines([operation], true)];
    expect(lines[0]).toContain('[7 [[:w 1 2]]]');
    expect(read(lines)).toEqual([operation]);
  });
});

describe('fields', () => {
  it('a key that only the completion has is refused', () => {
    const lines = [call('write', '1', '1 :register :x')];
    expect(() => read(lines)).toThrow(/line 2.*"register"/);
    expect(() => read(lines, { renaming: new Map([['register', 'key']]) })).toThrow(/line 2.*lacks the key/);
  });

  it.each([
    [':final "yes"', /line 1.*final:/],
    [':end 5', /line 1.*start:/],
    [':start 1, :end 2, :time 3', /line 1.*time:/],
  ])('%s is refused', (fields, message) => {
    expect(() => read([`{:type :ok, :f :read, ${fields}}`])).toThrow(message);
  });

  it.each(['sessions', 'long-fork'])('%s refuses final reads', (checker) => {
    expect(() => checkHistory(read([call('read', 'nil', '1', ':final? true')]), { checker, format: 'edn' })).toThrow(
      /final reads/,
    );
  });

  it('banks with different keys have their own totals', () => {
    const bank = (total: number) => [
      call('read', 'nil', `{0 ${total}, 1 0}`, `:key ${total}`),
      call('transfer', '{:from 0, :to 1, :amount 1}', undefined, `:key ${total}`),
      call('read', 'nil', `{0 ${total - 1}, 1 1}`, `:key ${total}`),
    ];
    expect(check(...bank(5), ...bank(9)).valid).toBe(true);
  });

  it('calls before the first timestamp of the file stay in sequence', () => {
    const lines = [-1, -3, -2].map((start) => `{:process 0, :f :read, :start ${start}, :end ${start + 1}}`);
    expect(new Set(read(lines).map(({ process }) => process))).toEqual(new Set([0]));
  });

  it('CSV may have lines of spaces, but no short rows', () => {
    const parse = (line: string) => {
      const parser = new CsvParser('history.csv');
      parser.push(`f,start,end\n${line}\nread,1,2\n`);
      return parser.end().operations;
    };
    expect(parse(' \t')).toHaveLength(2);
    expect(() => parse('read,1')).toThrow(/line 2/);
  });
});

describe('Kafka', () => {
  const checkLog = (...lines: string[]) => checkHistory(read(lines), { checker: 'log', format: 'edn' });

  it.each([
    [true, '[0 1] [2 2]', true],
    [true, '[2 2]', false],
    [false, '[2 2]', 'unknown'],
  ])('with :seek-to-beginning? %s, a poll of %s is %s', (seeks, records, valid) => {
    const results = checkLog(
      call('assign', '[8 9]'),
      call('send', '[[:send 9 1]]', '[[:send 9 [0 1]]]'),
      call('send', '[[:send 9 2]]', '[[:send 9 [2 2]]]'),
      '{:type :invoke, :process 1, :f :crash} {:type :info, :process 1, :f :crash}',
      call('debug-topic-partitions', '(9)', '{:node "n1", :node-id 1, :partitions {9 {}}}'),
      call('assign', '(8 9)', '(8 9)', `:seek-to-beginning? ${seeks}`),
      call('poll', '[[:poll]]', `[[:poll {9 [${records}]}]] :rebalance-log {:during []}`, ':poll-ms 1000'),
    );
    expect(results.valid).toBe(valid);
  });

  it('a poll whose records were not written down may have moved the cursor', () => {
    const results = checkLog(
      call('send', '[[:send "9" 1]]', '[[:send "9" [0 1]]]'),
      call('send', '[[:send "9" 2]]', '[[:send "9" [1 2]]]'),
      call('assign', '[9]', '[9]', ':seek-to-beginning? true'),
      call('poll', '[[:poll]]'),
      call('poll', '[[:poll]]', '[[:poll {"9" [[1 2]]}]]'),
    );
    expect(results.valid).toBe('unknown');
  });

  it.each([
    ['subscribe', '[8 9]'],
    ['txn', '[[:poll] [:send 9 1]]'],
    ['send', '[[:send 9 1] [:send 9 2]]'],
  ])('%s %s is accepted', (f, value) => {
    expect(() => checkLog(call(f, value))).not.toThrow();
  });
});
