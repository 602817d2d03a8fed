// @module-tag slow

import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { systemKinds } from '../../../src/system/kind.ts';
import { needsDocker } from '../../support/needs.ts';
import { run, withDirectory } from '../command-line.ts';

const packageDirectory = join(import.meta.dirname, '../../..');

it.runIf(await needsDocker()).each(systemKinds)('the %s starter passes `raft-chaos run` unchanged', async (kind) => {
  await withDirectory(async (directory) => {
    mkdirSync(join(directory, 'node_modules'));
    symlinkSync(packageDirectory, join(directory, 'node_modules', 'raft-chaos'));
    await run(['init', '--kind', kind], {}, directory);
    const { status, stdout, stderr } = await run(['run', '--time-limit', '20'], {}, directory);
    expect(stdout, stderr).toMatch(/^VALID .*\n(.*\n)*.* --system \.\/system\.ts /);
    expect(status).toBe(0);
  });
});
