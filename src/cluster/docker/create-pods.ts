// Has testcontainers create the network and the containers of a cluster. A pod's agent starts
// first, and is made ready for faults before the node's own container joins its namespaces.
//
// The *plan* lists the names and addresses of all nodes and dependencies. Some faults, such as disk
// errors, work by intercepting a node's system calls. For those, the launcher wraps the node's
// program, and has its calls sent to a helper process of the agent (launcher.ts).

import { randomUUID } from 'node:crypto';
import type Docker from 'dockerode';
import tar from 'tar-stream';
import type { GenericContainer } from 'testcontainers';
import { present } from '../../base/assert.ts';
import { ChaosError, UsageError } from '../../base/errors.ts';
import { stubCertificate } from '../../base/real/stub-certificate.ts';
import { recordOf } from '../../base/value-checks.ts';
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
import {
  connectTestcontainers,
  type Engine,
  engineMessage,
  engineStatus,
  inspectImage,
  type Labels,
  labelNames,
} from './engine.ts';
import type { BaseImage } from './images/base-image.ts';
import type { PodImages } from './images/images.ts';
import { type InterceptedSyscalls, needsLauncher, withLauncher, withSchedule } from './launcher.ts';
import { type ClusterNetwork, createNetwork } from './network.ts';
import { agentControl, NodeProcess } from './node-process.ts';
import type { NodeWatch } from './node-watch.ts';
import { trustingStubs } from './stubs.ts';
import type { PodContainer } from './testcontainer.ts';

/**
 * A running node: two containers that share network and PID namespaces. The agent's container owns
 * the namespaces and injects faults, so the node's container needs no extra capabilities or tools.
 */
export interface DockerPod extends Pod {
  /**
   * Replaces the node's container with one created from the upgrade image, or from the `old` image
   * again. Resolves to that image's name and ID.
   */
  readonly upgrade: (version: 'old' | 'new') => Promise<string>;
  /**
   * Replaces the node's container with an empty one, and resolves to its writable mounts. Absent if
   * the harness did not create it.
   */
  readonly wipe?: () => Promise<readonly string[]>;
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
  const oldImage = { source: imageOf(program, plan.options), built: builtImageOf(images, node) };
  let image = oldImage;
  let descriptor = planned;
  let mounts: readonly string[] = [];
  const addContainer = async (suffix: string, options: Pick<NodeOptions, 'until' | 'dataFrom'> = {}) => {
    const container = await podContainer(engine.docker, definitionOf(plan, descriptor, image.source, image.built));
    if (image.built?.platform !== undefined) {
      container.withPlatform(image.built.platform);
    }
    requireDisposableMounts(node, container, image.source);
    mounts = container.writableMounts;
    // A program on the Raft library gets the probe preloaded through `NODE_OPTIONS`. The image's
    // variables are needed so that its own `NODE_OPTIONS` can be kept.
    const inherited = program.raftLibrary === undefined ? [] : await inheritedVariables(engine, container);
    throwIfStopped();
    return startNodeContainer(engine, container, {
      ...options,
      intercepted: request.intercepted,
      node,
      labels,
      agentId,
      ...trustingStubs(plannedContainer(program, descriptor, plan, inherited), system),
      intervalMs: program.intervalMs,
      containerName: resourceName(runId, `${node}${suffix}`),
    });
  };
  const container = await addContainer('');
  const lifecycle = request.watch.lifecycle(node);
  const control = agentControl(link, address, program.port);
  const process = new NodeProcess({ node, control, container, lifecycle, isHeldDown: () => request.isHeldDown(node) });

  // A wipe and an upgrade both replace the node's container, and keep its agent. An upgrade also
  // copies the node's data into the new container.
  let replacements = 0;
  const wipe = async (): Promise<readonly string[]> => {
    descriptor = { ...planned, joins: true };
    await process.replace(() => addContainer(`-wipe-${++replacements}`, { until: 'created' }));
    return mounts;
  };
  const upgrade = async (version: 'old' | 'new'): Promise<string> => {
    const source = upgradeImageOf(system, plan.options) ?? imageOf(system, plan.options);
    image = version === 'old' ? oldImage : { source, built: images.upgrade };
    const upgraded = await process.replace((previous) =>
      addContainer(`-upgrade-${++replacements}`, { until: 'created', dataFrom: previous }),
    );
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
async function inheritedVariables({ docker }: Engine, { createOptions: create }: PodContainer): Promise<string[]> {
  const { Config } = await inspectImage(docker, present(create.Image, 'the settings name an image'), create.platform);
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

/** Returns the user's Testcontainers definition, if `image` has one, or the built image's name. */
function definitionOf(
  plan: ClusterInfo,
  node: NodeDescriptor,
  image: ImageSource | undefined,
  builtImage: BaseImage | null,
): GenericContainer | string {
  if (typeof image === 'object' && 'container' in image) {
    return image.container(node, plan);
  }
  return present(builtImage, 'every node must have an image').reference;
}

/** Throws a UsageError if faults could reach a host folder or a volume that the user may need. */
function requireDisposableMounts(node: string, container: PodContainer, image: ImageSource | undefined): void {
  const [mount] = container.writableMounts;
  if (mount !== undefined && recordOf(image)['disposable'] !== true) {
    throw new UsageError('not-disposable', `a run may destroy the data in ${mount}, which ${node} mounts`, {
      remedy:
        "Mount it with `mode: 'ro'`, or copy it into the container. If its data may be lost, set `disposable: true` beside `container`.",
    });
  }
}

/** Returns a container that is not yet created, from a user's definition or an image's name. */
export async function podContainer(docker: Docker, definition: GenericContainer | string): Promise<PodContainer> {
  await connectTestcontainers(docker);
  const { PodContainer } = await import('./testcontainer.ts');
  return typeof definition === 'string' ? new PodContainer(definition) : PodContainer.from(definition);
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
  readonly labels: Labels;
}

interface AgentOptions extends CommonOptions {
  readonly image: string;
}

interface PodAgentOptions extends AgentOptions {
  readonly networkId: string;
  /** Whether the agent gets the DNS queries for unknown hosts. */
  readonly servesNames?: boolean;
  readonly address: string;
  /** All nodes in the cluster, used to let them reach each other by name. */
  readonly nodes: readonly NodeDescriptor[];
}

export async function startAgent({ docker, cgroup }: Engine, options: PodAgentOptions): Promise<StartedAgent> {
  const { node, networkId, address, nodes, servesNames } = options;
  const container = (await podContainer(docker, options.image))
    .withHostname(node)
    .withNetworkMode(networkId)
    .withCreateOptions({
      NetworkingConfig: { EndpointsConfig: { [networkId]: { IPAMConfig: { IPv4Address: address } } } },
    })
    // Node names are resolved through /etc/hosts, which the node's container shares. DNS is not
    // used, because a fault could cut off the DNS server.
    .withExtraHosts(nodes.map(({ name, host }) => ({ host: name, ipAddress: host })))
    // Run an init process, because Node.js reaps no orphans. A killed child of the node would
    // otherwise stay a zombie, and its PID file would then keep the node from restarting.
    .withHostConfig({ ...cgroup, Init: true, ...(servesNames && { Dns: [nameServerAddress], DnsSearch: ['.'] }) });
  return startAgentContainer(docker, container, options);
}

/**
 * Starts an agent in the namespaces of the existing container `attachedTo`. With `usesSidecar`, the
 * agent does not run the helper for disk faults itself. It uses the helper in a further,
 * longer-lived container of the Compose project (agent/sidecar.ts).
 */
export async function startAttachedAgent(
  docker: Docker,
  options: AgentOptions & { readonly attachedTo: string; readonly usesSidecar: boolean },
): Promise<AgentLink> {
  const { attachedTo, usesSidecar } = options;
  const container = (await podContainer(docker, options.image))
    .withEnvironment({ RAFT_CHAOS_ATTACHED: 'yes', ...(usesSidecar && { RAFT_CHAOS_SIDECAR: 'yes' }) })
    .withLabels({ [labelNames.attachedTo]: attachedTo })
    .withNamespacesOf(attachedTo);
  const { link } = await startAgentContainer(docker, container, options);
  return link;
}

/** Rejects with `no-launcher` if this machine cannot intercept system calls. */
export async function requireInterception(docker: Docker, options: Omit<AgentOptions, 'containerName'>): Promise<void> {
  const container = (await podContainer(docker, options.image)).withNetworkMode('none');
  const containerName = resourceName(randomUUID(), 'probe');
  const { link } = await startAgentContainer(docker, container, { ...options, containerName });
  await link.request('disk', { impairments: [] }).finally(link.close);
}

async function startAgentContainer(
  docker: Docker,
  container: PodContainer,
  { node, containerName, labels }: CommonOptions,
): Promise<StartedAgent> {
  container
    .withName(containerName)
    .withLabels({ ...labels, [labelNames.node]: node, [labelNames.role]: 'agent' })
    // Grant the agent only the capabilities it needs. `Privileged` would be simpler, but an engine
    // that itself runs in a container cannot grant it.
    .withAddedCapabilities('NET_ADMIN', 'NET_RAW', 'SYS_PTRACE')
    .withCreateOptions({ OpenStdin: true, StdinOnce: true })
    .withHostConfig({ AutoRemove: true });

  let agent: StartedAgent | undefined;
  try {
    return await container.run('started', async (id) => {
      agent = { id, link: await attachAgent(docker, id, node) };
      return agent;
    });
  } catch (thrown) {
    // testcontainers inspects a container after its start. If the agent has exited and been removed
    // by then, its link explains that at the first request.
    if (agent !== undefined && engineStatus(thrown) === 404 && engineMessage(thrown).includes(agent.id)) {
      return agent;
    }
    await agent?.link.close();
    throw startError(`the agent of ${node}`, thrown);
  }
}

interface NodeOptions extends CommonOptions, PlannedContainer {
  readonly agentId: string;
  readonly intercepted: InterceptedSyscalls;
  /** For a cron job, the interval at which its command is run. */
  readonly intervalMs?: number | undefined;
  /** The container whose data directory is copied. Absent to start with an empty directory. */
  readonly dataFrom?: Docker.Container;
  /** `created` leaves the start to the node's next restart, which a fault may hold back. */
  readonly until?: 'created';
}

/**
 * Creates and starts the node's container. Resolves once the container is running, without waiting
 * for the node to respond.
 */
export async function startNodeContainer(
  { docker, cgroup }: Engine,
  container: PodContainer,
  options: NodeOptions,
): Promise<Docker.Container> {
  const { node, files, dataFrom } = options;
  try {
    const launcherFiles = await setCommand(docker, container, options);
    container
      .withName(options.containerName)
      .withLabels({ ...options.labels, [labelNames.node]: node, [labelNames.role]: 'node' })
      .withEnvironment(options.environment)
      .withHostConfig(cgroup)
      .withNamespacesOf(options.agentId)
      // Force the `json-file` log driver. The harness reads the node's output through the engine,
      // and the engine's default driver may not support that.
      .withDefaultLogDriver();
    return await container.run(options.until ?? 'started', async (id) => {
      const created = docker.getContainer(id);
      await copyFiles(created, { ...files, ...launcherFiles }, dataFrom);
      return created;
    });
  } catch (thrown) {
    throw startError(`the container of ${node}`, thrown, 'Check `image`, `command` and `files` of the system.');
  }
}

/**
 * Sets the container's command, wrapped in a cron job's loop and in the launcher where needed.
 * Returns the files that the command needs.
 */
async function setCommand(docker: Docker, container: PodContainer, { command, intercepted, intervalMs }: NodeOptions) {
  if (intervalMs !== undefined) {
    container.withCreateOptions(await withSchedule(docker, container.createOptions, intervalMs));
  }
  if (command !== undefined) {
    container.withCommand([...command]);
  }
  if (!needsLauncher(intercepted)) {
    return {};
  }
  const { create, files } = await withLauncher(docker, container.createOptions, intercepted);
  container.withCreateOptions(create);
  return files;
}

/**
 * Adds the data directory if the image lacks it, and then the files and the data. testcontainers
 * cannot copy them: it has no hook between the creation and its copying, and a file in the data
 * directory would create that directory for root only.
 */
async function copyFiles(
  container: Docker.Container,
  files: Readonly<Record<string, string | Buffer>>,
  dataFrom: Docker.Container | undefined,
): Promise<void> {
  const missingDirectories = (await hasDataDirectory(container)) ? [] : [dataDirectory];
  // Skip an empty archive, because the engine starts a process for each upload.
  if (missingDirectories.length > 0 || Object.keys(files).length > 0) {
    await container.putArchive(createArchive(files, missingDirectories), { path: '/' });
  }
  const data = dataFrom && (await getDataArchive(dataFrom));
  if (data != null) {
    await container.putArchive(data, { path: '/' });
  }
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
