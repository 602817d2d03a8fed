import { describe, expect, it } from 'vitest';
import { sleep } from '../../src/base/ports/clock.ts';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { needsDocker } from '../support/needs.ts';
import { containerOf, killContainer, leftovers, processesOf, until } from './docker-support.ts';
import { answers, cluster, crashes, crashOf, runId, setUp } from './processes-docker.fixtures.ts';

/** Pauses, kills and crashes that are specific to Docker. The conformance suite has the others. */
describe.skipIf(!(await needsDocker()))('processes in Docker', () => {
  setUp();

  it('confirms through the kernel that a node is stopped or frozen', async () => {
    await cluster.pause('n1', 'signal');
    expect((await cluster.observe('n1')).detail).toBe('T (stopped)');
    expect((await (await containerOf(runId, 'n1', 'node')).inspect()).State.Paused).toBe(false);
    await cluster.resume('n1');
    await cluster.pause('n1', 'freezer');
    expect((await cluster.observe('n1')).detail).toMatch(/^frozen: [DS] \(/);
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
    await until('both processes', 5_000, async () => ((await states()).length === 2 ? true : null));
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
    await answers('n2');
    expect(crashes).toHaveLength(1);
  });

  it('reports a paused node that was killed externally, and restarts it unpaused', async () => {
    await cluster.pause('n3', 'freezer');
    await killContainer(runId, 'n3');
    expect(await crashOf('n3')).toMatchObject({ cause: 'operator' });
    await cluster.healAll();
    await answers('n3');
    expect(crashes).toHaveLength(1);
  });

  it('reports a lost agent, not a crashed node, if the agent was killed', async () => {
    await killContainer(runId, 'n3', 'agent');
    await until('the node is dead', 10_000, async () =>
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
});
