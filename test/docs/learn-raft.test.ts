import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { withDirectory } from '../cli/command-line.ts';
import { captured, pageAt, root } from '../support/pages.ts';
import { runStep } from './readme-commands.ts';

const page = pageAt('docs/raft/learn.md');

/** The links whose text is a name in the code, such as a function, and whose target is its file. */
function sourceLinksIn(text: string): { name: string; file: string }[] {
  const links = text.matchAll(/\[`(\w+)`\]\(\.\.\/\.\.\/(src\/[\w/-]+\.ts)\)/g);
  return [...links].map(([, name = '', file = '']) => ({ name, file }));
}

/** Each block of code, with the last link of the paragraph before it. */
const quotes = [...page.matchAll(/((?:^.+\n)+)\n```ts\n([^`]*)```/gm)].map(([, paragraph = '', code = '']) => {
  const { name = '', file = '' } = sourceLinksIn(paragraph).at(-1) ?? {};
  return { name, file, code };
});

const withoutIndentation = (code: string): string => code.replaceAll(/^ +/gm, '');

describe('docs/raft/learn.md', () => {
  it('links each name to the file that declares it', () => {
    const links = sourceLinksIn(page);
    const missing = links.filter(
      ({ name, file }) => !new RegExp(`^(export )?(function|const|interface) ${name}\\b`, 'm').test(pageAt(file)),
    );
    expect(links).not.toHaveLength(0);
    expect(missing).toEqual([]);
  });

  it('names a function before every block of code', () => {
    expect(quotes).not.toHaveLength(0);
    expect(quotes.filter(({ name }) => name !== '')).toHaveLength(captured(page, /^```(ts)$/gm).length);
  });

  it.each(quotes)('quotes whole lines of $name in $file', ({ name, file, code }) => {
    const [body = ''] = captured(pageAt(file), new RegExp(`^(?:export )?function ${name}\\((.*?)^}$`, 'gms'));
    expect(withoutIndentation(body)).toContain(`\n${withoutIndentation(code)}`);
  });

  it('names only mutants that exist', () => {
    const known = captured(pageAt('scripts/mutants/planted.mjs'), /^ {4}name: '([\w-]+)'/gm);
    const named = captured(page, /(?:^|`|The )mutant\s`?([a-z]+-[a-z-]+)/gm);
    expect(named).not.toHaveLength(0);
    expect(named.filter((name) => !known.includes(name))).toEqual([]);
  });
});

const blocks = pageAt('docs/raft/learn.md').matchAll(/```sh\n([^`]*)\n```(?:\n\n```text\n([^`]*))?/g);

/** The first block defines the shell function `mutant`. */
const [setup, ...experiments] = [...blocks].map(([, script = '', output = '']) => ({ script, output }));

describe('the commands of docs/raft/learn.md', { tags: 'slow' }, () => {
  it.each(experiments)('$script', async ({ script, output }) => {
    const { status, stdout, stderr } = await withDirectory((clone) => {
      for (const folder of ['dist', 'scripts']) {
        symlinkSync(join(root, folder), join(clone, folder));
      }
      // `runStep` would ignore the numbers in a sample, but the page's prose refers to them.
      return runStep({ script: `${setup?.script}\n${script}`, sample: '' }, clone);
    });

    expect(status, stdout + stderr).toBe(1);
    expect(output).not.toBe('');
    for (const excerpt of output.split('…\n')) {
      expect(stdout, 'if the output has changed, update the page and the prose that explains it').toContain(excerpt);
    }
  });
});
