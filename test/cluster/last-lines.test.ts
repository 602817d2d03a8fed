import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { lastLines } from '../../src/cluster/last-lines.ts';

it('shows the message of the last error, whatever Node.js prints after it', () => {
  const { stderr } = spawnSync(process.execPath, ['-e', "require('no-such-package')"], { encoding: 'utf8' });
  expect(lastLines(stderr)).toMatch(/^Error: Cannot find module 'no-such-package'$/m);
});

it('shows the last five lines if the last error is far from the end', () => {
  const lines = Array.from({ length: 20 }, (_, index) => `line ${index}`);
  expect(lastLines(['Error: long ago', ...lines].join('\n'))).toBe(lines.slice(-5).join('\n'));
});
