// Replays sequences of states that a kubelet reports only in rare races.
import { describe, expect, it } from 'vitest';
import type { NodeExit } from '../../../src/cluster/containers/lifecycle.ts';
import { ContainerProcess } from '../../../src/cluster/kubernetes/container-process.ts';
import type { Kubectl } from '../../../src/cluster/kubernetes/kubectl.ts';
import type { Container, ContainerStatus, PodObject } from '../../../src/cluster/kubernetes/pod-object.ts';
import { PodTracker } from '../../../src/cluster/kubernetes/pod-tracker.ts';
import type { PodWatch } from '../../../src/cluster/kubernetes/pod-watch.ts';

const withoutProbe: Container = { name: 'main', image: 'etcd', resources: {} };
const withProbe: Container = { ...withoutProbe, livenessProbe: {} };

function runningPod(containerID: string, status: Partial<ContainerStatus> = {}, uid = 'first'): PodObject {
  const running = { name: 'main', containerID, restartCount: 0, started: true, state: { running: {} }, lastState: {} };
  return {
    metadata: { name: 'etcd-0', uid },
    spec: { containers: [], restartPolicy: 'Always', terminationGracePeriodSeconds: 5 },
    status: { phase: 'Running', containerStatuses: [{ ...running, ...status }] },
  };
}

/** Says who is held responsible for the exit of container `a`, if `next` is the next state. */
async function causeOfExit(container: Container, next: PodObject): Promise<string> {
  const pods = new Map([['etcd-0', runningPod('a')]]);
  const listeners: (() => void)[] = [];
  const exits: NodeExit[] = [];
  const tracker = new PodTracker({
    // Agents and logs are not needed, so their commands never end.
    kubectl: { run: () => new Promise(() => undefined) } as unknown as Kubectl,
    watch: { pods, listeners, until: () => new Promise(() => undefined) } as unknown as PodWatch,
    agentImage: 'agent',
    node: 'etcd-0',
    name: 'etcd-0',
    container,
    isOwned: false,
    onStart: () => undefined,
    onExit: async (exit) => void exits.push(exit),
    onNetworkChange: () => undefined,
  });

  pods.set('etcd-0', next);
  for (const listener of listeners) {
    listener();
  }
  await tracker.close();

  expect(exits).toHaveLength(1);
  const cause = await new ContainerProcess(tracker, 2379, () => undefined).killCause();
  return exits[0]?.signalled ? 'external' : (cause ?? 'itself');
}

describe('the cause of an exit', () => {
  const restartedAfter = (exitCode: number, reason: string) =>
    runningPod('b', { restartCount: 1, lastState: { terminated: { containerID: 'a', exitCode, reason } } });

  it('follows from the exit code, if the kubelet reports one', async () => {
    expect(await causeOfExit(withProbe, restartedAfter(137, 'Error'))).toBe('liveness-probe');
    expect(await causeOfExit(withProbe, restartedAfter(2, 'Error'))).toBe('itself');
    expect(await causeOfExit(withProbe, restartedAfter(137, 'OOMKilled'))).toBe('machine-memory');
    expect(await causeOfExit(withProbe, restartedAfter(137, 'Unknown'))).toBe('external');
  });

  it('is the probe if the kubelet has removed the old container during its restart', async () => {
    expect(await causeOfExit(withProbe, runningPod('b', { restartCount: 1 }))).toBe('liveness-probe');
  });

  it('is external if a container vanishes in any other way', async () => {
    expect(await causeOfExit(withoutProbe, runningPod('b', { restartCount: 1 }))).toBe('external');
    expect(await causeOfExit(withProbe, runningPod('b', { restartCount: 2 }))).toBe('external');
    expect(await causeOfExit(withProbe, runningPod('b', { restartCount: 1 }, 'second'))).toBe('external');
    const removed = runningPod('a', { restartCount: 1, started: false, state: {} });
    expect(await causeOfExit(withProbe, removed)).toBe('external');
  });
});
