import { present } from '../../base/assert.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { defineKind, type Evidence, type Fault } from '../nemesis.ts';
import { hitting, nodeChooser, onNodes, targetOption } from '../targets.ts';

/**
 * The nemesis that deletes Kubernetes pods. They come back with their persistent volumes, but
 * usually at another address.
 */
export const deletePod = defineKind({
  name: 'delete-pod',
  summary: 'deletes Kubernetes pods, and waits until they return at new addresses',
  options: targetOption,
  participle: 'deleted',
  traits: () => ({ deletesPods: true }),
  target: (cluster) => onNodes(cluster, {}),
  create: (options, context) => nodeChooser(options, 'delete-pod', context),
  isInjectable: ({ pods }) => pods !== null,
  createFault: ({ nodes }, cluster) => createFault(nodes, cluster),
});

function createFault(nodes: readonly string[], cluster: Cluster): Fault {
  const pods = present(cluster.pods, 'the nemesis must be injectable');
  const describeAll = () => Object.fromEntries(nodes.map((node) => [node, pods.describe(node)]));
  let before: Readonly<Record<string, string>> = {};
  const compare = (): Evidence => {
    const after = describeAll();
    return {
      evidence: nodes.map((node) => `${node}: ${before[node]} → ${after[node]}`),
      effective: nodes.some((node) => before[node] !== after[node]),
      observed: { before, after },
    };
  };

  return {
    description: nodes.join(' '),
    verb: 'delete the pod of',
    effects: [
      { kind: 'down', nodes, by: 'term' },
      { kind: 'reconfigured', nodes },
    ],
    ...hitting(cluster, nodes),
    inject: async () => {
      before = describeAll();
      await Promise.all(nodes.map((node) => pods.delete(node)));
      return compare();
    },
    heal: async () => {
      await Promise.all(nodes.map((node) => cluster.restart(node)));
      return compare();
    },
  };
}
