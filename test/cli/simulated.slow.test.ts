import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Results } from '../../src/checker/verdict.ts';
import type { TestRecord } from '../../src/controller/store/run-folder.ts';
import type { RunSize } from '../../src/controller/store/shrink-record.ts';
import { nodeNemesisKinds } from '../../src/nemesis/spec.ts';
import { runInProcess, start, withDirectory } from './command-line.ts';

/** Fixed, since a swarm would draw up to eight times as many operations. */
const light = ['--rate', '50', '--concurrency', '2n'];

interface RunJson extends Results {
  readonly folder: string;
  readonly historySha256: string;
}

interface SwarmJson {
  readonly requested: number;
  readonly completed: number;
  readonly firstSeed: number;
  readonly verified: number;
  readonly notValid: readonly { readonly historySha256: string; readonly folder: string | null }[];
  readonly valid: number;
  readonly invalid: number;
  readonly failed: number;
  readonly shrunk: Record<'from' | 'to', RunSize> & { readonly isMinimal: boolean; readonly run: RunJson };
}

describe('raft-chaos run without an engine', () => {
  it('injects every kind of fault with evidence, and prints a command that reproduces the run', async () => {
    await withDirectory(async (runs) => {
      const nemeses = nodeNemesisKinds.map(({ name }) => `${name}:every=6:for=3`).join(',');
      const args = [
        'run',
        '--backend',
        'sim',
        '--nemesis',
        nemeses,
        '--time-limit',
        '10',
        '--rate',
        '20',
        '--seed',
        '1',
      ];
      const { status, stdout, stderr } = await runInProcess([...args, '--runs-dir', runs, '--json']);
      const results = JSON.parse(stdout) as RunJson;
      expect(status, `${results.summary}\n${stderr}`).toBe(0);
      // With so many overlapping faults, some have no effect. Other tests check the effect of
      // each kind.
      for (const { name } of nodeNemesisKinds) {
        const faults = results.faults.filter((fault) => fault.nemesis === name);
        expect(faults.length, name).toBeGreaterThan(0);
        for (const { evidence } of faults) {
          expect(evidence.length, name).toBeGreaterThan(0);
        }
      }
      const { command } = JSON.parse(readFileSync(join(results.folder, 'test.json'), 'utf8')) as TestRecord;
      const rerun = await runInProcess([...command.split(' ').slice(1), '--runs-dir', runs, '--json']);
      expect((JSON.parse(rerun.stdout) as RunJson).historySha256).toBe(results.historySha256);
    });
  });
});

describe('raft-chaos run --backend sim --seeds', () => {
  it('runs a swarm, and stores no valid runs', async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--backend', 'sim', '--seeds', '4', '--seed', '549', '--time-limit', '2', ...light];
      const { status, stdout, stderr } = await runInProcess([...args, '--runs-dir', runs]);
      expect(stdout, stderr).toMatch(/4 of 4 runs: 4 valid, 0 invalid, 0 unknown; \d+ s simulated/);
      expect(stdout).toContain('1 passed the determinism check');
      expect(stdout).toMatch(/workloads: +\d \w+/);
      expect(status).toBe(0);
      expect(stderr).toContain('seeds from 549');
      expect(readdirSync(runs)).toEqual([]);
    });
  });

  it('finds a planted bug, stores the run, shrinks it, and replays both exactly', async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--backend', 'sim', '--seeds', '200', '--seed', '1', '--bug', 'lost-ack', '--nodes', '3'];
      const nemesis = 'partition:shape=isolate-leader:every=2:for=1.5';
      const faultArgs = ['--nemesis', nemesis, '--time-limit', '4', '--shrink', '90', '--runs-dir', runs, '--json'];
      const { status, stdout, stderr } = await runInProcess([...args, ...faultArgs, ...light]);
      expect(status, stderr).toBe(1);
      const found = JSON.parse(stdout) as SwarmJson;
      expect(found).toMatchObject({ requested: 200, firstSeed: 1 });
      expect(found.completed).toBeLessThan(200);
      expect(found.invalid).toBeGreaterThan(0);
      expect(found.failed).toBe(0);
      const stored = found.notValid.find((entry) => entry.folder !== null);
      const { from, to, isMinimal, run: small } = found.shrunk;
      expect(to.faults).toBeLessThanOrEqual(3);
      // The budget is wall-clock time, so on a busy machine it may end the search early.
      expect(to.operations).toBeLessThanOrEqual(isMinimal ? 20 : from.operations - 1);
      for (const entry of [stored, small]) {
        const replayed = await runInProcess(['replay', entry?.folder ?? '', '--runs-dir', runs]);
        expect(replayed.stdout).toContain('1 of 1 had the same history');
        expect(replayed.status).toBe(1);
      }
    });
  });

  it('counts failures instead of stopping with --keep-going', async () => {
    await withDirectory(async (runs) => {
      const args = [
        'run',
        '--backend',
        'sim',
        '--seeds',
        '2',
        '--seed',
        '1',
        '--bug',
        'lost-ack',
        '--keep-going',
        '--shrink',
        '0',
      ];
      const nemesis = ['--nemesis', 'partition:shape=isolate-leader:every=4:for=2'];
      const { status, stdout } = await runInProcess([
        ...[...args, ...nemesis, ...light],
        ...['--nodes', '3', '--time-limit', '5', '--runs-dir', runs],
      ]);
      const [, invalid] = /2 of 2 runs: \d+ valid, (\d+) invalid/.exec(stdout) ?? [];
      expect(Number(invalid)).toBeGreaterThan(1);
      expect(stdout).toContain('run 1, with seed 1');
      expect(JSON.parse(readFileSync(join(runs, 'latest/test.json'), 'utf8'))).toMatchObject({ options: { seed: 1 } });
      expect(stdout).toMatch(/^ {2}INVALID {2}seed \d+ .*\n( .*\n)*\nINVALID /m);
      expect(stdout).toMatch(/reproduce: +raft-chaos run .*--backend sim .*--nodes 3.*\n {2}report: .*\n$/);
      expect(status).toBe(1);
    });
  });
});

describe('a swarm that is interrupted', () => {
  it('is not valid, because some runs were skipped', async () => {
    await withDirectory(async (runs) => {
      const args = ['run', '--backend', 'sim', '--seeds', '100000', '--seed', '1', '--time-limit', '2', ...light];
      const running = start([...args, '--runs-dir', runs, '--json']);
      await running.waitForStderr('swarm of 100000');
      await new Promise((resolve) => setTimeout(resolve, 500));
      running.kill('SIGINT');
      const { status, stdout, stderr } = await running.finished;
      expect(stderr).toContain('stopping gracefully');
      const { completed } = JSON.parse(stdout) as SwarmJson;
      expect(JSON.parse(stdout)).toMatchObject({ interrupted: true, requested: 100_000 });
      expect(completed).toBeLessThan(100_000);
      expect(status).toBe(completed === 0 ? 255 : 2);
    });
  });
});
