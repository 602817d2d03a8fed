// @module-tag integration

import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { sleep, toPromise } from '../../../src/base/ports/clock.ts';
import type { ApiResponse } from '../../../src/base/ports/network.ts';
import type { Cluster, NodeCrash } from '../../../src/cluster/cluster.ts';
import { DockerCluster } from '../../../src/cluster/docker/docker-cluster.ts';
import { connectEngine } from '../../../src/cluster/docker/engine.ts';
import { raft } from '../../../src/node/raft.ts';
import { needsDocker } from '../../support/needs.ts';
import { containerOf, killContainer, leftovers, log, newRunId, processesOf, until } from './support.ts';

const runId = newRunId();
const nodes = ['n1', 'n2', 'n3'];
const crashes: NodeCrash[] = [];
let cluster: Cluster;

const crashOf = (node: string) =>
  until(`a crash of ${node}`, 30_000, async () => crashes.find((crash) => crash.node === node) ?? null);
const untilResponsive = (node: string) => until(`${node} answers`, 30_000, () => cluster.view.status(node, 'normal'));

/** Pauses, kills and crashes that are specific to Docker. The conformance suite has the others. */
describe.skipIf(!(await needsDocker()))('processes in Docker', () => {
  beforeAll(async () => {
    cluster = new DockerCluster({ runId, nodes, seed: 3 }, { system: raft, log });
    cluster.onCrash((crash) => crashes.push(crash));
    await cluster.start();
  });
  afterAll(() => cluster.stop());
  beforeEach(() => {
    crashes.length = 0;
  });

  it('confirms through the kernel that a node is stopped or frozen', async () => {
    await cluster.pause('n1', 'signal');
    expect((await cluster.observe('n1')).detail).toBe('T (stopped)');
    expect((await (await containerOf(runId, 'n1', 'node')).inspect()).State.Paused).toBe(false);
    await cluster.resume('n1');
    await cluster.pause('n1', 'freezer');
    expect((await cluster.observe('n1')).detail).toMatch(/^frozen: /);
    expect((await (await containerOf(runId, 'n1', 'node')).inspect()).State.Paused).toBe(true);
    await cluster.resume('n1');
    expect((await cluster.observe('n1')).detail).toMatch(/^[RSD] \(/);
    expect((await (await containerOf(runId, 'n1', 'node')).inspect()).State.Paused).toBe(false);
  });

  it('stops every process of the node, but not the agent', async () => {
    const container = await containerOf(runId, 'n1', 'node');
    const second = await container.exec({ Cmd: ['node', '-e', 'setInterval(() => {}, 50)'] });
    await second.start({ Detach: true });
    const states = async () => {
      const { Processes } = await container.top({ ps_args: '-eo pid,stat' });
      return Processes.map(([, state = '']) => state.slice(0, 1));
    };
    // Until the program runs, the container has a varying number of the runtime's own processes.
    await expect.poll(async () => (await container.top()).Processes.join()).toContain('setInterval');
    await expect.poll(states).toHaveLength(2);
    await cluster.pause('n1', 'signal');
    expect(await states()).toEqual(['T', 'T']);
    expect(await cluster.observe('n1')).toMatchObject({ state: 'paused' });
    await cluster.resume('n1');
    expect(await states()).not.toContain('T');
    await cluster.kill('n1');
    await cluster.restart('n1');
    expect(await states()).toHaveLength(1);
  });

  it.each([
    ['SIGKILL', 137],
    // The node's program shuts down gracefully.
    ['SIGTERM', 0],
  ])('reports a node terminated by %s, with its exit code and output', async (signal, exitCode) => {
    await (await containerOf(runId, 'n2', 'node')).kill({ signal });
    expect(await crashOf('n2')).toMatchObject({ exitCode, output: expect.stringContaining('n2 is ready, boot') });
    expect((await cluster.observe('n2')).detail).toBe(`exited with ${exitCode}`);
    await cluster.healAll();
    expect((await cluster.observe('n2')).state).toBe('running');
    await untilResponsive('n2');
    expect(crashes).toHaveLength(1);
  });

  it('reports a paused node that was killed externally, and restarts it unpaused', async () => {
    await cluster.pause('n3', 'freezer');
    await killContainer(runId, 'n3');
    expect(await crashOf('n3')).toMatchObject({ cause: 'operator' });
    await cluster.healAll();
    await untilResponsive('n3');
    expect(crashes).toHaveLength(1);
  });

  it('reports a lost agent, not a crashed node, if the agent was killed', async () => {
    await killContainer(runId, 'n3', 'agent');
    await until('the node is dead', 30_000, async () =>
      (await (await containerOf(runId, 'n3', 'node')).inspect()).State.Running ? null : true,
    );
    await expect(cluster.observe('n3')).rejects.toMatchObject({ code: 'agent-lost' });
    await sleep(cluster.clock, 300);
    expect(crashes).toEqual([]);
  });

  it('leaves no containers, networks or processes when stopped', async () => {
    expect(processesOf(runId).map(({ command }) => command)).toEqual([expect.stringContaining('watchdog.js')]);
    await cluster.stop();
    expect(processesOf(runId)).toEqual([]);
    expect(await leftovers((await connectEngine()).docker, runId)).toEqual([]);
  });

  it('reports a node that crashed just before it was killed', { tags: 'slow' }, async () => {
    // If the process exits on its own first, its exit code shows that the kill came too late.
    const container = await containerOf(runId, 'n1', 'node');
    for (let round = 0; round < 3; round++) {
      crashes.length = 0;
      await Promise.all([container.kill({ signal: 'SIGTERM' }).catch(() => undefined), cluster.kill('n1')]);
      const { detail } = await cluster.observe('n1');
      // Only the absence of a report needs a fixed wait.
      if (detail === 'exited with 137') {
        await sleep(cluster.clock, 300);
      } else {
        await crashOf('n1');
      }
      expect(crashes.map(({ exitCode }) => `exited with ${exitCode}`)).toEqual(
        detail === 'exited with 137' ? [] : [detail],
      );
      await cluster.restart('n1');
      await untilResponsive('n1');
    }
  });

  it('reports a node that ran out of memory', { tags: 'slow' }, async () => {
    const container = await containerOf(runId, 'n2', 'node');
    const limit = 96 * 2 ** 20;
    await container.update({ Memory: limit, MemorySwap: limit });
    const message = 'x'.repeat(60_000);
    for (let sent = 0; crashes.length === 0 && sent < 3_000; sent += 8) {
      await Promise.allSettled(
        Array.from({ length: 8 }, (_, index) =>
          toPromise<ApiResponse>(cluster.clock, (done) => {
            const body = { message: `${sent + index} ${message}` };
            cluster.call('n2', { method: 'POST', path: '/broadcast', body }, 1_000, done);
          }),
        ),
      );
    }
    expect(await crashOf('n2')).toMatchObject({ cause: 'memory-limit', exitCode: 137 });
  });
});
