// Text from nodes, files and options must stay text in a CI log, a shell and Markdown.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { escapeForLog, escapeQuotedWords, shellQuote } from '../../src/base/escape.ts';
import { escapeMarkdown } from '../../src/report/markdown.ts';
import { runInProcess, withDirectory, writeFiles } from './command-line.ts';

const runnerCommand = /^\s*::|##\w*\[/m;
const pieces = [
  '::error::',
  '##[error]',
  '##vso[task.x]',
  '#',
  ':',
  '\n',
  ' ',
  '\t',
  '\r',
  "'",
  '\\',
  'a',
  'é',
  '\u202e',
];
const hostileText = fc.string({ unit: fc.constantFrom(...pieces) });

it('leaves no command for a runner, and keeps the meaning of JSON', async () => {
  await fc.assert(
    fc.asyncProperty(hostileText, async (text) => {
      expect(escapeForLog(text)).not.toMatch(runnerCommand);
      expect(JSON.parse(escapeForLog(JSON.stringify([text], null, 2)))).toEqual([text]);
    }),
  );
});

it('prints a command on one line, from which a shell gets the same words', async () => {
  const words = await fc.sample(hostileText, { numRuns: 200 });
  const command = escapeForLog(escapeQuotedWords(`printf '%s\\0' ${words.map(shellQuote).join(' ')}`));
  expect(command).not.toContain('\n');
  expect(execFileSync('bash', ['-c', command], { encoding: 'utf8' }).split('\0').slice(0, -1)).toEqual(words);
});

it.each([[[]], [['--json']]])('prints no command from a history with %j', (flags) =>
  withDirectory(async (directory) => {
    const process = `a\n::error::forged ##[error]${'x'.repeat(70)} ::warning::forged`;
    writeFiles(directory, { 'h.jsonl': JSON.stringify({ process, f: 'get', key: 'x', result: 7, start: 0, end: 1 }) });
    const { stdout, stderr } = await runInProcess(['check', join(directory, 'h.jsonl'), '--initial', 'null', ...flags]);
    expect(stdout).toContain('forged');
    expect(stdout + stderr).not.toMatch(runnerCommand);
  }),
);

it.each([
  ['ask @some-team/admins, (@ann)', 'ask `@some-team/admins`, \\(`@ann`\\)'],
  ['see #12#13, o/r#4 and GH-5', 'see `#12#13`, o/r`#4` and `GH-5`'],
  ['`@ann`', '\\``@ann`\\`'],
  ['https://example.test/o/r/issues/1 costs $1$', '`https://example.test/o/r/issues/1` costs \\$1\\$'],
])('notifies nobody in Markdown: %s', (text, markdown) => {
  expect(escapeMarkdown(text)).toBe(markdown);
});
