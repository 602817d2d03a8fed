import { describe, expect, it } from 'vitest';
import { clientNetworks, findServices } from '../../src/cluster/docker/compose/compose-project.ts';
import { needsDocker } from '../support/needs.ts';
import { attached, containersOf, docker, project, runIds, services, setUp } from './compose-project-docker.fixtures.ts';
import { leftovers, newRunId, until } from './docker-support.ts';

describe.skipIf(!(await needsDocker()))('the containers of a compose project', { timeout: 120_000 }, () => {
  setUp();

  it('are restored when the cluster stops, regardless of active faults', async () => {
    const before = (await containersOf()).map(({ Id }) => Id).sort();
    const cluster = attached(newRunId());
    await cluster.start();
    await cluster.partitions.cut('all', [{ from: 'db1', to: 'db2' }]);
    await cluster.pause('db1', 'freezer');
    await cluster.pause('db2', 'freezer');
    await cluster.kill('db3');
    await expect(findServices(docker, project, ['db1'])).rejects.toMatchObject({ code: 'project-in-use' });
    await cluster.stop();
    const after = await containersOf();
    expect(after.map(({ Id }) => Id).sort()).toEqual(before);
    expect(after.map(({ State }) => State)).toEqual(services.map(() => 'running'));
    for (const runId of runIds) {
      expect(await leftovers(docker, runId)).toEqual([]);
    }
    const again = attached(newRunId());
    await again.start();
    // No packet filter rule is left, and no process is stopped.
    expect(
      await until('every link is whole', 5000, async () =>
        (await again.partitions.probe()).length === 20 ? 20 : null,
      ),
    ).toBe(20);
    for (const node of services) {
      expect(await again.observe(node)).toMatchObject({ state: 'running' });
    }
    await again.stop();
  });

  it('are rejected if faults would also hit other processes', async () => {
    const labels = { 'com.docker.compose.project': project, 'com.docker.compose.service': 'odd' };
    const [image] = await containersOf();
    const odd = await docker.createContainer({
      ...{ Image: image?.Image ?? '', Entrypoint: ['sleep', '60'], Labels: labels },
      HostConfig: { NetworkMode: project, PidMode: 'host' },
    });
    await odd.start();
    const found = await findServices(docker, project, ['db1', 'odd']);
    await expect(clientNetworks(docker, found)).rejects.toMatchObject({
      code: 'unsupported-service',
      message: expect.stringMatching(/odd .* PID mode host/),
    });
    await odd.remove({ force: true });
  });

  it.each([
    ['nothing', ['db1'], /project nothing .* available projects: .+/],
    [project, ['db1', 'db6'], /service db6;.*: db1, db2, db3, db4, db5/],
  ])('are listed in the error for an unknown project or service: %s, %s', async (name, asked, message) => {
    await expect(findServices(docker, name, asked)).rejects.toThrow(message);
  });
});
