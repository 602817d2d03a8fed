// @module-tag integration

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { ResetFault } from '../../../../src/base/ports/conditions.ts';
import { DockerCluster } from '../../../../src/cluster/docker/docker-cluster.ts';
import { defineSystem } from '../../../../src/system/define-system.ts';
import { TestedNode } from '../../../../src/system/tested-node.ts';
import { writeFiles } from '../../../cli/command-line.ts';
import { needsDocker } from '../../../support/needs.ts';
import { log, newRunId } from '../support.ts';

/**
 * A client of n2, and a server that responds with 1001 bytes. Each reports what its kernel returned
 * about its latest connection.
 */
const program = `
  import { once } from 'node:events';
  import { createServer } from 'node:http';
  import net from 'node:net';
  let socket, seen;
  const watch = (latest) => {
    const own = { bytes: 0, error: null };
    [socket, seen] = [latest, own];
    latest.on('end', () => (own.error ??= 'EOF'));
    return latest.on('data', (data) => (own.bytes += data.length)).on('error', ({ code }) => (own.error = code));
  };
  net.createServer((client) => watch(client).on('data', () => client.write('x'.repeat(1001)))).listen(4000);
  createServer(async ({ url }, response) => {
    if (url === '/open') await once(watch(net.connect(4000, 'n2')), 'connect');
    if (url === '/ask') socket.write('?');
    response.end(JSON.stringify(seen ?? null));
  }).listen(process.env.PORT);`;

describe.skipIf(!(await needsDocker()))('connection resets in Docker', () => {
  const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
  const system = defineSystem({
    name: 'resets',
    program: join(directory, 'server.mjs'),
    port: 8080,
    clients: { register: () => ({ read: async () => null, write: async () => undefined }) },
  });
  const cluster = new DockerCluster({ runId: newRunId(), nodes: ['n1', 'n2'], seed: 1 }, { log, system });
  const client = new TestedNode('n1', cluster, 10_000);
  const server = new TestedNode('n2', cluster, 10_000);
  const responses = { from: 'n2', to: 'n1' };
  const inject = (fault: ResetFault) =>
    cluster.network.degrade('reset', [responses, { from: 'n1', to: 'n2' }], { resetRatios: { [fault]: 1 } });
  const poll = (node: TestedNode) => expect.poll(() => node.get('/'));

  /** Causes the fault twice. The server gets RST both times, and the client RST and then FIN. */
  async function expectDisconnects(fault: ResetFault, hasExpectedSize: (bytes: number) => boolean): Promise<void> {
    // libuv reports the end of the stream if it finds the last bytes and the reset at once.
    const reset = fault === 'cut-responses' ? expect.stringMatching(/ECONNRESET|EOF/) : 'ECONNRESET';
    await client.get('/open');
    await inject(fault);
    for (const error of [reset, 'EOF']) {
      if (error === 'EOF') {
        await client.get('/open');
      }
      if (fault !== 'reset-idle') {
        await client.get('/ask');
      }
      await poll(client).toMatchObject({ error });
      await poll(server).toMatchObject({ error: 'ECONNRESET' });
      expect(await client.get('/')).toSatisfy(({ bytes }) => hasExpectedSize(bytes));
    }
    expect((await cluster.network.traffic(responses))[fault]).toBe(2);
  }

  beforeAll(async () => {
    writeFiles(directory, { 'package.json': '{}', 'server.mjs': program });
    await cluster.start();
  });
  afterEach(() => cluster.network.restore('reset'));
  afterAll(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });

  it.each(['drop-responses', 'reset-handshakes', 'reset-idle'] as const)('%s delivers nothing', (fault) =>
    expectDisconnects(fault, (bytes) => bytes === 0),
  );

  it('cut-responses delivers a part', () => expectDisconnects('cut-responses', (bytes) => bytes > 0 && bytes < 1001));
});
