// @module-tag integration

// `settingsOf` reads members of GenericContainer that are not public. These tests fail if an
// upgrade of testcontainers changes one of them.
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { GenericContainer } from 'testcontainers';
import { beforeAll, describe, expect, it } from 'vitest';
import { connectEngine } from '../../../src/cluster/docker/engine.ts';
import { baseImage } from '../../../src/cluster/docker/images/base-image.ts';
import { settingsOf } from '../../../src/cluster/docker/testcontainer.ts';
import { needsDocker } from '../../support/needs.ts';

describe.skipIf(!(await needsDocker()))('the settings of a testcontainers container', () => {
  let image: string;
  beforeAll(async () => {
    image = (await baseImage((await connectEngine()).docker, process.env, () => {})).reference;
  });

  it('include createOpts and hostConfig, without ports and networks', async () => {
    const container = new GenericContainer(image)
      .withEntrypoint(['sh'])
      .withCommand(['-c', 'true'])
      .withEnvironment({ A: '1' })
      .withUser('nobody')
      .withWorkingDir('/tmp')
      .withTmpFs({ '/scratch': 'rw' })
      .withExposedPorts(80)
      .withNetworkMode('host');
    const { create, host } = await settingsOf(container);
    expect(create).toEqual({
      Image: image,
      Entrypoint: ['sh'],
      Cmd: ['-c', 'true'],
      Env: ['A=1'],
      User: 'nobody',
      WorkingDir: '/tmp',
    });
    expect(host).toEqual({ Tmpfs: { '/scratch': 'rw' } });
  });

  it('include createArchiveToCopyToContainer and archivesToCopy', async () => {
    const archive = { tar: Readable.from([]), target: '/opt' };
    const container = new GenericContainer(image)
      .withCopyContentToContainer([{ content: 'copied content', target: '/etc/copied' }])
      .withCopyArchivesToContainer([archive]);
    const [files, ...others] = (await settingsOf(container)).archives;
    expect(files?.target).toBe('/');
    expect(files && (await text(files.tar))).toMatch(/^etc\/copied\0.*copied content/s);
    expect(others).toEqual([archive]);
  });

  it("include what a module's beforeContainerCreated adds, and no container is created", async () => {
    const created: string[] = [];
    class Module extends GenericContainer {
      protected override async beforeContainerCreated(): Promise<void> {
        this.withEnvironment({ LATE: '1' });
      }
      protected override async containerCreated(id: string): Promise<void> {
        created.push(id);
      }
    }
    const { create } = await settingsOf(new Module(image).withReuse());
    expect(create.Env).toEqual(['LATE=1']);
    expect(created).toEqual([]);
  });

  it('can be read twice from the same object', async () => {
    const container = new GenericContainer(image).withCommand(['true']);
    expect((await settingsOf(container)).create).toEqual((await settingsOf(container)).create);
  });
});
