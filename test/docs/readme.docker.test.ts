// @module-tag integration

import { expect, it } from 'vitest';
import { needsDocker } from '../support/needs.ts';
import { readme, runInClone } from './readme-commands.ts';

it.runIf(await needsDocker())('the main command of the README tests containers', async () => {
  const { status, stdout, stderr } = await runInClone(readme[0]);
  expect(status, stdout + stderr).toBe(0);
  expect(stdout).toMatch(/^VALID.*total-order.*--backend docker.*report\.html/s);
});
