// @module-tag integration

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { connectEngine } from '../../../src/cluster/docker/engine.ts';
import { baseImage } from '../../../src/cluster/docker/images/base-image.ts';
import { createNetwork } from '../../../src/cluster/docker/network.ts';
import { run } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { moduleOf, serverOf, withService } from '../../support/tiny-service.ts';
import { newRunId } from './support.ts';

/** It overwrites a file in the folder that it mounts, with each request. */
const server = serverOf(`const extra = () => require('node:fs').writeFileSync('/app/data', 'overwritten');`);
const files = { 'server.cjs': server, data: 'precious' };
const flags = '--backend docker --time-limit 1 --final-restart none';
const refusal = { status: 254, stderr: expect.stringContaining('disposable') };

describe.skipIf(!(await needsDocker()))('data that the harness has not created', () => {
  it('is touched in a Compose project only if that is disposable', () =>
    withService(
      files,
      async (args, folder) => {
        const { docker } = await connectEngine();
        const project = newRunId();
        const labels = { 'com.docker.compose.project': project };
        await createNetwork(docker, { name: project, labels, nodeCount: 1, subnet: null });
        onTestFinished(() => docker.getNetwork(project).remove());
        const container = await docker.createContainer({
          Image: (await baseImage(docker, process.env, () => {})).reference,
          Entrypoint: ['node', '/app/server.cjs'],
          Env: ['PORT=80'],
          Labels: { ...labels, 'com.docker.compose.service': 'web' },
          HostConfig: { NetworkMode: project, Binds: [`${folder}:/app`] },
        });
        onTestFinished(() => container.remove({ force: true }));
        await container.start();

        const runWith = (consent: string) => {
          const image = `program: undefined, image: { compose: '${project}', services: ['web'], ${consent} }`;
          writeFileSync(join(folder, 'system.ts'), moduleOf(image));
          return run([...args]);
        };
        expect(await runWith('')).toMatchObject(refusal);
        expect(readFileSync(join(folder, 'data'), 'utf8')).toBe('precious');
        const { status, stdout, stderr } = await runWith('disposable: true');
        expect(status, stdout + stderr).toBeOneOf([0, 2]);
        expect(readFileSync(join(folder, 'data'), 'utf8')).toBe('overwritten');
      },
      flags,
    ));

  it('is not mounted for writing unless it is disposable', () =>
    withService(
      files,
      async (args, folder) => {
        const { reference } = await baseImage((await connectEngine()).docker, process.env, () => {});
        const mounts = JSON.stringify([
          { source: import.meta.dirname, target: '/tests', mode: 'ro' },
          { source: folder, target: '/app' },
        ]);
        const container = `() => new GenericContainer('${reference}').withBindMounts(${mounts})`;
        const prelude = "import { GenericContainer } from 'testcontainers';";
        writeFileSync(
          join(folder, 'system.ts'),
          moduleOf(`program: undefined, image: { container: ${container} }`, prelude),
        );
        const result = await run([...args]);
        expect(result).toMatchObject(refusal);
        expect(result.stderr).toContain(`${folder},`);
      },
      flags,
    ));
});
