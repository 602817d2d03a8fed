import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EdnReader, parseEdn } from '../../../src/history/formats/edn.ts';
import type { EdnValue } from '../../../src/history/formats/edn-values.ts';
import { LocatedError } from '../../../src/history/located-error.ts';

/** Parses all forms of a string, fed in chunks of the given size. */
function forms(text: string, pieceLength = Number.POSITIVE_INFINITY, what: 'elements' | 'whole forms' = 'whole forms') {
  const found: EdnValue[] = [];
  const reader = new EdnReader((form) => found.push(form), what);
  for (let at = 0; at < text.length; at += pieceLength) {
    reader.push(text.slice(at, at + pieceLength));
  }
  return { found, open: reader.end() };
}

describe('values', () => {
  it.each([
    ['nil', null],
    ['true', true],
    ['-12', -12],
    ['+7', 7],
    ['12N', 12],
    ['0x1F', 31],
    ['9007199254740991', 9007199254740991],
    ['9007199254740993', 9007199254740993n],
    ['-9223372036854775808', -9223372036854775808n],
    ['9223372036854775808N', 9223372036854775808n],
    ['1.5', 1.5],
    ['-2.5e-3', -0.0025],
    ['1.25M', 1.25],
    ['##Inf', Number.POSITIVE_INFINITY],
    ['2/3', '2/3'],
    [':read', 'read'],
    [':jepsen.history/op', 'jepsen.history/op'],
    ['symbol', 'symbol'],
    ['"a \\"b\\"\\n\\u00e9"', 'a "b"\né'],
    ['"two\nlines ; [no comment"', 'two\nlines ; [no comment'],
    ['\\a', 'a'],
    ['\\newline', '\n'],
    ['\\u0041', 'A'],
    ['\\(', '('],
    ['[1 (2 3) #{4}]', [1, [2, 3], [4]]],
    ['{:a 1, "b" nil 3 [4]}', { a: 1, b: null, 3: [4] }],
    ['{}', {}],
    ['#:a{:b 1, :c/d 2, :_/e 3, 4 5}', { 'a/b': 1, 'c/d': 2, e: 3, 4: 5 }],
    ['9007199254740993M', 9007199254740993n],
    ['2.0M', 2],
    ['0.100000000000000000010M', '0.10000000000000000001'],
    ["{:error #'db/retry, :type :info}", { error: "#'db/retry", type: 'info' }],
    ['[1 ; a lone carriage return\r 2]', [1, 2]],
    ['#jepsen.history.Op{:index 0, :type :ok}', { index: 0, type: 'ok' }],
    ['#inst "2024-01-01"', '2024-01-01'],
    ['[1 #_ [2 3] 4 #_#_ 5 6 7]', [1, 4, 7]],
    ['^{:doc "x"} [1]', [1]],
    ['[1 ; comment ]\n 2]', [1, 2]],
    ['{:__proto__ 1}', Object.fromEntries([['__proto__', 1]])],
  ])('%s', (text, value) => {
    expect(parseEdn(text)).toEqual(value);
  });

  it('do not depend on chunk boundaries', () => {
    const text = '#a.B{:k [1 "x\\"y" \\newline 9007199254740993] #_ no :z #{nil}} ; end\n(-1.5e3 :q) "" sym';
    const { found } = forms(text);
    expect(found).toHaveLength(4);
    for (let length = 1; length < text.length; length++) {
      expect(forms(text, length).found).toEqual(found);
    }
  });

  it('round-trip', async () => {
    const write = (value: unknown): string => {
      if (value === null) {
        return 'nil';
      }
      if (typeof value === 'string') {
        return JSON.stringify(value);
      }
      if (Array.isArray(value)) {
        return `[${value.map(write).join(' ')}]`;
      }
      if (typeof value !== 'object') {
        return String(value);
      }
      return `{${Object.entries(value)
        .map(([key, field]) => `${JSON.stringify(key)} ${write(field)}`)
        .join(', ')}}`;
    };
    const { value } = fc.letrec((tie) => ({
      value: fc.oneof(
        { maxDepth: 4 },
        fc.constantFrom(null, true, false),
        fc.maxSafeInteger(),
        fc.bigInt({ min: 2n ** 53n, max: 2n ** 70n }),
        fc.string(),
        fc.array(tie('value')),
        fc.dictionary(fc.string(), tie('value')),
      ),
    }));
    await fc.assert(
      fc.property(value, fc.integer({ min: 1, max: 20 }), (tree, length) => {
        expect(forms(write(tree), length).found).toEqual([tree]);
      }),
    );
  });

  it('are rejected beyond the maximum nesting depth', () => {
    expect(parseEdn(`${'['.repeat(1000)}${']'.repeat(1000)}`)).toHaveLength(1);
    for (const open of ['[', '{', '#_', '#tag ', '#{']) {
      expect(() => forms(open.repeat(200_000))).toThrow('nested more than 1000 deep');
    }
  });

  it('are rejected if a string or token is too long', () => {
    expect(() => forms(`"${'x'.repeat(2 ** 24 + 1)}`, 2 ** 22)).toThrowErrorMatchingSnapshot();
    expect(() => forms('x'.repeat(2 ** 20), 1000)).toThrowErrorMatchingSnapshot();
  });

  it('are rejected if a map has duplicate keys', () => {
    expect(() => parseEdn('{:a 1 :b 2 "a" 3}')).toThrow('duplicate map key a');
  });

  it('become pairs if they are jepsen.independent tuples, in any notation', () => {
    expect(parseEdn('#jepsen.independent.Tuple [5 [1 2]]')).toEqual([5, [1, 2]]);
    expect(parseEdn('#jepsen.independent.Tuple{:key 5, :value nil}')).toEqual([5, null]);
    expect(parseEdn('#jepsen.independent.Tuple{:k "x", :v 1}')).toEqual(['x', 1]);
  });
});

describe('elements', () => {
  it('of a top-level vector or list are emitted one by one', () => {
    expect(forms('; ops\n[{:a 1} {:b [2]}]\n({:c 3})', 3, 'elements').found).toEqual([{ a: 1 }, { b: [2] }, { c: 3 }]);
    expect(forms('#jepsen.History [{:a 1}]', 3, 'elements').found).toEqual([{ a: 1 }]);
  });

  it('are emitted before the input ends', () => {
    const found: EdnValue[] = [];
    const reader = new EdnReader((form) => found.push(form), 'elements');
    reader.push('[{:a 1} {:b');
    expect(found).toEqual([{ a: 1 }]);
    expect(reader.end()).toEqual({ line: 1, column: 9 });
  });
});

describe('syntax errors and their locations', () => {
  it.each([
    ['[1 2\n 3}', 'expected the end of the vector that begins at line 1, column 1, found }', 2, 3],
    ['{:a 1 :b}', 'the last key of a map has no value', 1, 1],
    ['\n  ]', 'unmatched ]', 2, 3],
    ['[12abc]', 'not a number: 12abc', 1, 2],
    ['[1 #_]', 'expected a form that begins at line 1, column 4', 1, 6],
    ['[# a]', 'expected a tag after #', 1, 2],
    ['"one\ntwo" ]', 'unmatched ]', 2, 6],
    ['[1', 'unexpected end of input', 1, 1],
    ['"abc', 'unexpected end of input', 1, 1],
    ['1 2', 'expected one form, found 2', 1, 1],
    ['', 'expected one form, found 0', 1, 1],
  ])('%j', (text, message, line, column) => {
    try {
      parseEdn(text);
      expect.unreachable();
    } catch (thrown) {
      expect(thrown).toBeInstanceOf(LocatedError);
      expect((thrown as LocatedError).message).toContain(message);
      expect((thrown as LocatedError).location).toEqual({ line, column });
    }
  });
});
