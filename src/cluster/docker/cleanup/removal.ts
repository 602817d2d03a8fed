import type Docker from 'dockerode';
import { ChaosError } from '../../../base/errors.ts';
import type { Deadline } from '../../../base/ports/clock.ts';
import { patientDeadline } from '../../../base/real/patience.ts';
import { type Engine, type Engines, engineMessage, engineStatus, labelNames, withinMs } from '../engine.ts';

export interface Removed {
  readonly kind: 'container' | 'network';
  readonly name: string;
  readonly run: string;
}

const deadlineMs = 20_000;
const retryMs = 50;

/** How long to give the engine to notice that the last container has left a network, in milliseconds. */
const emptyNetworkMs = 5000;

/** The timeout for removing a cluster from one engine, in milliseconds. An unreachable engine would never respond. */
const engineMs = 30_000;

/**
 * Removes all of a cluster's containers, volumes and networks, regardless of their state. Rejects with `not-removed` if anything remains, with one
 * exception.
 *
 * A busy engine may get stuck and refuse to remove an empty network until the engine is restarted. That only produces a warning through `say`.
 */
export async function removeCluster(
  docker: Docker,
  clusterId: string,
  say: (line: string) => void = () => undefined,
  withNetworks = true,
): Promise<Removed[]> {
  const filters = { label: [`${labelNames.cluster}=${clusterId}`] };
  const removed = new Map<string, Removed>();
  const deadline = patientDeadline(deadlineMs);
  let emptyDeadline: Deadline | null = null;
  let obstacle: unknown;
  // Repeat until nothing is left, because removals can fail temporarily. An agent's container may already be removing itself after exiting, and a
  // network cannot be removed while a container is still leaving it.
  for (;;) {
    const containers = await docker.listContainers({ all: true, filters });
    const networks = containers.length > 0 || !withNetworks ? [] : await docker.listNetworks({ filters });
    if (containers.length === 0 && networks.length === 0) return [...removed.values()];
    emptyDeadline = containers.length > 0 ? null : (emptyDeadline ?? patientDeadline(emptyNetworkMs));
    if (emptyDeadline?.isOver() && engineMessage(obstacle).includes('has active endpoints')) {
      for (const { Id, Name } of networks) {
        removed.delete(Id);
        say(
          `the Docker engine does not remove the empty network ${Name} (${engineMessage(obstacle)}). ` +
            'Restart the engine, then run `raft-chaos doctor clean`.',
        );
      }
      return [...removed.values()];
    }
    if (deadline.isOver()) throw notRemoved(containers, networks, obstacle);
    const attempt = async (item: Removed, id: string, remove: () => Promise<unknown>): Promise<void> => {
      removed.set(id, item);
      await remove().catch((thrown: unknown) => {
        if (engineStatus(thrown) !== 404) obstacle = thrown;
      });
    };
    await Promise.all([
      ...containers.map(({ Id, Names, Labels }) =>
        attempt(
          { kind: 'container', name: (Names[0] ?? Id).replace(/^\//, ''), run: Labels[labelNames.run] ?? '' },
          Id,
          () => docker.getContainer(Id).remove({ force: true, v: true }),
        ),
      ),
      ...networks.map(({ Id, Name, Labels }) =>
        attempt({ kind: 'network', name: Name, run: Labels?.[labelNames.run] ?? '' }, Id, () =>
          docker.getNetwork(Id).remove(),
        ),
      ),
    ]);
    if (containers.length > 0 || obstacle !== undefined) await new Promise((resolve) => setTimeout(resolve, retryMs));
  }
}

/**
 * Removes a cluster's containers from all engines in parallel, so that an unreachable engine does not block the others. Then removes the network
 * through the first engine, which created it. This has to come last, because no container on any engine may still be attached.
 */
export async function removeFromEngines(
  engines: Engines,
  clusterId: string,
  say?: (line: string) => void,
): Promise<Removed[]> {
  const [first] = engines;
  const removeFrom = async ({ docker, address }: Engine, withNetworks: boolean): Promise<Removed[]> => {
    try {
      return await withinMs(engineMs, removeCluster(docker, clusterId, say, withNetworks));
    } catch (cause) {
      if (cause instanceof ChaosError) throw cause;
      throw new ChaosError('not-removed', `the Docker engine at ${address}: ${engineMessage(cause)}`, {
        remedy,
        cause,
      });
    }
  };
  const all = await Promise.allSettled(engines.map((engine) => removeFrom(engine, engine !== first)));
  if (all[0]?.status === 'fulfilled') all.push(...(await Promise.allSettled([removeFrom(first, true)])));
  return all.flatMap((settled) => {
    if (settled.status === 'rejected') throw settled.reason;
    return settled.value;
  });
}

const remedy = 'Remove the rest later with `raft-chaos doctor clean`, and with the --engines of the run.';

function notRemoved(
  containers: readonly Docker.ContainerInfo[],
  networks: readonly Docker.NetworkInspectInfo[],
  obstacle: unknown,
): ChaosError {
  const names = [...containers.map(({ Names, Id }) => Names[0] ?? Id), ...networks.map(({ Name }) => Name)];
  return new ChaosError(
    'not-removed',
    `still there after many attempts: ${names.join(', ')} (${engineMessage(obstacle)})`,
    { remedy, cause: obstacle },
  );
}
