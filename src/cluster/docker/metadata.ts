import { present } from '../../base/assert.ts';
import { addToList } from '../../base/multimap.ts';
import { formatAddress } from '../../base/ports/network.ts';
import type { ClusterMetadata, DetachedNode } from '../cluster.ts';
import type { Pod } from './create-pods.ts';
import { labelNames } from './engine.ts';
import type { PodImages } from './images/images.ts';

export async function collectMetadata(pods: readonly Pod[], images: PodImages): Promise<ClusterMetadata> {
  const { engine, state: agent, process } = present(pods[0], 'a cluster must have at least one node');
  const container = await process.container.inspect();
  const engines = new Map<string, string[]>();
  for (const pod of pods) addToList(engines, pod.engine.address, pod.node);
  return {
    backend: 'docker',
    engine: engine.version,
    engineApi: engine.apiVersion,
    engineAddress: engine.address,
    ...(engines.size === 1 ? {} : { nodesByEngine: Object.fromEntries(engines) }),
    kernel: engine.kernel,
    nodeVersion: agent.nodeVersion,
    nft: agent.nft,
    images: {
      base: { reference: images.base.reference, id: images.base.id },
      node: { reference: container.Config.Image, id: container.Image },
      agent: { reference: images.agent.reference, id: images.agent.id },
    },
    addresses: Object.fromEntries(pods.map((pod) => [pod.node, pod.address])),
  };
}

/** Describes how to reach a node that is left running after its run. */
export async function detachedNode(
  { node, address, engine }: Pod,
  clusterId: string,
  port: number,
): Promise<DetachedNode> {
  const label = [`${labelNames.cluster}=${clusterId}`, `${labelNames.node}=${node}`];
  const containers = await engine.docker.listContainers({ filters: { label } });
  const nameOf = (role: 'node' | 'agent'): string =>
    (containers.find(({ Labels }) => Labels[labelNames.role] === role)?.Names[0] ?? '').replace(/^\//, '');
  return {
    node,
    engine: engine.address,
    container: nameOf('node'),
    agent: nameOf('agent'),
    address: formatAddress({ host: address, port }),
  };
}
