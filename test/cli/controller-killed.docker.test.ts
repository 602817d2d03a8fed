// @module-tag integration

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import type { Results } from '../../src/checker/verdict.ts';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import type { TestRecord } from '../../src/controller/store/run-folder.ts';
import { leftovers } from '../cluster/docker/support.ts';
import { needsDocker } from '../support/needs.ts';
import { scaled, testSeed } from '../support/scale.ts';
import { run, start, withDirectory } from './command-line.ts';

const kills = scaled(1, 3);
const seed = testSeed(1);

describe.skipIf(!(await needsDocker()))(`a controller killed with SIGKILL, ${kills} times (seed ${seed})`, () => {
  const random = seededRandom(seed);
  const killTimesMs = Array.from({ length: kills }, () => random.integer(300, 12_000));

  it.each(killTimesMs)(
    'leaks no Docker resources and leaves a checkable folder, killed after %i ms',
    async (killAtMs) => {
      await withDirectory(async (runs) => {
        const nemesis = 'partition:every=3:for=1.5,pause:every=4,kill:every=4';
        const args = [
          'run',
          '--nemesis',
          nemesis,
          '--time-limit',
          '60',
          '--seed',
          String(killAtMs),
          '--runs-dir',
          runs,
        ];
        const running = start(args);
        await sleep(killAtMs);
        running.kill('SIGKILL');
        await running.finished;
        const folder = folderIn(runs);
        // The folder is created first, so without it there is nothing to clean up.
        if (folder === null) {
          return;
        }
        const { runId } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8')) as TestRecord;
        const { docker } = await connectEngine();
        await expect.poll(() => leftovers(docker, runId), { interval: 250 }).toEqual([]);
        const { status, stdout, stderr } = await run(['check', folder, '--json']);
        const results = JSON.parse(stdout) as Results;
        // The system is correct, but a run without final reads is never valid.
        expect(results.anomalies, stderr).toEqual([]);
        expect(results.valid).toBe('unknown');
        expect(status).toBe(2);
        expect(existsSync(join(folder, 'results.json'))).toBe(true);
      });
    },
  );
});

function folderIn(runs: string): string | null {
  const files = readdirSync(runs, { recursive: true, encoding: 'utf8' });
  const test = files.find((name) => name.endsWith('test.json') && !name.startsWith('latest'));
  return test === undefined ? null : join(runs, test, '..');
}

function sleep(durationMs: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, durationMs));
}
