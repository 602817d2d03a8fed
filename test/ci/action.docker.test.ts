// @module-tag slow

import { execFileSync } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { connectEngine, labelNames } from '../../src/cluster/docker/engine.ts';
import { baseImage } from '../../src/cluster/docker/images/base-image.ts';
import { leftovers, log as logLine } from '../cluster/docker/support.ts';
import { lockClean } from '../support/clean-lock.ts';
import { needsDocker } from '../support/needs.ts';
import { Job, Storage, temporaryFolder } from './job.ts';
import { configure, passing, uploadedRecord } from './nightly-job.ts';
import { root } from './steps.ts';

describe.skipIf(!(await needsDocker()))('the action with Docker', () => {
  it.each(['cancel', 'kill'] as const)('leaves a report and no container after a %s', async (stop) => {
    await lockClean();
    const { docker } = await connectEngine();
    const job = new Job();
    configure(job, { budget: '10m', tests: [{ ...passing, backend: 'docker', timeLimit: 120 }] });
    const finished = job.use({ issues: 'false' });

    const findRun = async () => {
      const nodes = await docker.listContainers({ filters: { label: [`${labelNames.role}=node`] } });
      const pids = job.processes();
      const own = nodes.filter(({ Labels }) => pids.includes(JSON.parse(Labels[labelNames.owner]!).pid));
      return own.length === passing.nodes && own[0]!.Labels[labelNames.run]!;
    };
    const runId = await vi.waitUntil(findRun, { timeout: 200_000, interval: 2000 });
    await job[stop]();

    const { hasFailed, summary, log } = await finished;
    expect(summary, log).toMatch(/^## ⚠️ unknown: The nightly run was cut short/);
    expect([hasFailed, uploadedRecord(job).valid]).toEqual([true, 'unknown']);
    expect(await leftovers(docker, runId)).toEqual([]);
  });

  it('builds itself and Redis without root or a compiler, and only once', async () => {
    const { docker, address } = await connectEngine();
    const isRoot = process.getuid?.() === 0;
    const user = isRoot ? { uid: 65_534, gid: statSync(address.replace('unix://', '')).gid } : undefined;
    const storage = new Storage();
    const machine = {
      CLANG: 'no-clang',
      NODE_ENV: 'production',
      RAFT_CHAOS_BASE_IMAGE: (await baseImage(docker, process.env, logLine)).reference,
      npm_config_registry: execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim(),
    };

    for (const name of ['cold', 'cached']) {
      const download = temporaryFolder();
      const home = temporaryFolder();
      execFileSync('sh', ['-c', 'git ls-files -z | tar -c --null -T - | tar -xC "$0"', download], { cwd: root });
      const environment = { ...machine, GITHUB_ACTION_PATH: download, HOME: home, npm_config_cache: home };
      const job = new Job({ storage, user, environment });
      configure(job, { tests: [passing] });
      if (user !== undefined) {
        execFileSync('chown', ['-R', `${user.uid}`, download, home, job.workspace, job.temp]);
      }

      const { hasFailed, log } = await job.use({ name, issues: 'false' });
      expect(hasFailed, log).toBe(false);
      expect(existsSync(join(download, 'dist/simulator/redis.wasm')), log).toBe(true);
      expect(/added \d+ packages|Compiled Redis/.test(log), log).toBe(name === 'cold');
    }
  });
});
