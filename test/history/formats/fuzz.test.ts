import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import type { HistoryFormat } from '../../../src/history/formats/format.ts';
import { type HistoryFile, readHistory } from '../../../src/history/read-file.ts';
import { scaled, testSeed } from '../../support/scale.ts';

// A failing run prints its seed and the shrunk corruption. Set `RAFT_CHAOS_TEST_SEED` to reproduce
// it, and `RAFT_CHAOS_TEST_SCALE` for more runs.
const seed = testSeed();
const numRuns = scaled(8);

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'raft-chaos-fuzz-'));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const pairs = 12;

const texts: Readonly<
  Record<
    string,
    { readonly format: HistoryFormat; readonly line: (at: number) => string; readonly around?: [string, string] }
  >
> = {
  'our JSONL': {
    format: 'jsonl',
    line: (at) =>
      `{"index":${at},"time":${at * 1000},"type":"${at % 2 === 0 ? 'invoke' : 'ok'}","process":0,"f":"write","value":["é\\"${at}",null,9007199254740993]}\n`,
  },
  'EDN, one form a line': {
    format: 'edn',
    line: (at) =>
      `{:index ${at}, :time ${at * 1000}, :type :${at % 2 === 0 ? 'invoke' : 'ok'}, :process 0, :f :write, :value ["é\\"${at}" #{1} \\a]} ; note\n`,
  },
  'EDN, one vector': {
    format: 'edn',
    line: (at) =>
      `#jepsen.history.Op{:type :${at % 2 === 0 ? 'invoke' : 'ok'} :process 0 :f :write :value {:a [${at} nil], "b" 1e3}} #_ skipped\n`,
    around: ['[', ']\n'],
  },
  'JSON, one array': {
    format: 'json',
    line: (at) =>
      `${at === 0 ? '' : ','}{"type":"${at % 2 === 0 ? 'invoke' : 'ok'}","process":0,"f":"write","value":["é\\"}${at}",null,9007199254740993]}\n`,
    around: ['[', ']\n'],
  },
  "Porcupine's logs": {
    format: 'porcupine',
    line: (at) => `INFO  jepsen.util - 0\t:${at % 2 === 0 ? 'invoke' : 'ok'}\t:cas\t[${at} 0]\n`,
  },
  "Porcupine's key-value": {
    format: 'porcupine',
    line: (at) => `{:process 0, :type :${at % 2 === 0 ? 'invoke' : 'ok'}, :f :append, :key "k", :value "x ${at} y"}\n`,
  },
};

function textOf(name: string): Buffer {
  const { line, around: [before, after] = ['', ''] } = texts[name]!;
  return Buffer.from(`${before}${Array.from({ length: 2 * pairs }, (_, at) => line(at)).join('')}${after}`);
}

/** Returns the history, or an error with a location. Any other exception is a bug in the parser. */
function read(bytes: Uint8Array, format: HistoryFormat | 'auto'): HistoryFile | UsageError {
  const path = join(folder, 'history');
  writeFileSync(path, bytes);
  try {
    return readHistory(path, format);
  } catch (thrown) {
    if (!(thrown instanceof UsageError)) {
      throw thrown;
    }
    expect(thrown.message).toContain(path);
    expect(thrown.remedy).toBeTruthy();
    return thrown;
  }
}

const property = <T>(damage: fc.Arbitrary<T>, check: (damage: T) => void): Promise<void> =>
  fc.assert(fc.property(damage, check), { seed, numRuns });

describe.each(Object.keys(texts))(`%s (seed ${seed})`, (name) => {
  const whole = textOf(name);
  const { format } = texts[name]!;

  it('is parsed, and its format is detected', () => {
    const found = read(whole, 'auto');
    expect(found).toMatchObject({ format, warnings: [] });
    expect((found as HistoryFile).operations).toHaveLength(2 * pairs);
  });

  it('truncated anywhere, yields a prefix and never loses an operation silently', async () => {
    const all = (read(whole, format) as HistoryFile).operations;
    await property(fc.nat(whole.length), (length) => {
      const found = read(whole.subarray(0, length), format);
      if (found instanceof UsageError) {
        return;
      }
      expect(found.operations).toEqual(all.slice(0, found.operations.length));
      // Every complete line is read. A truncated one gives a warning, unless only its line break is
      // missing.
      const lines = whole.subarray(0, length).toString('latin1').split('\n').length - 1;
      expect(found.operations.length).toBeGreaterThanOrEqual(Math.min(lines, 2 * pairs));
      expect(found.operations.length).toBeLessThanOrEqual(lines + 1);
    });
  });

  it('with flipped bits, is parsed or rejected with a location', async () => {
    await property(fc.array(fc.tuple(fc.nat(whole.length - 1), fc.nat(7)), { minLength: 1, maxLength: 4 }), (flips) => {
      const damaged = Buffer.from(whole);
      for (const [at, bit] of flips) {
        damaged[at] = damaged[at]! ^ (1 << bit);
      }
      for (const requestedFormat of [format, 'auto'] as const) {
        const found = read(damaged, requestedFormat);
        if (found instanceof UsageError) {
          continue;
        }
        expect(found.operations.length).toBeGreaterThan(0);
        expect(found.operations.map(({ index }) => index)).toEqual(found.operations.map((_, at) => at));
      }
    });
  });

  it('with shuffled chunks, is parsed or rejected', async () => {
    await property(fc.tuple(fc.nat(whole.length), fc.nat(whole.length), fc.nat(whole.length)), (cuts) => {
      const [a, b, c] = cuts.toSorted((x, y) => x - y) as [number, number, number];
      const moved = Buffer.concat([
        whole.subarray(0, a),
        whole.subarray(b, c),
        whole.subarray(a, b),
        whole.subarray(c),
      ]);
      read(moved, format);
      read(moved, 'auto');
    });
  });
});

describe('arbitrary bytes', () => {
  it.each(['jsonl', 'edn', 'porcupine', 'auto'] as const)(
    `as %s are parsed or rejected (seed ${seed})`,
    async (format) => {
      await property(fc.uint8Array({ maxLength: 200 }), (bytes) => void read(bytes, format));
      const alphabet = fc.constantFrom(
        ...'{}[]()":\\#_^;, \n\t09aE.-+'.split(''),
        ':type',
        ':invoke',
        '"f"',
        'nil',
        '##Inf',
        '#_',
      );
      await property(fc.array(alphabet, { maxLength: 80 }), (parts) => void read(Buffer.from(parts.join('')), format));
    },
  );
});

describe('nesting', () => {
  const deep = (open: string, close: string): string => open.repeat(100_000) + close.repeat(100_000);

  it.each([
    ['jsonl', `{"index":0,"type":"invoke","process":0,"f":"w","value":${deep('[', ']')}}\n`],
    [
      'jsonl',
      `{"index":0,"type":"invoke","process":0,"f":"w","value":${'{"a":'.repeat(100_000)}1${'}'.repeat(100_001)}\n`,
    ],
    ['edn', `{:type :invoke, :process 0, :f :w, :value ${deep('[', ']')}}\n`],
    ['edn', `{:type :invoke, :process 0, :f :w, :value ${'#t '.repeat(100_000)}1}\n`],
    ['porcupine', `INFO  jepsen.util - 0\t:invoke\t:w\t${deep('(', ')')}\n`],
  ] as const)('of a value in %s is refused where it is too deep', (format, text) => {
    const found = read(Buffer.from(text), format);
    expect(found).toBeInstanceOf(UsageError);
    expect((found as UsageError).message).toMatch(/line 1.*nested more than 1000 deep/s);
  });
});
