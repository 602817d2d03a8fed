import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { captured, pageAt, root } from '../support/pages.ts';

const page = pageAt('docs/raft/core.md');
const unindented = (code: string): string => code.replaceAll(/^ +/gm, '');

it('docs/raft/core.md shows what the example prints', () => {
  const output = execFileSync(process.execPath, [join(root, 'dist/examples/library/core/main.js')], {
    encoding: 'utf8',
  });
  expect(captured(page, /```text\n(.*?)```/gs)).toEqual([output]);
});

it('the code of docs/raft/core.md is that of the example', () => {
  const excerpts = captured(page, /```ts\n(.*?)```/gs);
  expect(excerpts).not.toHaveLength(0);
  for (const excerpt of excerpts) {
    expect(unindented(pageAt('examples/library/core/main.ts'))).toContain(unindented(excerpt));
  }
});
