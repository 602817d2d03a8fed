import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { folder, page, runFound, setUp } from './found.fixtures.ts';
import { needsChromium } from './support/needs.ts';

setUp();

describe('npm run found', () => {
  const chromium = needsChromium();
  it.runIf(chromium)('measures a simulated row, and does not repeat finished runs', { timeout: 300_000 }, () => {
    const env = { ...process.env, RAFT_CHAOS_CHROMIUM: String(chromium) };
    const args = ['--runs', '1', '--controls', '1', 'lowdb'];
    expect(runFound(['--part', 'bug', ...args], env).stdout).toMatch(/^lowdb, bug, seed 1, .*\n$/);
    expect(existsSync(join(folder, 'found/lowdb.webp'))).toBe(true);
    const resumed = runFound(['--part', 'bug', '--part', 'control', ...args], env);
    expect(resumed).toMatchObject({ status: 0, stdout: expect.stringMatching(/^lowdb, control, seed 1, .*\n$/) });
    expect(page()).toMatch(/\| 1 of 1, \d+ s \| 1 of 1 valid \(10 simulations each\) \| not run \|/);
  });
});
