import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { type ExitCause, externalCauses } from '../../checker/health/crashes.ts';
import {
  type ClusterInfo,
  isComposeProject,
  type NodeDescriptor,
  programOf,
  type SystemDefinition,
} from '../../system/definition.ts';
import { succeeds } from '../agent/promises.ts';
import { noLinkFaults } from '../agent/protocol.ts';
import type { ClusterOptions, NodeCrash } from '../cluster.ts';
import { lastOutput, oomCause } from '../docker/collect.ts';
import { attachPods } from '../docker/compose/attach-pods.ts';
import type { ServiceContainer } from '../docker/compose/compose-project.ts';
import { createPods, type Pod } from '../docker/create-pods.ts';
import { clusterLabels, type Engine, type Engines, labelNames, withEngineTimeout } from '../docker/engine.ts';
import type { AgentDiskFaults } from '../docker/faults/disk-faults.ts';
import type { PodImages } from '../docker/images/images.ts';
import { type NodeExit, type NodeWatch, watchNodes } from '../docker/node-watch.ts';
import { restartDelayMs, Supervisor } from '../supervisor.ts';
import type { AgentLink } from './agent-link.ts';
import type { AgentLinkFaults } from './link-faults.ts';

interface DockerNodesOptions {
  readonly clusterId: string;
  readonly cluster: ClusterOptions;
  /** The names of all nodes, including dependencies. */
  readonly nodes: readonly string[];
  readonly system: SystemDefinition;
  readonly systemOptions: ClusterInfo['options'];
  /** The value of RAFT_CHAOS_SUBNET, or null if it is unset. */
  readonly subnet: string | null;
  readonly log: (line: string) => void;
  /** The disk fault injector, or null if disk and power faults are disabled. */
  readonly disks: AgentDiskFaults | null;
  /** Whether the nodes' clocks may be changed. */
  readonly clockFaultsEnabled: boolean;
  /** Called after an existing container has restarted and been given a new agent. */
  readonly onRestart: (node: string) => Promise<void>;
}

/** The timeout for fetching a node's last output from its engine, in milliseconds. An unreachable engine never responds. */
const outputTimeoutMs = 10_000;

/** The exit code of a process killed by SIGKILL: 128 + 9. */
const killedExitCode = 137;

/** Tracks a cluster's nodes and their agents, including any left by a partially failed start. Also reports node crashes. */
export class DockerNodes {
  readonly links = new Map<string, AgentLink>();
  readonly crashListeners: ((crash: NodeCrash) => void)[] = [];
  /** The cluster's link faults. Null until the cluster has started. */
  linkFaults: AgentLinkFaults | null = null;
  readonly #options: DockerNodesOptions;
  readonly #pods = new Map<string, Pod>();
  #plan: ClusterInfo;
  #watch: NodeWatch | null = null;
  #creation: Promise<string | null> | null = null;
  readonly #pendingReports = new Set<Promise<void>>();
  readonly #supervisor = new Supervisor();
  /** The last exit of each node that has not started since. */
  readonly #lastExits = new Map<string, NodeExit>();
  #isStopped = false;
  #isReportingCrashes = true;

  constructor(options: DockerNodesOptions) {
    this.#options = options;
    const { clusterId, cluster, systemOptions } = options;
    this.#plan = { id: clusterId, seed: cluster.seed, nodes: [], dependencies: [], options: systemOptions };
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  get plan(): ClusterInfo {
    return this.#plan;
  }

  /** Whether there may be containers or a network to remove. */
  get mayHaveResources(): boolean {
    return this.#creation !== null;
  }

  /** The pods created so far, in the order of the cluster's nodes. */
  get pods(): readonly Pod[] {
    return this.#options.nodes.flatMap((node) => this.#pods.get(node) ?? []);
  }

  pod(node: string): Pod | undefined {
    return this.#pods.get(node);
  }

  async lastOutput(node: string, pattern?: RegExp): Promise<string> {
    const pod = this.#pods.get(node);
    return pod === undefined ? '' : withEngineTimeout(outputTimeoutMs, lastOutput(pod.process.container, pattern));
  }

  /**
   * Creates the containers for all nodes, and resolves to their subnet. `waitForDependencies` is called to wait until the dependencies are ready. If
   * `services` is not null, uses those existing containers instead, and resolves to null.
   */
  start(
    engines: Engines,
    images: PodImages,
    services: readonly ServiceContainer[] | null,
    waitForDependencies: () => Promise<void>,
  ): Promise<string | null> {
    this.#creation =
      services === null
        ? this.#create(engines, images, waitForDependencies)
        : this.#attachTo(engines[0], images, services);
    return this.#creation;
  }

  /** Stops creating containers and waits for any creations in progress, so that `stop` can find everything it must remove. */
  async release(): Promise<void> {
    this.#isStopped = true;
    await this.#creation?.catch(() => undefined);
    this.#isReportingCrashes = false;
    await Promise.allSettled(this.#pendingReports);
    await Promise.all([...this.links.values()].map((link) => link.close()));
    this.#watch?.close();
  }

  async #create(engines: Engines, images: PodImages, waitForDependencies: () => Promise<void>): Promise<string> {
    const { clusterId, cluster, nodes, system, subnet: requestedSubnet, log } = this.#options;
    const listeners = this.#listeners();
    const dockerClients = engines.map(({ docker }) => docker);
    const watch = await watchNodes(dockerClients, {
      nodes,
      filters: { label: [`${labelNames.cluster}=${clusterId}`, `${labelNames.role}=node`] },
      nodeOf: ({ Attributes }) => Attributes[labelNames.node],
      onExit: listeners.onExit,
      onStart: listeners.onStart,
    });
    this.#watch = watch;
    const { subnet } = await createPods(engines, {
      ...listeners,
      log,
      nodes,
      system,
      waitForDependencies,
      runId: cluster.runId,
      buildPlan: (plannedNodes) => this.#updatePlan(plannedNodes),
      images,
      watch,
      intercepted: { disks: this.#options.disks !== null, clocks: this.#options.clockFaultsEnabled },
      throwIfStopped: () => this.throwIfStopped(),
      labels: clusterLabels(cluster.runId, clusterId),
      subnet: requestedSubnet,
    });
    return subnet;
  }

  async #attachTo(engine: Engine, images: PodImages, services: readonly ServiceContainer[]): Promise<null> {
    const { clusterId, cluster, system } = this.#options;
    const nodes = await attachPods(engine, {
      ...this.#listeners(),
      services,
      runId: cluster.runId,
      portOf: (node) => programOf(system, node).port,
      labels: clusterLabels(cluster.runId, clusterId),
      agentImage: images.agent.reference,
      diskFaultsEnabled: this.#options.disks !== null,
      onWatch: (watch) => {
        this.#watch = watch;
      },
      onRestart: async (node) => {
        await Promise.all([this.linkFaults?.apply(), this.#options.onRestart(node)]);
      },
      linkFaultsFor: (node) => this.linkFaults?.linkFaultsFor(node) ?? noLinkFaults,
    });
    this.#updatePlan(nodes);
    return null;
  }

  #updatePlan(plannedNodes: readonly NodeDescriptor[]): ClusterInfo {
    const serving = this.#options.cluster.nodes;
    const nodes = plannedNodes.filter(({ name }) => serving.includes(name));
    this.#plan = { ...this.#plan, nodes, dependencies: plannedNodes.filter((node) => !nodes.includes(node)) };
    return this.#plan;
  }

  #listeners() {
    return {
      onExit: (exit: NodeExit) => this.#handleExit(exit),
      onStart: (node: string) => {
        // Cancel a pending restart of the node, which would otherwise undo a later exit.
        this.#lastExits.delete(node);
        this.#options.disks?.handleStart(node);
      },
      onAgentStarted: (node: string, link: AgentLink) => void this.links.set(node, link),
      onPodCreated: (pod: Pod) => void this.#pods.set(pod.node, pod),
    };
  }

  throwIfStopped(): void {
    if (this.#isStopped) throw new ChaosError('stopped', 'the cluster was stopped while it was starting');
  }

  /** Must be called for every node exit, in order. Resolves once the exit has been classified, which is before any restart. */
  async #handleExit(exit: NodeExit): Promise<void> {
    if (!this.#isReportingCrashes) return;
    this.#lastExits.set(exit.node, exit);
    const classified = this.#report(exit);
    const handled = classified
      .then((restart) => (restart === null ? undefined : this.#restartAfterDelay(exit, restart)))
      .finally(() => this.#pendingReports.delete(handled));
    this.#pendingReports.add(handled);
    await Promise.allSettled([classified]);
  }

  /** Reports a node's exit if it is a crash. If the node is to be restarted, resolves to its count of consecutive restarts, and otherwise to null. */
  async #report({ node, exitCode, exitRequested, kill, signalled }: NodeExit): Promise<number | null> {
    if (exitRequested) return null;
    // Exit code 137 after the harness sent SIGKILL is not a crash. With any other exit code, the process exited on its own before the signal arrived,
    // so it may have crashed.
    if (exitCode === killedExitCode && (await kill?.catch(() => true))) return null;
    const { system, disks } = this.#options;
    // An agent's exit kills its node, which is then no crash. In containers that the harness did not create, the agent always exits with the node, so
    // a missing agent does not rule out a crash there.
    const pingAgent = async () => present(this.links.get(node), 'the node has no running agent').request('state', {});
    if (!isComposeProject(system.image) && !(await succeeds(pingAgent()))) return null;
    const diskFaultState = (await disks?.faultStateAtExit(node).catch(() => null)) ?? null;
    if (diskFaultState !== null) return diskFaultState === 'healed' ? 1 : null;
    const output = await this.lastOutput(node).catch(() => '');
    const cause = await this.#exitCause(node, exitCode, signalled);
    const mayRestart = system.restart !== undefined && exitCode !== 0 && externalCauses[cause] === null;
    const restart = mayRestart ? this.#supervisor.nextRestart(node, performance.now()) : null;
    const crash = { node, cause, exitCode, output, ...(restart === null ? {} : { restart }) };
    for (const listener of this.crashListeners) listener(crash);
    if (restart === null && this.#watch !== null) this.#watch.lifecycle(node).isPermanentlyDown = true;
    return restart;
  }

  async #restartAfterDelay(exit: NodeExit, restart: number): Promise<void> {
    await sleep(restartDelayMs(restart));
    if (!this.#isReportingCrashes || this.#lastExits.get(exit.node) !== exit) return;
    // Ignore a failed restart. The recovery phase at the end of the run will notice that the node is missing.
    const process = this.#pods.get(exit.node)?.process;
    await process?.restartCrashed().catch(() => undefined);
  }

  async #exitCause(node: string, exitCode: number | null, signalled: boolean): Promise<ExitCause> {
    if (signalled) return 'operator';
    if (exitCode !== killedExitCode) return 'itself';
    const pod = this.#pods.get(node);
    return (pod && (await oomCause(pod.process.container).catch(() => null))) ?? 'unknown-signal';
  }
}
