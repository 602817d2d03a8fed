import { chmodSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { nodeHooks } from '../../src/cluster/docker/base-image.ts';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { podImages } from '../../src/cluster/docker/images.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import { withDirectory } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';
import { say } from './docker-support.ts';

/** Does what `micromamba create` does with a package that has a program and a link to it. */
const installer = `#!/bin/sh
while [ $# -gt 0 ]; do
  case $1 in --prefix) folder=$2 ;; --relocate-prefix) final=$2 ;; esac
  package=$1; shift
done
case $package in *missing) echo "nothing provides $package" >&2; exit 1 ;; esac
mkdir -p "$folder/bin"
printf '#!/bin/sh\\necho %s from %s\\n' "$package" "$final" > "$folder/bin/server"
chmod +x "$folder/bin/server"
ln -s server "$folder/bin/alias"
`;

const system = defineSystem({
  name: 'versions',
  options: { version: { summary: 'of the server', default: '1.0' } },
  image: ({ version }) => ({ conda: [`server=${version}`] }),
  port: 80,
  clients: { register: () => ({ read: async () => null, write: async () => null }) },
});

describe.runIf(await needsDocker())('an image with packages of conda-forge', () => {
  afterEach(() => vi.unstubAllEnvs());

  const imageFor = async (version: string): Promise<string> => {
    const { docker } = await connectEngine();
    const { node } = await podImages(docker, { system, systemOptions: { version }, environment: process.env, say });
    return node?.reference ?? '';
  };

  it('has the version that an option asks for, with its links and programs', async () => {
    await withDirectory(async (folder) => {
      writeFileSync(join(folder, 'micromamba'), installer);
      chmodSync(join(folder, 'micromamba'), 0o755);
      vi.stubEnv('PATH', `${folder}${delimiter}${process.env['PATH']}`);
      const image = await imageFor('4.2.6');
      const { docker } = await connectEngine();
      const container = await docker.createContainer({ Image: image, Cmd: ['alias'], Tty: true });
      try {
        await container.start();
        await container.wait();
        expect(`${await container.logs({ stdout: true })}`.trim()).toBe('server=4.2.6 from /opt/conda');
      } finally {
        await container.remove();
        await docker.getImage(image).remove();
      }
      await expect(imageFor('4.2.6 missing')).rejects.toMatchObject({ code: 'image-build-failed' });
    });
  });

  it('needs micromamba, and says so', async () => {
    vi.stubEnv('PATH', '/nowhere');
    await expect(imageFor('2.0')).rejects.toMatchObject({ code: 'no-micromamba' });
  });
});

it('copies the libraries that Node.js brings with it into the base image, apart from those of Debian', () => {
  const libc = '/lib/x86_64-linux-gnu/libc.so.6';
  const uploads = (hooks: readonly string[]) => hooks.filter((hook) => hook.startsWith('upload'));
  expect(uploads(nodeHooks('/usr/bin/node', [libc]))).toEqual(["upload '/usr/bin/node' /usr/local/bin/node"]);
  expect(uploads(nodeHooks('/conda/bin/node', [libc, '/conda/bin/../lib/libnode.so.127']))).toEqual([
    "upload '/conda/bin/node' /opt/node/bin/node",
    "upload '/conda/bin/../lib/libnode.so.127' /opt/node/lib/libnode.so.127",
  ]);
});
