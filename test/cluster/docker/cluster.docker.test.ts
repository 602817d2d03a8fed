// @module-tag integration

import { mkdtempDisposableSync } from 'node:fs';
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import type Docker from 'dockerode';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type ChaosError, UsageError } from '../../../src/base/errors.ts';
import { sleep, toPromise } from '../../../src/base/ports/clock.ts';
import type { ApiRequest, ApiResponse } from '../../../src/base/ports/network.ts';
import { builtFolder } from '../../../src/base/real/package-folder.ts';
import type { Cluster, ClusterMetadata, Link } from '../../../src/cluster/cluster.ts';
import { cleanDocker } from '../../../src/cluster/docker/cleanup/clean.ts';
import { DockerCluster } from '../../../src/cluster/docker/docker-cluster.ts';
import { dockerDoctor } from '../../../src/cluster/docker/doctor.ts';
import { connectEngine, labelNames } from '../../../src/cluster/docker/engine.ts';
import type { StatusResponse } from '../../../src/node/probe/routes.ts';
import { raftSystem } from '../../../src/node/raft.ts';
import { lockClean } from '../../support/clean-lock.ts';
import { needsDocker } from '../../support/needs.ts';
import { leftovers, log, newRunId, until } from './support.ts';

const nodes = ['n1', 'n2', 'n3'];

function createCluster(
  runId: string,
  environment: NodeJS.ProcessEnv = {},
  program = builtFolder,
  onProgress: (line: string) => void = log,
): Cluster {
  return new DockerCluster(
    { runId, nodes, seed: 7 },
    { log: onProgress, environment: { ...process.env, ...environment }, system: raftSystem(program) },
  );
}

const links: Link[] = nodes.flatMap((from) => nodes.filter((to) => to !== from).map((to) => ({ from, to })));
const names = (some: readonly Link[]) => some.map(({ from, to }) => `${from}>${to}`).sort();
const allBut = (...cut: string[]) => names(links).filter((name) => !cut.includes(name));
let docker: Docker;

const runId = newRunId();
let cluster: Cluster;
let facts: ClusterMetadata;

function call(cluster: Cluster, node: string, request: ApiRequest): Promise<ApiResponse> {
  return toPromise(cluster.clock, (done) => cluster.call(node, request, 10_000, done));
}

describe.skipIf(!(await needsDocker()))('clusters in Docker', () => {
  beforeAll(async () => {
    docker = (await connectEngine()).docker;
  });

  describe('a running cluster', () => {
    beforeAll(async () => {
      cluster = createCluster(runId);
      facts = await cluster.start();
    });
    afterAll(() => cluster.stop());

    it('reports its environment', () => {
      expect(facts).toMatchObject({ backend: 'docker', nodeVersion: expect.stringMatching(/^v\d+\./) });
      expect(Object.keys(facts['addresses'] as object)).toEqual(nodes);
      expect(JSON.stringify(facts['images'])).toMatch(/raft-chaos-raft:[0-9a-f]{16}","id":"sha256:/);
    });

    it('has nodes that can be reached by name', async () => {
      for (const node of nodes) {
        const { status, body } = await call(cluster, node, { method: 'GET', path: '/status' });
        expect(status).toBe(200);
        expect((body as StatusResponse).node).toBe(node);
      }
    });

    it("does not give the agents' capabilities to the nodes", async () => {
      const found = await docker.listContainers({ filters: { label: [`${labelNames.run}=${runId}`] } });
      const added = await Promise.all(
        found.map(async ({ Id, Labels }) => {
          const { HostConfig } = await docker.getContainer(Id).inspect();
          return `${Labels[labelNames.role]}: ${HostConfig.CapAdd ?? 'none'} ${HostConfig.Privileged}`;
        }),
      );
      expect(new Set(added)).toEqual(new Set(['agent: NET_ADMIN,NET_RAW,SYS_PTRACE false', 'node: none false']));
    });

    it('drops packets on a cut link in one direction only', async () => {
      await cluster.partitions.cut('one-way', [{ from: 'n1', to: 'n2' }]);
      expect(names(await cluster.partitions.probe!())).toEqual(allBut('n1>n2'));
      const dropped = await cluster.partitions.dropped();
      expect(names(dropped)).toEqual(['n1>n2']);
      expect(dropped[0]?.packets).toBeGreaterThan(0);
      await cluster.partitions.heal('one-way');
      expect(names(await cluster.partitions.probe!())).toEqual(names(links));
      expect(await cluster.partitions.dropped()).toEqual([]);
    });

    it('elects another leader when the leader is cut off, and works again after the heal', async () => {
      const leaderOf = async (candidates: readonly string[]) => {
        for (const node of candidates) {
          const status = (await call(cluster, node, { method: 'GET', path: '/status' })).body as StatusResponse;
          if (status.role === 'leader') {
            return node;
          }
        }
        return null;
      };
      const old = await until('a leader', 30_000, () => leaderOf(nodes));
      const others = nodes.filter((node) => node !== old);
      await cluster.partitions.cut(
        'isolate',
        links.filter(({ from, to }) => from === old || to === old),
      );
      await until('another leader', 30_000, () => leaderOf(others));
      await cluster.healAll();
      const message = 'after the heal';
      const sent = await until('an acknowledged broadcast', 30_000, async () => {
        const response = await call(cluster, old, { method: 'POST', path: '/broadcast', body: { message } });
        return response.status === 200 ? response.body : null;
      });
      expect(sent).toMatchObject({ message });
    });

    it('is not removed by `clean` while its controller is alive', async () => {
      await lockClean();
      const { removed, kept } = await cleanDocker();
      expect(removed.filter(({ run }) => run === runId)).toEqual([]);
      expect(kept.find(({ run }) => run === runId)?.reason).toContain(`process ${process.pid}`);
      expect(names(await cluster.partitions.probe!())).toEqual(names(links));
    });

    it('collects the files of all nodes, dead or alive', async () => {
      const [n3] = await docker.listContainers({
        filters: { label: [`${labelNames.run}=${runId}`, `${labelNames.node}=n3`, `${labelNames.role}=node`] },
      });
      await docker.getContainer(n3?.Id ?? '').kill();
      using temporary = mkdtempDisposableSync(join(tmpdir(), 'raft-chaos-test-'));
      const directory = temporary.path;
      await cluster.collect(directory);
      await cluster.collectData(directory);
      for (const node of nodes) {
        expect(await readFile(join(directory, node, 'stdout.log'), 'utf8')).toContain('is ready');
        const trace = await readFile(join(directory, node, 'trace.jsonl'), 'utf8');
        expect(JSON.parse(trace.slice(0, trace.indexOf('\n')))).toMatchObject({ event: 'start', node });
        expect(await readdir(join(directory, node, 'data'))).not.toHaveLength(0);
      }
    });

    it('leaks nothing when stopped, and can be stopped twice', async () => {
      expect(await leftovers(docker, runId)).toHaveLength(7);
      await cluster.stop();
      expect(await leftovers(docker, runId)).toEqual([]);
      await cluster.stop();
      const afterwards = call(cluster, 'n1', { method: 'GET', path: '/status' });
      await expect(afterwards).rejects.toMatchObject({ code: 'connection-refused' });
    });

    it('combines the cuts of several faults, and keeps the counters when one is healed', { tags: 'slow' }, async () => {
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

    it('does not affect another cluster', { tags: 'slow' }, async () => {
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

    it('does not share its subnet with another cluster', { tags: 'slow' }, async () => {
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
    it('names the missing base image', async () => {
      const cluster = createCluster(newRunId(), { RAFT_CHAOS_BASE_IMAGE: 'localhost:1/no/such:image' });
      await expect(cluster.start()).rejects.toMatchObject({
        code: 'no-base-image',
        message: expect.stringContaining('localhost:1/no/such:image'),
        remedy: expect.stringContaining('RAFT_CHAOS_BASE_IMAGE'),
      });
      await cluster.stop();
    });

    it.each([
      ['10.9.0.0', /not an IPv4 range/],
      ['10.9.0.5/28', /not an IPv4 range/],
      ['10.9.0.0/30', /too small for 3 nodes/],
    ])('rejects the subnet %s', { tags: 'slow' }, async (subnet, message) => {
      const cluster = createCluster(newRunId(), { RAFT_CHAOS_SUBNET: subnet });
      const failure = await cluster.start().catch((error: unknown) => error);
      expect(failure).toBeInstanceOf(UsageError);
      expect(failure).toMatchObject({ code: 'bad-subnet', message: expect.stringMatching(message) });
      await cluster.stop();
    });

    it('reports why an image cannot be built, and leaves no container behind', { tags: 'slow' }, async () => {
      const empty = 'raft-chaos-test:empty';
      const archive = Readable.from([Buffer.alloc(1024)]);
      (await docker.importImage(archive as unknown as string, { repo: 'raft-chaos-test', tag: 'empty' })).resume();
      await until('the empty image', 30_000, () => docker.getImage(empty).inspect());
      // Other tests may have containers at the same time.
      const attemptContainers = { all: true, filters: { ancestor: [empty] } };
      try {
        const cluster = createCluster(newRunId(), { RAFT_CHAOS_BASE_IMAGE: empty });
        await expect(cluster.start()).rejects.toMatchObject({
          code: 'image-build-failed',
          message: expect.stringContaining('/bin/sh'),
        });
        await cluster.stop();
        await until('no container of the attempt', 30_000, async () =>
          (await docker.listContainers(attemptContainers)).length === 0 ? true : null,
        );
      } finally {
        await removeWithDescendants(docker, (await docker.getImage(empty).inspect()).Id);
      }
    });

    it('reports the output of a node that exits at once, and still collects it', { tags: 'slow' }, async () => {
      const runId = newRunId();
      const logLines: string[] = [];
      const directory = await mkdtemp(join(tmpdir(), 'raft-chaos-test-'));
      try {
        await cp(builtFolder, join(directory, 'dist'), { recursive: true });
        await writeFile(join(directory, 'dist/node/program/main.js'), "console.log('no such disk'); process.exit(3);");
        const cluster = createCluster(runId, {}, join(directory, 'dist'), (line) => logLines.push(line));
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
        const broken = logLines.map((line) => /^building the image (\S+)/.exec(line)?.[1] ?? '');
        for (const reference of broken) {
          await docker.getImage(reference).remove({ force: true });
        }
      }
    });

    it('leaks nothing when stopped at any time', { tags: 'slow' }, async () => {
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

  it('finds no problems on this machine, and leaves nothing behind', async () => {
    const checks = await dockerDoctor({ system: raftSystem(), log });
    expect(checks.filter(({ ok }) => !ok)).toEqual([]);
    expect(checks.map(({ name }) => name)).toContain('partitions (nft)');
    const left = await docker.listNetworks({ filters: { label: [labelNames.run] } });
    expect(left.filter((network) => network.Name.includes('doctor'))).toEqual([]);
  });
});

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
