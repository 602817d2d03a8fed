import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readHistory } from '../../../src/history/read-file.ts';

function read(text: string, renaming: Readonly<Record<string, string>> = {}) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'raft-chaos-format-'));
  writeFileSync(join(folder.path, 'history'), text);
  return readHistory(join(folder.path, 'history'), 'auto', { renaming: new Map(Object.entries(renaming)) });
}

it.each([
  [
    'commas',
    'process,f,key,value,result,start,end\r\nc1,put,x,"a ""b"", \nc",,1,2\r\nc2,get,x,,"a ""b"", \nc",3,4\r\n',
  ],
  [
    'semicolons',
    '"process";"f";"key";"value";"result";"start";"end"\n"c1";"put";"x";"a ""b"", \nc";"";"1";"2"\nc2;get;x;;"a ""b"", \nc";3;4',
  ],
  [
    'tabs',
    'process\tf\tkey\tvalue\tresult\tstart\tend\nc1\tput\tx\t"a ""b"", \nc"\tNULL\t1\t2\nc2\tget\tx\tNULL\t"a ""b"", \nc"\t3\t4\n',
  ],
])('reads a table with %s, quotes and line breaks', (_, text) => {
  const { format, operations, warnings } = read(text);
  expect([format, warnings]).toEqual(['csv', []]);
  expect(operations).toMatchObject([
    { type: 'invoke', process: 'c1', f: 'put', key: 'x', value: 'a "b", \nc', time: 1 },
    { type: 'ok', process: 'c1', time: 2 },
    { type: 'invoke', process: 'c2', f: 'get', key: 'x', value: null },
    { type: 'ok', process: 'c2', value: 'a "b", \nc', time: 4 },
  ]);
});

it('renames and drops columns, after a byte order mark', () => {
  const text = '\ufeffclient\tf\tvalue\tstart\tend\tlatency\n\na\twrite\t["x"]\t1\t2\t1\n';
  expect(read(text, { client: 'process', latency: '' }).operations[0]).toMatchObject({ process: 'a', value: ['x'] });
});

it('parses JSON cells, and numbers only in canonical form', () => {
  const text = 'process,f,value,start,end\n007,txn,"[[""w"",""x"",12345678901234567890]]",1.5,2.5\n';
  expect(read(text).operations[0]).toMatchObject({ process: '007', value: [['w', 'x', 12345678901234567890n]] });
});

it.each([
  ['process,f,start,end\na,read,1\n', /line 2: expected 4 columns, found 3/],
  ['process,f,start,end\na,"read,1,2\n', /line 2: Quote/],
  ['client,f,key,value,result,start,end\na,put,x,1,,1,2', 'line 2: unknown field "client"'],
])('rejects %j', (text, problem) => expect(() => read(text)).toThrow(problem));

it('reads a current jepsen.log like history.txt', () => {
  const lines = ['0\t:invoke\t:read\tnil', '0\t:ok\t:read\t3'];
  const log = lines
    .map((line) => `2026-01-05 10:00:00,010{GMT}\tINFO\t[jepsen worker 0] jepsen.util: ${line}\n`)
    .join('');
  const { format, operations } = read(`2026-01-05 10:00:00,001{GMT}\tINFO\t[main] jepsen.core: Test begins\n${log}`);
  expect(format).toBe('txt');
  expect(operations).toEqual(read(`${lines.join('\n')}\n`).operations);
});
