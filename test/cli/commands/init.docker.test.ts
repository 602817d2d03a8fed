// @module-tag slow

import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { needsDocker } from '../../support/needs.ts';
import { run, withDirectory } from '../command-line.ts';

const packageDirectory = join(import.meta.dirname, '../../..');

it.runIf(await needsDocker())('the generated files pass `raft-chaos run` unchanged', async () => {
  await withDirectory(async (directory) => {
    mkdirSync(join(directory, 'node_modules'));
    symlinkSync(packageDirectory, join(directory, 'node_modules', 'raft-chaos'));
    await run(['init'], {}, directory);
    const { status, stdout, stderr } = await run(['run', '--time-limit', '20'], {}, directory);
    expect(stdout, stderr).toMatch(/^VALID .*\n(.*\n)*.* --system \.\/system\.ts /);
    expect(status).toBe(0);
  });
});
