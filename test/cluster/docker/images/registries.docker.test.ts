// @module-tag slow

import { execFile } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import type Docker from 'dockerode';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { connectEngine, followProgress } from '../../../../src/cluster/docker/engine.ts';
import { baseImage } from '../../../../src/cluster/docker/images/base-image.ts';
import { buildArchive } from '../../../../src/cluster/docker/images/build.ts';
import { contextArchive } from '../../../../src/cluster/docker/images/build-context.ts';
import { podImages } from '../../../../src/cluster/docker/images/images.ts';
import { raft } from '../../../../src/node/raft.ts';
import type { ImageSource } from '../../../../src/system/image.ts';
import { withDirectory, writeFiles } from '../../../cli/command-line.ts';
import { needsBuildKit, needsDocker, needsSeparateNetwork } from '../../../support/needs.ts';
import { root } from '../../../support/pages.ts';
import { expectValidUnlessStalled } from '../../../support/real-time.ts';
import { login, type Registry, startRegistry } from '../../../support/registry.ts';
import { log, newRunId } from '../support.ts';

const hasDocker = await needsDocker();
const cliFolder = hasDocker && needsBuildKit();
const separateNetwork = needsSeparateNetwork();
const onBase = 'ARG BASE_IMAGE\nFROM $BASE_IMAGE';

let docker: Docker;
let registry: Registry;
/** Has the user's Docker configuration, and a credential helper. */
let home: string;

function removeAfterTest(reference: string): void {
  onTestFinished(() =>
    docker
      .getImage(reference)
      .remove()
      .catch(() => undefined),
  );
}

/** Builds an image that only the registry has, and returns its name. */
async function publish(dockerfile = 'FROM scratch\nCOPY Dockerfile /published'): Promise<string> {
  const reference = `${registry.address}/${newRunId()}:1`;
  const text = `${dockerfile}\nLABEL name=${reference}`;
  await buildArchive(docker, contextArchive(new Map([['Dockerfile', { text }]])), { t: reference });
  await followProgress(docker, await docker.getImage(reference).push({ authconfig: login }));
  await docker.getImage(reference).remove();
  removeAfterTest(reference);
  return reference;
}

async function imageFrom(image: ImageSource, environment = process.env) {
  const system = { ...raft, name: 'test-dockerfile', image, upgradeTo: image };
  const { node } = await podImages(docker, { system, environment, log });
  removeAfterTest(node?.reference ?? '');
  return node;
}

function build(dockerfile: string, environment = process.env) {
  return withDirectory((folder) => {
    writeFiles(folder, { Dockerfile: dockerfile, '.dockerignore': '*\n!app/kept', 'app/kept': '', 'app/ignored': '' });
    return imageFrom({ dockerfile: join(folder, 'Dockerfile') }, environment);
  });
}

describe.runIf(hasDocker)('with a private registry', () => {
  const { PATH, DOCKER_CONFIG = join(homedir(), '.docker') } = process.env;

  beforeAll(async () => {
    ({ docker } = await connectEngine());
    registry = await startRegistry({ isPrivate: true });
    home = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
    const credentials = JSON.stringify({ Username: login.username, Secret: login.password });
    writeFiles(home, {
      'config.json': JSON.stringify({
        credHelpers: { [registry.address]: 'test', '127.0.0.1:1': 'uninstalled' },
        proxies: { default: { ftpProxy: 'proxy.test' } },
        cliPluginsExtraDirs: [join(DOCKER_CONFIG, 'cli-plugins')],
      }),
      'docker-credential-test': `#!/bin/sh\nread -r registry\necho '${credentials}'`,
    });
    chmodSync(join(home, 'docker-credential-test'), 0o755);
    vi.stubEnv('DOCKER_CONFIG', home);
    vi.stubEnv('DOCKER_BUILDKIT', '1');
    vi.stubEnv('PATH', `${home}${delimiter}${PATH}`);
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await registry.stop();
    rmSync(home, { recursive: true });
  });

  it.runIf(separateNetwork)('a first run pulls the base, builds on it, and needs no route to the nodes', async () => {
    // Like Node.js's slim image, this one lacks the agent's tools.
    const { reference } = await baseImage(docker, process.env, log);
    const base = await publish(`FROM ${reference}\nRUN dpkg --purge nftables iptables`);

    const options = ['--nodes=3', '--nemesis=partition', '--time-limit=5', `--runs-dir=${join(home, 'runs')}`];
    const [command = '', ...args] = [...(separateNetwork || []), process.execPath, join(root, 'dist/cli/main.js')];
    const env = { ...process.env, RAFT_CHAOS_BASE_IMAGE: base, COLUMNS: '1000' };
    const { stderr } = await promisify(execFile)(command, [...args, 'run', ...options], { env }).catch(
      (failed: { stderr: string }) => failed,
    );
    stderr.match(/(?<=building the image )\S+/g)?.forEach(removeAfterTest);

    expect(stderr).toContain(`pulling the image ${base}`);
    expect(stderr).toMatch(new RegExp(`building the image raft-chaos-agent:\\w+ on ${base}`));
    expectValidUnlessStalled(JSON.parse(readFileSync(join(home, 'runs/latest/results.json'), 'utf8')));
    expect(readFileSync(join(home, 'runs/latest/test.json'), 'utf8')).toContain('"loopback"');
  });

  it('pulls an image, or says why it cannot', async () => {
    const reference = await publish();
    expect(await imageFrom(reference)).toMatchObject({ reference });
    await expect(imageFrom(`${reference}0`)).rejects.toThrow(/pull failed: .*not found/);
    await expect(imageFrom('127.0.0.1:1/image')).rejects.toThrow(/docker-credential-uninstalled.*refused/s);
  });

  it('does not take a failed download for a success', async () => {
    const reference = await publish();
    await registry.corruptLayers();
    await expect(imageFrom(reference)).rejects.toMatchObject({
      code: 'no-image',
      message: expect.stringContaining(`docker pull ${reference}`),
    });
  });

  it.each(['', '{}'])('says that credentials are missing if config.json is %j', (config) =>
    withDirectory(async (folder) => {
      writeFiles(folder, { 'config.json': config });
      const env = { ...process.env, DOCKER_CONFIG: folder, RAFT_CHAOS_BASE_IMAGE: await publish(), COLUMNS: '1000' };
      const args = [join(root, 'dist/cli/main.js'), 'run', '--backend=docker', `--runs-dir=${folder}`];
      await expect(promisify(execFile)(process.execPath, args, { env })).rejects.toThrow(
        /pull failed: .*no basic auth/,
      );
    }),
  );

  it('gives the proxies to generated Dockerfiles', async () => {
    await imageFrom({ files: {}, run: ['test "$FTP_PROXY" = proxy.test'] });
  });

  describe.each(cliFolder ? ['CLI', 'socket'] : ['socket'])('a Dockerfile, built through the %s,', (client) => {
    beforeAll(() => void vi.stubEnv('PATH', client === 'CLI' ? `${home}${delimiter}${cliFolder}` : home));

    it('gets the proxies, and the files that are not ignored', async () => {
      await build(`${onBase}\nCOPY app /files\nRUN test "$ftp_proxy $(ls /files)" = "proxy.test kept"`);
    });

    it('gets permissions, links and empty folders', () =>
      withDirectory(async (folder) => {
        const check = 'test "$(stat -c %a /app/key) $(readlink /app/link)" = "600 ." -a -d /app/empty';
        writeFiles(folder, { Dockerfile: `${onBase}\nCOPY . /app\nRUN ${check}`, key: '' });
        chmodSync(join(folder, 'key'), 0o600);
        mkdirSync(join(folder, 'empty'));
        symlinkSync('.', join(folder, 'link'));
        await imageFrom({ dockerfile: join(folder, 'Dockerfile') });
      }));

    it('gets a private base image', async () => {
      await build(`FROM ${await publish()} AS private\nFROM scratch\nCOPY --from=private /published /`);
    });

    it.runIf(client === 'socket')('asks for the CLI if only an ARG names a private base image', async () => {
      await expect(build(`ARG PRIVATE=${await publish()}\nFROM $PRIVATE\nCOPY app /`)).rejects.toMatchObject({
        remedy: expect.stringContaining('`docker` command'),
      });
    });

    it('is built again when only its base image has changed', () =>
      withDirectory(async (folder) => {
        const base = `test-base:${newRunId()}`;
        removeAfterTest(base);
        writeFiles(folder, { Dockerfile: `FROM ${base}\nCOPY app /`, app: '' });
        const source = { dockerfile: join(folder, 'Dockerfile'), context: { app: join(folder, 'app') } };

        for (const version of ['old', 'new']) {
          const text = `FROM scratch\nCOPY Dockerfile /\nLABEL version=${version}`;
          await buildArchive(docker, contextArchive(new Map([['Dockerfile', { text }]])), { t: base });
          const image = await imageFrom(source);
          expect((await docker.getImage(image!.reference).inspect()).Config.Labels).toMatchObject({ version });
        }
      }));

    it('is for DOCKER_DEFAULT_PLATFORM', async () => {
      const image = await build('FROM scratch\nCOPY app /', { ...process.env, DOCKER_DEFAULT_PLATFORM: 'linux/s390x' });
      expect(image?.architecture).toBe('s390x');
    });

    it("may have BuildKit's syntax", async () => {
      await build(`${onBase}\nRUN --mount=type=cache,target=/cache true`);
    });

    it('fails with its own error, although an earlier build has left an image', async () => {
      await build('FROM scratch\nCOPY app /');
      await expect(build(`${onBase}\nRUN echo error $((6 * 7)); false`)).rejects.toMatchObject({
        code: 'image-build-failed',
        message: expect.stringContaining('error 42'),
        remedy: expect.stringContaining('Dockerfile'),
      });
      await expect(build(`${onBase}\nRNU true`)).rejects.toThrow(/unknown instruction: RNU/);
    });
  });
});
