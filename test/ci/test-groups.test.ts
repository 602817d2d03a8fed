import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { readRepoFile } from './steps.ts';

const testFiles = readdirSync(join(import.meta.dirname, '..'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.test.ts'))
  .map((name) => `test/${name}`);

const containing = (pattern: RegExp): string[] => testFiles.filter((file) => pattern.test(readRepoFile(file)));
const endingWith = (suffix: string): string[] => testFiles.filter((file) => file.endsWith(suffix));

it('exactly the test files that need Docker end in .docker.test.ts', () => {
  expect(endingWith('.docker.test.ts')).toEqual(containing(/needsDocker\(\)/));
});

it('no test is retried, because a retry would hide a race condition', () => {
  expect(readRepoFile('vitest.config.ts')).not.toMatch(/\bretry\b/);
  expect(containing(/[{,]\s+retry: (\d|\{)/)).toEqual([]);
});
