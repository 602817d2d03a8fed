import { describe, expect, it } from 'vitest';
import { noLinkFaults } from '../../src/cluster/agent/protocol.ts';
import { attachPods, type ComposeAgent } from '../../src/cluster/docker/compose/attach-pods.ts';
import { findServices, restoreServices } from '../../src/cluster/docker/compose/compose-project.ts';
import { clusterLabels, connectEngine, labelNames } from '../../src/cluster/docker/engine.ts';
import { podImages } from '../../src/cluster/docker/images/images.ts';
import type { NodeWatch } from '../../src/cluster/docker/node-watch.ts';
import { needsDocker } from '../support/needs.ts';
import { attached, containersOf, docker, project, setUp, system } from './compose-project-docker.fixtures.ts';
import { clusterConformance } from './conformance.ts';
import { log, newRunId, until } from './docker-support.ts';

describe.skipIf(!(await needsDocker()))('the containers of a compose project', { timeout: 120_000 }, () => {
  setUp();

  clusterConformance('A compose project', () => ({
    isAttached: true,
    cluster: attached(newRunId()),
    crash: async (node) => {
      const found = (await containersOf()).find(({ Labels }) => Labels['com.docker.compose.service'] === node);
      await docker.getContainer(found?.Id ?? '').kill();
    },
  }));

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
    const restarted = await until('it runs again', 10_000, async () => {
      const { RestartCount, State } = await container.inspect();
      return State.Status === 'running' && RestartCount > before.RestartCount ? RestartCount : null;
    });
    expect(restarted).toBe(before.RestartCount + 1);
  });
});
