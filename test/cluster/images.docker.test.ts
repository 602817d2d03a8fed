import { chmodSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { nodeHooks } from '../../src/cluster/docker/images/base-image.ts';
import { podImages } from '../../src/cluster/docker/images/images.ts';
import { prepareSystem } from '../../src/controller/spec/user-module.ts';
import { type ImageSource, imageOf } from '../../src/system/definition.ts';
import { withDirectory } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';
import { log } from './docker-support.ts';
import { printedBy, system } from './images-docker.fixtures.ts';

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
