import { present } from '../../base/assert.ts';
import { formatAddress } from '../../base/ports/network.ts';
import type { ClusterMetadata, DetachedNode } from '../cluster.ts';
import type { DockerPod } from './create-pods.ts';
import { type Engine, labelNames } from './engine.ts';
import type { PodImages } from './images/images.ts';

export async function collectMetadata(
  engine: Engine,
  pods: readonly DockerPod[],
  images: PodImages,
): Promise<ClusterMetadata> {
  const { process } = present(pods[0], 'a cluster must have at least one node');
  const container = await process.container.inspect();
  return {
    backend: 'docker',
    engine: engine.version,
    engineApi: engine.apiVersion,
    engineAddress: engine.address,
    kernel: engine.kernel,
    images: {
      base: { reference: images.base.reference, id: images.base.id },
      node: { reference: container.Config.Image, id: container.Image },
      agent: { reference: images.agent.reference, id: images.agent.id },
    },
  };
}

/** Describes how to reach a node that is left running after its run. */
export async function detachedNode(
  engine: Engine,
  { node, address }: DockerPod,
  clusterId: string,
  port: number,
): Promise<DetachedNode> {
  const label = [`${labelNames.cluster}=${clusterId}`, `${labelNames.node}=${node}`];
  const containers = await engine.docker.listContainers({ filters: { label } });
  const nameOf = (role: 'node' | 'agent'): string =>
    (containers.find(({ Labels }) => Labels[labelNames.role] === role)?.Names[0] ?? '').replace(/^\//, '');
  return {
    node,
    container: nameOf('node'),
    agent: nameOf('agent'),
    address: formatAddress({ host: address, port }),
  };
}
