// @module-tag integration

// `PodContainer` uses protected members of GenericContainer. These tests fail if an upgrade of
// testcontainers changes one of them.
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type Docker from 'dockerode';
import tar from 'tar-stream';
import { GenericContainer } from 'testcontainers';
import { PortForwarderInstance } from 'testcontainers/build/port-forwarder/port-forwarder.js';
import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { podContainer } from '../../../src/cluster/docker/create-pods.ts';
import { connectEngine } from '../../../src/cluster/docker/engine.ts';
import { baseImage } from '../../../src/cluster/docker/images/base-image.ts';
import { withDirectory, writeFiles } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';

describe.skipIf(!(await needsDocker()))('a container that testcontainers creates', () => {
  let docker: Docker;
  let image: string;
  beforeAll(async () => {
    ({ docker } = await connectEngine());
    image = (await baseImage(docker, process.env, () => {})).reference;
  });

  async function run(
    until: 'created' | 'started',
    definition: GenericContainer | string,
    network = 'none',
  ): Promise<Docker.Container> {
    const pending = (await podContainer(docker, definition)).withNetworkMode(network);
    if (pending.createOptions.Cmd === undefined) {
      pending.withCommand(['true']);
    }
    const container = await pending.run(until, async (id) => docker.getContainer(id));
    onTestFinished(() => container.remove({ force: true }));
    return container;
  }

  it('has the settings of its definition, without ports and networks', async () => {
    const definition = new GenericContainer(image)
      .withEntrypoint(['sh'])
      .withCommand(['-c', 'true'])
      .withEnvironment({ A: '1' })
      .withUser('nobody')
      .withWorkingDir('/tmp')
      .withTmpFs({ '/scratch': 'rw' })
      .withExposedPorts(80)
      .withNetworkMode('host');
    const { Config, HostConfig } = await (await run('started', definition)).inspect();
    expect(Config).toMatchObject({
      Image: image,
      Entrypoint: ['sh'],
      Cmd: ['-c', 'true'],
      Env: expect.arrayContaining(['A=1']),
      User: 'nobody',
      WorkingDir: '/tmp',
    });
    expect(HostConfig).toMatchObject({ Tmpfs: { '/scratch': 'rw' }, NetworkMode: 'none' });
    expect(HostConfig.PortBindings ?? {}).toEqual({});
  });

  it('has the files of its definition', () =>
    withDirectory(async (folder) => {
      writeFiles(folder, { file: 'file ', 'folder/file': 'folder ' });
      const archive = tar.pack();
      archive.entry({ name: '4' }, 'archive');
      archive.finalize();
      const definition = new GenericContainer(image)
        .withCommand(['cat', '/opt/1', '/opt/2/file', '/opt/3', '/opt/4'])
        .withCopyFilesToContainer([{ source: join(folder, 'file'), target: '/opt/1' }])
        .withCopyDirectoriesToContainer([{ source: join(folder, 'folder'), target: '/opt/2' }])
        .withCopyContentToContainer([{ content: 'content ', target: '/opt/3' }])
        .withCopyArchivesToContainer([{ tar: Readable.from(await buffer(archive)), target: '/opt' }]);
      const container = await run('started', definition);
      await container.wait();
      expect(String(await container.logs({ stdout: true }))).toContain('file folder content archive');
    }));

  it("has what a module's beforeContainerCreated adds, and the module creates no container", async () => {
    const created: string[] = [];
    class Module extends GenericContainer {
      protected override async beforeContainerCreated(): Promise<void> {
        this.withEnvironment({ LATE: '1' });
      }
      protected override async containerCreated(id: string): Promise<void> {
        created.push(id);
      }
    }
    const { Config } = await (await run('created', new Module(image).withReuse())).inspect();
    expect(Config.Env).toContain('LATE=1');
    expect(created).toEqual([]);
  });

  it('does not change its definition, which may serve several nodes', async () => {
    const definition = new GenericContainer(image).withEnvironment({ SHARED: '1' });
    (await podContainer(docker, definition)).withEnvironment({ OWN: '1' });
    expect((await podContainer(docker, definition)).createOptions.Env).toEqual(['SHARED=1']);
  });

  it("adds variables to its definition's", async () => {
    const definition = new GenericContainer(image).withEnvironment({ KEPT: 'a=b', REPLACED: '1' });
    const container = (await podContainer(docker, definition)).withEnvironment({ REPLACED: '2' });
    expect(container.createOptions.Env).toEqual(['KEPT=a=b', 'REPLACED=2']);
  });

  it('can be left unstarted, and belongs to no session of Ryuk', async () => {
    const { State, Config } = await (await run('created', image)).inspect();
    expect(State.Status).toBe('created');
    expect(Config.Labels).toHaveProperty(['org.testcontainers']);
    expect(Config.Labels).not.toHaveProperty(['org.testcontainers.session-id']);
  });

  it('gets no network that partitions do not cut, after TestContainers.exposeHostPorts', async () => {
    // The real forwarder is an image from Docker Hub. testcontainers needs only its addresses here.
    const forwarder = { getIpAddress: () => '192.0.2.1', getNetworkId: () => 'bridge' };
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(PortForwarderInstance, 'isRunning').mockReturnValue(true);
    vi.spyOn(PortForwarderInstance, 'getInstance').mockResolvedValue(forwarder as never);
    const network = await docker.createNetwork({ Name: `raft-chaos-test-${randomUUID()}`, Internal: true });
    onTestFinished(() => network.remove());

    const { HostConfig, NetworkSettings } = await (await run('started', image, network.id)).inspect();
    expect(Object.values(NetworkSettings.Networks).map(({ NetworkID }) => NetworkID)).toEqual([network.id]);
    expect(HostConfig.ExtraHosts ?? []).toEqual([]);
  });

  it('uses a local image although testcontainers has a mirror', async () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX', '127.0.0.1:1/mirror/');
    expect((await (await run('created', image)).inspect()).Config.Image).toBe(image);
  });
});
