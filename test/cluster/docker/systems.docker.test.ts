// @module-tag integration

import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RedisContainer } from '@testcontainers/redis';
import type Docker from 'dockerode';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DockerCluster } from '../../../src/cluster/docker/docker-cluster.ts';
import { connectEngine } from '../../../src/cluster/docker/engine.ts';
import { baseImage } from '../../../src/cluster/docker/images/base-image.ts';
import { defineSystem } from '../../../src/system/define-system.ts';
import { TestedNode } from '../../../src/system/tested-node.ts';
import { needsDocker } from '../../support/needs.ts';
import { log, newRunId } from './support.ts';

/** Reports its configuration, and whether the other nodes can be reached by name. */
const server = `
  const { readFileSync, writeFileSync } = require('node:fs');
  const { lookup } = require('node:dns/promises');
  writeFileSync('/data/kept.log', 'kept'); writeFileSync('/data/large.db', 'large');
  require('node:http').createServer(async (request, response) => {
    const { GREETING, FROM_CONTAINER } = process.env;
    const others = await Promise.all(['n1', 'n2'].map(async (name) => (await lookup(name)).address));
    const told = { GREETING, FROM_CONTAINER, others, words: process.argv.slice(2), copied: readFileSync('/etc/copied', 'utf8') };
    response.setHeader('content-type', 'application/json').end(JSON.stringify(told));
  }).listen(8080, () => console.log('listening'));`;
let docker: Docker;
let base: string;

const system = defineSystem({
  name: 'teller',
  options: { greeting: { summary: 'what the nodes say', default: 'hello' } },
  image: {
    container: ({ name }) =>
      // The `start` method of this module adds the password to the command.
      new RedisContainer(base)
        .withPassword('secret')
        .withCommand(['node', '/app/server.js'])
        .withEnvironment({ FROM_CONTAINER: name })
        .withCopyContentToContainer([{ content: 'by testcontainers', target: '/etc/copied' }]),
  },
  environment: (_node, { options }) => ({ GREETING: options.greeting }),
  files: () => ({ '/app/server.js': server }),
  port: 8080,
  ready: { cluster: async (nodes) => Promise.all(nodes.map((node) => node.get('/'))) },
  version: async (node) => (await node.get<{ GREETING: string }>('/')).GREETING,
  keepFiles: /\.log$/,
  clients: { register: () => ({ read: async () => null, write: async () => undefined }) },
});

describe.skipIf(!(await needsDocker()))('systems in Docker', () => {
  beforeAll(async () => {
    docker = (await connectEngine()).docker;
    base = (await baseImage(docker, process.env, log)).reference;
  });

  describe('a testcontainers module as a node', () => {
    const cluster = new DockerCluster(
      { runId: newRunId(), nodes: ['n1', 'n2'], seed: 1 },
      { log, system, systemOptions: { greeting: 'good day' } },
    );
    afterAll(() => cluster.stop());

    it('has its files, environment, command and data directory, and reaches other nodes by name and address', async () => {
      expect(await cluster.start()).toMatchObject({ systemVersion: 'good day' });
      const [first, second] = cluster.plan.nodes.map(({ host }) => host);
      expect(await new TestedNode('n2', cluster, 30_000).get('/')).toEqual({
        GREETING: 'good day',
        FROM_CONTAINER: 'n2',
        others: [first, second],
        words: ['--requirepass secret'],
        copied: 'by testcontainers',
      });
    });

    it('only reports output since its last start', async () => {
      expect(await cluster.lastOutput('n2')).toBe('listening');
      await cluster.kill('n2');
      expect(await cluster.lastOutput('n2')).toBe('listening');
      await cluster.restart('n2');
      await expect.poll(() => cluster.lastOutput('n2')).toBe('listening');
      await cluster.kill('n2');
      expect(await cluster.lastOutput('n2')).toBe('listening');
      await cluster.restart('n2');
      await expect.poll(() => cluster.lastOutput('n2')).toBe('listening');
    });

    it('only keeps the files selected by the system', async () => {
      const directory = await mkdtemp(join(tmpdir(), 'raft-chaos-test-'));
      await cluster.collect(directory);
      await cluster.collectData(directory);
      expect(await readdir(join(directory, 'n1', 'data'))).toEqual(['kept.log']);
      expect(await readFile(join(directory, 'n1', 'stdout.log'), 'utf8')).toBe('listening\n');
      await rm(directory, { recursive: true });
    });
  });

  it('reports which condition was not met and the output of the nodes, even if the check hangs', {
    tags: 'slow',
  }, async () => {
    const ready = { cluster: () => new Promise(() => undefined), clusterTimeoutMs: 500 };
    const cluster = new DockerCluster(
      { runId: newRunId(), nodes: ['n1'], seed: 1 },
      { log, system: { ...system, ready }, systemOptions: { greeting: 'hello' } },
    );
    await expect(cluster.start()).rejects.toThrow(
      /the cluster is not, after 0.5 s.*: no response yet\nn1 printed: listening/,
    );
    await cluster.stop();
  });

  it('restarts nodes like a supervisor, but not during a fault that killed them', { tags: 'slow' }, async () => {
    // The program exits once during its start, and again when a client asks it to.
    const files = () => ({
      '/app/server.js': `
        const { existsSync, writeFileSync } = require('node:fs');
        if (!existsSync('/data/began')) { writeFileSync('/data/began', ''); process.exit(1); }
        require('node:http').createServer((request, response) => {
          response.end('1');
          if (request.url === '/leave') process.exit(1);
        }).listen(8080);`,
    });
    const cluster = new DockerCluster(
      { runId: newRunId(), nodes: ['n1'], seed: 1 },
      { log, system: { ...system, files, restart: 'on-failure' }, systemOptions: { greeting: 'hello' } },
    );
    const restarts: unknown[] = [];
    cluster.onCrash(({ restart }) => restarts.push(restart));
    await cluster.start();
    expect(restarts).toEqual([1]);
    await new TestedNode('n1', cluster, 1000).get('/leave').catch(() => undefined);
    await expect.poll(() => restarts).toEqual([1, 2]);
    await cluster.kill('n1');
    await new Promise((resolve) => setTimeout(resolve, 2000));
    expect(await cluster.observe('n1')).toMatchObject({ state: 'dead' });
    await cluster.stop();
  });

  it('shows the error of a node that exited, without its stack trace', { tags: 'slow' }, async () => {
    const files = () => ({ '/app/server.js': 'throw new Error("no such setting: ports")' });
    const cluster = new DockerCluster(
      { runId: newRunId(), nodes: ['n1'], seed: 1 },
      { log, system: { ...system, files }, systemOptions: { greeting: 'hello' } },
    );
    await expect(cluster.start()).rejects.toMatchObject({
      message: expect.stringMatching(/n1 exited with code 1\nn1 printed: .*no such setting: ports/s),
      remedy: expect.stringContaining("restart: 'on-failure'"),
    });
    await cluster.stop();
  });
});
