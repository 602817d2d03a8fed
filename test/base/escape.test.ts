import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { escapeControl, escapeControlLines, shellQuote } from '../../src/base/escape.ts';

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
