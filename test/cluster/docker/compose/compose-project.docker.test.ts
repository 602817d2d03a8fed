// @module-tag slow

import type Docker from 'dockerode';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { noLinkFaults } from '../../../../src/cluster/agent/protocol.ts';
import { plannedContainer } from '../../../../src/cluster/containers/planned-container.ts';
import { attachPods, type ComposeAgent } from '../../../../src/cluster/docker/compose/attach-pods.ts';
import {
  clientNetworks,
  findServices,
  restoreServices,
} from '../../../../src/cluster/docker/compose/compose-project.ts';
import { DockerCluster } from '../../../../src/cluster/docker/docker-cluster.ts';
import { clusterLabels, connectEngine, labelNames } from '../../../../src/cluster/docker/engine.ts';
import { podImages } from '../../../../src/cluster/docker/images/images.ts';
import { createNetwork } from '../../../../src/cluster/docker/network.ts';
import type { NodeWatch } from '../../../../src/cluster/docker/node-watch.ts';
import { raftSystem } from '../../../../src/node/raft.ts';
import { emptySecrets } from '../../../../src/system/cluster-info.ts';
import { needsDocker } from '../../../support/needs.ts';
import { clusterConformance } from '../../conformance.ts';
import { leftovers, log, newRunId, until } from '../support.ts';

const system = raftSystem();
const services = ['db1', 'db2', 'db3', 'db4', 'db5'];
const project = newRunId();
const runIds: string[] = [];
let docker: Docker;

/** Starts containers with the labels of docker-compose and a restart policy. */
async function composeUp(): Promise<void> {
  const images = await podImages(docker, { system, environment: process.env, log });
  const labels = { 'com.docker.compose.project': project };
  const network = await createNetwork(docker, {
    name: project,
    labels,
    nodeCount: services.length,
    subnet: null,
  });
  const nodes = services.map((name, index) => ({ name, host: network.addresses[index] ?? '' }));
  await Promise.all(
    nodes.map(async (node) => {
      const { environment } = plannedContainer(system, node, {
        id: project,
        seed: 1,
        nodes,
        dependencies: [],
        secrets: emptySecrets(),
        options: {},
      });
      const container = await docker.createContainer({
        name: `${project}-${node.name}`,
        Image: images.node?.reference ?? '',
        Env: Object.entries(environment).map(([name, value]) => `${name}=${value}`),
        Labels: { ...labels, 'com.docker.compose.service': node.name },
        HostConfig: { NetworkMode: project, RestartPolicy: { Name: 'always' } },
        NetworkingConfig: { EndpointsConfig: { [project]: { IPAMConfig: { IPv4Address: node.host } } } },
      });
      await container.start();
    }),
  );
}

const containersOf = () =>
  docker.listContainers({ all: true, filters: { label: [`com.docker.compose.project=${project}`] } });

async function composeDown(): Promise<void> {
  for (const { Id } of await containersOf()) {
    await docker.getContainer(Id).remove({ force: true, v: true });
  }
  await docker.getNetwork(project).remove();
}

const attached = (runId: string, nodes = services) => {
  runIds.push(runId);
  const image = { compose: project, services: nodes };
  return new DockerCluster(
    { runId, nodes, seed: 1 },
    { log, system: { ...system, image, keepFiles: /^/ }, clockFaultsEnabled: true },
  );
};

describe.skipIf(!(await needsDocker()))('the containers of a compose project', () => {
  beforeAll(async () => {
    ({ docker } = await connectEngine());
    await composeUp();
  });
  afterAll(composeDown);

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
      await until('every link is whole', 30_000, async () =>
        (await again.partitions.probe()).length === 20 ? 20 : null,
      ),
    ).toBe(20);
    for (const node of services) {
      expect(await again.observe(node)).toMatchObject({ state: 'running' });
    }
    await again.stop();
  });

  it('report the output of their latest process only', async () => {
    // The second cluster finds the output of earlier processes in the log.
    for (const cluster of [attached(newRunId()), attached(newRunId())]) {
      const starts = async () => (await cluster.lastOutput('db1')).match(/is ready/g)?.length;
      try {
        await cluster.start();
        await expect.poll(starts).toBe(1);
        await cluster.kill('db1');
        await cluster.restart('db1');
        await expect.poll(starts).toBe(1);
        await cluster.kill('db1');
        expect(await starts()).toBe(1);
      } finally {
        await cluster.stop();
      }
    }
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
  ])('are listed in the error for an unknown project or service: %s, %s', async (name, service, message) => {
    await expect(findServices(docker, name, service)).rejects.toThrow(message);
  });

  describe('conform to the port', () => {
    // The scenarios count the nodes' starts, and the tests above have restarted some.
    beforeAll(() => composeDown().then(composeUp));
    clusterConformance('A compose project', () => ({
      isAttached: true,
      cluster: attached(newRunId()),
      crash: async (node) => {
        const found = (await containersOf()).find(({ Labels }) => Labels['com.docker.compose.service'] === node);
        await docker.getContainer(found?.Id ?? '').kill();
      },
    }));
  });

  it('report connections to other machines', async () => {
    const cluster = attached(newRunId(), ['db1', 'db2', 'db3']);
    await cluster.start();
    const outsideConnections = async () =>
      (await cluster.connections()).flatMap(({ from, to, isOutside }) => (isOutside ? `${from} ${to}` : [])).sort();
    const expected = ['db1', 'db2', 'db3'].flatMap((node) => [`${node} db4`, `${node} db5`]);

    // The previous test may have restarted a node, which takes a moment to connect again.
    try {
      await expect.poll(outsideConnections).toEqual(expected);
    } finally {
      await cluster.stop();
    }
  });

  it('have a single agent each, despite simultaneous requests', async () => {
    const runId = newRunId();
    const labels = clusterLabels(runId, runId);
    const { agent } = await podImages(docker, { system, environment: process.env, log });
    const services = await findServices(docker, project, ['db1']);
    const links: ComposeAgent[] = [];
    const watches: NodeWatch[] = [];
    const ignore = () => undefined;
    await attachPods(await connectEngine(), {
      ...{ services, runId, labels, portOf: () => 8000, agentImage: agent.reference, diskFaultsEnabled: false },
      ...{
        onExit: async () => undefined,
        onStart: () => undefined,
        onPodCreated: ignore,
        onRestart: () => Promise.resolve(),
        linkFaultsFor: () => noLinkFaults,
      },
      onWatch: (begun) => void watches.push(begun),
      onAgentStarted: (_, agent) => void links.push(agent),
    });
    const [link] = links;
    await Promise.all([link?.attach(), link?.request('probe', { round: 1, peers: [], waitMs: 1 }), link?.attach()]);
    expect(await docker.listContainers({ filters: { label: [`${labelNames.run}=${runId}`] } })).toHaveLength(1);
    await link?.close();
    for (const watch of watches) {
      watch.close();
    }
    await restoreServices(docker, runId, []);
  });

  it('keep their restart policy after a run', async () => {
    const cluster = attached(newRunId());
    await cluster.start();
    await cluster.pause('db1', 'freezer');
    await cluster.resume('db1');
    await cluster.stop();
    const found = (await containersOf()).find(({ Labels }) => Labels['com.docker.compose.service'] === 'db1');
    const container = docker.getContainer(found?.Id ?? '');
    const before = await container.inspect();
    process.kill(before.State.Pid, 'SIGKILL');
    const restarted = await until('it runs again', 30_000, async () => {
      const { RestartCount, State } = await container.inspect();
      return State.Status === 'running' && RestartCount > before.RestartCount ? RestartCount : null;
    });
    expect(restarted).toBe(before.RestartCount + 1);
  });
});
