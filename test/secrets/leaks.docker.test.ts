// @module-tag slow

import { expect, it } from 'vitest';
import { needsDocker } from '../support/needs.ts';
import { failingNightlyRun, failingRun, passwordVariable, withLeakyProject } from './leaky-project.ts';

it.skipIf(!(await needsDocker()))('keeps secrets out of all that Docker runs write', { timeout: 600_000 }, () =>
  withLeakyProject('docker', async (project) => {
    const { folder } = await failingRun(project);
    const replayed = await project.cli(1, ['replay', folder], passwordVariable);
    expect(replayed.stdout).toContain('reproduced: 1 of 1');
    await project.cli(1, ['shrink', folder, '--budget', '60', '--only-history']);
    await project.cli(0, ['inspect', folder, '--all', '--limit', '1000']);
    await failingNightlyRun(project, 60);
  }),
);
