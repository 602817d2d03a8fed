import type Docker from 'dockerode';
import tar from 'tar-stream';
import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import {
  type ClusterPlan,
  type ImageSource,
  imageOf,
  type PlannedNode,
  programOf,
  type SystemDefinition,
} from '../../system/definition.ts';
import type { AgentState } from './agent/protocol.ts';
import { type AgentLink, attachAgent } from './agent-link.ts';
import { dataArchiveOf, dataDirectory, hasDataDirectory } from './collect.ts';
import { type Engine, type Engines, engineMessage, engineOf, type Labels, labelNames } from './engine.ts';
import type { BaseImage } from './images/base-image.ts';
import { imageCopies, type PodImages } from './images/images.ts';
import { type Intercepted, launched, needsLauncher } from './launcher.ts';
import { type ClusterNetwork, createNetwork } from './network.ts';
import { controlOf, NodeProcess } from './node-process.ts';
import type { NodeLife, NodeWatch } from './node-watch.ts';
import { type PlannedContainer, plannedContainer } from './planned-container.ts';
import { type ContainerSettings, settingsOf } from './testcontainer.ts';

/**
 * A running node: two containers that share network and PID namespaces. The agent's container owns the namespaces and injects faults, so the node's
 * container needs no extra capabilities or tools.
 */
export interface Pod {
  readonly node: string;
  /** The address at which clients reach the node. */
  readonly address: string;
  /** The networks that the node belongs to, by name or id. */
  readonly networks: readonly string[];
  /** The node's current address on each network. Empty while its container is stopped. */
  readonly addresses: Readonly<Record<string, string>>;
  readonly engine: Engine;
  readonly link: AgentLink;
  readonly state: AgentState;
  /** Replaces the node's container with one created from the upgrade image. Resolves to that image's name and ID. */
  readonly upgrade: () => Promise<string>;
  readonly life: NodeLife;
  readonly process: NodeProcess;
}

interface PodsRequest {
  readonly runId: string;
  /** The names of all nodes. */
  readonly nodes: readonly string[];
  readonly system: SystemDefinition;
  /** Returns the complete cluster plan. Called once all node addresses are known. */
  readonly planned: (nodes: readonly PlannedNode[]) => ClusterPlan;
  readonly labels: Labels;
  readonly images: PodImages;
  /** The subnet to use. Null to find a free one. */
  readonly subnet: string | null;
  readonly watch: NodeWatch;
  readonly intercepted: Intercepted;
  /** Called before each step. Throws if the cluster has been stopped. */
  readonly throwIfStopped: () => void;
  readonly linked: (node: string, link: AgentLink) => void;
  readonly made: (pod: Pod) => void;
  /** Waits until the dependencies are ready. The remaining pods are created afterwards. */
  readonly dependenciesReady: () => Promise<void>;
  /** Receives progress messages about slow steps, one line each. */
  readonly say: (line: string) => void;
}

/**
 * Creates the network, then the pods of the system's dependencies, and then all other pods in parallel. Reports each agent to `linked` and each pod
 * to `made` as it is created, even if another one fails. On failure, waits for all creations in progress before rejecting, so that the cleanup finds
 * everything.
 */
export async function makePods(engines: Engines, request: PodsRequest): Promise<ClusterNetwork> {
  const { runId, nodes, system, labels, throwIfStopped } = request;
  const nameOf = (what: string) => `raft-chaos-${runId}-${what}`.replace(/[^a-zA-Z0-9_.-]/g, '-');
  const [{ docker: first }] = engines;
  const network = await createNetwork(first, {
    name: nameOf('network'),
    labels,
    nodeCount: nodes.length,
    engineCount: engines.length,
    subnet: request.subnet,
  });
  const plan = request.planned(
    nodes.map((name, index) => ({
      name,
      host: present(network.addresses[index], 'an address for each node'),
    })),
  );

  const imageIn = imageCopies(first, request.say);
  const containerOf = async (
    node: PlannedNode,
    image: ImageSource | undefined,
    made: BaseImage | null,
  ): Promise<ContainerSettings> => {
    if (typeof image === 'object' && 'container' in image) return settingsOf(image.container(node, plan));
    const { reference } = present(made, 'there is an image for all nodes');
    return { create: { Image: reference }, host: {}, archives: [] };
  };

  const makePod = async (planned: PlannedNode, place: number): Promise<void> => {
    const { name: node, host: address } = planned;
    const engine = engineOf(engines, place);
    const program = programOf(system, node);
    const agentImage = request.images.agent.reference;
    await imageIn(engine, agentImage);
    throwIfStopped();
    const { id: agentId, link } = await startAgent(engine, {
      node,
      address,
      nodes: [...plan.nodes, ...plan.dependencies],
      labels,
      containerName: nameOf(`${node}-agent`),
      image: agentImage,
      networkId: network.id,
    });
    request.linked(node, link);
    if (needsLauncher(request.intercepted)) await link.request('disk', { impairments: [] });
    const nodeOptions = {
      intercepted: request.intercepted,
      node,
      labels,
      agentId,
      ...plannedContainer(program, planned, plan),
    };
    const { images } = request;
    const image = images.dependencies.has(node) ? (images.dependencies.get(node) ?? null) : images.node;
    const settings = await containerOf(planned, imageOf(program, plan.options), image);
    await imageIn(engine, settings.create.Image);
    throwIfStopped();
    const container = await startNodeContainer(engine, { ...nodeOptions, containerName: nameOf(node), settings });
    const life = request.watch.life(node);
    const process = new NodeProcess({ node, control: controlOf(link, address, program.port), container, life });
    const upgrade = async (): Promise<string> => {
      const image = system.administration?.upgradeTo ?? imageOf(system, plan.options);
      const next = await containerOf(planned, image, images.upgrade);
      await imageIn(engine, next.create.Image);
      const containerName = nameOf(`${node}-upgrade-${life.starts}`);
      const upgraded = await process.replace(async (former) => {
        const data = await dataArchiveOf(former);
        return startNodeContainer(engine, { ...nodeOptions, containerName, settings: next, data });
      });
      const { Config, Image } = await upgraded.inspect();
      return `${Config.Image} (${Image.slice(0, 19)})`;
    };
    request.made({
      node,
      address,
      networks: [network.id],
      addresses: { [network.id]: address },
      engine,
      link,
      upgrade,
      life,
      process,
      state: await link.request('state', {}),
    });
  };
  const makeAll = async (planned: readonly PlannedNode[]): Promise<void> => {
    const settled = await Promise.allSettled(planned.map((node) => makePod(node, nodes.indexOf(node.name))));
    for (const result of settled) if (result.status === 'rejected') throw result.reason;
  };
  if (plan.dependencies.length > 0) {
    await makeAll(plan.dependencies);
    await request.dependenciesReady();
  }
  await makeAll(plan.nodes);
  return network;
}

interface CommonOptions {
  readonly node: string;
  readonly containerName: string;
  readonly image: string;
  readonly labels: Labels;
}

interface AgentOptions extends CommonOptions {
  readonly networkId: string;
  readonly address: string;
  /** All nodes in the cluster, used to let them reach each other by name. */
  readonly nodes: readonly PlannedNode[];
}

export function startAgent({ docker, share }: Engine, options: AgentOptions): Promise<{ id: string; link: AgentLink }> {
  return startedAgent(docker, options, {
    Hostname: options.node,
    HostConfig: {
      ...share,
      NetworkMode: options.networkId,
      // Node names are resolved through /etc/hosts, which the node's container shares. DNS is not used, because a fault could cut off the DNS server.
      ExtraHosts: options.nodes.map(({ name, host }) => `${name}:${host}`),
    },
    NetworkingConfig: { EndpointsConfig: { [options.networkId]: { IPAMConfig: { IPv4Address: options.address } } } },
  });
}

/** Starts an agent in the namespaces of the existing container with ID `guestOf`. `usesKeeper` lets it hurt the disk through the container's keeper. */
export async function startGuestAgent(
  docker: Docker,
  { guestOf, usesKeeper, ...options }: CommonOptions & { readonly guestOf: string; readonly usesKeeper: boolean },
): Promise<AgentLink> {
  const { link } = await startedAgent(docker, options, {
    Env: ['RAFT_CHAOS_GUEST=yes', ...(usesKeeper ? ['RAFT_CHAOS_KEEPER=yes'] : [])],
    Labels: { [labelNames.guestOf]: guestOf },
    HostConfig: { NetworkMode: `container:${guestOf}`, PidMode: `container:${guestOf}` },
  });
  return link;
}

async function startedAgent(
  docker: Docker,
  { node, containerName, image, labels }: CommonOptions,
  place: Omit<Docker.ContainerCreateOptions, 'name' | 'Image'>,
): Promise<{ id: string; link: AgentLink }> {
  try {
    const container = await docker.createContainer({
      ...place,
      name: containerName,
      Image: image,
      Labels: { ...place.Labels, ...labels, [labelNames.node]: node, [labelNames.role]: 'agent' },
      OpenStdin: true,
      StdinOnce: true,
      // Grant the agent only the two capabilities it needs. `Privileged` would be simpler, but an engine that itself runs in a container cannot grant
      // it.
      HostConfig: { ...place.HostConfig, AutoRemove: true, CapAdd: ['NET_ADMIN', 'SYS_PTRACE'] },
    });
    const link = await attachAgent(docker, container.id, node);
    try {
      await container.start();
    } catch (thrown) {
      await link.close();
      throw thrown;
    }
    return { id: container.id, link };
  } catch (thrown) {
    throw notStarted(`the agent of ${node}`, thrown);
  }
}

interface NodeOptions extends PlannedContainer {
  readonly node: string;
  readonly containerName: string;
  /** The container's settings. Must include the image. */
  readonly settings: ContainerSettings;
  readonly agentId: string;
  readonly labels: Labels;
  readonly intercepted: Intercepted;
  /** An archive of the initial data directory. Null or absent to start with an empty directory. */
  readonly data?: NodeJS.ReadableStream | null;
}

/** Creates and starts the node's container. Resolves once the container is running, without waiting for the node to respond. */
export async function startNodeContainer({ docker, share }: Engine, options: NodeOptions): Promise<Docker.Container> {
  const { node, agentId, command, files, settings, intercepted } = options;
  const { host, archives } = settings;
  try {
    const { create, files: added } = needsLauncher(intercepted)
      ? await launched(docker, settings.create, command, intercepted)
      : { create: { ...settings.create, ...(command === undefined ? {} : { Cmd: [...command] }) }, files: {} };
    const container = await docker.createContainer({
      ...create,
      name: options.containerName,
      Env: [...(create.Env ?? []), ...Object.entries(options.environment).map(([name, value]) => `${name}=${value}`)],
      Labels: { ...options.labels, [labelNames.node]: node, [labelNames.role]: 'node' },
      HostConfig: {
        ...share,
        ...host,
        NetworkMode: `container:${agentId}`,
        PidMode: `container:${agentId}`,
        // Force the `json-file` log driver. The harness reads the node's output through the engine, and the engine's default driver may not support
        // that.
        LogConfig: { Type: 'json-file', Config: {} },
      },
    });
    for (const { tar, target } of archives) await container.putArchive(tar, { path: target });
    const hasData = await hasDataDirectory(container);
    await container.putArchive(archiveOf({ ...files, ...added }, hasData ? [] : [dataDirectory]), { path: '/' });
    if (options.data != null) await container.putArchive(options.data, { path: '/' });
    await container.start();
    return container;
  } catch (thrown) {
    throw notStarted(`the container of ${node}`, thrown, 'See `image`, `command` and `files` of the system.');
  }
}

function notStarted(what: string, cause: unknown, remedy?: string): ChaosError {
  if (cause instanceof ChaosError) return cause;
  const help = remedy === undefined ? {} : { remedy };
  return new ChaosError('not-started', `${what} does not start: ${engineMessage(cause)}`, { ...help, cause });
}

/** Converts an absolute path to an archive path, which is relative to the extraction directory. */
function inArchive(path: string): string {
  return path.replace(/^\/+/, '');
}

function archiveOf(
  files: Readonly<Record<string, string | Buffer>>,
  directories: readonly string[],
): NodeJS.ReadableStream {
  const archive = tar.pack();
  // The directories are world-writable, because the image's program may run as any user.
  for (const path of directories) archive.entry({ name: inArchive(path), type: 'directory', mode: 0o777 });
  for (const [path, content] of Object.entries(files)) {
    const isProgram = typeof content !== 'string' || content.startsWith('#!');
    archive.entry({ name: inArchive(path), mode: isProgram ? 0o755 : 0o644 }, content);
  }
  archive.finalize();
  // The cast is safe: the archive is a readable stream, but its type comes from a different package.
  return archive as unknown as NodeJS.ReadableStream;
}
