import { chmodSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import Docker from 'dockerode';
import { expect, it, onTestFinished, vi } from 'vitest';
import { buildImage } from '../../../../src/cluster/docker/images/build.ts';
import { withDirectory, writeFiles } from '../../../cli/command-line.ts';

it('keeps the values of build arguments out of the command line', () =>
  withDirectory(async (folder) => {
    writeFiles(folder, { docker: '#!/bin/sh\necho "$*" > "$0.args"; echo "$TOKEN" > "$0.token"' });
    chmodSync(join(folder, 'docker'), 0o755);
    vi.stubEnv('PATH', folder);
    onTestFinished(() => void vi.unstubAllEnvs());

    const buildArgs = { TOKEN: 'hunter2', PATH: '/opt' };
    await buildImage(new Docker(), {
      reference: 'a',
      context: folder,
      dockerfile: 'Dockerfile',
      buildArgs,
      remedy: '',
    });
    expect(readFileSync(join(folder, 'docker.args'), 'utf8')).toContain('--build-arg=TOKEN --build-arg=PATH=/opt ');
    expect(readFileSync(join(folder, 'docker.token'), 'utf8')).toBe('hunter2\n');
  }));
