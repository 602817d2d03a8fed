import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import Docker from 'dockerode';
import { expect, it } from 'vitest';
import { ensureImage } from '../../../../src/cluster/docker/images/base-image.ts';
import { withDirectory } from '../../../cli/command-line.ts';

it('finds the chosen platform of an image in the containerd store, without a pull', async () => {
  await withDirectory(async (directory) => {
    const socketPath = join(directory, 'engine.sock');
    const paths: string[] = [];
    await using engine = createServer((request, response) => {
      const { pathname, searchParams } = new URL(request.url ?? '', 'http://engine');
      const { architecture = 'arm64' } = JSON.parse(searchParams.get('platform') ?? '{}');
      paths.push(pathname);
      response.end(JSON.stringify({ Id: architecture, Architecture: architecture }));
    });
    await once(engine.listen(socketPath), 'listening');

    const find = (platform?: string) => ensureImage(new Docker({ socketPath }), 'store:1', () => {}, platform);
    expect(await find()).toMatchObject({ architecture: 'arm64' });
    expect(await find('linux/amd64')).toMatchObject({ architecture: 'amd64', platform: 'linux/amd64' });
    expect(paths).toEqual(['/images/store:1/json', '/images/store:1/json']);
  });
});
