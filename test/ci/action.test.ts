// @module-tag slow

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { withGitHub } from '../runner/nightly/report/github-api.ts';
import { Job, Storage } from './job.ts';
import { configure, environmentOf, failing, passing, uploadedRecord } from './nightly-job.ts';

const noDocker = { DOCKER_HOST: 'unix:///no/docker.sock' };

describe('the action', () => {
  it('fails and then passes in one job, and keeps the two apart', () =>
    withGitHub(async (repository, issues) => {
      const job = new Job({ environment: { ...environmentOf(repository), ...noDocker } });
      configure(job, { tests: [failing] });
      const first = await job.use();
      expect(first, first.log).toMatchObject({ hasFailed: true, summary: expect.stringMatching(/^## ❌ INVALID/) });

      configure(job, { tests: [passing] });
      const second = await job.use();
      expect(second, second.log).toMatchObject({ hasFailed: false, summary: expect.stringMatching(/^## ✅ valid/) });
      expect(existsSync(join(job.workspace, second.folder, 'index.html'))).toBe(true);
      expect([uploadedRecord(job).valid, uploadedRecord(job, 'nightly-2').valid]).toEqual([false, true]);
      expect(issues).toHaveLength(1);
    }));

  it('uploads its report even if another job has taken the name', async () => {
    const job = new Job();
    job.storage.artifacts.set('nightly', '');
    configure(job, { tests: [passing] });
    const { hasFailed, log } = await job.use({ issues: 'false' });
    expect(hasFailed, log).toBe(false);
    expect(uploadedRecord(job, [...job.storage.artifacts.keys()][1]).valid).toBe(true);
  });

  it('is unknown without Docker, and reports why first', async () => {
    const job = new Job({ environment: noDocker });
    configure(job, { tests: [{ ...passing, backend: undefined }] });
    const { hasFailed, summary, log } = await job.use({ issues: 'false' });
    expect(summary, log).toMatch(/^## ⚠️ unknown: [^.]*cannot connect to the Docker engine/);
    expect(hasFailed).toBe(true);
    expect(uploadedRecord(job).tests).toMatchObject([{ backend: 'sim', counts: { valid: 1 } }]);
    expect(readFileSync(join(job.storage.artifact('nightly'), 'junit.xml'), 'utf8')).toMatch(/<error .*Docker/);
  });

  it.each(['cancel', 'kill'] as const)('reports the failures before a %s, and retests them next time', (stop) =>
    withGitHub(async (repository, issues) => {
      const environment = { ...environmentOf(repository), ...noDocker };
      const job = new Job({ environment });
      configure(job, { budget: '5m', tests: [failing, { ...passing, seed: undefined }] });
      const finished = job.use();
      const ledger = join(job.workspace, 'nightly-runs/nightly/ledger.json');
      await expect
        .poll(() => existsSync(ledger) && readFileSync(ledger, 'utf8').includes('lost-ack:'), { timeout: 200_000 })
        .toBe(true);
      await job[stop]();

      const { hasFailed, summary, log } = await finished;
      expect(summary, log).toMatch(/^## ❌ INVALID.*cut short/s);
      expect(log.includes('stopping gracefully')).toBe(stop === 'cancel');
      expect([hasFailed, uploadedRecord(job).valid, issues.length]).toEqual([true, false, 1]);

      job.storage.artifacts.clear();
      const next = new Job({ environment, storage: job.storage });
      configure(next, { tests: [passing] });
      await next.use();
      expect([uploadedRecord(next).valid, issues.length]).toEqual([false, 1]);
    }),
  );

  it('leaves the verdict and the issues of shards to the job that merges them', () =>
    withGitHub(async (repository, issues) => {
      const settings = { storage: new Storage(), environment: environmentOf(repository) };
      for (const shard of ['1/2', '2/2']) {
        const job = new Job(settings);
        configure(job, { tests: [failing] });
        const result = await job.use({ shard });
        expect(result, result.log).toMatchObject({ hasFailed: false, summary: '' });
      }
      expect(issues).toEqual([]);
      const data = join(settings.storage.artifact('nightly-shard-1'), 'runs/test/time/nodes/n1/data');
      mkdirSync(data, { recursive: true });
      writeFileSync(join(data, 'manifest.json'), "a node's file");

      const { hasFailed, summary, log } = await new Job(settings).use({ merge: 'true' });
      expect(summary, log).toMatch(/^## ❌ INVALID/);
      expect(hasFailed).toBe(true);
      expect(issues).toMatchObject([{ title: expect.stringContaining('lost-ack') }]);
    }));

  it.each([
    ['failed', failing, false],
    ['valid', passing, true],
  ])('records a %s shard although its download reports an error, and fails', async (_, test, valid) => {
    const storage = new Storage();
    const shard = new Job({ storage });
    configure(shard, { tests: [test] });
    await shard.use({ shard: '1/1' });

    storage.isDownloadFailing = true;
    const merge = new Job({ storage });
    const { hasFailed, summary, log } = await merge.use({ merge: 'true', issues: 'false' });
    expect(summary, log).toMatch(/^## ⚠️ The download of the shards failed/);
    expect([hasFailed, uploadedRecord(merge).valid, storage.caches.size]).toEqual([true, valid, 1]);
  });

  it.each([
    ['https://github.example', []],
    ['https://company.ghe.com', ['nightly']],
  ])('on %s, keeps its ledger and uploads %j', async (server, artifacts) => {
    const job = new Job({ environment: { GITHUB_SERVER_URL: server } });
    configure(job, { tests: [passing] });
    const { hasFailed, log } = await job.use({ issues: 'false' });
    expect([hasFailed, [...job.storage.artifacts.keys()], job.storage.caches.size], log).toEqual([false, artifacts, 1]);
  });

  it.each([
    [{ merge: 'true' }, 'is not a nightly run'],
    [{ shard: '1/2', system: './missing.ts' }, 'no such file'],
    [{ name: '../up' }, 'The name may only have'],
  ])('fails with a summary if it cannot start: %j', async (inputs, reason) => {
    expect(await new Job().use(inputs)).toEqual({
      hasFailed: true,
      folder: '',
      summary: expect.stringMatching(/^## ⚠️ unknown/),
      log: expect.stringContaining(reason),
    });
  });
});
