import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import type Docker from 'dockerode';
import { describe, expect, it } from 'vitest';
import { type ChaosError, UsageError } from '../../src/base/errors.ts';
import { sleep } from '../../src/base/ports/clock.ts';
import { builtFolder } from '../../src/base/real/package-folder.ts';
import { needsDocker } from '../support/needs.ts';
import {
  allBut,
  cluster,
  createCluster,
  docker,
  facts,
  links,
  names,
  runId,
  setUp,
  setUpCluster,
} from './cluster-docker.fixtures.ts';
import { leftovers, newRunId, until } from './docker-support.ts';

/** A failed build leaves its steps behind as dangling images. */
async function removeWithDescendants(docker: Docker, id: string): Promise<void> {
  const all = await docker.listImages({ all: true });
  for (const { Id } of all.filter(({ ParentId }) => ParentId === id)) {
    await removeWithDescendants(docker, Id);
  }
  // Removing the last image also removes its unnamed parents.
  await docker
    .getImage(id)
    .remove({ force: true })
    .catch(() => undefined);
}

describe.skipIf(!(await needsDocker()))('clusters in Docker', () => {
  setUp();

  describe('a running cluster', () => {
    setUpCluster();

    it('combines the cuts of several faults, and keeps the counters when one is healed', async () => {
      await cluster.partitions.cut('a', [
        { from: 'n1', to: 'n2' },
        { from: 'n2', to: 'n1' },
      ]);
      await cluster.partitions.probe!();
      const droppedFromN2 = async () =>
        (await cluster.partitions.dropped()).find(({ from }) => from === 'n2')?.packets ?? 0;
      const beforeCut = await droppedFromN2();
      expect(beforeCut).toBeGreaterThan(0);
      await cluster.partitions.cut('b', [
        { from: 'n2', to: 'n1' },
        { from: 'n3', to: 'n1' },
      ]);
      expect(await droppedFromN2()).toBeGreaterThanOrEqual(beforeCut);
      expect(names(await cluster.partitions.probe!())).toEqual(allBut('n1>n2', 'n2>n1', 'n3>n1'));
      const beforeHeal = await droppedFromN2();
      await cluster.partitions.heal('a');
      expect(await droppedFromN2()).toBeGreaterThanOrEqual(beforeHeal);
      expect(names(await cluster.partitions.probe!())).toEqual(allBut('n2>n1', 'n3>n1'));
      expect(names(await cluster.partitions.dropped())).toEqual(['n2>n1', 'n3>n1']);
      await cluster.healAll();
      expect(names(await cluster.partitions.probe!())).toEqual(names(links));
    });

    it('does not affect another cluster', async () => {
      const other = createCluster(newRunId());
      try {
        const otherFacts = await other.start();
        expect(otherFacts['subnet']).not.toEqual(facts['subnet']);
        await other.partitions.cut('all', links);
        expect(await other.partitions.probe!()).toEqual([]);
        expect(names(await cluster.partitions.probe!())).toEqual(names(links));
      } finally {
        await other.stop();
      }
      expect(names(await cluster.partitions.probe!())).toEqual(names(links));
    });

    it('does not share its subnet with another cluster', async () => {
      const subnet = String(facts['subnet']);
      const other = createCluster(newRunId(), { RAFT_CHAOS_SUBNET: subnet });
      await expect(other.start()).rejects.toMatchObject({
        code: 'subnet-in-use',
        message: expect.stringContaining(runId),
      });
      await other.stop();
    });
  });

  describe('a failing start', () => {
    it.each([
      ['10.9.0.0', /not an IPv4 range/],
      ['10.9.0.5/28', /not an IPv4 range/],
      ['10.9.0.0/30', /too small for 3 nodes/],
    ])('rejects the subnet %s', async (subnet, message) => {
      const cluster = createCluster(newRunId(), { RAFT_CHAOS_SUBNET: subnet });
      const failure = await cluster.start().catch((error: unknown) => error);
      expect(failure).toBeInstanceOf(UsageError);
      expect(failure).toMatchObject({ code: 'bad-subnet', message: expect.stringMatching(message) });
      await cluster.stop();
    });

    it('reports why an image cannot be built, and leaves no container behind', async () => {
      const empty = 'raft-chaos-test:empty';
      const archive = Readable.from([Buffer.alloc(1024)]);
      (await docker.importImage(archive as unknown as string, { repo: 'raft-chaos-test', tag: 'empty' })).resume();
      await until('the empty image', 5_000, () => docker.getImage(empty).inspect());
      // Other tests may have containers at the same time.
      const attemptContainers = { all: true, filters: { ancestor: [empty] } };
      try {
        const cluster = createCluster(newRunId(), { RAFT_CHAOS_BASE_IMAGE: empty });
        await expect(cluster.start()).rejects.toMatchObject({
          code: 'image-build-failed',
          message: expect.stringContaining('/bin/sh'),
        });
        await cluster.stop();
        await until('no container of the attempt', 5_000, async () =>
          (await docker.listContainers(attemptContainers)).length === 0 ? true : null,
        );
      } finally {
        await removeWithDescendants(docker, (await docker.getImage(empty).inspect()).Id);
      }
    });

    it('reports the output of a node that exits at once, and still collects it', async () => {
      const runId = newRunId();
      const said: string[] = [];
      const directory = await mkdtemp(join(tmpdir(), 'raft-chaos-test-'));
      try {
        await cp(builtFolder, join(directory, 'dist'), { recursive: true });
        await writeFile(join(directory, 'dist/node/program/main.js'), "console.log('no such disk'); process.exit(3);");
        const cluster = createCluster(runId, {}, join(directory, 'dist'), (line) => said.push(line));
        const error = (await cluster.start().catch((thrown: unknown) => thrown)) as ChaosError;
        expect(error).toMatchObject({ code: 'node-not-up', message: expect.stringContaining('no such disk') });
        // The first node that exited. The others may not have written anything yet.
        const [node = ''] = error.message.split(' ');
        await cluster.collect(join(directory, 'nodes'));
        expect(await readFile(join(directory, 'nodes', node, 'stdout.log'), 'utf8')).toBe('no such disk\n');
        await cluster.stop();
        expect(await leftovers(docker, runId)).toEqual([]);
      } finally {
        await rm(directory, { recursive: true });
        const broken = said.map((line) => /^building the image (\S+)/.exec(line)?.[1] ?? '');
        for (const reference of broken) {
          await docker.getImage(reference).remove({ force: true });
        }
      }
    });

    it('leaks nothing when stopped at any time', async () => {
      for (const afterMs of [0, 100, 300, 600, 900]) {
        const runId = newRunId();
        const cluster = createCluster(runId);
        const start = cluster.start().then(
          () => 'started',
          (error: { code: string }) => error.code,
        );
        await sleep(cluster.clock, afterMs);
        await cluster.stop();
        expect(await leftovers(docker, runId)).toEqual([]);
        expect(['stopped', 'agent-lost', 'started']).toContain(await start);
        expect(await leftovers(docker, runId)).toEqual([]);
      }
    });
  });
});
