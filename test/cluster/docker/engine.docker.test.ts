// @module-tag integration

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { findDockerEngine } from '../../../src/base/real/docker-address.ts';
import { connectEngine } from '../../../src/cluster/docker/engine.ts';
import { needsDocker } from '../../support/needs.ts';

describe.skipIf(!(await needsDocker()))('the contexts that the Docker CLI creates', () => {
  let folder = '';
  const docker = (variables: object, ...args: string[]) => {
    const env = { PATH: process.env['PATH'], DOCKER_CONFIG: folder, ...variables };
    return execFileSync('docker', args, { env, encoding: 'utf8', stdio: 'pipe' }).trim();
  };

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'raft-chaos-context-'));
    symlinkSync(findDockerEngine().DOCKER_HOST!.slice('unix://'.length), join(folder, 'desktop.sock'));
    for (const name of ['desktop', 'stopped']) {
      docker({}, 'context', 'create', name, '--docker', `host=unix://${folder}/${name}.sock`);
    }
    docker({}, 'context', 'use', 'desktop');
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  it.each([{}, { DOCKER_CONTEXT: 'stopped' }, { DOCKER_CONTEXT: 'stopped', DOCKER_HOST: 'unix:///own.sock' }])(
    'lead to the same engine as for the CLI, with %j',
    (variables) => {
      const expected = docker(variables, 'context', 'inspect', '--format', '{{.Endpoints.docker.Host}}');
      expect(findDockerEngine({ DOCKER_CONFIG: folder, ...variables })).toMatchObject({ DOCKER_HOST: expected });
    },
  );

  function connectThrough(context: string) {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('DOCKER_CONFIG', folder).stubEnv('DOCKER_HOST', '').stubEnv('DOCKER_CONTEXT', context);
    return connectEngine();
  }

  it('connect to the engine', async () => {
    expect(await connectThrough('')).toMatchObject({ address: `unix://${folder}/desktop.sock` });
  });

  it.each(['stopped', 'misspelled'])('do not fall back to another engine if one is %s', async (name) => {
    await expect(connectThrough(name)).rejects.toMatchObject({
      code: 'no-engine',
      message: expect.stringContaining(name),
    });
  });
});
