import { spawnSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { escapeControl, escapeControlLines, escapePath, shellQuote } from '../../src/base/escape.ts';

it('escapes control characters, bidi overrides and line breaks only', () => {
  expect(escapeControl('\u001b[2J\u009b31m\u202egnp\u2028\r\n\u0007')).toBe(
    '\\u001b[2J\\u009b31m\\u202egnp\\u2028\\u000d\\u000a\\u0007',
  );
  for (const text of ['tab\tand space', 'Größe 漢字 😀 ↩ “quoted”', '\\u001b']) {
    expect(escapeControl(text)).toBe(text);
  }
  expect(escapeControlLines('a\u0000\nb')).toBe('a\\u0000\nb');
});

it('preserves the meaning of a JSON document', () => {
  const document = { 'a\u009b': ['\u202e', '\u{e0001}', '\n'] };
  const text = escapeControlLines(JSON.stringify(document, null, 2));
  expect(text).not.toMatch(/[\u0080-\u009f\u202e]/);
  expect(JSON.parse(text)).toEqual(document);
});

it.each(['--seed', 'partition:every=10,kill', '', 'two words', "it's", '$(id) `id` "; rm -rf ~ #', 'a\nb', '*'])(
  'quotes %j as one shell argument',
  (word) => {
    const { stdout } = spawnSync('sh', ['-c', `printf '<%s>' ${shellQuote(word)}`], { encoding: 'utf8' });
    expect(stdout).toBe(`<${word}>`);
  },
);

it('escapes a path reversibly, into names that artifacts and file systems accept', async () => {
  expect(escapePath('$G/größe 1/n1:80%3A')).toBe('$G/größe 1/n1%3A80%253A');
  const name = fc
    .string({ unit: fc.constantFrom(...'%":<>|*?\\\r\n.3Aa é😀'), minLength: 1, maxLength: 255, size: 'max' })
    .filter((text) => text !== '.' && text !== '..');
  const path = fc.array(name, { minLength: 1, maxLength: 3 }).map((names) => names.join('/'));
  const isReversible = (original: string): void => {
    const escaped = escapePath(original);
    expect(decodeURIComponent(escaped.replaceAll('%/%', ''))).toBe(original);
    for (const part of escaped.split('/')) {
      expect(part).not.toMatch(/[":<>|*?\\\r\n]|^\.{0,2}$/);
      expect(Buffer.byteLength(part)).toBeLessThanOrEqual(255);
    }
  };
  await fc.assert(fc.property(path, isReversible), { examples: [[`${':'.repeat(120)}..`]] });
});
