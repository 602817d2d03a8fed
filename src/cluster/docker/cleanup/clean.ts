import { connectEngine, describeOwner, type Engine, labelNames, ownerState } from '../engine.ts';
import { type RemovedResource, removeCluster } from './removal.ts';

export interface CleanReport {
  readonly removed: readonly RemovedResource[];
  readonly kept: readonly { readonly run: string; readonly reason: string }[];
}

/**
 * Removes the containers and networks of runs whose controller is dead. Only resources with this
 * harness's labels are removed. Images are kept as a cache. Rejects with `no-engine` if no engine
 * responds.
 */
export async function cleanDocker(): Promise<CleanReport> {
  const engine = await connectEngine();
  const removed: RemovedResource[] = [];
  const kept: { run: string; reason: string }[] = [];
  for (const cluster of await findClusters(engine)) {
    const reason = reasonToKeep(cluster);
    const keep = (message: string): void => void kept.push({ run: cluster.run, reason: message });
    if (reason === null) {
      removed.push(...(await removeCluster(engine, cluster.id, keep)));
    } else {
      keep(reason);
    }
  }
  return { removed, kept };
}

interface FoundCluster {
  readonly id: string;
  readonly run: string;
  /** Identifies the cluster's controller: the harness process that created it. */
  readonly owner: string | undefined;
  readonly createdMs: number;
  hasRunningAgent: boolean;
}

/**
 * How long to keep a new cluster that has no running agent, in milliseconds. This applies if it is
 * unknown whether the controller is alive, for example because it is on another machine. Such a
 * controller may still be starting the cluster.
 */
const startupGraceMs = 120_000;

function reasonToKeep(cluster: FoundCluster): string | null {
  const owner = describeOwner(cluster.owner);
  switch (ownerState(cluster.owner)) {
    case 'alive':
      return `its controller (${owner}) is still running`;
    case 'dead':
      return null;
    case 'unknown':
      // Agents exit with their controller, so a running agent proves that the remote controller is
      // alive.
      if (cluster.hasRunningAgent) {
        return `the cluster's agents are running, so its controller (${owner}) is alive`;
      }
      return Date.now() - cluster.createdMs < startupGraceMs ? `its controller (${owner}) may be starting it` : null;
  }
}

async function findClusters({ docker }: Engine): Promise<FoundCluster[]> {
  const filters = { label: [labelNames.cluster] };
  const [containers, networks] = await Promise.all([
    docker.listContainers({ all: true, filters }),
    docker.listNetworks({ filters }),
  ]);

  const clustersById = new Map<string, FoundCluster>();
  const getCluster = (labels: Readonly<Record<string, string>>): FoundCluster => {
    const id = labels[labelNames.cluster] ?? '';
    return clustersById.getOrInsertComputed(id, () => ({
      id,
      run: labels[labelNames.run] ?? id,
      owner: labels[labelNames.owner],
      createdMs: Date.parse(labels[labelNames.created] ?? '') || 0,
      hasRunningAgent: false,
    }));
  };

  for (const { Labels, State } of containers) {
    const cluster = getCluster(Labels);
    if (Labels[labelNames.role] === 'agent' && State === 'running') {
      cluster.hasRunningAgent = true;
    }
  }
  // A network may be all that is left of a cluster.
  for (const { Labels } of networks) {
    getCluster(Labels ?? {});
  }
  return [...clustersById.values()];
}
