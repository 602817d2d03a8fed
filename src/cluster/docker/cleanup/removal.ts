import { setTimeout as sleep } from 'node:timers/promises';
import type Docker from 'dockerode';
import { ChaosError } from '../../../base/errors.ts';
import type { Deadline } from '../../../base/ports/clock.ts';
import { loadScaledDeadline } from '../../../base/real/load-scaling.ts';
import { type Engine, engineMessage, engineStatus, labelNames, withEngineTimeout } from '../engine.ts';

export interface RemovedResource {
  readonly kind: 'container' | 'network';
  readonly name: string;
  readonly run: string;
}

const removalTimeoutMs = 20_000;
const retryDelayMs = 50;

/**
 * How long to give the engine to notice that the last container has left a network, in
 * milliseconds.
 */
const emptyNetworkTimeoutMs = 5000;

/**
 * The timeout for removing a cluster from the engine, in milliseconds. An unreachable engine would
 * never respond.
 */
const engineTimeoutMs = 30_000;

/**
 * Removes all of a cluster's containers, volumes and networks, regardless of their state. Rejects
 * with `not-removed` if anything remains, with one exception.
 *
 * A busy engine may get stuck and refuse to remove an empty network until the engine is restarted.
 * That only produces a warning through `log`.
 */
async function removeResources(
  docker: Docker,
  clusterId: string,
  log: (line: string) => void = () => undefined,
): Promise<RemovedResource[]> {
  const removed = new Map<string, RemovedResource>();
  const deadline = loadScaledDeadline(removalTimeoutMs);
  let emptyDeadline: Deadline | null = null;
  let lastError: unknown;

  // Repeat until nothing is left, because removals can fail temporarily. An agent's container may
  // already be removing itself after exiting, and a network cannot be removed while a container is
  // still leaving it.
  for (;;) {
    const resources = await listRemovable(docker, clusterId);
    if (resources.length === 0) {
      return [...removed.values()];
    }

    // Give up on a network that the engine still considers in use, long after its containers left.
    const hasContainers = resources.some(({ kind }) => kind === 'container');
    if (hasContainers) {
      emptyDeadline = null;
    } else {
      emptyDeadline ??= loadScaledDeadline(emptyNetworkTimeoutMs);
    }
    if (emptyDeadline?.isExpired() && engineMessage(lastError).includes('has active endpoints')) {
      for (const { Id, Name } of resources) {
        removed.delete(Id);
        log(
          `the Docker engine failed to remove the empty network ${Name} (${engineMessage(lastError)}). ` +
            'Restart the engine, then run `raft-chaos doctor clean`.',
        );
      }
      return [...removed.values()];
    }

    if (deadline.isExpired()) {
      const names = resources.map(({ Name }) => Name).join(', ');
      const message = `timed out removing ${names} (${engineMessage(lastError)})`;
      throw new ChaosError('not-removed', message, { remedy, cause: lastError });
    }

    const removals = resources.map(({ kind, Id, Name, Labels }) => {
      // The engine puts a slash before the name of a container.
      removed.set(Id, { kind, name: Name.replace(/^\//, ''), run: Labels?.[labelNames.run] ?? '' });
      return kind === 'network'
        ? docker.getNetwork(Id).remove()
        : docker.getContainer(Id).remove({ force: true, v: true });
    });
    for (const result of await Promise.allSettled(removals)) {
      if (result.status === 'rejected' && engineStatus(result.reason) !== 404) {
        lastError = result.reason;
      }
    }
    if (hasContainers || lastError !== undefined) {
      await sleep(retryDelayMs);
    }
  }
}

interface ListedResource extends Pick<Docker.NetworkInspectInfo, 'Id' | 'Name' | 'Labels'> {
  readonly kind: RemovedResource['kind'];
}

/** Lists a cluster's containers, or its networks once no container is left to use them. */
async function listRemovable(docker: Docker, clusterId: string): Promise<ListedResource[]> {
  const filters = { label: [`${labelNames.cluster}=${clusterId}`] };
  const containers = await docker.listContainers({ all: true, filters });
  if (containers.length > 0) {
    return containers.map(({ Id, Names, Labels }) => ({ kind: 'container', Id, Name: Names[0] ?? Id, Labels }));
  }
  const networks = await docker.listNetworks({ filters });
  return networks.map(({ Id, Name, Labels }) => ({ kind: 'network', Id, Name, Labels }));
}

/**
 * Removes a cluster's containers, volumes and networks. Rejects with `not-removed`, also if the
 * engine does not respond.
 */
export async function removeCluster(
  { docker, address }: Engine,
  clusterId: string,
  log?: (line: string) => void,
): Promise<RemovedResource[]> {
  try {
    return await withEngineTimeout(engineTimeoutMs, removeResources(docker, clusterId, log));
  } catch (cause) {
    if (cause instanceof ChaosError) {
      throw cause;
    }
    throw new ChaosError('not-removed', `the Docker engine at ${address}: ${engineMessage(cause)}`, { remedy, cause });
  }
}

const remedy = 'Run `raft-chaos doctor clean` later.';
