import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import { allowingForCut } from '../../../src/checker/cut.ts';
import { checkHistory } from '../../../src/controller/check/check-history.ts';
import { readHistory } from '../../../src/history/read-file.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { type Call, layouts, spellings, staleRead } from './spellings.ts';

const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-syntax-'));
const path = join(folder, 'history');
afterAll(() => rmSync(folder, { recursive: true }));

/** The verdict, or the message of a refusal. */
function verdictOn(text: string | Uint8Array): boolean | string {
  writeFileSync(path, text);
  try {
    const { operations, format, cut } = readHistory(path);
    return allowingForCut(checkHistory(operations, { format }), cut).valid;
  } catch (thrown) {
    if (thrown instanceof UsageError) {
      return thrown.message;
    }
    throw thrown;
  }
}

/** A first write, and then calls of separate processes, some of which overlap. */
const histories = fc
  .array(fc.tuple(fc.constantFrom('write' as const, 'read' as const), fc.nat(2), fc.nat(2)), { maxLength: 6 })
  .map((steps): Call[] => [
    staleRead[0]!,
    ...steps.map(([f, value, length], process) => {
      const start = 100 * (process + 1);
      return { process, f, value: value + 1, start, end: start + 100 * length + process + 1 };
    }),
  ]);

it('a history has the same verdict in every format and spelling', async () => {
  const verdicts = new Set<unknown>();
  const property = fc.property(histories, (calls) => {
    const expected = verdictOn(layouts['JSON lines of calls']!(calls));
    verdicts.add(expected);
    for (const [layout, write] of Object.entries(layouts)) {
      for (const [spelling, respell] of Object.entries(spellings)) {
        expect(verdictOn(respell(write(calls))), `${layout}, ${spelling}`).toBe(expected);
      }
    }
  });
  await fc.assert(property, {
    seed: testSeed(),
    numRuns: scaled(6),
    examples: [[[...staleRead]], [staleRead.slice(0, 2)]],
  });
  expect(verdicts).toEqual(new Set([true, false]));
});

describe.each(Object.entries(layouts))('%s', (_, write) => {
  const text = write(staleRead);

  it('with one mark added, removed or replaced, an invalid history is never valid', async () => {
    // A semicolon is not among them, because it begins a comment in EDN.
    const marks = fc.constantFrom('', ...'{}[]()",:\\#\t\n \0');
    const property = fc.property(fc.nat(text.length), marks, fc.boolean(), (offset, mark, replaces) => {
      const removed = replaces && /\W/.test(text.charAt(offset)) ? 1 : 0;
      const damaged = text.slice(0, offset) + mark + text.slice(offset + removed);
      expect(verdictOn(damaged), damaged).not.toBe(true);
    });
    await fc.assert(property, { seed: testSeed(), numRuns: scaled(60) });
  });

  it('cut inside the last record, an invalid history is not valid', () => {
    const record = text.lastIndexOf('\n', text.lastIndexOf('read'));
    for (let length = record + 3; length < text.length; length++) {
      expect(verdictOn(text.slice(0, length)), text.slice(0, length)).not.toBe(true);
    }
  });
});

describe('a file that is cut', () => {
  const more = [...staleRead, { process: 9, f: 'write', value: 34, start: 16, end: 17 } as const];

  it.each([
    ['JSON lines of events', false],
    ['a JSON array', false],
    ['indented JSON', false],
    ['EDN lines', false],
    ['an EDN vector', false],
    ['history.txt', false],
    // The missing call could be another write of 1.
    ['JSON lines of calls', 'unknown'],
    ['CSV', 'unknown'],
    ['CSV with quotes', 'unknown'],
  ])('after a stale read, as %s: %s', (layout, expected) => {
    const text = layouts[layout]!(more);
    expect(verdictOn(text.slice(0, text.lastIndexOf('34') + 1))).toBe(expected);
  });

  it.each([
    ['in a vector', layouts['an EDN vector']!(staleRead.slice(0, 2)).replace(']', '')],
    ['in an array', layouts['a JSON array']!(staleRead.slice(0, 2)).replace(']', ',')],
    ['in a character', Buffer.from(`${layouts['EDN lines']!(staleRead.slice(0, 2))}é`).subarray(0, -1)],
    ['perhaps, in a number', layouts['history.txt']!(staleRead).trimEnd()],
    ['perhaps, in the fraction of an end', 'f,value,start,end\nread,,1.25,1.3\nwrite,1,1.1,1.2'],
    ['perhaps, in a whole end', 'f,value,start,end\nread,,50,60\nwrite,1,1,10'],
    ['perhaps, in a start', 'f,value,end,start\nwrite,1,20,10\nread,,40,3'],
    ['perhaps, in a result', 'f,start,end,value\nwrite,1,2,12\nread,3,4,1'],
    [
      'before a read that may find a lost element',
      '0 :invoke :add 1\n0 :ok :add 1\n0 :invoke :read nil\n0 :ok :read #{}\n0 :invoke :read nil\n0 :ok :read #{1',
    ],
  ])('%s is unknown', (_, text) => expect(verdictOn(text)).toBe('unknown'));

  it.each([layouts['CSV']!(staleRead).trimEnd(), `${layouts['history.txt']!(staleRead)}1 :invoke :read nil`])(
    'is not one that only lacks its last line break',
    (text) => {
      expect(verdictOn(text)).toBe(false);
      expect(readHistory(path).cut).toBeUndefined();
    },
  );
});

it.each([
  ['{:type :invoke :f :read}\n{:type :ok :f :read :value [1\n{:type :invoke :f :read}\n', /line 2.*never closed/],
  ['f,value,start,end\nwrite,"5,1,2\nread,1,3,4\nwrite,7",5,6\n', /line 2: a quote/],
  ['f,value,start,end\nwrite,"5,1,2\nread,1,3,4', /line 2: Quote Not Closed/],
  ['f,value,start,end\nwrite,1,1,2\nwrite,1,5,3,4\n', /line 3: expected 4 columns, found 5/],
  ['f,value,value,start,end\nwrite,1,2,1,2\n', /line 1.*two columns named value/],
  ['0\t:invoke\t:read\tnil\n0\t:ok\t:read\t10\t:invoke\t:read\tnil\n', /line 2: two operations/],
  ['0 :invoke :read nil\n0 )ok :read 1\n', /line 2: expected process/],
  ['0\t:invoke\t:read\tnil\n0 ok read 1\n', /line 2: expected process/],
  ['0\t:invoke\t:read\tnil\nINFO other.logger - 0 :ok :read 1\n', /line 2: expected process/],
  ['0\t:invoke\t:read\tnil\n{:process 0, :type :ok, :f :read}\n', /line 2: expected process/],
])('%j is refused with its line', (text, message) => expect(verdictOn(text)).toMatch(message));
