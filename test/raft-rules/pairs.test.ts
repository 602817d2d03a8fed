// A rule cannot be added without its test. Nearly all the prose in the monitors' code is the wording
// of violations, and each pair (see monitors/pairs.ts) spells out the violation that it expects.

import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Node } from 'typescript';
import { expect, it } from 'vitest';

// `import` would first scan the whole compiler for its exports.
const ts = createRequire(import.meta.url)('typescript') as typeof import('typescript');

const root = join(import.meta.dirname, '../..');
const read = (file: string) => readFileSync(join(root, file), 'utf8');

function filesIn(folder: string): string[] {
  const names = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' });
  return names.filter((name) => /\.(ts|snap)$/.test(name)).map((name) => `${folder}/${name}`);
}

/** Returns the strings, and the parts of templates between their values, of three or more words. */
function phrasesIn(file: string): string[] {
  const source = ts.createSourceFile(file, read(file), ts.ScriptTarget.Latest);
  const phrases: string[] = [];
  const visit = (node: Node): void => {
    if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)) {
      phrases.push(node.text);
    }
    // `findings.note` names a kind of evidence.
    if (!(ts.isCallExpression(node) && node.expression.getText(source).endsWith('findings.note'))) {
      ts.forEachChild(node, visit);
    }
  };
  visit(source);
  return phrases.filter((phrase) => /\w \S+ \w/.test(phrase));
}

it('each violation that a monitor can report is expected by a test', () => {
  const folders = ['raft-rules/monitors', 'node/monitors'];
  const sources = folders.flatMap((folder) => filesIn(`src/${folder}`));
  const tests = [...folders.flatMap((folder) => filesIn(`test/${folder}`)), 'test/raft-rules/invariants.test.ts'];
  const expected = tests.map(read).join('\n');
  // Snapshots escape their backticks.
  const isExpected = (phrase: string) =>
    [phrase, phrase.replaceAll('`', '\\`')].some((text) => expected.includes(text));

  const untested = ['src/raft-rules/invariants.ts', 'src/raft-rules/guarantees.ts', ...sources]
    // These files name states and kinds of evidence, and word no violation.
    .filter((file) => !/(rare-states|trace-findings)\.ts$/.test(file))
    .flatMap((file) => phrasesIn(file).map((phrase) => ({ file, phrase })))
    .filter(({ phrase }) => !isExpected(phrase));
  expect(untested).toEqual([]);
});
