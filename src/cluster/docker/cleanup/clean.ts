import { asChaosError } from '../../../base/errors.ts';
import { connectEngine, describeOwner, type Engines, labelNames, ownerState } from '../engine.ts';
import { type Removed, removeFromEngines } from './removal.ts';

export interface CleanReport {
  readonly removed: readonly Removed[];
  readonly kept: readonly { readonly run: string; readonly reason: string }[];
  /** One error for each engine that did not respond. These engines may still hold containers and networks from old runs. */
  readonly silent: readonly string[];
}

/**
 * Removes the containers and networks of runs whose controller is dead, or of all runs if `all` is set. Only resources with this harness's labels are
 * removed. Images are kept as a cache. Rejects with `no-engine` if no engine responds.
 */
export async function cleanDocker(
  options: { readonly all?: boolean; readonly engines?: readonly string[] } = {},
): Promise<CleanReport> {
  const { engines, silent } = await answering(options.engines ?? []);
  const removed: Removed[] = [];
  const kept: { run: string; reason: string }[] = [];
  for (const cluster of await clusters(engines)) {
    const reason = options.all ? null : reasonToKeep(cluster);
    const keep = (why: string): void => void kept.push({ run: cluster.run, reason: why });
    if (reason === null) removed.push(...(await removeFromEngines(engines, cluster.id, keep)));
    else keep(reason);
  }
  return { removed, kept, silent };
}

/** Returns the engines that respond, and an error for each one that does not. Rejects only if none responds. */
async function answering(addresses: readonly string[]): Promise<{ engines: Engines; silent: readonly string[] }> {
  const given = addresses.length === 0 ? [undefined] : addresses;
  const asked = await Promise.allSettled(given.map((address) => connectEngine(address)));
  const [first, ...others] = asked.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
  const errors = asked.flatMap((each) => (each.status === 'rejected' ? asChaosError(each.reason, 'no engine') : []));
  if (first === undefined) throw errors[0];
  return { engines: [first, ...others], silent: errors.map(({ message }) => message) };
}

interface FoundCluster {
  readonly id: string;
  readonly run: string;
  readonly owner: string | undefined;
  readonly createdMs: number;
  agentRuns: boolean;
}

/**
 * How long to keep a new cluster that has no running agent yet, in milliseconds. This applies when its controller cannot be checked, for example
 * because it is on another machine. That controller may still be starting the cluster.
 */
const startupGraceMs = 120_000;

function reasonToKeep(cluster: FoundCluster): string | null {
  const owner = describeOwner(cluster.owner);
  switch (ownerState(cluster.owner)) {
    case 'alive':
      return `${owner} is running it`;
    case 'dead':
      return null;
    case 'unknown':
      // Agents exit with their controller, so a running agent proves that the remote controller is alive.
      if (cluster.agentRuns) return `its agents are running, so ${owner} is`;
      return Date.now() - cluster.createdMs < startupGraceMs ? `${owner} may be starting it` : null;
  }
}

async function clusters(engines: Engines): Promise<FoundCluster[]> {
  const filters = { label: [labelNames.cluster] };
  const [containers, networks] = await Promise.all([
    Promise.all(engines.map(({ docker }) => docker.listContainers({ all: true, filters }))),
    Promise.all(engines.map(({ docker }) => docker.listNetworks({ filters }))),
  ]);
  const found = new Map<string, FoundCluster>();
  const clusterOf = (labels: Readonly<Record<string, string>>): FoundCluster => {
    const id = labels[labelNames.cluster] ?? '';
    const cluster = found.get(id) ?? {
      id,
      run: labels[labelNames.run] ?? id,
      owner: labels[labelNames.owner],
      createdMs: Date.parse(labels[labelNames.created] ?? '') || 0,
      agentRuns: false,
    };
    found.set(id, cluster);
    return cluster;
  };
  for (const { Labels, State } of containers.flat()) {
    const cluster = clusterOf(Labels);
    if (Labels[labelNames.role] === 'agent' && State === 'running') cluster.agentRuns = true;
  }
  for (const { Labels } of networks.flat()) clusterOf(Labels ?? {});
  return [...found.values()];
}
