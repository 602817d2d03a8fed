import type { ClusterInfo } from '../../system/cluster-info.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { programEnvironment } from '../../system/program.ts';
import { terminationGraceMs } from '../cluster.ts';
import { dataDirectory } from '../containers/node-files.ts';
import { labelNames } from '../docker/engine.ts';
import { imageSettings } from './images.ts';
import type { Kubectl } from './kubectl.ts';

function setName(clusterId: string): string {
  return `raft-chaos-${clusterId.slice(0, 8)}`;
}

/**
 * Returns the pod name of a built-in node such as `n2`, and its DNS name, which stays the same when
 * its address changes.
 */
export function podOfNode(clusterId: string, node: string): { readonly pod: string; readonly host: string } {
  const pod = `${setName(clusterId)}-${node.slice(1)}`;
  return { pod, host: `${pod}.${setName(clusterId)}` };
}

/**
 * Creates the StatefulSet of the built-in nodes, with a headless Service for their names. Needs
 * Kubernetes 1.28 and a default storage class.
 */
export async function createStatefulSet(
  kubectl: Kubectl,
  system: SystemDefinition,
  plan: ClusterInfo,
  image: string,
): Promise<void> {
  const name = setName(plan.id);
  const labels = { [labelNames.cluster]: plan.id };

  // All pods share one template, so the node's name contains a variable, which Kubernetes replaces
  // with each pod's index.
  const node = 'n$(POD_INDEX)';
  const environment = programEnvironment(system, { name: node, host: podOfNode(plan.id, node).host }, plan);
  const container = {
    name: 'node',
    ...imageSettings(image),
    env: [
      { name: 'POD_INDEX', valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } } },
      ...Object.entries(environment).map(([variable, value]) => ({ name: variable, value })),
    ],
    volumeMounts: [{ name: 'data', mountPath: dataDirectory }],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
  };

  const selector = { matchLabels: labels };
  const pod = {
    containers: [container],
    automountServiceAccountToken: false,
    terminationGracePeriodSeconds: terminationGraceMs / 1000,
    securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: { type: 'RuntimeDefault' } },
    topologySpreadConstraints: [
      {
        maxSkew: 1,
        topologyKey: 'kubernetes.io/hostname',
        whenUnsatisfiable: 'ScheduleAnyway',
        labelSelector: selector,
      },
    ],
  };

  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const set = {
    serviceName: name,
    replicas: plan.nodes.length,
    ordinals: { start: 1 },
    podManagementPolicy: 'Parallel',
    selector,
    template: { metadata: { labels }, spec: pod },
    volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
    persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' },
  };

  const service = { clusterIP: 'None', publishNotReadyAddresses: true, selector: labels };
  const items = [
    { apiVersion: 'v1', kind: 'Service', metadata: { name, labels }, spec: service },
    { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name, labels }, spec: set },
  ];
  await kubectl.run(['create', '--filename=-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
}

/**
 * Deletes what `createStatefulSet` has created, and resolves to the names of the deleted objects.
 * It waits for the volume claims, which outlast their pods.
 */
export async function removeStatefulSet(kubectl: Kubectl, clusterId: string): Promise<readonly string[]> {
  const selector = `--selector=${labelNames.cluster}=${clusterId}`;
  const args = [
    'delete',
    'statefulsets,services,persistentvolumeclaims',
    selector,
    '--ignore-not-found',
    '--output=name',
  ];
  return (await kubectl.run(args, { timeoutMs: 120_000 })).split('\n').filter(Boolean);
}
