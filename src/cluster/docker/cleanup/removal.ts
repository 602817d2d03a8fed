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
  const filters = { label: [`${labelNames.cluster}=${clusterId}`] };
  const removed = new Map<string, RemovedResource>();
  const deadline = loadScaledDeadline(removalTimeoutMs);
  let emptyDeadline: Deadline | null = null;
  let lastError: unknown;

  // Repeat until nothing is left, because removals can fail temporarily. An agent's container may
  // already be removing itself after exiting, and a network cannot be removed while a container is
  // still leaving it.
  for (;;) {
    const containers = await docker.listContainers({ all: true, filters });
    const networks = containers.length > 0 ? [] : await docker.listNetworks({ filters });
    if (containers.length === 0 && networks.length === 0) {
      return [...removed.values()];
    }

    // Give up on a network that the engine still takes for used, long after its containers left.
    emptyDeadline = containers.length > 0 ? null : (emptyDeadline ?? loadScaledDeadline(emptyNetworkTimeoutMs));
    if (emptyDeadline?.isExpired() && engineMessage(lastError).includes('has active endpoints')) {
      for (const { Id, Name } of networks) {
        removed.delete(Id);
        log(
          `the Docker engine failed to remove the empty network ${Name} (${engineMessage(lastError)}). ` +
            'Restart the engine, then run `raft-chaos doctor clean`.',
        );
      }
      return [...removed.values()];
    }

    const resources = [
      ...containers.map(({ Id, Names, Labels }) => ({ kind: 'container' as const, Id, Name: Names[0] ?? Id, Labels })),
      ...networks.map(({ Id, Name, Labels }) => ({ kind: 'network' as const, Id, Name, Labels })),
    ];
    if (deadline.isExpired()) {
      const message = `timed out removing ${resources.map(({ Name }) => Name).join(', ')} (${engineMessage(lastError)})`;
      throw new ChaosError('not-removed', message, { remedy, cause: lastError });
    }

    const removals = resources.map(({ kind, Id, Name, Labels }) => {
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
    if (containers.length > 0 || lastError !== undefined) {
      await sleep(retryDelayMs);
    }
  }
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
