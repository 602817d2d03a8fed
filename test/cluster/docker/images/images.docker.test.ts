// @module-tag integration

import { chmodSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { connectEngine } from '../../../../src/cluster/docker/engine.ts';
import { nodeHooks } from '../../../../src/cluster/docker/images/base-image.ts';
import { podImages } from '../../../../src/cluster/docker/images/images.ts';
import { prepareSystem } from '../../../../src/controller/spec/user-module.ts';
import { defineSystem } from '../../../../src/system/define-system.ts';
import { type ImageSource, imageOf } from '../../../../src/system/image.ts';
import { withDirectory, writeFiles } from '../../../cli/command-line.ts';
import { needsDocker } from '../../../support/needs.ts';
import { log } from '../support.ts';

const system = defineSystem({
  name: 'versions',
  options: { version: { summary: 'of the server', default: '1.0' } },
  image: ({ version }) => ({ conda: [`server=${version}`] }),
  port: 80,
  clients: { register: () => ({ read: async () => null, write: async () => null }) },
});

/** Runs a program of an image, and then removes the image. */
async function printedBy(image: string, program: string): Promise<string> {
  const { docker } = await connectEngine();
  const container = await docker.createContainer({ Image: image, Cmd: [program], Tty: true });
  try {
    await container.start();
    await container.wait();
    return `${await container.logs({ stdout: true })}`.trim();
  } finally {
    await container.remove();
    await docker.getImage(image).remove();
  }
}

/** Does what `micromamba create` does with a package that has a program and a link to it. */
const installer = `#!/bin/sh
while [ $# -gt 0 ]; do
  case $1 in --prefix) folder=$2 ;; --relocate-prefix) final=$2 ;; --platform) platform=$2 ;; esac
  package=$1; shift
done
case $platform in linux-*) ;; *) exit 1 ;; esac
case $package in *missing) echo "nothing provides $package" >&2; exit 1 ;; esac
mkdir -p "$folder/bin"
printf '#!/bin/sh\\necho %s from %s\\n' "$package" "$final" > "$folder/bin/server"
chmod +x "$folder/bin/server"
ln -s server "$folder/bin/alias"
`;

it.each([undefined, { files: { 'usr/bin/server': './server' } }])(
  'rejects %j as the image for an option',
  async (wrong) => {
    const { definition } = await prepareSystem({ ...system, image: () => wrong as ImageSource }, 'own', null);
    expect(() => imageOf(definition, {})).toThrow(/returned an invalid image/);
  },
);

describe.runIf(await needsDocker())('an image with packages of conda-forge', () => {
  afterEach(() => vi.unstubAllEnvs());

  const imageFor = async (version: string): Promise<string> => {
    const { docker } = await connectEngine();
    const { node } = await podImages(docker, { system, systemOptions: { version }, environment: process.env, log });
    return node?.reference ?? '';
  };

  it('has the version that an option selects, with its links and programs', async () => {
    await withDirectory(async (folder) => {
      writeFileSync(join(folder, 'micromamba'), installer);
      chmodSync(join(folder, 'micromamba'), 0o755);
      vi.stubEnv('PATH', `${folder}${delimiter}${process.env['PATH']}`);
      expect(await printedBy(await imageFor('4.2.6'), 'alias')).toBe('server=4.2.6 from /opt/conda');
      await expect(imageFor('4.2.6 missing')).rejects.toMatchObject({ code: 'image-build-failed' });
    });
  });

  it('reports that micromamba is missing', async () => {
    vi.stubEnv('PATH', '/nowhere');
    await expect(imageFor('2.0')).rejects.toMatchObject({ code: 'no-installer' });
  });
});

it('copies libraries bundled with Node.js into the base image, separately from those of Debian', () => {
  const libc = '/lib/x86_64-linux-gnu/libc.so.6';
  const uploads = (hooks: readonly string[]) => hooks.filter((hook) => hook.startsWith('upload'));
  expect(uploads(nodeHooks('/usr/bin/node', [libc]))).toEqual(["upload '/usr/bin/node' /usr/local/bin/node"]);
  expect(uploads(nodeHooks('/conda/bin/node', [libc, '/conda/bin/../lib/libnode.so.127']))).toEqual([
    "upload '/conda/bin/node' /opt/node/bin/node",
    "upload '/conda/bin/../lib/libnode.so.127' /opt/node/lib/libnode.so.127",
  ]);
});

it.runIf(await needsDocker())(
  'copies programs with their links before it runs commands',
  { tags: 'slow' },
  async () => {
    await withDirectory(async (folder) => {
      writeFiles(folder, { 'bin/server': '#!/bin/sh\ncat /greeting\n', 'text.txt': 'hello' });
      chmodSync(join(folder, 'bin/server'), 0o755);
      symlinkSync('server', join(folder, 'bin/alias'));
      const image = { files: { '/usr/local/bin': './bin', '/a text': './text.txt' }, run: ['cp "/a text" /greeting'] };
      const { definition } = await prepareSystem({ ...system, image: () => image }, 'own', join(folder, 'own.ts'));
      const { docker } = await connectEngine();
      const { node } = await podImages(docker, { system: definition, environment: process.env, log });
      expect(await printedBy(node?.reference ?? '', 'alias')).toBe('hello');
    });
  },
);

it.runIf(await needsDocker())('builds one image for the machines that have the same source', async () => {
  const { docker } = await connectEngine();
  const image = { files: { '/opt/test.ts': import.meta.filename } };
  const shared = defineSystem({ ...system, image, dependencies: { helper: { image: { ...image }, instances: 2 } } });
  const { node, dependencies } = await podImages(docker, { system: shared, environment: process.env, log });
  await docker.getImage(node!.reference).remove();
  expect([...dependencies.values()]).toEqual([node, node]);
});
