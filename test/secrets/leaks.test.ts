// @module-tag integration

import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { shellSplit } from '../../src/base/escape.ts';
import { parseSummary, readJson } from '../runner/many/records.ts';
import { needsPostgres } from '../support/needs.ts';
import {
  failingNightlyRun,
  failingRun,
  leaksIn,
  passwordFlag,
  passwordVariable,
  withLeakyProject,
} from './leaky-project.ts';

it('finds a mark in compressed and encoded data', () => {
  expect(leaksIn(`<p>${gzipSync(btoa('a FAKE secret')).toString('base64')}</p>`)).toEqual(['a FAKE secret']);
});

describe.skipIf(!needsPostgres())('secrets in simulations', { timeout: 360_000 }, () => {
  it('stay out of a run, which still replays and shrinks', () =>
    withLeakyProject('sim', async (project) => {
      const { cli } = project;
      const { folder, command } = await failingRun(project);
      const otherMachine = { ...passwordVariable, AUTH_HINT: 'cannot connect' };
      const replayed = await cli(1, ['replay', join(folder, 'report.html')], otherMachine);
      expect(replayed.stdout).toContain('1 of 1 had the same history');
      await cli(1, ['shrink', folder, '--budget', '12'], passwordVariable);
      await cli(1, ['check', folder]);

      const lacking = await cli(0, ['replay', folder], { LICENSE: undefined });
      expect(lacking.stderr).toMatch(/variable LICENSE.*RAFT_CHAOS_OPTION_PASSWORD/s);
      const args = shellSplit(command).slice(1);
      expect((await cli(254, args)).stderr).toContain('RAFT_CHAOS_OPTION_PASSWORD');
      await cli(1, args, { ...passwordVariable, RAFT_CHAOS_OPTION_SEAT: 'FAKEinConfig' });
    }));

  it('stay out of a swarm, which still shrinks', { tags: 'slow' }, () =>
    withLeakyProject('sim', async ({ cli }) => {
      const { stdout } = await cli(1, [
        'run',
        '--seed',
        '1',
        '--seeds',
        '2',
        '--shrink',
        '12',
        '--json',
        ...passwordFlag,
      ]);
      expect(readJson(parseSummary(stdout).shrunk, 'results.json').valid).toBe(false);
    }),
  );

  it('stay out of nightly runs and issues, and the failure is retested', { tags: 'slow' }, () =>
    withLeakyProject('sim', async (project) => {
      expect(await failingNightlyRun(project, 130)).toMatch(/"shrunk": \{\s+".*": "runs/);
      expect(await failingNightlyRun(project, 40)).toMatch(/"tests": \[[^\]]*"retest of/);
    }),
  );

  it("stay out of a Job's manifest, which refers to a Secret", () =>
    withLeakyProject('sim', async ({ cli }) => {
      const job = '--seeds 9 --kubernetes a/b --shards 2 --runner-image c --dry-run'.split(' ');
      const inTests = ['--tests', '[{ "option": ["password=FAKEinTest"] }]'];
      for (const args of [
        ['nightly', ...passwordFlag],
        ['nightly', ...inTests],
      ]) {
        expect((await cli(0, [...args, ...job])).stdout).toContain('key: RAFT_CHAOS_OPTION_PASSWORD');
      }
    }));

  it('must not differ between nightly tests', () =>
    withLeakyProject('sim', async ({ cli }) => {
      const tests = '[{ "option": ["password=FAKEfirst", "password=FAKEsecond"] }]';
      expect((await cli(254, ['nightly', '--tests', tests])).stderr).toContain('the same value');
    }));
});
