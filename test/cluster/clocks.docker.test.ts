import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type Docker from 'dockerode';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { present } from '../../src/base/assert.ts';
import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { podImages } from '../../src/cluster/docker/images/images.ts';
import { createNetwork } from '../../src/cluster/docker/network.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import { TestedNode } from '../../src/system/tested-node.ts';
import { isLong } from '../support/long.ts';
import { needsDocker, needsProgram } from '../support/needs.ts';
import { newRunId, say, until } from './docker-support.ts';

/** Answers with what waits.cpp prints: `/old` asks a program that has run from the start, `/new` starts another. `/time` waits for nothing. */
const server = `
  const { spawn } = require('node:child_process');
  const old = spawn('/waits');
  require('node:http').createServer(({ url }, response) => {
    response.setHeader('content-type', 'application/json');
    if (url === '/time') return response.end(JSON.stringify({ nowS: Date.now() / 1000 }));
    const program = url === '/old' ? old : spawn('/waits');
    program.stdout.once('data', (line) => response.end(line));
    program.stdin[program === old ? 'write' : 'end']('\\n');
  }).listen(8080);`;

const hourMs = 3_600_000;
type Told = Readonly<Record<string, number>>;

describe.runIf(isLong && (await needsDocker()) && needsProgram('g++', '--version'))('wrong clocks in Docker', () => {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-waits-'));
  const system = defineSystem({
    name: 'waits',
    image: { dockerfile: join(folder, 'Dockerfile') },
    port: 8080,
    clients: { register: () => ({ read: async () => null, write: async () => undefined }) },
  });
  beforeAll(() => {
    execFileSync('g++', ['-static', '-pthread', '-o', join(folder, 'waits'), 'test/cluster/waits.cpp']);
    writeFileSync(join(folder, 'server.cjs'), server);
    writeFileSync(
      join(folder, 'Dockerfile'),
      'ARG BASE_IMAGE\nFROM $BASE_IMAGE\nCOPY . /\nCMD ["node", "/server.cjs"]\n',
    );
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  const ask = (cluster: DockerCluster, path: string) => new TestedNode('n1', cluster, 10_000).get<Told>(path);
  const hoursAhead = (seconds = Number.NaN): number => Math.round((seconds * 1000 - Date.now()) / hourMs) + 0;
  const clocksOf = ({ clocks }: DockerCluster) => present(clocks, 'the cluster was made with clock faults');

  describe('that the harness has started', () => {
    const options = { say, system, hurtsClocks: true };
    const cluster = new DockerCluster({ runId: newRunId(), nodes: ['n1'], seed: 1 }, options);
    beforeAll(() => cluster.start());
    afterEach(() => cluster.healAll());
    afterAll(() => cluster.stop());

    /** Returns what the program says of its wall clock. A busy machine makes waits longer, but by far less than a wrong clock would. */
    const expectTrueWaits = async (path: string): Promise<Told> => {
      const { startedS = 0, nowS = 0, ...waits } = await ask(cluster, path);
      expect(Object.keys(waits)).toHaveLength(6);
      expect(Object.entries(waits).filter(([, ms]) => ms < 99 || ms > 1500)).toEqual([]);
      return { started: hoursAhead(startedS), now: hoursAhead(nowS) };
    };

    it.each([1, -1])('leave waits as long as asked after a jump by %i h, also in new programs', async (hours) => {
      await clocksOf(cluster).set('n1', { jumpMs: hours * hourMs });
      expect(await expectTrueWaits('/old')).toEqual({ started: 0, now: hours });
      expect(await expectTrueWaits('/new')).toEqual({ started: hours, now: hours });
    });

    it('leave waits as long as asked during a drift, and after it', async () => {
      await clocksOf(cluster).set('n1', { rate: 5 });
      await sleep(1000);
      await expectTrueWaits('/old');
      await cluster.healAll();
      await expectTrueWaits('/old');
    });

    it('let a node be paused and killed amid its waits, and stay wrong after its restart', async () => {
      await clocksOf(cluster).set('n1', { jumpMs: hourMs });
      for (const how of ['signal', 'freezer'] as const) {
        const waited = expectTrueWaits('/old');
        await sleep(50);
        await cluster.pause('n1', how);
        await cluster.resume('n1');
        await waited;
      }
      const lost = ask(cluster, '/old').catch(() => null);
      await sleep(50);
      await cluster.kill('n1');
      await Promise.all([lost, cluster.restart('n1')]);
      await until('n1 answers', 20_000, () => ask(cluster, '/time'));
      expect(await expectTrueWaits('/old')).toEqual({ started: 1, now: 1 });
    });
  });

  describe('of containers without the launcher', () => {
    const project = newRunId();
    let docker: Docker;
    let container: Docker.Container;
    let cluster: DockerCluster;
    const attach = () => {
      const image = { compose: project, services: ['n1'] };
      const options = { say, system: { ...system, image }, hurtsClocks: true };
      cluster = new DockerCluster({ runId: newRunId(), nodes: ['n1'], seed: 1 }, options);
      return cluster.start();
    };
    beforeAll(async () => {
      ({ docker } = await connectEngine());
      const { node } = await podImages(docker, { system, environment: process.env, say });
      const labels = { 'com.docker.compose.project': project };
      await createNetwork(docker, { name: project, labels, nodeCount: 1, engineCount: 1, subnet: null });
      container = await docker.createContainer({
        Image: node?.reference ?? '',
        Labels: { ...labels, 'com.docker.compose.service': 'n1' },
        HostConfig: { NetworkMode: project },
      });
      await container.start();
    });
    afterEach(() => cluster.stop());
    afterAll(async () => {
      await container.remove({ force: true });
      await docker.getNetwork(project).remove();
    });

    it('change while the container is stopped, and are true again when the controller goes without a word', async () => {
      await attach();
      await cluster.kill('n1');
      await clocksOf(cluster).set('n1', { jumpMs: -hourMs });
      await cluster.restart('n1');
      await until('the jump', 20_000, async () => hoursAhead((await ask(cluster, '/time'))['nowS']) === -1 || null);
      await cluster.stop();
      await attach();
      expect(hoursAhead((await ask(cluster, '/time'))['nowS'])).toBe(0);
    });

    it('end the run if a wait hangs, and are refused before the next', async () => {
      await attach();
      await clocksOf(cluster).set('n1', { jumpMs: hourMs });
      void ask(cluster, '/old').catch(() => null);
      await sleep(1500);
      await expect(cluster.healAll()).rejects.toThrow(
        /cannot hurt n1: it waits until a point in time \(futex of waits\)/,
      );
      await cluster.stop();
      await expect(attach()).rejects.toMatchObject({ code: 'uncorrected-wait' });
    });
  });
});
