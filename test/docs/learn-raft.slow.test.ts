import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { withDirectory } from '../cli/command-line.ts';
import { pageAt, root } from '../support/pages.ts';
import { runStep } from './readme-commands.ts';

const blocks = pageAt('docs/raft/learn.md').matchAll(/```sh\n([^`]*)\n```(?:\n\n```text\n([^`]*))?/g);

/** The first block defines the shell function `mutant`. */
const [setup, ...experiments] = [...blocks].map(([, script = '', output = '']) => ({ script, output }));

describe('the commands of docs/raft/learn.md', () => {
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
