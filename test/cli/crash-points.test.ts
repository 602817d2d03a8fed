// @module-tag integration

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { episodesOf } from '../../src/history/events.ts';
import type { Operation } from '../../src/history/operation.ts';
import { specOf } from '../support/spec.ts';
import { runInProcess } from './command-line.ts';

describe('the scenario crash-points', () => {
  let runs: string;
  beforeEach(() => {
    runs = mkdtempSync(join(tmpdir(), 'crash-points-'));
  });
  afterEach(() => rmSync(runs, { recursive: true }));
  const crashPoints = (...args: readonly string[]) =>
    runInProcess([
      'run',
      '--scenario',
      'crash-points',
      '--backend',
      'sim',
      '--nodes',
      '1',
      '--workload',
      'broadcast',
      '--seed',
      '1',
      '--runs-dir',
      runs,
      ...args,
    ]);

  it('reaches each point after an acknowledged write, and ends with the last', async () => {
    const { status, stdout } = await crashPoints('--rate', '20', '--json');
    expect(status, stdout).toBe(0);
    const { folder } = JSON.parse(stdout) as { folder: string };
    const lines = readFileSync(join(folder, 'history.jsonl'), 'utf8').trim();
    const history = lines.split('\n').map((line) => JSON.parse(line) as Operation);
    const steps = history.flatMap(({ type, f }, index) => {
      if (type === 'invoke' && f === 'start-power') {
        const { steps: planned } = episodesOf(history.slice(0, index)).at(-1)!.episode;
        return planned.flatMap(({ wait }) => (wait?.for === 'point' ? String(wait.nth) : []));
      }
      if (type === 'info' && f === 'stop-power') {
        return ['.'];
      }
      return type === 'ok' && f === 'broadcast' ? ['w'] : [];
    });
    const points = Array.from({ length: 30 }, (_, index) => `w+${index + 1}w*\\.`);
    expect(steps.join('')).toMatch(new RegExp(`^${points.join('')}w+$`));
    expect(history.at(-1)?.time).toBeLessThan(300e9);
  });

  it('says how many points were not reached', async () => {
    const { status, stdout } = await crashPoints('--rate', '0.1', '--time-limit', '60');
    expect(stdout).toMatch(/\d+ of \d+ points were not reached in time/);
    expect(status).toBe(0);
  });

  it('keeps its small cluster if another of the nemeses needs more nodes', async () => {
    const system = await loadSystem('systems/etcd.ts');
    const spec = specOf({ backend: 'docker', system, scenario: 'crash-points', nemeses: ['partition', 'kill'] }, 1);
    expect(spec.nodes).toEqual(['n1']);
  });

  it('rejects a nemesis that crashes no node', async () => {
    expect((await crashPoints('--nemesis', 'pause')).stderr).toContain('the scenario crash-points does not apply');
  });
});
