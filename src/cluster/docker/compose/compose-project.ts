// Finds the containers of a running docker-compose project by their labels, checks that faults can
// be confined to them, and leaves them running after a run. In this file, a *service* is a
// docker-compose service.

import type Docker from 'dockerode';
import { ChaosError } from '../../../base/errors.ts';
import { pollUntil } from '../../../base/ports/clock.ts';
import { realClock } from '../../../base/real/clock.ts';
import { loadScaledDeadline } from '../../../base/real/load-scaling.ts';
import { noteContainer } from '../../../base/secrets/settings.ts';
import { settleAll } from '../../agent/promises.ts';
import { labelNames } from '../engine.ts';
import { changeState } from '../retry.ts';

export interface ServiceContainer {
  /** The service name, which is also the node name. */
  readonly name: string;
  readonly id: string;
  /** The container's labels, which record its docker-compose project and service. */
  readonly labels: Readonly<Record<string, string>>;
  /** Whether the container's docker-compose service has several replicas. */
  readonly isReplica: boolean;
}

/**
 * Whether the container's system calls are intercepted, as disk faults require. An extra sidecar
 * container, separate from the agent, does that and owns the container's PID namespace. See
 * `compose-override.ts`.
 */
export function hasSidecar({ labels }: ServiceContainer): boolean {
  return labelNames.launcher in labels;
}

export const projectLabel = 'com.docker.compose.project';
export const serviceLabel = 'com.docker.compose.service';
/** The label that holds a container's one-based replica number. */
const numberLabel = 'com.docker.compose.container-number';

/**
 * Finds each service's container. For a service with several replicas, a name such as `orders-2`
 * selects the second replica of `orders`. Rejects with `no-service` if a service is not running,
 * `unsupported-service` if a name matches several containers, or `project-in-use` if another run is
 * already testing them.
 */
export async function findServices(
  docker: Docker,
  project: string,
  services: readonly string[],
): Promise<readonly ServiceContainer[]> {
  const allContainers = await docker.listContainers({ all: true, filters: { label: [projectLabel] } });
  const running = allContainers.filter(
    ({ Labels, State }) => Labels[projectLabel] === project && State === 'running' && !isOneOff(Labels),
  );

  // An agent that is attached to one of these containers belongs to another run.
  const agents = await docker.listContainers({ filters: { label: [labelNames.attachedTo] } });
  const busyAgent = agents.find(({ Labels }) => {
    const host = allContainers.find(({ Id }) => Id === Labels[labelNames.attachedTo]);
    return host?.Labels[projectLabel] === project && services.some((service) => matchesNode(service, host.Labels));
  });
  if (busyAgent !== undefined) {
    const run = busyAgent.Labels[labelNames.run];
    throw new ChaosError('project-in-use', `the project ${project} is in use by the run ${run}`, {
      remedy: 'Wait for that run to finish. If its controller has died, run `raft-chaos doctor clean`.',
    });
  }

  return services.map((service) => {
    const containers = running.filter(({ Labels }) => matchesNode(service, Labels));
    const [container] = containers;
    if (container === undefined) {
      throw missingServiceError(service, project, running, allContainers);
    }
    if (containers.length > 1) {
      const names = containers.map(({ Labels }) => `'${service}-${Labels[numberLabel]}'`).sort();
      throw serviceError(service, `has ${containers.length} containers`, `List each replica: ${names.join(', ')}.`);
    }
    const { Id: id, Labels: labels } = container;
    const isReplica = running.some((other) => other.Id !== id && other.Labels[serviceLabel] === labels[serviceLabel]);
    return { name: service, id, labels, isReplica };
  });
}

/** Whether a container with these labels corresponds to the named node. */
function matchesNode(node: string, labels: Readonly<Record<string, string>>): boolean {
  const service = labels[serviceLabel];
  return node === service || node === `${service}-${labels[numberLabel]}`;
}

/** Whether the container was created by `docker-compose run` rather than `up`. */
function isOneOff(labels: Readonly<Record<string, string>>): boolean {
  return labels['com.docker.compose.oneoff'] === 'True';
}

/**
 * Picks the network on which clients reach each container: the one that it shares with the most
 * other containers. Rejects with `unsupported-service` if a container:
 * - has an IPv6 address, because partitions cut only IPv4.
 * - shares a network or PID namespace with the host or another container, because faults would
 *   affect those too.
 * - has no network in common with any of the others.
 */
export async function clientNetworks(
  docker: Docker,
  containers: readonly ServiceContainer[],
): Promise<ReadonlyMap<string, string>> {
  const attachments = await Promise.all(
    containers.map(async (container) => {
      const { name, id } = container;
      const { Config, HostConfig, NetworkSettings } = await docker.getContainer(id).inspect();
      // Remember the secrets in the container's settings, so that they are redacted from output.
      noteContainer(Config);
      rejectSharedNamespaces(container, HostConfig);
      const networks = Object.entries(NetworkSettings.Networks);
      if (networks.some(([, { GlobalIPv6Address }]) => GlobalIPv6Address)) {
        throw serviceError(name, 'has an IPv6 address', 'Partitions support only IPv4: remove enable_ipv6.');
      }
      return { name, networks: networks.map(([network]) => network) };
    }),
  );

  const memberCount = (network: string): number =>
    attachments.filter(({ networks }) => networks.includes(network)).length;
  return new Map(
    attachments.map(({ name, networks }) => {
      const [largestNetwork] = networks.toSorted((a, b) => memberCount(b) - memberCount(a));
      if (largestNetwork !== undefined && (memberCount(largestNetwork) > 1 || attachments.length === 1)) {
        return [name, largestNetwork];
      }
      throw serviceError(name, 'shares no network with other nodes', 'Add it to a common network.');
    }),
  );
}

function rejectSharedNamespaces(container: ServiceContainer, { NetworkMode = '', PidMode }: Docker.HostConfig): void {
  const { name: service } = container;
  if (/^(host|none|container:)/.test(NetworkMode)) {
    const remedy = 'Partitions would also affect other processes: remove network_mode.';
    throw serviceError(service, `uses the network mode ${NetworkMode}`, remedy);
  }
  if (PidMode && !hasSidecar(container)) {
    throw serviceError(service, `uses the PID mode ${PidMode}`, 'Faults would affect other processes: remove pid.');
  }
}

/**
 * Returns a container's current address on each of its networks. Rejects if it has no address on
 * the client network.
 */
export async function addressesOf(
  docker: Docker,
  { name, id }: ServiceContainer,
  clientNetwork: string,
): Promise<Readonly<Record<string, string>>> {
  const { NetworkSettings } = await docker.getContainer(id).inspect();
  if (!NetworkSettings.Networks[clientNetwork]?.IPAddress) {
    const problem = `no longer has an address in the network ${clientNetwork}`;
    throw serviceError(name, problem, 'Do not change the project during a run.');
  }
  return Object.fromEntries(
    Object.entries(NetworkSettings.Networks).flatMap(([network, { IPAddress }]) =>
      IPAddress ? [[network, IPAddress]] : [],
    ),
  );
}

/**
 * Unpauses and restarts containers that the harness did not create, leaving them running as before.
 * First waits up to a few seconds for their agents to remove the packet filters and exit.
 */
export async function restoreServices(
  docker: Docker,
  clusterId: string,
  containerIds: readonly string[],
): Promise<void> {
  const filters = { label: [`${labelNames.cluster}=${clusterId}`] };
  await pollUntil(realClock(), pollIntervalMs, loadScaledDeadline(agentExitTimeoutMs), async () =>
    (await docker.listContainers({ filters })).length === 0 ? true : null,
  );
  await settleAll(containerIds.map((id) => ensureRunning(docker.getContainer(id))));
}

const agentExitTimeoutMs = 5000;
const pollIntervalMs = 50;

async function ensureRunning(container: Docker.Container): Promise<void> {
  const { Paused, Running } = (await container.inspect()).State;
  // Only unpause and start the container. Do not send it a signal such as SIGCONT: the engine would
  // treat that as a stop request and disable the container's restart policy.
  if (Paused) {
    await changeState(container, 'unpause');
  }
  if (!Running) {
    await changeState(container, 'start');
  }
}

function missingServiceError(
  service: string,
  project: string,
  running: readonly Docker.ContainerInfo[],
  allContainers: readonly Docker.ContainerInfo[],
): ChaosError {
  const names = (containers: readonly Docker.ContainerInfo[], label: string): string =>
    [...new Set(containers.map(({ Labels }) => Labels[label]))].sort().join(', ') || 'none';
  const message =
    running.length === 0
      ? `the project ${project} has no running containers; available projects: ${names(allContainers, projectLabel)}`
      : `the project ${project} has no running service ${service}; running services: ${names(running, serviceLabel)}`;
  return new ChaosError('no-service', message, {
    remedy: 'Start the project first (`docker compose up -d`), and use its Compose project and service names.',
  });
}

function serviceError(service: string, problem: string, remedy: string): ChaosError {
  return new ChaosError('unsupported-service', `the service ${service} ${problem}`, { remedy });
}
