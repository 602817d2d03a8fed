// @module-tag integration

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { present } from '../../../../src/base/assert.ts';
import { attachAgent } from '../../../../src/cluster/docker/attach-agent.ts';
import { DockerCluster } from '../../../../src/cluster/docker/docker-cluster.ts';
import { connectEngine } from '../../../../src/cluster/docker/engine.ts';
import { type PodImages, podImages } from '../../../../src/cluster/docker/images/images.ts';
import { raft } from '../../../../src/node/raft.ts';
import type { SystemDefinition } from '../../../../src/system/definition.ts';
import { TestedNode } from '../../../../src/system/tested-node.ts';
import { needsDocker } from '../../../support/needs.ts';
import { log, newRunId, until } from '../support.ts';
import { store } from './disk-store.ts';

describe.skipIf(!(await needsDocker()))('disks in Docker', () => {
  let images: PodImages;
  beforeAll(async () => {
    images = await podImages((await connectEngine()).docker, { system: raft, environment: process.env, log });
  });
  const clusterOf = (changes: Partial<SystemDefinition> = {}) =>
    new DockerCluster(
      { runId: newRunId(), nodes: ['n1'], seed: 1 },
      { log, system: { ...store, image: images.base.reference, ...changes }, diskFaultsEnabled: true },
    );

  describe('of a running node', () => {
    let cluster: DockerCluster;
    beforeAll(async () => {
      cluster = clusterOf();
      await cluster.start();
    });
    afterAll(() => cluster.stop());
    const disks = () => present(cluster.disks, 'disks were asked for');
    const request = (path: string) => new TestedNode('n1', cluster, 30_000).get<string>(path);
    const restarted = async () => {
      await cluster.restart('n1');
      return until('the node answers', 30_000, () => new TestedNode('n1', cluster, 1000).get<string>('/'));
    };

    it('release delayed calls when healed', async () => {
      const { operations } = await disks().counters('n1');
      const extra = { kind: 'constant', ns: 3600e9 } as const;
      await disks().impair('stuck', 'n1', { kind: 'slow', operations: ['fdatasync'], extra });
      const response = request('/synced/a');
      await expect.poll(async () => (await disks().counters('n1')).operations).toBe(operations + 2);
      expect(await Promise.race([response, new Promise((resolve) => setTimeout(resolve, 200, 'waits'))])).toBe('waits');
      await cluster.healAll();
      expect(await response).toBe('a');
    });

    it('flip a bit back only if the node has not overwritten it', async () => {
      await cluster.kill('n1');
      await disks().flipBit('rot', 'n1', 0, 1);
      expect(await restarted()).toBe('c');
      await request('/replace/x');
      await disks().heal('rot');
      expect(await request('/')).toBe('x');
    });

    it('lose unsynced writes in a power cut', async () => {
      await request('/unsynced/b');
      await cluster.power?.cut('n1');
      expect(await cluster.power?.takeDiscarded('n1')).toEqual([{ operation: 'write', path: '/tmp/text', count: 1 }]);
      expect(await restarted()).toBe('x');
    });

    it.each(['trace', 'bridge'])("spare the harness's %s file in every fault", async (file) => {
      const operations = ['write', 'fdatasync'] as const;
      const before = await disks().counters('n1');
      await disks().impair('full', 'n1', { kind: 'full' });
      await disks().impair('eio', 'n1', { kind: 'error', code: 'EIO', ratio: 1, operations });
      await disks().impair('stuck', 'n1', { kind: 'slow', operations, extra: { kind: 'constant', ns: 3600e9 } });
      expect(await request(`/${file}/a`)).toBe('a');
      await cluster.healAll();
      expect(await disks().counters('n1')).toEqual(before);

      await cluster.power?.cut('n1', 'all');
      expect(await cluster.power?.takeDiscarded('n1')).toEqual([]);
      await restarted();
      expect(await request(`/${file}`)).toBe('a');
    });

    it("spare the image's own files in a power cut, unless all files are requested", async () => {
      await request('/cache/a');
      expect(await cluster.power?.cut('n1')).toEqual(['/tmp/__pycache__/cache']);
      await restarted();
      expect(await request('/cache/b')).toBe('ab');
      expect(await cluster.power?.cut('n1', 'all')).toEqual([]);
      await restarted();
      expect(await request('/cache')).toBe('a');
    });

    // Each cut tears this write with a chance of almost one half.
    it('tear a long write at a sector boundary', async () => {
      const written = 'y'.repeat(8000);
      let kept = 'x';
      for (let cuts = 0; cuts < 30 && kept === 'x'; cuts++) {
        await request(`/unsynced/${written}`);
        await cluster.power?.cut('n1');
        kept = await restarted();
      }
      expect(kept).toMatch(/^xy{1,7999}$/);
      expect(kept.length % 512).toBe(0);
      expect(await cluster.power?.takeDiscarded('n1')).toContainEqual({
        operation: 'torn-write',
        path: '/tmp/text',
        count: 1,
      });
    });
  });

  it('report a program that the launcher cannot find', async () => {
    const cluster = clusterOf({ command: () => ['nothing'] });
    await expect(cluster.start().finally(() => cluster.stop())).rejects.toThrow('the entrypoint nothing');
  });

  it('are rejected with the reason if a system call is forbidden', async () => {
    const { docker } = await connectEngine();
    const profile = {
      defaultAction: 'SCMP_ACT_ALLOW',
      syscalls: [{ names: ['pidfd_getfd'], action: 'SCMP_ACT_ERRNO' }],
    };
    const HostConfig = { AutoRemove: true, NetworkMode: 'none', SecurityOpt: [`seccomp=${JSON.stringify(profile)}`] };
    const agent = await docker.createContainer({
      ...{ Image: images.agent.reference, OpenStdin: true, StdinOnce: true, HostConfig },
    });
    const link = await attachAgent(docker, agent.id, 'n1');
    await agent.start();
    await expect(link.request('disk', { impairments: [] }).finally(link.close)).rejects.toMatchObject({
      message: expect.stringContaining('pidfd_getfd: Operation not permitted'),
      remedy: expect.stringContaining('Linux 5.6'),
    });
  });
});
