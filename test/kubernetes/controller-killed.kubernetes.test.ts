import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { readOrEmpty } from '../../src/cluster/agent/processes.ts';
import type { PodObject } from '../../src/cluster/kubernetes/pod-object.ts';
import { start } from '../cli/command-line.ts';
import { processesOf, until } from '../cluster/docker/support.ts';
import { TestNamespace } from './namespace.ts';

const cleanupTimeoutMs = 40_000;

/**
 * Starts a run, and signals all of its Node.js processes but the watchdog as soon as `isMoment` is
 * true.
 */
async function interrupt(
  namespace: TestNamespace,
  args: readonly string[],
  isMoment: () => Promise<boolean>,
  signal: NodeJS.Signals,
) {
  const { target, folder, environment } = namespace;
  const command = start(
    ['run', '--kubernetes', target, '--runs-dir', folder, '--time-limit', '200', ...args],
    environment,
  );
  onTestFinished(() => command.kill('SIGKILL'));
  const moment = until('the moment', 180_000, async () => (await isMoment()) || sleep(200, null));
  const early = await Promise.race([moment, command.finished]);
  expect(early).toBe(true);
  const children = readFileSync(`/proc/${command.pid}/task/${command.pid}/children`, 'utf8').split(' ').filter(Boolean);
  const pids = [
    command.pid,
    ...children.filter((pid) => readOrEmpty(`/proc/${pid}/cmdline`).includes('subprocess')).map(Number),
  ];
  for (const pid of pids) {
    process.kill(pid, signal);
  }
  if (signal === 'SIGSTOP') {
    onTestFinished(() => pids.forEach((pid) => void process.kill(pid, 'SIGKILL')));
  }
  // An agent that is still starting cannot be seen yet, so an earlier look would prove nothing.
  await sleep(cleanupTimeoutMs);
}

describe('40 s after the controller is killed, existing pods have no agent, firewall rule or paused process', () => {
  const namespace = new TestNamespace();
  beforeAll(async () => {
    await namespace.create('raft-chaos-faults', 'raft-chaos-delete-pod');
    await namespace.deployEtcd();
  });
  afterAll(() => namespace.remove());

  const system = ['--system', 'examples/kubernetes/etcd.ts'];
  const has =
    (...expected: string[]) =>
    async () => {
      const traces = (await namespace.traces()).join();
      return expected.every((trace) => traces.includes(trace));
    };
  const pod = (index: number, isReached: (pod: PodObject) => unknown) => async () =>
    Boolean(isReached(await namespace.admin.json(['get', 'pod', `etcd-${index}`])));
  const partition = 'partition:shape=halves:at=1:for=150';
  const pause = 'pause:target=all:at=1:for=150';
  const hit = (nemesis: string, index: number) => `${partition},${nemesis}:nodes=etcd-${index}:at=4:for=100`;
  const main = ({ status }: PodObject) => status.containerStatuses?.[0];
  const moments: Readonly<Record<string, readonly [nemesis: string, isMoment: () => Promise<boolean>]>> = {
    'as the first agent is added': ['none', pod(0, ({ spec }) => 'ephemeralContainers' in spec)],
    'as the first agent runs': ['none', has('agent')],
    'in a partition': [partition, has('cut link')],
    'in a pause': [pause, has('paused')],
    'with slow links': ['network:fault=delay:at=1:for=150', has('slow link')],
    'in a partition and a pause': [`${partition},${pause}`, has('cut link', 'paused')],
    'as a partitioned node is killed': [
      hit('kill', 0),
      pod(0, (object) => main(object)?.state.terminated ?? main(object)?.lastState.terminated),
    ],
    'as a partitioned node restarts': [
      hit('kill', 1),
      pod(1, (object) => main(object)?.state.running && main(object)?.lastState.terminated),
    ],
    'as a partitioned pod is deleted': [hit('delete-pod', 0), pod(0, ({ metadata }) => metadata.deletionTimestamp)],
    'as a partitioned pod returns': [
      hit('delete-pod', 1),
      pod(1, (object) => main(object)?.state.running && !main(object)?.lastState.terminated),
    ],
  };

  it.each(Object.entries(moments))('%s', async (_, [nemesis, isMoment]) => {
    await interrupt(namespace, [...system, '--nemesis', nemesis], isMoment, 'SIGKILL');
    expect(await namespace.traces()).toEqual([]);
    expect(processesOf(`--namespace=${namespace.name}`)).toEqual([]);
  });

  it('also if it only falls silent, and its connections stay open', async () => {
    await interrupt(namespace, [...system, '--nemesis', `${partition},${pause}`], has('cut link', 'paused'), 'SIGSTOP');
    expect(await namespace.traces()).toEqual([]);
  });
});

it('removes the built-in nodes after the controller is killed', async () => {
  const namespace = new TestNamespace();
  onTestFinished(() => namespace.remove());
  await namespace.create('raft-chaos-faults', 'raft-chaos-nodes');
  const isPaused = async () => (await namespace.traces()).join().includes('paused');
  await interrupt(namespace, ['--nodes', '1', '--nemesis', 'pause:at=1:for=150'], isPaused, 'SIGKILL');
  expect(await namespace.objects()).toBe('');
});
