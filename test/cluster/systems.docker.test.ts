import { createHash } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, describe, expect, it } from 'vitest';
import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import { ensureImage } from '../../src/cluster/docker/images/base-image.ts';
import { TestedNode } from '../../src/system/tested-node.ts';
import { needsDocker } from '../support/needs.ts';
import { log, newRunId } from './docker-support.ts';
import { docker, setUp, system } from './systems-docker.fixtures.ts';

describe.skipIf(!(await needsDocker()))('systems in Docker', () => {
  setUp();

  describe('a testcontainers module as a node', () => {
    const cluster = new DockerCluster(
      { runId: newRunId(), nodes: ['n1', 'n2'], seed: 1 },
      { log, system, systemOptions: { greeting: 'good day' } },
    );
    afterAll(() => cluster.stop(), 30_000);

    it('has its files, environment, command and data directory, and reaches other nodes by name and address', async () => {
      expect(await cluster.start()).toMatchObject({ systemVersion: 'good day' });
      const [first, second] = cluster.plan.nodes.map(({ host }) => host);
      expect(await new TestedNode('n2', cluster, 1000).get('/')).toEqual({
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
    });

    it('only keeps the files selected by the system', async () => {
      const directory = await mkdtemp(join(tmpdir(), 'raft-chaos-test-'));
      await cluster.collect(directory);
      expect(await readdir(join(directory, 'n1', 'data'))).toEqual(['kept.log']);
      expect(await readFile(join(directory, 'n1', 'stdout.log'), 'utf8')).toBe('listening\n');
      await rm(directory, { recursive: true });
    });
  });

  it('pulls an image from a registry', async () => {
    const registry = await serveImage('kept/nothing', 'v1');
    try {
      const image = await ensureImage(docker, registry.reference, log);
      expect(image.id).toBe(registry.id);
      await docker.getImage(registry.reference).remove();
      await expect(ensureImage(docker, `${registry.reference}0`, log)).rejects.toMatchObject({
        code: 'no-image',
        message: expect.stringContaining(`${registry.reference}0`),
      });
    } finally {
      registry.close();
    }
  });
});

/**
 * A registry on this machine with a single image, which has one empty layer (Docker Registry HTTP
 * API, version 2).
 */
async function serveImage(name: string, tag: string) {
  const digestOf = (bytes: Buffer) => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
  const emptyArchive = Buffer.alloc(1024);
  const layer = gzipSync(emptyArchive);
  const config = json({
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    os: 'linux',
    rootfs: { type: 'layers', diff_ids: [digestOf(emptyArchive)] },
  });
  const type = 'application/vnd.docker.distribution.manifest.v2+json';
  const described = (mediaType: string, bytes: Buffer) => ({ mediaType, size: bytes.length, digest: digestOf(bytes) });
  const manifest = json({
    schemaVersion: 2,
    mediaType: type,
    config: described('application/vnd.docker.container.image.v1+json', config),
    layers: [described('application/vnd.docker.image.rootfs.diff.tar.gzip', layer)],
  });
  const answers = new Map([
    ['/v2/', json({})],
    ...[tag, digestOf(manifest)].map((reference) => [`/v2/${name}/manifests/${reference}`, manifest] as const),
    ...[config, layer].map((blob) => [`/v2/${name}/blobs/${digestOf(blob)}`, blob] as const),
  ]);
  const http = createServer(({ url = '', method }, response) => {
    const body = answers.get(url);
    response.statusCode = body === undefined ? 404 : 200;
    if (body === manifest) {
      response.setHeader('content-type', type).setHeader('docker-content-digest', digestOf(manifest));
    }
    response.setHeader('content-length', body?.length ?? 0);
    response.end(method === 'HEAD' ? undefined : body);
  });
  await new Promise<void>((resolve) => http.listen(0, '127.0.0.1', resolve));
  const { port } = http.address() as AddressInfo;
  return { reference: `127.0.0.1:${port}/${name}:${tag}`, id: digestOf(config), close: () => http.close() };
}

function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}
