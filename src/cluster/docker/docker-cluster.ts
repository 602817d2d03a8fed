import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { assert, present } from '../../base/assert.ts';
import { type Callback, ChaosError, failure } from '../../base/errors.ts';
import { withTimeout } from '../../base/ports/clock.ts';
import type { Address, ApiRequest, ApiResponse } from '../../base/ports/network.ts';
import { realClock } from '../../base/real/clock.ts';
import { raisePriority } from '../../base/real/priority.ts';
import { httpRequestClient } from '../../base/real/request-client.ts';
import type { NodeConnection } from '../../checker/health/fault-coverage.ts';
import {
  type ClusterInfo,
  dependenciesOf,
  isComposeProject,
  programOf,
  type SystemDefinition,
} from '../../system/definition.ts';
import { runOutsideDrivers } from '../../system/driver-errors.ts';
import { TestedNode } from '../../system/tested-node.ts';
import { settleAll } from '../agent/promises.ts';
import {
  type ClientAddressKind,
  type Cluster,
  type ClusterMetadata,
  type ClusterOptions,
  type DetachedNode,
  type NetworkFaults,
  type NodeCrash,
  type NodeObservation,
  nodesByEngine,
  type PartitionFaults,
  type PauseMethod,
  type PowerFaults,
  servingNodes,
} from '../cluster.ts';
import type { AgentLink } from '../containers/agent-link.ts';
import { type ClientAddresses, clientAddresses, clientAddressKindOf } from '../containers/client-addresses.ts';
import { AgentLinkFaults } from '../containers/link-faults.ts';
import { AgentMeter } from '../containers/machine-meter.ts';
import { DockerNodes } from '../containers/pod-set.ts';
import { waitUntilReady } from '../containers/readiness.ts';
import { removeFromEngines } from './cleanup/removal.ts';
import { armWatchdog, type Watchdog } from './cleanup/watchdog-link.ts';
import { collectNode } from './collect.ts';
import { describeReplicaLimit, requireLauncher } from './compose/compose-override.ts';
import { findServices, restoreServices, type ServiceContainer } from './compose/compose-project.ts';
import { findConnections } from './connections.ts';
import type { Pod } from './create-pods.ts';
import { connectEngine, connectEngines, type Engines } from './engine.ts';
import { AgentClockFaults } from './faults/clock-faults.ts';
import { AgentDiskFaults } from './faults/disk-faults.ts';
import { podImages } from './images/images.ts';
import { collectMetadata, detachedNode } from './metadata.ts';
import type { NodeProcess } from './node-process.ts';

export interface DockerOptions {
  /** Receives progress messages, one line each, about slow steps such as building images. */
  readonly log: (line: string) => void;
  /** The system under test. */
  readonly system: SystemDefinition;
  /** The values of the system's own options, including defaults. */
  readonly systemOptions?: ClusterInfo['options'];
  /** The environment from which RAFT_CHAOS_BASE_IMAGE, RAFT_CHAOS_SUBNET and RAFT_CHAOS_CLIENT_ADDRESSES are read. Defaults to `process.env`. */
  readonly environment?: NodeJS.ProcessEnv;
  /** The Docker Swarm engines to spread the nodes across. By default, all nodes run on the engine at DOCKER_HOST. */
  readonly engines?: readonly string[];
  /** Whether to enable disk and power faults. Off by default, because supporting them slows the nodes down. */
  readonly diskFaultsEnabled?: boolean;
  /** Whether to enable clock faults. Off by default, because intercepting system calls slows the nodes down. */
  readonly clockFaultsEnabled?: boolean;
}

/** The timeout for requests to nodes during cluster startup. */
const startupRequestTimeoutMs = 2000;

/** A cluster of Docker containers. If the system is a docker-compose project, its existing containers are the nodes. */
export class DockerCluster implements Cluster {
  readonly backend = 'docker';
  readonly system: SystemDefinition;
  readonly nodes: readonly string[];
  readonly hosts: readonly (readonly string[])[];
  readonly clock = realClock();
  readonly pauseMethods: readonly PauseMethod[];
  readonly partitions: PartitionFaults;
  readonly network: NetworkFaults;
  readonly power: PowerFaults | null;
  readonly disks: AgentDiskFaults | null;
  readonly clocks: AgentClockFaults | null;
  readonly addresses = null;
  readonly databases = null;
  readonly machine: AgentMeter;
  readonly onRuleViolation = null;
  readonly inspectLeader = null;
  readonly onStep = null;
  readonly detach: Cluster['detach'];
  readonly #options: ClusterOptions;
  readonly #dockerOptions: DockerOptions;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #id = randomUUID();
  readonly #createdAtS = Math.floor(Date.now() / 1000);
  readonly #client = httpRequestClient(this.clock);
  readonly #nodeSet: DockerNodes;
  #engines: Engines | null = null;
  #restorePriority = (): void => undefined;
  #watchdog: Promise<Watchdog> | null = null;
  readonly #addressKind: ClientAddressKind;
  #clientAddresses: ClientAddresses | null = null;
  /** The docker-compose containers used as nodes, or null if the cluster creates its own. */
  #services: readonly ServiceContainer[] | null = null;

  constructor(options: ClusterOptions, dockerOptions: DockerOptions) {
    const { system, systemOptions = {}, environment = process.env, engines = [] } = dockerOptions;
    this.#options = options;
    this.#dockerOptions = dockerOptions;
    this.#environment = environment;
    this.#addressKind = clientAddressKindOf(environment);
    this.system = system;
    this.nodes = [...options.nodes, ...dependenciesOf(system).keys()];
    this.hosts = nodesByEngine(this.nodes, engines);
    this.disks = dockerOptions.diskFaultsEnabled === true ? new AgentDiskFaults((node) => this.#getLink(node)) : null;
    this.power = this.disks && this.#powerFaults(this.disks);
    this.clocks = dockerOptions.clockFaultsEnabled === true ? new AgentClockFaults((node) => this.#getPod(node)) : null;
    this.#nodeSet = new DockerNodes({
      disks: this.disks,
      clockFaultsEnabled: this.clocks !== null,
      clusterId: this.#id,
      cluster: options,
      nodes: this.nodes,
      system,
      systemOptions,
      subnet: environment['RAFT_CHAOS_SUBNET'] || null,
      log: dockerOptions.log,
      onRestart: async (node) => this.clocks?.reapply(node),
    });
    this.machine = new AgentMeter(this.#nodeSet.links);
    // docker-compose nodes cannot be paused with signals. The signals would go through the engine, which would disable the container's restart
    // policy.
    this.pauseMethods = isComposeProject(system.image) ? ['freezer'] : ['freezer', 'signal'];
    // Detaching leaves the nodes running after the run. It is not offered for docker-compose nodes, whose containers keep running anyway.
    this.detach = isComposeProject(system.image) ? null : () => this.#detach();
    this.partitions = {
      cut: async (fault, links) => this.#requireStarted().cut(fault, links),
      heal: async (fault) => this.#requireStarted().heal(fault),
      hasLink: (link) => this.#requireStarted().hasLink(link),
      dropped: async () => this.#requireStarted().dropped(),
      probe: async () => this.#requireStarted().probe(),
    };
    this.network = {
      degrade: async (fault, links, condition) => this.#requireStarted().degrade(fault, links, condition),
      restore: async (fault) => this.#requireStarted().restore(fault),
      traffic: async (link) => this.#requireStarted().traffic(link),
      echo: async (link, count, messageBytes) => this.#requireStarted().echo(link, count, messageBytes),
    };
  }

  #powerFaults(disks: AgentDiskFaults): PowerFaults {
    const cut: PowerFaults['cut'] = (node, files) => this.#getProcess(node).cutPower(files);
    return {
      cut,
      cutBeforeCall: async (node, call, timeoutMs, others = [], files) => {
        const blockedCall = await disks.blockBeforeCall(node, call, timeoutMs);
        await Promise.all([node, ...others].map((name) => cut(name, files)));
        return blockedCall;
      },
    };
  }

  get plan(): ClusterInfo {
    return this.#nodeSet.plan;
  }

  get skippedFaults(): readonly string[] {
    const replicas = this.#services?.filter(({ isReplica }) => isReplica) ?? [];
    return this.disks === null || replicas.length === 0
      ? []
      : [`${describeReplicaLimit(replicas)}, so no disk faults were injected there`];
  }

  drive<T>(scenario: Promise<T>): Promise<T> {
    return scenario;
  }

  async start(): Promise<ClusterMetadata> {
    assert(this.#engines === null, 'a cluster must be started only once');
    const { system } = this;
    const engines = await connectEngines(this.#dockerOptions.engines ?? []);
    const [first] = engines;
    this.#nodeSet.throwIfStopped();
    this.#engines = engines;
    // Raise this process's priority, because it runs the clients. If it were starved of CPU, the nodes would appear slow.
    this.#restorePriority = raisePriority();
    this.#services = isComposeProject(system.image)
      ? await findServices(first.docker, system.image.compose, this.nodes)
      : null;
    this.#nodeSet.throwIfStopped();
    this.#watchdog = armWatchdog({
      clusterId: this.#id,
      runId: this.#options.runId,
      engines: engines.map(({ address }) => address),
      services: this.#services?.map(({ id }) => id) ?? [],
    });
    const { log, systemOptions = {} } = this.#dockerOptions;
    const imageOptions = { system, systemOptions, environment: this.#environment, log };
    const [images] = await Promise.all([podImages(first.docker, imageOptions), this.#watchdog]);
    if (this.#services !== null && this.disks !== null)
      await requireLauncher(first.docker, this.#services, images.agent);
    this.#nodeSet.throwIfStopped();
    const subnet = await this.#nodeSet.start(engines, images, this.#services, () => this.#waitForDependencies());
    const { pods } = this.#nodeSet;
    const addresses = await this.#exposePods();
    const version = await this.#waitUntilReady(pods);
    this.#nodeSet.linkFaults = new AgentLinkFaults(pods);
    await this.clocks?.prepare(this.nodes);
    return {
      ...(version === null ? {} : { systemVersion: version }),
      ...(await collectMetadata(pods, images)),
      ...(subnet === null ? {} : { subnet }),
      clientAddresses: addresses.kind,
    };
  }

  clientAddress(node: string): Address {
    return this.#requireAddresses().addressOf(node);
  }

  async reachableAddress(node: string, port: number): Promise<Address> {
    return this.#requireAddresses().reachableAddress(node, port);
  }

  call(node: string, request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>): void {
    assert(this.nodes.includes(node), () => `${node} must be a node of this cluster`);
    // If the node is dead, fail with `connection-refused` without connecting, so the client knows that its request was not delivered. A forwarded
    // port would accept the connection and then reset it, which leaves the outcome unknown.
    const pod = this.#nodeSet.pod(node);
    // A powered-off node is the exception. It stays silent instead of refusing connections, so send the request and let it time out.
    const isReachable = pod?.lifecycle.alive === true || pod?.process.isPowerOff === true;
    if (isReachable && this.#clientAddresses !== null)
      runOutsideDrivers(() => this.#client.call(this.clientAddress(node), request, timeoutMs, done));
    else setImmediate(done, failure(new ChaosError('connection-refused', `${node} is not running`)));
  }

  async healAll(): Promise<void> {
    const links = this.#requireStarted();
    // Try to heal every node, even if some attempts fail.
    await settleAll([
      links.healAll(),
      this.clocks?.healAll(),
      this.disks?.healAll(),
      ...this.nodes.map((node) => this.#getProcess(node).recover()),
    ]);
  }

  async pause(node: string, method: PauseMethod): Promise<void> {
    await this.#getProcess(node).pause(this.pauseMethods.includes(method) ? method : 'freezer');
  }

  async resume(node: string): Promise<void> {
    await this.#getProcess(node).resume();
  }

  async kill(node: string): Promise<void> {
    await this.#getProcess(node).kill();
  }

  async terminate(node: string): Promise<void> {
    await this.#getProcess(node).terminate();
  }

  startCount(node: string): number {
    return this.#getProcess(node).startCount;
  }

  async restart(node: string): Promise<void> {
    await this.#getProcess(node).restart();
  }

  async upgrade(node: string): Promise<string> {
    return this.#getPod(node).upgrade();
  }

  async observe(node: string): Promise<NodeObservation> {
    return this.#getProcess(node).observe();
  }

  async lastOutput(node: string, pattern?: RegExp): Promise<string> {
    return this.#nodeSet.lastOutput(node, pattern);
  }

  connections(): Promise<readonly NodeConnection[]> {
    const { pods } = this.#nodeSet;
    return findConnections(present(pods[0], 'a cluster must have at least one node').engine.docker, pods);
  }

  onCrash(listener: (crash: NodeCrash) => void): void {
    this.#nodeSet.crashListeners.push(listener);
  }

  async collect(directory: string, originNs = 0): Promise<void> {
    const originMs = this.clock.wallMs() - (this.clock.nowNs() - originNs) / 1e6;
    const isCreatedByHarness = this.#services === null;
    await settleAll(
      this.#nodeSet.pods.map(async (pod) => {
        // Check that the engine responds before copying anything. A request to an unreachable engine would hang, and the cluster would never be
        // stopped.
        await connectEngine(pod.engine.address);
        await collectNode(pod.process.containers, join(directory, pod.node), {
          keep: programOf(this.system, pod.node).keepFiles ?? (isCreatedByHarness ? /^/ : null),
          sinceS: isCreatedByHarness ? 0 : this.#createdAtS,
          originMs,
        });
      }),
    );
  }

  async stop(): Promise<void> {
    await this.#release();
    if (this.#engines !== null && this.#nodeSet.mayHaveResources) {
      if (this.#services !== null) {
        const ids = this.#services.map(({ id }) => id);
        await restoreServices(this.#engines[0].docker, this.#id, ids);
      }
      await removeFromEngines(this.#engines, this.#id, this.#dockerOptions.log);
    }
    // The watchdog is a separate process that removes the cluster once this process exits. Dismiss it only after everything has been removed, so that
    // it tries again if the removal above fails.
    await this.#dismissWatchdog();
  }

  async #detach(): Promise<readonly DetachedNode[]> {
    await this.healAll();
    const pods = this.#nodeSet.pods;
    await Promise.all(pods.map(({ link }) => link.request('detach', {})));
    const detached = await Promise.all(pods.map((pod) => detachedNode(pod, this.#id, this.system.port)));
    await this.#release();
    await this.#dismissWatchdog();
    return detached;
  }

  /** Stops watching the nodes and injecting faults. */
  async #release(): Promise<void> {
    this.#restorePriority();
    this.machine.stop();
    this.#client.close();
    this.#clientAddresses?.close();
    await this.#nodeSet.release();
  }

  async #dismissWatchdog(): Promise<void> {
    await this.#watchdog?.then(
      (watchdog) => watchdog.dismiss(),
      () => undefined,
    );
  }

  /** Waits until the system is ready. Resolves to its version, or null if it reports none. */
  async #waitUntilReady(pods: readonly Pod[]): Promise<string | null> {
    const { system, clock } = this;
    const { plan } = this.#nodeSet;
    const serving = pods.filter(({ node }) => servingNodes(this).includes(node));
    const { pod, tested } = present((await this.#waitForPods(system, serving))[0], 'no node serves clients');
    if (system.version === undefined) return system.image === undefined ? `on Node.js ${pod.state.nodeVersion}` : null;
    const response = Promise.resolve(plan).then((clusterPlan) => system.version?.(tested, clusterPlan) ?? null);
    const version = await withTimeout(clock, startupRequestTimeoutMs, response).catch(
      (thrown: Error) => `unknown: ${thrown.message}`,
    );
    this.#nodeSet.throwIfStopped();
    return version;
  }

  /** Waits until the dependencies are ready. Called before the other nodes are created. */
  async #waitForDependencies(): Promise<void> {
    await this.#exposePods();
    await Promise.all(this.#nodeSet.pods.map((pod) => this.#waitForPods(programOf(this.system, pod.node), [pod])));
  }

  async #waitForPods(system: SystemDefinition, pods: readonly Pod[]) {
    const nodes = pods.map((pod) => ({ pod, tested: new TestedNode(pod.node, this, startupRequestTimeoutMs) }));
    const throwIfStopped = () => this.#nodeSet.throwIfStopped();
    await waitUntilReady({ system, plan: this.plan, nodes, throwIfStopped, log: this.#dockerOptions.log });
    return nodes;
  }

  /** Makes the pods created so far reachable by clients. */
  async #exposePods(): Promise<ClientAddresses> {
    const portOf = (node: string): number => programOf(this.system, node).port;
    const addresses = await clientAddresses(this.#addressKind, this.#nodeSet.pods, portOf);
    this.#clientAddresses?.close();
    this.#clientAddresses = addresses;
    if (this.#nodeSet.isStopped) addresses.close();
    this.#nodeSet.throwIfStopped();
    return addresses;
  }

  #requireAddresses(): ClientAddresses {
    return present(this.#clientAddresses, 'the nodes must be created before clients connect');
  }

  #requireStarted(): AgentLinkFaults {
    if (this.#nodeSet.isStopped) throw new ChaosError('stopped', 'the cluster has been stopped');
    const { linkFaults } = this.#nodeSet;
    if (linkFaults === null) throw new ChaosError('not-started', 'the cluster has not been started');
    return linkFaults;
  }

  #getPod(node: string): Pod {
    this.#requireStarted();
    return present(this.#nodeSet.pod(node), `${node} must be a node of this cluster`);
  }

  #getLink(node: string): AgentLink {
    return present(this.#nodeSet.links.get(node), `${node} must be a node of this cluster`);
  }

  #getProcess(node: string): NodeProcess {
    return this.#getPod(node).process;
  }
}
