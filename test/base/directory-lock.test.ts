import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe } from 'vitest';
import { longPath, root, setUp, testExclusion } from './directory-lock.fixtures.ts';

setUp();

describe.each([longPath])('a lock on the directory %s', (directory) => {
  beforeEach(() => void mkdirSync(join(root, directory), { recursive: true }));

  testExclusion(directory);
});
