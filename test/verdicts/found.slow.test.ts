import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { needsChromium } from '../support/needs.ts';
import { foundSuite, runSuite, writeSuite } from './fixtures.ts';

const chromium = needsChromium();

it.runIf(chromium)('measures a simulated row, and does not repeat finished runs', () => {
  const folder = writeSuite(foundSuite);
  const env = { ...process.env, RAFT_CHAOS_CHROMIUM: String(chromium) };
  expect(runSuite(folder, ['lowdb/bug'], env)).toMatchObject({ status: 0, stderr: '' });
  expect(existsSync(join(folder, 'found/lowdb.webp'))).toBe(true);

  const resumed = runSuite(folder, ['lowdb'], env);
  expect(resumed).toMatchObject({ status: 0, stderr: '' });
  expect(resumed.stdout.match(/^lowdb\/bug, .* 0 s\)/gm)).toHaveLength(3);
  const page = readFileSync(join(folder, 'found.md'), 'utf8');
  expect(page).toMatch(/\| [1-3] of 3, \d+ s \| 2 of 2 valid \(10 simulations each\); safe \| yes \|/);
});
