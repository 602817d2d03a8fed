// Creates the network and the containers of a cluster. A pod's agent starts first, and is made
// ready for faults before the node's own container joins its namespaces.
//
// The *plan* lists the names and addresses of all nodes and dependencies. Some faults, such as disk
// errors, work by intercepting a node's system calls. For those, the launcher wraps the node's
// program, and has its calls sent to a helper process of the agent (launcher.ts).

import { randomUUID } from 'node:crypto';
import type Docker from 'dockerode';
import tar from 'tar-stream';
import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { stubCertificate } from '../../base/real/stub-certificate.ts';
import type { ClusterInfo, NodeDescriptor } from '../../system/cluster-info.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { workersOf } from '../../system/dependencies.ts';
import { type ImageSource, imageOf, upgradeImageOf } from '../../system/image.ts';
import { prepareProgram } from '../../system/program.ts';
import { stubsOf } from '../../system/stubs.ts';
import { settleAll } from '../agent/promises.ts';
import { nameServerAddress } from '../agent/protocol.ts';
import type { AgentLink } from '../containers/agent-link.ts';
import { dataDirectory } from '../containers/node-files.ts';
import { type PlannedContainer, plannedContainer } from '../containers/planned-container.ts';
import type { Pod } from '../containers/pod.ts';
import { attachAgent } from './attach-agent.ts';
import { getDataArchive, hasDataDirectory } from './collect.ts';
import { type Engine, engineMessage, type Labels, labelNames } from './engine.ts';
import type { BaseImage } from './images/base-image.ts';
import type { PodImages } from './images/images.ts';
import { type InterceptedSyscalls, needsLauncher, withLauncher, withSchedule } from './launcher.ts';
import { type ClusterNetwork, createNetwork } from './network.ts';
import { agentControl, NodeProcess } from './node-process.ts';
import type { NodeWatch } from './node-watch.ts';
import { trustingStubs } from './stubs.ts';
import { type ContainerSettings, settingsOf } from './testcontainer.ts';

/**
 * A running node: two containers that share network and PID namespaces. The agent's container owns
 * the namespaces and injects faults, so the node's container needs no extra capabilities or tools.
 */
export interface DockerPod extends Pod {
  /**
   * Replaces the node's container with one created from the upgrade image. Resolves to that image's
   * name and ID.
   */
  readonly upgrade: () => Promise<string>;
  /** Replaces the node's container with an empty one. Absent if the harness did not create it. */
  readonly wipe?: () => Promise<void>;
  readonly process: NodeProcess;
}

interface PodsRequest {
  readonly runId: string;
  /** The names of all nodes. */
  readonly nodes: readonly string[];
  readonly system: SystemDefinition;
  /** Returns the complete cluster plan. Called once all node addresses are known. */
  readonly buildPlan: (nodes: readonly NodeDescriptor[]) => ClusterInfo;
  readonly labels: Labels;
  readonly images: PodImages;
  /** The subnet to use. Null to find a free one. */
  readonly subnet: string | null;
  readonly watch: NodeWatch;
  /** Whether a node must stay down for now, even if a fault tries to restart it. */
  readonly isHeldDown: (node: string) => boolean;
  readonly intercepted: InterceptedSyscalls;
  /** Called before each step. Throws if the cluster has been stopped. */
  readonly throwIfStopped: () => void;
  readonly onAgentStarted: (node: string, link: AgentLink) => void;
  readonly onPodCreated: (pod: DockerPod) => void;
  /** Waits until the dependencies are ready. The remaining pods are created afterwards. */
  readonly waitForDependencies: () => Promise<void>;
}

/**
 * Creates the network, then the pods of the system's dependencies, and then all other pods in
 * parallel. Reports each agent to `onAgentStarted` and each pod to `onPodCreated` as it is created,
 * even if another one fails. On failure, waits for all creations in progress before rejecting, so
 * that the cleanup finds everything.
 */
export async function createPods(engine: Engine, request: PodsRequest): Promise<ClusterNetwork> {
  const { runId, nodes, system, labels } = request;
  const network = await createNetwork(engine.docker, {
    name: resourceName(runId, 'network'),
    labels,
    nodeCount: nodes.length,
    subnet: request.subnet,
  });
  const plan = request.buildPlan(
    nodes.map((name, index) => ({
      name,
      host: present(network.addresses[index], 'every node must have an address'),
    })),
  );

  const createAll = (planned: readonly NodeDescriptor[]) =>
    settleAll(planned.map((node) => createPod({ engine, request, network, plan }, node)));
  // Background workers and cron jobs are declared as dependencies. But they are code under test, so
  // they start together with the nodes.
  const workers = plan.dependencies.filter(({ name }) => workersOf(system).includes(name));
  const services = plan.dependencies.filter((dependency) => !workers.includes(dependency));
  if (services.length > 0) {
    await createAll(services);
    await request.waitForDependencies();
  }
  await createAll([...plan.nodes, ...workers]);
  return network;
}

/** The context that all pods of a cluster are created with. */
interface PodContext {
  readonly engine: Engine;
  readonly request: PodsRequest;
  readonly network: ClusterNetwork;
  readonly plan: ClusterInfo;
}

async function createPod(context: PodContext, planned: NodeDescriptor): Promise<void> {
  const { engine, request, network, plan } = context;
  const { runId, system, labels, throwIfStopped } = request;
  const { name: node, host: address } = planned;
  const program = await prepareProgram(system, node, plan);
  throwIfStopped();
  const { id: agentId, link } = await startPodAgent(context, planned, program.port);

  // A node's container may be replaced later. An upgrade changes `image`. A wipe, which erases the
  // node's data, changes `descriptor` so that the node joins the running cluster. Each change also
  // applies to all later replacements.
  const { images } = request;
  let image = { source: imageOf(program, plan.options), built: builtImageOf(images, node) };
  let descriptor = planned;
  const nodeOptions = async (suffix: string): Promise<NodeOptions> => {
    const settings = await containerSettings(plan, descriptor, image.source, image.built);
    // A program on the Raft library gets the probe preloaded through `NODE_OPTIONS`. The image's
    // variables are needed so that its own `NODE_OPTIONS` can be kept.
    const inherited = program.raftLibrary === undefined ? [] : await inheritedVariables(engine, settings);
    return {
      intercepted: request.intercepted,
      node,
      labels,
      agentId,
      ...trustingStubs(plannedContainer(program, descriptor, plan, inherited), system),
      intervalMs: program.intervalMs,
      containerName: resourceName(runId, `${node}${suffix}`),
      settings,
    };
  };
  const firstOptions = await nodeOptions('');
  throwIfStopped();
  const container = await startNodeContainer(engine, firstOptions);
  const lifecycle = request.watch.lifecycle(node);
  const control = agentControl(link, address, program.port);
  const process = new NodeProcess({ node, control, container, lifecycle, isHeldDown: () => request.isHeldDown(node) });

  // A wipe and an upgrade both replace the node's container, and keep its agent. An upgrade also
  // copies the node's data into the new container.
  let replacements = 0;
  const wipe = async (): Promise<void> => {
    descriptor = { ...planned, joins: true };
    await process.replace(async () => createNodeContainer(engine, await nodeOptions(`-wipe-${++replacements}`)));
  };
  const upgrade = async (): Promise<string> => {
    image = { source: upgradeImageOf(system, plan.options) ?? imageOf(system, plan.options), built: images.upgrade };
    const upgraded = await process.replace(async (previous) => {
      const options = await nodeOptions(`-upgrade-${++replacements}`);
      return createNodeContainer(engine, { ...options, data: await getDataArchive(previous) });
    });
    const { Config, Image } = await upgraded.inspect();
    const shortId = Image.slice(0, 'sha256:'.length + 12);
    return `${Config.Image} (${shortId})`;
  };

  request.onPodCreated({
    node,
    address,
    networks: [network.id],
    addresses: { [network.id]: address },
    link,
    upgrade,
    wipe,
    lifecycle,
    process,
    state: await link.request('state', {}),
  });
}

/** Returns the variables of the image, followed by those of the container's definition. */
async function inheritedVariables({ docker }: Engine, { create }: ContainerSettings): Promise<string[]> {
  const { Config } = await docker.getImage(present(create.Image, 'the settings name an image')).inspect();
  return [...(Config.Env ?? []), ...(create.Env ?? [])];
}

/** Starts a pod's agent, with the servers and the helper that must run before its node does. */
async function startPodAgent(
  { engine, request, network, plan }: PodContext,
  { name: node, host: address }: NodeDescriptor,
  port: number,
): Promise<StartedAgent> {
  const { runId, system, labels, images } = request;
  const stubs = stubsOf(system);
  // The agent runs a DNS server only for a Node.js `program` or a system with stubs. Any other
  // system may need port 53 itself.
  const servesNames = system.program !== undefined || stubs.length > 0;
  const { id, link } = await startAgent(engine, {
    node,
    address,
    nodes: [...plan.nodes, ...plan.dependencies],
    labels,
    containerName: resourceName(runId, `${node}-agent`),
    image: images.agent.reference,
    networkId: network.id,
    servesNames,
  });
  request.onAgentStarted(node, link);

  if (servesNames) {
    await link.request('serveNames', {});
  }
  if (stubs.includes(node)) {
    await link.request('serveStub', { certificate: stubCertificate(node), stubPort: port, callers: network.addresses });
  }
  if (needsLauncher(request.intercepted)) {
    // The first disk request starts the helper that handles the intercepted system calls.
    await link.request('disk', { impairments: [] });
  }
  return { id, link };
}

/** The image of a node or a dependency. Null if it has a container definition instead. */
function builtImageOf(images: PodImages, node: string): BaseImage | null {
  const dependencyImage = images.dependencies.get(node);
  return dependencyImage === undefined ? images.node : dependencyImage;
}

/**
 * Returns the settings of the user's Testcontainers definition, if `image` has one. Otherwise the
 * settings only name the built image.
 */
async function containerSettings(
  plan: ClusterInfo,
  node: NodeDescriptor,
  image: ImageSource | undefined,
  builtImage: BaseImage | null,
): Promise<ContainerSettings> {
  if (typeof image === 'object' && 'container' in image) {
    return settingsOf(image.container(node, plan));
  }
  const { reference } = present(builtImage, 'every node must have an image');
  return { create: { Image: reference }, host: {}, archives: [] };
}

function resourceName(runId: string, suffix: string): string {
  return `raft-chaos-${runId}-${suffix}`.replace(/[^a-zA-Z0-9_.-]/g, '-');
}

interface StartedAgent {
  /** The id of the agent's container. */
  readonly id: string;
  readonly link: AgentLink;
}

interface CommonOptions {
  readonly node: string;
  readonly containerName: string;
  readonly image: string;
  readonly labels: Labels;
}

interface AgentOptions extends CommonOptions {
  readonly networkId: string;
  /** Whether the agent gets the DNS queries for unknown hosts. */
  readonly servesNames?: boolean;
  readonly address: string;
  /** All nodes in the cluster, used to let them reach each other by name. */
  readonly nodes: readonly NodeDescriptor[];
}

export function startAgent({ docker, cgroup }: Engine, options: AgentOptions): Promise<StartedAgent> {
  return startAgentContainer(docker, options, {
    Hostname: options.node,
    HostConfig: {
      ...cgroup,
      // Run an init process, because Node.js reaps no orphans. A killed child of the node would
      // otherwise stay a zombie, and its PID file would then keep the node from restarting.
      Init: true,
      NetworkMode: options.networkId,
      // Node names are resolved through /etc/hosts, which the node's container shares. DNS is not
      // used, because a fault could cut off the DNS server.
      ExtraHosts: options.nodes.map(({ name, host }) => `${name}:${host}`),
      ...(options.servesNames && { Dns: [nameServerAddress], DnsSearch: ['.'] }),
    },
    NetworkingConfig: { EndpointsConfig: { [options.networkId]: { IPAMConfig: { IPv4Address: options.address } } } },
  });
}

/**
 * Starts an agent in the namespaces of the existing container `attachedTo`. With `usesSidecar`, the
 * agent does not run the helper for disk faults itself. It uses the helper in a further,
 * longer-lived container of the Compose project (agent/sidecar.ts).
 */
export async function startAttachedAgent(
  docker: Docker,
  options: CommonOptions & { readonly attachedTo: string; readonly usesSidecar: boolean },
): Promise<AgentLink> {
  const { attachedTo, usesSidecar } = options;
  const { link } = await startAgentContainer(docker, options, {
    Env: ['RAFT_CHAOS_ATTACHED=yes', ...(usesSidecar ? ['RAFT_CHAOS_SIDECAR=yes'] : [])],
    Labels: { [labelNames.attachedTo]: attachedTo },
    HostConfig: { NetworkMode: `container:${attachedTo}`, PidMode: `container:${attachedTo}` },
  });
  return link;
}

/** Rejects with `no-launcher` if this machine cannot intercept system calls. */
export async function requireInterception(
  docker: Docker,
  options: Omit<CommonOptions, 'containerName'>,
): Promise<void> {
  const containerName = resourceName(randomUUID(), 'probe');
  const { link } = await startAgentContainer(
    docker,
    { ...options, containerName },
    { HostConfig: { NetworkMode: 'none' } },
  );
  await link.request('disk', { impairments: [] }).finally(link.close);
}

async function startAgentContainer(
  docker: Docker,
  { node, containerName, image, labels }: CommonOptions,
  createOptions: Omit<Docker.ContainerCreateOptions, 'name' | 'Image'>,
): Promise<StartedAgent> {
  try {
    const container = await docker.createContainer({
      ...createOptions,
      name: containerName,
      Image: image,
      Labels: { ...createOptions.Labels, ...labels, [labelNames.node]: node, [labelNames.role]: 'agent' },
      OpenStdin: true,
      StdinOnce: true,
      // Grant the agent only the capabilities it needs. `Privileged` would be simpler, but an
      // engine that itself runs in a container cannot grant it.
      HostConfig: { ...createOptions.HostConfig, AutoRemove: true, CapAdd: ['NET_ADMIN', 'NET_RAW', 'SYS_PTRACE'] },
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
    throw startError(`the agent of ${node}`, thrown);
  }
}

interface NodeOptions extends PlannedContainer {
  readonly node: string;
  readonly containerName: string;
  /** The container's settings. Must include the image. */
  readonly settings: ContainerSettings;
  readonly agentId: string;
  readonly labels: Labels;
  readonly intercepted: InterceptedSyscalls;
  /** For a cron job, the interval at which its command is run. */
  readonly intervalMs?: number | undefined;
  /** An archive of the initial data directory. Null or absent to start with an empty directory. */
  readonly data?: NodeJS.ReadableStream | null;
}

/**
 * Creates and starts the node's container. Resolves once the container is running, without waiting
 * for the node to respond.
 */
export async function startNodeContainer(engine: Engine, options: NodeOptions): Promise<Docker.Container> {
  const container = await createNodeContainer(engine, options);
  await container.start().catch((thrown: unknown) => {
    throw nodeStartError(options.node, thrown);
  });
  return container;
}

async function createNodeContainer({ docker, cgroup }: Engine, options: NodeOptions): Promise<Docker.Container> {
  const { node, agentId, files, settings } = options;
  const { host, archives } = settings;
  try {
    const { create, files: launcherFiles } = await withCommand(docker, options);
    const variables = Object.entries(options.environment).map(([name, value]) => `${name}=${value}`);
    const container = await docker.createContainer({
      ...create,
      name: options.containerName,
      Env: [...(create.Env ?? []), ...variables],
      Labels: { ...options.labels, [labelNames.node]: node, [labelNames.role]: 'node' },
      HostConfig: {
        ...cgroup,
        ...host,
        NetworkMode: `container:${agentId}`,
        PidMode: `container:${agentId}`,
        // Force the `json-file` log driver. The harness reads the node's output through the engine,
        // and the engine's default driver may not support that.
        LogConfig: { Type: 'json-file', Config: {} },
      },
    });

    for (const { tar: archive, target } of archives) {
      await container.putArchive(archive, { path: target });
    }
    const missingDirectories = (await hasDataDirectory(container)) ? [] : [dataDirectory];
    const allFiles = { ...files, ...launcherFiles };
    // Skip an empty archive, because the engine starts a process for each upload.
    if (missingDirectories.length > 0 || Object.keys(allFiles).length > 0) {
      await container.putArchive(createArchive(allFiles, missingDirectories), { path: '/' });
    }
    if (options.data != null) {
      await container.putArchive(options.data, { path: '/' });
    }
    return container;
  } catch (thrown) {
    throw nodeStartError(node, thrown);
  }
}

function nodeStartError(node: string, cause: unknown): ChaosError {
  return startError(`the container of ${node}`, cause, 'Check `image`, `command` and `files` of the system.');
}

/** Sets the container's command, wrapped in a cron job's loop and in the launcher where needed. */
async function withCommand(docker: Docker, { settings, command, intercepted, intervalMs }: NodeOptions) {
  const create = intervalMs === undefined ? settings.create : await withSchedule(docker, settings.create, intervalMs);
  if (needsLauncher(intercepted)) {
    return withLauncher(docker, create, command, intercepted);
  }
  return { create: command === undefined ? create : { ...create, Cmd: [...command] }, files: {} };
}

function startError(subject: string, cause: unknown, remedy?: string): ChaosError {
  if (cause instanceof ChaosError) {
    return cause;
  }
  const message = engineMessage(cause);
  const known = engineProblems.find(({ pattern }) => pattern.test(message));
  return new ChaosError('not-started', `${subject} failed to start: ${message}`, {
    remedy: known?.remedy ?? remedy,
    cause,
  });
}

/** Failures that come from how Podman is set up, whatever the container. */
const engineProblems = [
  {
    pattern: /setting rlimit|setrlimit/,
    remedy: "For Podman, set default_ulimits in containers.conf below the engine's own limits for nofile and nproc.",
  },
  { pattern: /catatonit|init binary/, remedy: 'Install catatonit, which Podman needs for an init process.' },
];

/** Converts an absolute path to an archive path, which is relative to the extraction directory. */
function toArchivePath(path: string): string {
  return path.replace(/^\/+/, '');
}

function createArchive(
  files: Readonly<Record<string, string | Buffer>>,
  directories: readonly string[],
): NodeJS.ReadableStream {
  const archive = tar.pack();
  // The directories are world-writable, because the image's program may run as any user.
  for (const path of directories) {
    archive.entry({ name: toArchivePath(path), type: 'directory', mode: 0o777 });
  }
  for (const [path, content] of Object.entries(files)) {
    const isProgram = typeof content !== 'string' || content.startsWith('#!');
    archive.entry({ name: toArchivePath(path), mode: isProgram ? 0o755 : 0o644 }, content);
  }
  archive.finalize();
  // The cast is safe: the archive is a readable stream, but its type comes from a different
  // package.
  return archive as unknown as NodeJS.ReadableStream;
}
