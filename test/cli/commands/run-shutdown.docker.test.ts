// @module-tag integration

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { needsDocker } from '../../support/needs.ts';
import { run, start, withDirectory } from '../command-line.ts';
import { leftoversIn } from '../engine-leftovers.ts';

describe.skipIf(!(await needsDocker()))('shutdown of a Docker run', () => {
  it('reports a subnet that is in use', async () => {
    await withDirectory(async (runs) => {
      const { status, stderr } = await run(['run', '--runs-dir', runs], { RAFT_CHAOS_SUBNET: '172.17.0.0/28' });
      expect(stderr).toContain('172.17.0.0/28 is in use');
      expect(status).toBe(255);
    });
  });

  it('heals, reads and checks on the first Ctrl-C', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      const running = start(['run', '--nodes', '3', '--nemesis', 'none', '--time-limit', '60', '--runs-dir', runs]);
      await running.waitForStderr('running');
      await new Promise((resolve) => setTimeout(resolve, 1000));
      running.kill('SIGINT');
      const { status, stdout } = await running.finished;
      expect(stdout).toMatch(/^UNKNOWN.*stopped by a signal/);
      expect(status).toBe(2);
      expect(await leftoversIn(join(runs, 'latest'))).toEqual([]);
    });
  });

  it('does not blame a node that was killed externally, and prints no colour without a TTY', {
    tags: 'slow',
  }, async () => {
    await withDirectory(async (runs) => {
      const running = start(['run', '--nodes', '3', '--nemesis', 'none', '--time-limit', '10', '--runs-dir', runs]);
      await running.waitForStderr('running');
      const { runId } = JSON.parse(readFileSync(join(runs, 'latest', 'test.json'), 'utf8')) as { runId: string };
      const filters = ['--filter', `label=raft-chaos.run=${runId}`, '--filter', 'name=-n2$'];
      const container = execFileSync('docker', ['ps', '-q', ...filters], { encoding: 'utf8' }).trim();
      execFileSync('docker', ['kill', container]);
      const { status, stdout } = await running.finished;
      expect(stdout).toContain(
        'UNKNOWN  Crashes: n2 was killed externally: its container was stopped, killed or removed',
      );
      expect(stdout).not.toContain('\u001b');
      expect(status).toBe(2);
    });
  });

  it('stops immediately on the second Ctrl-C, and still cleans up', { tags: 'slow' }, async () => {
    await withDirectory(async (runs) => {
      const running = start(['run', '--nodes', '3', '--nemesis', 'none', '--time-limit', '60', '--runs-dir', runs]);
      await running.waitForStderr('running');
      running.kill('SIGINT');
      await running.waitForStderr('interrupt again');
      running.kill('SIGINT');
      const { status, stdout } = await running.finished;
      expect(stdout).toContain('UNKNOWN  Interrupted by a forced stop.');
      expect(status).toBe(2);
      expect(await leftoversIn(join(runs, 'latest'))).toEqual([]);
    });
  });

  it('reports a full disk, and leaves no container', { tags: 'slow' }, async () => {
    await withDirectory(async (directory) => {
      const runs = join(directory, 'runs');
      mkdirSync(runs);
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'none', runs]);
      try {
        const { status, stderr } = await run(['run', '--nodes', '3', '--nemesis', 'none', '--runs-dir', runs]);
        expect(stderr).toContain('ENOSPC');
        expect(stderr).toContain('--runs-dir');
        expect(stderr).not.toMatch(/\n\s+at /);
        expect(status).toBe(255);
        expect(await leftoversIn(join(runs, 'latest'))).toEqual([]);
      } finally {
        execFileSync('umount', [runs]);
      }
    });
  });
});
