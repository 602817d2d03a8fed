import { describe, expect, it } from 'vitest';
import { checkLinearizability, getModel } from '../../src/checker/linearizability/check.ts';
import { sortedIndices } from '../../src/checker/verdict.ts';
import { checkHistory } from '../../src/controller/check/check-history.ts';
import { CsvParser } from '../../src/history/formats/csv.ts';
import { JsonlParser } from '../../src/history/formats/jsonl.ts';
import type { ReadOptions } from '../../src/history/history-builder.ts';
import { validateHistory } from '../../src/history/in-memory.ts';

/** The verdict on consecutive calls, each given as the cells `f,key,value,result`. */
function verdictOnTable(rows: readonly string[], options: ReadOptions = {}): unknown {
  const parser = new CsvParser('table', options);
  const calls = rows.map((row, at) => `p${at},${row},${2 * at},${2 * at + 1}\n`);
  parser.push(`process,f,key,value,result,start,end\n${calls.join('')}`);
  return checkHistory(parser.end().operations, {
    format: 'csv',
    initial: rows[0]!.startsWith('put') ? null : undefined,
  }).valid;
}

describe('cells of a table', () => {
  it.each([
    [['put,x,1,', 'get,x,,1.0'], true],
    [['put,x,1,', 'get,x,,2.0'], false],
    [['put,x,1,NA', 'get,x,NA,1', 'get,y,NA,NA'], true],
    [['put,x,1,', 'get,x,,NULL'], false],
    [['put,none,1,', 'get,null,,'], true],
    [['put,x,007,', 'get,x,,007'], true],
  ])('%j have one reading', (rows, verdict) => expect(verdictOnTable(rows)).toBe(verdict));

  it.each([
    [['put,x,none,', 'get,x,,'], 'line 2: the value "none"', false, true],
    [['put,x,1.10,', 'get,x,,1.1'], 'line 2: the value "1.10"', false, true],
    [['put,x,7,', 'get,x,,007'], 'line 3: the result "007"', false, true],
    [['put,1,5,', 'get,01,,5'], 'line 3: the key "01"', false, true],
    [['put,x,1,', 'cas,x,"[""1"",""a""]",true'], 'line 2: the value "1"', true, false],
  ])('%j have two', (rows, problem, asText, parsed) => {
    expect(() => verdictOnTable(rows)).toThrow(problem);
    expect(verdictOnTable(rows, { ambiguousCells: 'text' })).toBe(asText);
    expect(verdictOnTable(rows, { ambiguousCells: 'parsed' })).toBe(parsed);
  });

  it('do not hide the result of a read in its value', () => {
    expect(() => verdictOnTable(['put,x,1,', 'get,x,1,'])).toThrow('line 3: the result is empty');
  });
});

describe('a result that should be true or false', () => {
  it.each([
    [['acquire,x,,f']],
    [['acquire,x,,-1']],
    [['acquire,x,,true', 'release,x,,denied']],
    [['put,x,1,', 'cas,x,"[1,2]",f']],
    [['put,x,1,', 'cas,x,"[1,2]",true', 'cas,x,"[2,3]",']],
    [['put,x,0,', 'cas,x,"[0,1]",0']],
    [['put,x,1,no']],
    [['add,x,5,t', 'contains,x,5,true']],
    [['enqueue,x,5,f', 'dequeue,x,,']],
  ])('is refused in %j', (rows) => expect(() => verdictOnTable(rows)).toThrow('expected the result true or false'));

  it('can be translated, unlike the data that a read returns', () => {
    const renaming = new Map(Object.entries({ t: 'true', f: 'false' }));
    expect(verdictOnTable(['acquire,x,,t', 'acquire,x,,f', 'release,x,,'], { renaming })).toBe(true);
    expect(verdictOnTable(['acquire,x,,t', 'acquire,x,,t'], { renaming })).toBe(false);
    expect(verdictOnTable(['put,x,f,', 'get,x,,f'], { renaming })).toBe(true);
  });
});

/** The verdict on two writes and a stale read, whose six times are given as JSON. */
function verdictOnStaleRead(times: readonly unknown[], options: ReadOptions = {}): unknown {
  const parser = new JsonlParser('log', options);
  for (const [at, call] of ['"write","value":1', '"write","value":2', '"read","value":1'].entries()) {
    parser.line(`{"process":${at},"f":${call},"start":${times[2 * at]},"end":${times[2 * at + 1]}}`);
  }
  return checkLinearizability(parser.end().operations, getModel('register')).valid;
}

describe('times', () => {
  /** Six times that differ in the digit at `?`. */
  const six = (pattern: string): string[] => [0, 1, 2, 3, 4, 5].map((digit) => pattern.replace('?', `${digit}`));

  it.each([
    '63908000000000000?',
    '1844674407370955160?',
    '1790000000.00000000?',
    '"1790000000.00000000?"',
    '"2001-09-21T14:13:20.00000000?Z"',
    '"2026-09-21 14:13:2? +0100"',
  ])('%s keep their last digit', (pattern) => expect(verdictOnStaleRead(six(pattern))).toBe(false));

  it.each([
    ['179000000?000000000', '179000000?000'],
    ['179000000?', '179000000?000'],
    ['179000000?.5', '179000000?000'],
    ['"2026-09-21T14:13:2?Z"', '179000000?000'],
    ['"2026-09-21T14:13:2?Z"', '"2026-09-21T14:13:2?"'],
  ])('%s and %s cannot be mixed', (a, b) => {
    expect(() => verdictOnStaleRead([...six(a).slice(0, 4), ...six(b).slice(4)])).toThrow(/line \d.* line \d/);
    expect(() => verdictOnStaleRead([...six(b).slice(0, 4), ...six(a).slice(4)])).toThrow(/line \d.* line \d/);
  });

  it.each(['"2026-02-30T00:00:0?Z"', '"2026-01-01T25:00:0?Z"', '6.390800000000000?e17'])(
    '%s are refused',
    (pattern) => {
      expect(() => verdictOnStaleRead(six(pattern))).toThrow('line 1: start: expected a number');
    },
  );

  it('need a known unit for a clock error, which counts in whole ticks', () => {
    const clockErrorNs = 1e7;
    expect(verdictOnStaleRead(six('179000000?000'), { clockErrorNs })).toBe(false);
    expect(() => verdictOnStaleRead(six('17900000?0'), { clockErrorNs })).toThrow('needs the unit');
    expect(verdictOnStaleRead(six('17900000?0'), { clockErrorNs, timeUnit: 's' })).toBe(false);
    expect(verdictOnStaleRead(six('179000000?'), { clockErrorNs, timeUnit: 's' })).toBe(true);
  });
});

it('sorts more calls of one process than fit on the stack', { tags: 'integration' }, () => {
  const writes = Array.from({ length: 300_000 }, (_, time) => ({ type: time % 2 ? 'ok' : 'invoke', f: 'write', time }));
  const operations = validateHistory([{ process: 1, type: 'invoke', f: 'read', time: 5 }, ...writes]);
  expect(sortedIndices(operations.map(({ index }) => index))).toHaveLength(300_001);
});

it('keeps the digits of a long fractional time in any unit', () => {
  const parser = new JsonlParser('file');
  parser.push('{"f":"write","value":1,"start":1700000000000.000100,"end":1700000000000.000101}\n');
  parser.push('{"f":"read","result":null,"start":1700000000000.000102,"end":1700000000000.000103}\n');
  expect(checkHistory(parser.end().operations, { format: 'jsonl' }).valid).toBe(false);
});

it('reads the small times that Python writes with an exponent', () => {
  const parser = new CsvParser('table');
  parser.push('f,value,start,end\nwrite,1,9.5e-05,9.6E-05\nwrite,2,0.0001,0.5\n');
  expect(parser.end().operations.map(({ time }) => time)).toEqual([95_000, 96_000, 100_000, 500_000_000]);
});
