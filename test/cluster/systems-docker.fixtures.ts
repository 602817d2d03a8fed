import { RedisContainer } from '@testcontainers/redis';
import type Docker from 'dockerode';
import { beforeAll } from 'vitest';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { baseImage } from '../../src/cluster/docker/images/base-image.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import { log } from './docker-support.ts';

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
export let docker: Docker;
let base: string;

export function setUp(): void {
  beforeAll(async () => {
    docker = (await connectEngine()).docker;
    base = (await baseImage(docker, process.env, log)).reference;
  }, 120_000);
}

export const system = defineSystem({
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
