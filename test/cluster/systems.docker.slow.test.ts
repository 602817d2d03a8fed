import { describe, expect, it } from 'vitest';
import { DockerCluster } from '../../src/cluster/docker/docker-cluster.ts';
import { TestedNode } from '../../src/system/tested-node.ts';
import { needsDocker } from '../support/needs.ts';
import { log, newRunId } from './docker-support.ts';
import { setUp, system } from './systems-docker.fixtures.ts';

describe.skipIf(!(await needsDocker()))('systems in Docker', () => {
  setUp();

  it('reports which condition was not met and the output of the nodes, even if the check hangs', async () => {
    const ready = { cluster: () => new Promise(() => undefined), clusterTimeoutMs: 500 };
    const cluster = new DockerCluster(
      { runId: newRunId(), nodes: ['n1'], seed: 1 },
      { log, system: { ...system, ready }, systemOptions: { greeting: 'hello' } },
    );
    await expect(cluster.start()).rejects.toThrow(
      /the cluster is not, after 0.5 s.*: no response yet\nn1 printed: listening/,
    );
    await cluster.stop();
  });

  it('restarts nodes like a supervisor, but not during a fault that killed them', async () => {
    // The program exits once during its start, and again when a client asks it to.
    const files = () => ({
      '/app/server.js': `
        const { existsSync, writeFileSync } = require('node:fs');
        if (!existsSync('/data/began')) { writeFileSync('/data/began', ''); process.exit(1); }
        require('node:http').createServer((request, response) => {
          response.end('1');
          if (request.url === '/leave') process.exit(1);
        }).listen(8080);`,
    });
    const cluster = new DockerCluster(
      { runId: newRunId(), nodes: ['n1'], seed: 1 },
      { log, system: { ...system, files, restart: 'on-failure' }, systemOptions: { greeting: 'hello' } },
    );
    const restarts: unknown[] = [];
    cluster.onCrash(({ restart }) => restarts.push(restart));
    await cluster.start();
    expect(restarts).toEqual([1]);
    await new TestedNode('n1', cluster, 1000).get('/leave').catch(() => undefined);
    await expect.poll(() => restarts).toEqual([1, 2]);
    await cluster.kill('n1');
    await new Promise((resolve) => setTimeout(resolve, 2000));
    expect(await cluster.observe('n1')).toMatchObject({ state: 'dead' });
    await cluster.stop();
  });

  it('shows the error of a node that exited, without its stack trace', async () => {
    const files = () => ({ '/app/server.js': 'throw new Error("no such setting: ports")' });
    const cluster = new DockerCluster(
      { runId: newRunId(), nodes: ['n1'], seed: 1 },
      { log, system: { ...system, files }, systemOptions: { greeting: 'hello' } },
    );
    await expect(cluster.start()).rejects.toMatchObject({
      message: expect.stringMatching(/n1 exited with code 1\nn1 printed: .*no such setting: ports/s),
      remedy: expect.stringContaining("restart: 'on-failure'"),
    });
    await cluster.stop();
  });
});
