import { chmodSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { podImages } from '../../src/cluster/docker/images/images.ts';
import { prepareSystem } from '../../src/controller/spec/user-module.ts';
import { withDirectory, writeFiles } from '../cli/command-line.ts';
import { needsDocker } from '../support/needs.ts';
import { log } from './docker-support.ts';
import { printedBy, system } from './images-docker.fixtures.ts';

it.runIf(await needsDocker())('copies programs with their links before it runs commands', async () => {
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
});
