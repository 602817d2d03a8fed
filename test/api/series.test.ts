import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import type { RunResult } from '../../src/api/run-result.ts';
import { runSeries } from '../../src/api/series.ts';
import { Interrupt } from '../../src/base/interrupt.ts';
import { resolveLatest, updateLatest } from '../../src/base/real/latest-run.ts';
import { runInProcess, withDirectory } from '../cli/command-line.ts';

afterEach(() => void vi.unstubAllEnvs());

it('leaves runs/latest at the failure, although a valid run started later', () =>
  withDirectory(async (runs) => {
    const run = async (seed: number) => {
      const folder = join(runs, 'test', `${seed}`);
      mkdirSync(join(folder, `seed-${seed}`), { recursive: true });
      updateLatest(folder);
      return { kind: 'checked', folder, valid: seed !== 2 } as RunResult;
    };
    const context = { interrupt: new Interrupt(), emit: () => undefined };
    await runSeries({ firstSeed: 1, count: 3, poolSize: 1, keepGoing: true, run }, context);
    expect(readdirSync(resolveLatest(join(runs, 'latest')))).toEqual(['seed-2']);
  }));

it('refuses --parallel for a single run', async () => {
  const { stderr } = await runInProcess(['run', '--backend', 'docker', '--parallel', '2']);
  expect(stderr).toContain('--parallel requires --seeds');
});

it("does not apply the environment's pool size to a simulation", async () => {
  vi.stubEnv('RAFT_CHAOS_PARALLEL', '2');
  // `--shrink` is refused after the backend has been accepted, and saves the run.
  const { stderr } = await runInProcess(['run', '--backend', 'sim', '--shrink', '1s']);
  expect(stderr).toContain('--shrink requires');
});
