// @module-tag integration

import { exec, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { present } from '../../../../src/base/assert.ts';
import type { ChaosError } from '../../../../src/base/errors.ts';
import { DockerCluster } from '../../../../src/cluster/docker/docker-cluster.ts';
import { connectEngine } from '../../../../src/cluster/docker/engine.ts';
import { baseImage } from '../../../../src/cluster/docker/images/base-image.ts';
import { TestedNode } from '../../../../src/system/tested-node.ts';
import { needsDocker, needsProgram } from '../../../support/needs.ts';
import { store, storeProgram, withPidFile } from '../faults/disk-store.ts';
import { containerOf, leftovers, log, newRunId, until } from '../support.ts';

const hasPlugin = spawnSync('docker', ['compose', 'version']).status === 0;
const compose = hasPlugin ? 'docker compose' : 'docker-compose';
const canRun = (await needsDocker()) && (hasPlugin || needsProgram(compose, 'version'));

describe.skipIf(!canRun)('disk faults in a compose project', () => {
  const project = newRunId();
  const runId = newRunId();
  let directory: string;
  const shell = (command: string) => promisify(exec)(command, { cwd: directory });
  const clusterOf = (...nodes: readonly string[]) =>
    new DockerCluster(
      { runId, nodes, seed: 1 },
      { log, system: { ...store, image: { compose: project, services: nodes } }, diskFaultsEnabled: true },
    );
  const request = (cluster: DockerCluster, path: string) => new TestedNode('db', cluster, 10_000).get<string>(path);
  const restarted = async (cluster: DockerCluster) => {
    await cluster.restart('db');
    expect(await cluster.observe('db')).toMatchObject({ state: 'running' });
    return until('db answers', 30_000, () => new TestedNode('db', cluster, 1000).get<string>('/'));
  };

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'compose disks-'));
    const { reference: image } = await baseImage((await connectEngine()).docker, process.env, log);
    // The entrypoint has a variable that is not meant for docker-compose.
    const db = { image, user: 'nobody', entrypoint: ['sh', '-c', 'exec node -e "$$0"'], command: [storeProgram] };
    const wrapped = { ...db, entrypoint: ['sh', '-c', withPidFile.split('$').join('$$')] };
    const services = { db, wrapped, web: { ...db, scale: 2 } };
    writeFileSync(join(directory, 'docker-compose.yml'), JSON.stringify({ version: '2.4', services }));
    await shell(`${compose} -p ${project} up -d`);
  });
  afterAll(async () => {
    await shell(`${compose} -p ${project} down --timeout 0 --remove-orphans`);
    rmSync(directory, { recursive: true });
  });

  it('are rejected if all containers are replicas', async () => {
    const cluster = clusterOf('web-1', 'web-2');
    await expect(cluster.start().finally(() => cluster.stop())).rejects.toThrow(
      'replicas (web-1 and web-2) cannot be intercepted',
    );
  });

  it('leave no zombie after a kill, with or without the sidecar', async () => {
    const survivesKill = async (diskFaultsEnabled: boolean) => {
      const nodes = ['wrapped'];
      const system = { ...store, image: { compose: project, services: nodes } };
      const cluster = new DockerCluster({ runId, nodes, seed: 1 }, { log, system, diskFaultsEnabled });
      try {
        await cluster.start();
        await cluster.kill('wrapped');
        await cluster.restart('wrapped');
        const node = new TestedNode('wrapped', cluster, 1000);
        expect(await until('it answers', 30_000, () => node.get<string>('/replace/a'))).toBe('a');
      } finally {
        await cluster.stop();
      }
    };

    await survivesKill(false);
    const error = (await survivesKill(true).catch((thrown: unknown) => thrown)) as ChaosError;
    await shell(`${error.remedy?.split('\n')[1]} --timeout 0`);
    await survivesKill(true);
  });

  it('work after the restart command that the error suggests', async () => {
    const refused = clusterOf('db', 'web-1');
    const error = (await refused.start().catch((thrown: unknown) => thrown)) as ChaosError;
    await refused.stop();
    expect(error).toMatchObject({ code: 'needs-launcher' });
    await shell(`${error.remedy?.split('\n')[1]} --timeout 0`);

    const cluster = clusterOf('db', 'web-1');
    try {
      await cluster.start();
      const disks = present(cluster.disks, 'disks were asked for');
      expect(cluster.skippedFaults).toEqual([expect.stringContaining('replicas (web-1) cannot be intercepted')]);
      await request(cluster, '/synced/a');
      expect(await request(cluster, '/unsynced/b')).toBe('ab');
      await disks.impair('full', 'db', { kind: 'full' });
      await Promise.all(['db', 'web-1'].map((node) => cluster.power?.cut(node)));
      expect(await cluster.observe('db')).toMatchObject({ state: 'dead', detail: 'power off' });
      expect(await cluster.power?.takeDiscarded('db')).toMatchObject([{ operation: 'write', count: 1 }]);
      expect(await disks.flipBit('rot', 'db', 0, 1)).toMatchObject({ path: expect.stringMatching(/text$/) });
      await cluster.restart('web-1');
      expect(await restarted(cluster)).toBe('c');
      // The new agent has the container's new network, and the faults have outlasted the change of
      // agents.
      await until('both links are open', 30_000, async () => (await cluster.partitions.probe())[1] ?? null);
      expect(await request(cluster, '/synced/d')).toBe('ENOSPC');
      // With no agent left, the sidecar must heal the faults.
      await (await containerOf(runId, 'db', 'agent')).kill();
      await expect.poll(() => request(cluster, '/synced/e')).toBe('ae');
    } finally {
      await cluster.stop();
    }
    expect(await leftovers((await connectEngine()).docker, runId)).toEqual([]);
  });
});
