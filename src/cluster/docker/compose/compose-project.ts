import type Docker from 'dockerode';
import { ChaosError } from '../../../base/errors.ts';
import { pollUntil } from '../../../base/ports/clock.ts';
import { realClock } from '../../../base/real/clock.ts';
import { patientDeadline } from '../../../base/real/patience.ts';
import { labelNames } from '../engine.ts';
import { insist } from '../insist.ts';

export interface ServiceContainer {
  /** The service name, which is also the node name. */
  readonly name: string;
  readonly id: string;
  /** The container's labels, which say how docker-compose has made it. */
  readonly labels: Readonly<Record<string, string>>;
  /** Whether its service has several containers. */
  readonly isReplica: boolean;
}

/** Whether the container runs under the launcher, in the PID namespace of a keeper. See `compose-override.ts`. */
export function hasKeeper({ labels }: ServiceContainer): boolean {
  return labelNames.launcher in labels;
}

export const projectLabel = 'com.docker.compose.project';
export const serviceLabel = 'com.docker.compose.service';
/** The label that holds a container's one-based replica number. */
const numberLabel = 'com.docker.compose.container-number';

/**
 * Finds each service's container. For a replicated service, a name such as `orders-2` selects the second replica of `orders`. Rejects with
 * `no-service` if a service is not running, `unsuitable-service` if a name matches several containers, or `project-in-use` if another run is already
 * testing them.
 */
export async function findServices(
  docker: Docker,
  project: string,
  services: readonly string[],
): Promise<readonly ServiceContainer[]> {
  const all = await docker.listContainers({ all: true, filters: { label: [projectLabel] } });
  const running = all.filter(
    ({ Labels, State }) => Labels[projectLabel] === project && State === 'running' && !isOneOff(Labels),
  );
  const guests = await docker.listContainers({ filters: { label: [labelNames.guestOf] } });
  const taken = guests.find(({ Labels }) => {
    const host = all.find(({ Id }) => Id === Labels[labelNames.guestOf]);
    return host?.Labels[projectLabel] === project && services.some((service) => isNamed(service, host.Labels));
  });
  if (taken !== undefined) {
    throw new ChaosError(
      'project-in-use',
      `the run ${taken.Labels[labelNames.run]} is testing the project ${project}`,
      {
        remedy: 'Wait for its end. If its controller is dead, `raft-chaos doctor clean` removes what is left of it.',
      },
    );
  }
  return services.map((service) => {
    const containers = running.filter(({ Labels }) => isNamed(service, Labels));
    const [container] = containers;
    if (container === undefined) throw noService(service, project, running, all);
    if (containers.length > 1) {
      const names = containers.map(({ Labels }) => `'${service}-${Labels[numberLabel]}'`).sort();
      throw unsuitable(service, `has ${containers.length} containers`, `Name each of them: ${names.join(', ')}.`);
    }
    const { Id: id, Labels: labels } = container;
    const isReplica = running.some((other) => other.Id !== id && other.Labels[serviceLabel] === labels[serviceLabel]);
    return { name: service, id, labels, isReplica };
  });
}

/** Whether a container with these labels corresponds to the named node. */
function isNamed(node: string, labels: Readonly<Record<string, string>>): boolean {
  const service = labels[serviceLabel];
  return node === service || node === `${service}-${labels[numberLabel]}`;
}

/** Whether the container was created by `docker-compose run` rather than `up`. */
function isOneOff(labels: Readonly<Record<string, string>>): boolean {
  return labels['com.docker.compose.oneoff'] === 'True';
}

/**
 * Picks the network on which clients reach each container: the one that it shares with the most other containers. Rejects with `unsuitable-service`
 * if a container:
 * - has an IPv6 address, because partitions cut only IPv4.
 * - shares a network or PID namespace with the host or another container, because faults would affect those too.
 * - has no network in common with any of the others.
 */
export async function clientNetworks(
  docker: Docker,
  containers: readonly ServiceContainer[],
): Promise<ReadonlyMap<string, string>> {
  const found = await Promise.all(
    containers.map(async (container) => {
      const { name, id } = container;
      const { HostConfig, NetworkSettings } = await docker.getContainer(id).inspect();
      refuseNamespacesOfOthers(container, HostConfig);
      const networks = Object.entries(NetworkSettings.Networks);
      if (networks.some(([, { GlobalIPv6Address }]) => GlobalIPv6Address)) {
        throw unsuitable(name, 'has an IPv6 address', 'Partitions cut IPv4 only: leave out enable_ipv6.');
      }
      return { name, networks: networks.map(([network]) => network) };
    }),
  );
  const membersOf = (network: string): number => found.filter(({ networks }) => networks.includes(network)).length;
  return new Map(
    found.map(({ name, networks }) => {
      const [most] = networks.toSorted((one, other) => membersOf(other) - membersOf(one));
      if (most !== undefined && (membersOf(most) > 1 || found.length === 1)) return [name, most];
      throw unsuitable(name, 'shares no network with the others', 'Let it have a network in common with another node.');
    }),
  );
}

function refuseNamespacesOfOthers(container: ServiceContainer, { NetworkMode = '', PidMode }: Docker.HostConfig): void {
  const { name: service } = container;
  if (/^(host|none|container:)/.test(NetworkMode)) {
    throw unsuitable(
      service,
      `has the network of ${NetworkMode}`,
      'Partitions would hit others too: leave out network_mode.',
    );
  }
  if (PidMode && !hasKeeper(container))
    throw unsuitable(service, `has the processes of ${PidMode}`, 'Faults would hit others too: leave out pid.');
}

/** Returns a container's current address on each of its networks. Rejects if it has no address on the client network. */
export async function addressesOf(
  docker: Docker,
  { name, id }: ServiceContainer,
  clientNetwork: string,
): Promise<Readonly<Record<string, string>>> {
  const { NetworkSettings } = await docker.getContainer(id).inspect();
  if (!NetworkSettings.Networks[clientNetwork]?.IPAddress) {
    const problem = `has no address in the network ${clientNetwork} any more`;
    throw unsuitable(name, problem, 'Do not change the project during a run.');
  }
  return Object.fromEntries(
    Object.entries(NetworkSettings.Networks).flatMap(([network, { IPAddress }]) =>
      IPAddress ? [[network, IPAddress]] : [],
    ),
  );
}

/**
 * Unpauses and restarts containers that the harness did not create, leaving them running as before. First waits up to a few seconds for their agents
 * to remove the packet filters and exit.
 */
export async function restoreServices(
  docker: Docker,
  clusterId: string,
  containerIds: readonly string[],
): Promise<void> {
  const filters = { label: [`${labelNames.cluster}=${clusterId}`] };
  await pollUntil(realClock(), lookMs, patientDeadline(leaveWithinMs), async () =>
    (await docker.listContainers({ filters })).length === 0 ? true : null,
  );
  const made = await Promise.allSettled(containerIds.map((id) => runAgain(docker.getContainer(id))));
  for (const result of made) if (result.status === 'rejected') throw result.reason;
}

const leaveWithinMs = 5000;
const lookMs = 50;

async function runAgain(container: Docker.Container): Promise<void> {
  const state = async () => (await container.inspect()).State;
  const { Paused, Running } = await state();
  // Only unpause and start the container. Do not send it a signal such as SIGCONT: the engine would treat that as a stop request and disable the
  // container's restart policy.
  if (Paused) {
    await insist(
      () => container.unpause(),
      async () => !(await state()).Paused,
    );
  }
  if (Running) return;
  await insist(
    () => container.start(),
    async () => (await state()).Running,
  );
}

function noService(
  service: string,
  project: string,
  running: readonly Docker.ContainerInfo[],
  all: readonly Docker.ContainerInfo[],
): ChaosError {
  const names = (containers: readonly Docker.ContainerInfo[], label: string): string =>
    [...new Set(containers.map(({ Labels }) => Labels[label]))].sort().join(', ') || 'none';
  const there =
    running.length === 0
      ? `no container of the project ${project} runs; the engine has the projects ${names(all, projectLabel)}`
      : `the project ${project} runs no service ${service}; it runs ${names(running, serviceLabel)}`;
  return new ChaosError('no-service', there, {
    remedy: 'Start the project first (`docker-compose up -d`), and name it and its services as docker-compose does.',
  });
}

function unsuitable(service: string, problem: string, remedy: string): ChaosError {
  return new ChaosError('unsuitable-service', `the service ${service} ${problem}`, { remedy });
}
