import { afterAll, beforeAll } from 'vitest';
import { KubernetesCluster } from '../../src/cluster/kubernetes/kubernetes-cluster.ts';
import { podOfNode } from '../../src/cluster/kubernetes/stateful-set.ts';
import { raft } from '../../src/node/raft.ts';
import { clusterConformance } from '../cluster/conformance.ts';
import { log, newRunId } from '../cluster/docker/support.ts';
import { signalContainer, TestNamespace } from './namespace.ts';

const namespace = new TestNamespace();
beforeAll(() => namespace.create());
afterAll(() => namespace.remove());

clusterConformance('Kubernetes', () => {
  // Most users cannot reach the addresses of pods. The other tests use those.
  const environment = { ...process.env, RAFT_CHAOS_CLIENT_ADDRESSES: 'loopback' };
  const cluster = new KubernetesCluster(
    { runId: newRunId(), nodes: ['n1', 'n2', 'n3', 'n4', 'n5'], seed: 11 },
    { system: raft, log, environment, target: namespace.target, podNemesis: 'delete-pod' },
  );
  const crash = async (node: string) =>
    signalContainer(await namespace.admin.json(['get', 'pod', podOfNode(cluster.plan.id, node).pod]), 'SIGKILL');
  return { cluster, crash, isAttached: true };
});
