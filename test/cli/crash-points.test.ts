// @module-tag integration

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Operation } from '../../src/history/operation.ts';
import { runInProcess } from './command-line.ts';

describe('crash-points', () => {
  let runs: string;
  beforeEach(() => {
    runs = mkdtempSync(join(tmpdir(), 'crash-points-'));
  });
  afterEach(() => rmSync(runs, { recursive: true }));
  const crashPoints = (...args: readonly string[]) =>
    runInProcess([
      'run',
      'crash-points',
      '--backend',
      'sim',
      '--nodes',
      '1',
      '--seed',
      '1',
      '--runs-dir',
      runs,
      ...args,
    ]);

  it('reaches each point after an acknowledged write, and ends with the last', async () => {
    const { status, stdout } = await crashPoints('--points', '4', '--json');
    expect(status, stdout).toBe(0);
    const { folder } = JSON.parse(stdout) as { folder: string };
    const lines = readFileSync(join(folder, 'history.jsonl'), 'utf8').trim();
    const history = lines.split('\n').map((line) => JSON.parse(line) as Operation);
    const steps = history.flatMap(({ type, f, value }) => {
      if (type === 'invoke' && f === 'start-power') {
        return [String((value as { target: { call: number } }).target.call)];
      }
      if (type === 'info' && f === 'stop-power') {
        return ['.'];
      }
      return type === 'ok' && f === 'broadcast' ? ['w'] : [];
    });
    expect(steps.join('')).toMatch(/^w+1w*\.w+2w*\.w+3w*\.w+4w*\.w+$/);
    expect(history.at(-1)?.time).toBeLessThan(60e9);
  });

  it.each([
    [['--points', '50', '--time-limit', '2'], /only \d+ of 50 faults were injected/],
    [['--points', '3', '--rate', '0.1', '--time-limit', '300'], /of 3 crash points were not reached in time/],
  ])('is unknown if points were not reached: %s', async (args, reason) => {
    const { status, stdout } = await crashPoints(...args);
    expect(stdout).toMatch(reason);
    expect(status).toBe(2);
  });

  it.each([
    ['--nemesis', 'kill'],
    ['--episodes', '1'],
  ])('rejects %s', async (flag, value) => {
    expect((await crashPoints(flag, value)).stderr).toContain(`${flag} does not apply`);
  });
});
