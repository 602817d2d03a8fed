// The Docker side of `ContainerCluster`. The pods come about in one of two ways:
//
// - `#create` makes a network and new containers, which are removed at the end.
// - `#attachTo` adds agents to the running *services* of a Compose project, which are restored at
//   the end. `#services` is null unless this is the case.

import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { programOf } from '../../system/dependencies.ts';
import { isComposeProject } from '../../system/image.ts';
import { unknownHostWarning } from '../../system/stubs.ts';
import { settleAll, succeeds } from '../agent/promises.ts';
import type { Cluster, ClusterMetadata, ClusterOptions, DetachedNode, PowerFaults } from '../cluster.ts';
import type { AgentLink } from '../containers/agent-link.ts';
import { ContainerCluster, type ContainerOptions, type NameOfAddress } from '../containers/container-cluster.ts';
import type { NodeExit } from '../containers/lifecycle.ts';
import type { ExitHandling } from '../containers/pod-set.ts';
import type { Maintenance } from '../maintenance.ts';
import { removeCluster } from './cleanup/removal.ts';
import { attachPods } from './compose/attach-pods.ts';
import { describeReplicaLimit, requireLauncher } from './compose/compose-override.ts';
import { findServices, restoreServices, type ServiceContainer } from './compose/compose-project.ts';
import { containerNames } from './container-names.ts';
import { createPods, type DockerPod } from './create-pods.ts';
import { readDataFiles } from './data-files.ts';
import { clusterLabels, connectEngine, type Engine, labelNames } from './engine.ts';
import { agentBreakpoints } from './faults/breakpoints.ts';
import { AgentClockFaults } from './faults/clock-faults.ts';
import { AgentDiskFaults } from './faults/disk-faults.ts';
import { type PodImages, podImages } from './images/images.ts';
import { requireNativeImage } from './launcher.ts';
import { collectMetadata, detachedNode } from './metadata.ts';
import { type NodeWatch, watchNodes } from './node-watch.ts';

export interface DockerOptions extends ContainerOptions {
  /**
   * Whether to enable disk and power faults. Off by default, because supporting them slows the
   * nodes down.
   */
  readonly diskFaultsEnabled?: boolean;
  /**
   * Whether to enable breakpoints, which suspend a node when it makes a chosen system call or
   * prints a chosen text. This also enables disk faults, and slows down the nodes' output.
   */
  readonly breakpointsEnabled?: boolean;
  /**
   * Whether to enable clock faults. Off by default, because intercepting system calls slows the
   * nodes down.
   */
  readonly clockFaultsEnabled?: boolean;
  /**
   * Whether nodes will be upgraded. If so, the newer image must also support the enabled disk and
   * clock faults.
   */
  readonly upgradesNodes?: boolean;
}

/**
 * A cluster of Docker containers. If the system is a docker-compose project, its existing
 * containers are the nodes.
 */
export class DockerCluster extends ContainerCluster<DockerPod> {
  /** The nodes grouped by machine. With Docker, they all share one machine. */
  readonly hosts = [this.nodes];
  readonly power: PowerFaults | null;
  readonly disks: AgentDiskFaults | null;
  readonly clocks: AgentClockFaults | null;
  readonly breakpoints: Cluster['breakpoints'];
  /** The injector that deletes Kubernetes pods, which Docker lacks. Our pods are in `podSet`. */
  readonly pods = null;
  /** Lets a fault wipe or edit a stopped node's files. Null for a Compose project. */
  readonly maintenance: Maintenance | null;
  readonly detach: Cluster['detach'];
  readonly #upgradesNodes: boolean;
  #connectedEngine: Engine | null = null;
  #watch: NodeWatch | null = null;
  /** The docker-compose containers used as nodes, or null if the cluster creates its own. */
  #services: readonly ServiceContainer[] | null = null;

  constructor(options: ClusterOptions, dockerOptions: DockerOptions) {
    super(options, dockerOptions);
    const { system, breakpointsEnabled = false, diskFaultsEnabled = false, clockFaultsEnabled = false } = dockerOptions;
    this.#upgradesNodes = dockerOptions.upgradesNodes ?? false;
    this.disks = diskFaultsEnabled || breakpointsEnabled ? new AgentDiskFaults((node) => this.#getLink(node)) : null;
    this.power = this.disks && this.#powerFaults(this.disks);
    this.breakpoints = breakpointsEnabled ? agentBreakpoints((node) => this.#getLink(node)) : null;
    this.clocks = clockFaultsEnabled ? new AgentClockFaults((node) => this.getPod(node)) : null;
    this.maintenance = isComposeProject(system.image) ? null : this.#createMaintenance();
    // Detaching leaves the nodes running after the run. It is not offered for docker-compose nodes,
    // whose containers keep running anyway.
    this.detach = isComposeProject(system.image) ? null : () => this.#detach();
  }

  get pauseMethods(): Cluster['pauseMethods'] {
    // docker-compose nodes cannot be paused with signals. The signals would go through the engine,
    // which would disable the container's restart policy.
    if (isComposeProject(this.system.image)) {
      return ['freezer'];
    }
    return this.#connectedEngine?.hasFreezer === false ? ['signal'] : ['freezer', 'signal'];
  }

  #createMaintenance(): Maintenance {
    return {
      heldDown: new Set(),
      mayExit: new Set(),
      wipe: async (node) => present(this.getPod(node).wipe, 'the harness has created the node')(),
      readFiles: async (node, pattern) => readDataFiles(this.getPod(node).process.container, pattern),
    };
  }

  #powerFaults(disks: AgentDiskFaults): PowerFaults {
    const cut: PowerFaults['cut'] = (node, files) => this.getPod(node).process.cutPower(files);
    return {
      cut,
      takeDiscarded: async (node) => this.getPod(node).link.request('takeDiscarded', {}),
      lostWrites: async (node) => this.getPod(node).link.request('lostWrites', { originMs: this.unixTimeMsAt(0) }),
      cutBeforeCall: async (node, call, timeoutMs, others = [], files) => {
        const blockedCall = await disks.blockBeforeCall(node, call, timeoutMs);
        await Promise.all([node, ...others].map((name) => cut(name, files)));
        return blockedCall;
      },
    };
  }

  get skippedFaults(): readonly string[] {
    const replicas = this.#services?.filter(({ isReplica }) => isReplica) ?? [];
    return this.disks === null || replicas.length === 0
      ? []
      : [`${describeReplicaLimit(replicas)}, so no disk faults were injected there`];
  }

  /** Warns of the host names that the nodes' programs could not resolve. */
  async unknownHostWarnings(): Promise<readonly string[]> {
    const hosts = await Promise.all(
      this.podSet.pods.map(({ link }) => link.request('unknownHosts', {}).catch(() => [])),
    );
    // Leave out the nodes' own names. They do resolve, and only the additional queries for their
    // IPv6 addresses fail.
    return [...new Set(hosts.flat())].filter((host) => !this.nodes.includes(host)).map(unknownHostWarning);
  }

  override async start(): Promise<ClusterMetadata> {
    const metadata = await super.start();
    await this.clocks?.prepare(this.nodes);
    return metadata;
  }

  override async healAll(): Promise<void> {
    this.requireStarted();
    await settleAll([this.clocks?.healAll(), this.disks?.healAll(), super.healAll()]);
  }

  async upgrade(node: string, version: 'old' | 'new' = 'new'): Promise<string> {
    return this.getPod(node).upgrade(version);
  }

  override async collect(directory: string, originNs?: number): Promise<void> {
    // Fail early if the engine is gone. A request to an unreachable engine would hang, and the
    // cluster would never be stopped.
    if (this.podSet.pods.length > 0) {
      await connectEngine();
    }
    await super.collect(directory, originNs);
  }

  protected async startPods(): Promise<ClusterMetadata> {
    this.#connectedEngine = await connectEngine();
    const { docker } = this.#engine;
    const { image } = this.system;
    const services = isComposeProject(image) ? await findServices(docker, image.compose, this.nodes) : null;
    if (services !== null && !this.#engine.hasFreezer && this.options.features.includes('freezer')) {
      throw new ChaosError('no-freezer', 'this rootless engine has no cgroups, so it cannot pause Compose services', {
        remedy: 'Run the engine under systemd and cgroup v2, or as root.',
      });
    }
    this.#services = services;
    this.podSet.throwIfStopped();

    const images = await podImages(docker, this.options);
    // Disk and clock faults need the launcher. Check that Compose services already run under the
    // launcher, and that it can run in the image to which nodes will be upgraded.
    if (services !== null && this.disks !== null) {
      await requireLauncher(docker, services, images.agent, clusterLabels(this.options.runId, this.plan.id));
    }
    if (this.#upgradesNodes && images.upgrade !== null && (this.disks ?? this.clocks) !== null) {
      await requireNativeImage(docker, images.upgrade.reference, images.upgrade.platform);
    }

    // The watchdog cleans up if the controller dies. It can start concurrently with the pods,
    // because it also notices a controller that died while the watchdog was starting.
    this.podSet.throwIfStopped();
    const [, subnet] = await Promise.all([
      this.armWatchdog({ kind: 'docker', services: services?.map(({ id }) => id) ?? [] }),
      this.podSet.create<string | null>(() =>
        services === null ? this.#create(images) : this.#attachTo(images, services),
      ),
    ]);
    const metadata = await collectMetadata(this.#engine, this.podSet.pods, images);
    return subnet === null ? metadata : { ...metadata, subnet };
  }

  protected async removePods(): Promise<void> {
    const ids = this.#services?.map(({ id }) => id);
    if (ids !== undefined) {
      await restoreServices(this.#engine.docker, this.plan.id, ids);
    }
    await removeCluster(this.#engine, this.plan.id, this.options.log);
  }

  protected override async release(): Promise<void> {
    await super.release();
    this.#watch?.close();
  }

  protected async exitHandling(node: string): Promise<ExitHandling> {
    if (this.maintenance?.mayExit.has(node)) {
      return 'ignore';
    }

    // If the agent is gone, its exit has killed the node, so the node did not crash. That
    // conclusion does not hold for a Compose service, whose agent exits whenever the node does.
    const pingAgent = async () => this.#getLink(node).request('state', {});
    if (this.#services === null && !(await succeeds(pingAgent()))) {
      return 'ignore';
    }

    // Exiting is a valid reaction to a disk fault. The node then stays down while the fault lasts.
    const diskFaultState = (await this.disks?.faultStateAtExit(node).catch(() => null)) ?? null;
    if (diskFaultState === null) {
      return 'crash';
    }
    return diskFaultState === 'healed' ? 'restart' : 'ignore';
  }

  protected addressNames(): Promise<NameOfAddress> {
    return containerNames(this.#engine.docker);
  }

  /** Resolves to the subnet of the new containers. */
  async #create(images: PodImages): Promise<string> {
    const common = this.#commonRequest();
    this.#watch = await watchNodes(this.#engine.docker, {
      ...common,
      // Filter by a single label. Given several, Docker requires all of them to match, but Podman
      // only one.
      filters: { label: [`${labelNames.cluster}=${this.plan.id}`] },
      nodeOf: ({ Attributes }) => (Attributes[labelNames.role] === 'node' ? Attributes[labelNames.node] : undefined),
    });
    const { subnet } = await createPods(this.#engine, {
      ...common,
      system: this.system,
      waitForDependencies: () => this.waitForDependencies(),
      buildPlan: (plannedNodes) => this.updatePlan(plannedNodes),
      images,
      watch: this.#watch,
      isHeldDown: (node) => this.maintenance?.heldDown.has(node) === true,
      intercepted: { disks: this.disks !== null, clocks: this.clocks !== null, output: this.breakpoints !== null },
      throwIfStopped: () => this.podSet.throwIfStopped(),
      subnet: this.options.environment['RAFT_CHAOS_SUBNET'] || null,
    });
    return subnet;
  }

  async #attachTo(images: PodImages, services: readonly ServiceContainer[]): Promise<null> {
    const nodes = await attachPods(this.#engine, {
      ...this.#commonRequest(),
      services,
      portOf: (node) => programOf(this.system, node).port,
      agentImage: images.agent.reference,
      diskFaultsEnabled: this.disks !== null,
      onWatch: (watch) => {
        this.#watch = watch;
      },
      onRestart: async (node) => {
        await Promise.all([this.reapplyLinkFaults(), this.clocks?.reapply(node)]);
      },
      linkFaultsFor: (node) => this.linkFaultsFor(node),
    });
    this.updatePlan(nodes);
    return null;
  }

  /** The settings and callbacks that watching, creating and attaching to pods share. */
  #commonRequest() {
    const { nodes, podSet } = this;
    const { runId } = this.options;
    return {
      nodes,
      runId,
      labels: clusterLabels(runId, this.plan.id),
      onExit: (exit: NodeExit) => podSet.handleExit(exit),
      onStart: (node: string) => {
        podSet.handleStart(node);
        this.disks?.handleStart(node);
      },
      onAgentStarted: (node: string, link: AgentLink) => void podSet.links.set(node, link),
      onPodCreated: (pod: DockerPod) => podSet.add(pod),
    };
  }

  async #detach(): Promise<readonly DetachedNode[]> {
    await this.healAll();
    const { pods } = this.podSet;
    await Promise.all(pods.map(({ link }) => link.request('detach', {})));
    const detached = await Promise.all(
      pods.map((pod) => detachedNode(this.#engine, pod, this.plan.id, this.system.port)),
    );
    await this.release();
    await this.dismissWatchdog();
    return detached;
  }

  get #engine(): Engine {
    return present(this.#connectedEngine, 'the cluster must have been started');
  }

  #getLink(node: string): AgentLink {
    return present(this.podSet.links.get(node), `${node} must be a node of this cluster`);
  }
}
