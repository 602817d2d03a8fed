import type Docker from 'dockerode';
import { afterAll, beforeAll } from 'vitest';
import { plannedContainer } from '../../src/cluster/containers/planned-container.ts';
import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { podImages } from '../../src/cluster/docker/images/images.ts';
import { createNetwork } from '../../src/cluster/docker/network.ts';
import { raftSystem } from '../../src/node/raft.ts';
import { log, newRunId } from './docker-support.ts';

export const system = raftSystem();
export const services = ['db1', 'db2', 'db3', 'db4', 'db5'];
export const project = newRunId();
export const runIds: string[] = [];
export let docker: Docker;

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

export const containersOf = () =>
  docker.listContainers({ all: true, filters: { label: [`com.docker.compose.project=${project}`] } });

export function setUp(): void {
  beforeAll(async () => {
    ({ docker } = await connectEngine());
    await composeUp();
  }, 180_000);
  afterAll(async () => {
    for (const { Id } of await containersOf()) {
      await docker.getContainer(Id).remove({ force: true, v: true });
    }
    await docker.getNetwork(project).remove();
  });
}

export const attached = (runId: string, nodes = services) => {
  runIds.push(runId);
  const image = { compose: project, services: nodes };
  return new DockerCluster(
    { runId, nodes, seed: 1 },
    { log, system: { ...system, image, keepFiles: /^/ }, clockFaultsEnabled: true },
  );
};
