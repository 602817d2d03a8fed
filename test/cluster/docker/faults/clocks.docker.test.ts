// @module-tag slow

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type Docker from 'dockerode';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { present } from '../../../../src/base/assert.ts';
import { DockerCluster } from '../../../../src/cluster/docker/docker-cluster.ts';
import { connectEngine } from '../../../../src/cluster/docker/engine.ts';
import { podImages } from '../../../../src/cluster/docker/images/images.ts';
import { createNetwork } from '../../../../src/cluster/docker/network.ts';
import { defineSystem } from '../../../../src/system/define-system.ts';
import { TestedNode } from '../../../../src/system/tested-node.ts';
import { needsDocker, needsProgram } from '../../../support/needs.ts';
import { log, newRunId, until } from '../support.ts';

/**
 * Responds with the output of waits.cpp: `/old` queries a program that has run from the start,
 * `/new` starts another. `/time` waits for nothing. Idle connections stay open, because a fast
 * clock would close them just as they are reused.
 */
const server = `
  const { spawn } = require('node:child_process');
  const old = spawn('/waits');
  require('node:http').createServer({ keepAliveTimeout: 0 }, ({ url }, response) => {
    response.setHeader('content-type', 'application/json');
    if (url === '/time') return response.end(JSON.stringify({ nowS: Date.now() / 1000 }));
    const program = url === '/old' ? old : spawn('/waits');
    program.stdout.once('data', (line) => response.end(line));
    program.stdin[program === old ? 'write' : 'end']('\\n');
  }).listen(8080);`;

const hourMs = 3_600_000;
type ClockReadings = Readonly<Record<string, number>>;

describe.runIf((await needsDocker()) && needsProgram('g++', '--version'))('clock faults in Docker', () => {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-waits-'));
  const system = defineSystem({
    name: 'waits',
    image: { dockerfile: join(folder, 'Dockerfile') },
    port: 8080,
    clients: { register: () => ({ read: async () => null, write: async () => undefined }) },
  });
  beforeAll(() => {
    execFileSync('g++', [
      '-std=c++23',
      '-static',
      '-pthread',
      '-o',
      join(folder, 'waits'),
      'test/cluster/docker/faults/waits.cpp',
    ]);
    writeFileSync(join(folder, 'server.cjs'), server);
    writeFileSync(
      join(folder, 'Dockerfile'),
      'ARG BASE_IMAGE\nFROM $BASE_IMAGE\nCOPY . /\nCMD ["node", "/server.cjs"]\n',
    );
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  const request = (cluster: DockerCluster, path: string) =>
    new TestedNode('n1', cluster, 60_000).get<ClockReadings>(path);
  const hoursAhead = (seconds = Number.NaN): number => Math.round((seconds * 1000 - Date.now()) / hourMs) + 0;
  const clocksOf = ({ clocks }: DockerCluster) => present(clocks, 'the cluster was created with clock faults');

  describe('that the harness has started', () => {
    const options = { log, system, clockFaultsEnabled: true };
    const cluster = new DockerCluster({ runId: newRunId(), nodes: ['n1'], seed: 1 }, options);
    beforeAll(() => cluster.start());
    afterEach(() => cluster.healAll());
    afterAll(() => cluster.stop());

    /**
     * Returns the wall clock that the program reports. An uncorrected wait either ends early, or
     * outlasts the request.
     */
    const expectCorrectWaits = async (path: string): Promise<ClockReadings> => {
      const { startedS = 0, nowS = 0, ...waits } = await request(cluster, path);
      expect(Object.keys(waits)).toHaveLength(6);
      expect(Object.entries(waits).filter(([, ms]) => ms < 99)).toEqual([]);
      return { started: hoursAhead(startedS), now: hoursAhead(nowS) };
    };

    it.each([1, -1])('preserve wait durations after a jump by %i h, also in new programs', async (hours) => {
      await clocksOf(cluster).set('n1', { jumpMs: hours * hourMs });
      expect(await expectCorrectWaits('/old')).toEqual({ started: 0, now: hours });
      expect(await expectCorrectWaits('/new')).toEqual({ started: hours, now: hours });
    });

    it('preserve wait durations during a drift, and after it', async () => {
      await clocksOf(cluster).set('n1', { rate: 5 });
      await sleep(1000);
      await expectCorrectWaits('/old');
      // The monotonic clock keeps what it gains, which must be more than a request may take.
      await clocksOf(cluster).set('n1', { rate: 100 });
      await sleep(1000);
      await cluster.healAll();
      await expectCorrectWaits('/old');
    });

    it('allow pausing and killing a waiting node, and stay skewed after its restart', async () => {
      await clocksOf(cluster).set('n1', { jumpMs: hourMs });
      for (const method of ['signal', 'freezer'] as const) {
        const waited = expectCorrectWaits('/old');
        await sleep(50);
        await cluster.pause('n1', method);
        await cluster.resume('n1');
        await waited;
      }
      const lost = request(cluster, '/old').catch(() => null);
      await sleep(50);
      await cluster.kill('n1');
      await Promise.all([lost, cluster.restart('n1')]);
      await until('n1 answers', 30_000, () => request(cluster, '/time'));
      expect(await expectCorrectWaits('/old')).toEqual({ started: 1, now: 1 });
    });
  });

  it('are never read as correct while the node executes a new program', async () => {
    const executeItself = 'exec sh -c "$0" "$0"';
    const command = () => ['sh', '-c', `node /server.cjs & ${executeItself}`, executeItself];
    const options = { log, system: { ...system, command }, clockFaultsEnabled: true };
    const cluster = new DockerCluster({ runId: newRunId(), nodes: ['n1'], seed: 1 }, options);
    onTestFinished(() => cluster.stop());
    await cluster.start();
    await clocksOf(cluster).set('n1', { jumpMs: hourMs });

    const readings: number[] = [];
    await until('100 readings', 60_000, async () => {
      const time = await clocksOf(cluster).read('n1');
      return (time !== null && readings.push(hoursAhead(time.wallMs / 1000)) === 100) || null;
    });
    expect(new Set(readings)).toEqual(new Set([1]));
  });

  describe('of containers without the launcher', () => {
    const project = newRunId();
    let docker: Docker;
    let container: Docker.Container;
    let cluster: DockerCluster;
    const attach = () => {
      const image = { compose: project, services: ['n1'] };
      const options = { log, system: { ...system, image }, clockFaultsEnabled: true };
      cluster = new DockerCluster({ runId: newRunId(), nodes: ['n1'], seed: 1 }, options);
      return cluster.start();
    };
    beforeAll(async () => {
      ({ docker } = await connectEngine());
      const { node } = await podImages(docker, { system, environment: process.env, log });
      const labels = { 'com.docker.compose.project': project };
      await createNetwork(docker, { name: project, labels, nodeCount: 1, subnet: null });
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

    it('change while the container is stopped, and are restored when the controller dies', async () => {
      await attach();
      await cluster.kill('n1');
      await clocksOf(cluster).set('n1', { jumpMs: -hourMs });
      await cluster.restart('n1');
      await until('the jump', 30_000, async () => hoursAhead((await request(cluster, '/time'))['nowS']) === -1 || null);
      await cluster.stop();
      await attach();
      expect(hoursAhead((await request(cluster, '/time'))['nowS'])).toBe(0);
    });

    it('abort the run if a wait hangs, and are rejected at the next start', async () => {
      await attach();
      await clocksOf(cluster).set('n1', { jumpMs: hourMs });
      void request(cluster, '/old').catch(() => null);
      await expect
        .poll(
          () =>
            clocksOf(cluster)
              .set('n1', {})
              .catch(({ code }) => code),
          { interval: 500 },
        )
        .toBe('uncorrected-wait');
      await expect(cluster.healAll()).rejects.toMatchObject({
        code: 'uncorrected-wait',
        message: expect.stringMatching(/n1: .*\(futex of waits\)/),
      });
      await cluster.stop();
      await expect(attach()).rejects.toMatchObject({ code: 'uncorrected-wait' });
    });
  });
});
