// The base class of the clusters on Docker, Compose and Kubernetes. `start` gets the pods from the
// platform, makes them reachable by clients, and waits until the system is ready. From then on,
// network faults (*link faults*) are sent to the pods' agents, and faults such as a kill go through
// `pod.process`. Note that `pod.link` is not a link between nodes, but the harness's connection to
// the pod's agent.
//
// The *plan* tells the system the names and addresses of all nodes. The *watchdog* is a separate
// process that removes the cluster if the controller dies.
//
// `stop` may be called at any moment, also during `start`. That is why the steps of a start call
// `throwIfStopped`.

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { assert, present } from '../../base/assert.ts';
import { type Callback, ChaosError, failure } from '../../base/errors.ts';
import { isSupportedNode, minNodeVersion } from '../../base/node-version.ts';
import { withTimeout } from '../../base/ports/clock.ts';
import type { Address, ApiRequest, ApiResponse } from '../../base/ports/network.ts';
import { realClock } from '../../base/real/clock.ts';
import { raisePriority } from '../../base/real/priority.ts';
import { httpRequestClient } from '../../base/real/request-client.ts';
import type { NodeConnection } from '../../history/event-values.ts';
import { type ClusterInfo, emptySecrets, type NodeDescriptor } from '../../system/cluster-info.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf, programOf, workersOf } from '../../system/dependencies.ts';
import { runOutsideDrivers } from '../../system/driver-errors.ts';
import { existingNodesOf } from '../../system/image.ts';
import { stubsOf } from '../../system/stubs.ts';
import { type CommandResult, Refused, type Route } from '../../system/tested-node.ts';
import { settleAll } from '../agent/promises.ts';
import { type NodeLinkFaults, noLinkFaults } from '../agent/protocol.ts';
import {
  type ClientAddressKind,
  type Cluster,
  type ClusterMetadata,
  type ClusterOptions,
  type NetworkFaults,
  type NodeCrash,
  type NodeObservation,
  type PartitionFaults,
  type PauseMethod,
  type StubFaults,
  servingNodes,
} from '../cluster.ts';
import type { Feature } from '../features.ts';
import { Groups } from '../groups.ts';
import { NodeReadiness, readVersion } from '../readiness.ts';
import type { ClusterView } from '../view.ts';
import { type ClientAddresses, clientAddresses, clientAddressKindOf } from './client-addresses.ts';
import { ClientProxy } from './client-proxy.ts';
import { AgentLinkFaults } from './link-faults.ts';
import { AgentMeter } from './machine-meter.ts';
import { copyData, copyTrace } from './node-files.ts';
import type { Pod } from './pod.ts';
import { type ExitHandling, PodSet } from './pod-set.ts';
import { waitUntilReady } from './readiness.ts';
import { armWatchdog, type GuardedCluster, type Watchdog } from './watchdog-link.ts';

/**
 * Returns a name for an IP address that no node currently has. Returns null if a node may have had
 * the address earlier, so that it is not reported as an outside host.
 */
export type NameOfAddress = (address: string) => string | null;

export interface ContainerOptions {
  /** Receives progress messages, one line each, about slow steps such as building images. */
  readonly log: (line: string) => void;
  /** The system under test. */
  readonly system: SystemDefinition;
  /** The values of the system's own options, including defaults. */
  readonly systemOptions?: ClusterInfo['options'];
  /**
   * The environment from which variables such as RAFT_CHAOS_BASE_IMAGE are read. Defaults to
   * `process.env`.
   */
  readonly environment?: NodeJS.ProcessEnv;
  /**
   * What the run's faults need from the platform, such as kernel support for network faults.
   * `start` rejects if one is missing.
   */
  readonly features?: readonly Feature[];
  /** Whether clients can be cut off from nodes. All their traffic then passes through a proxy. */
  readonly clientFaultsEnabled?: boolean;
}

/**
 * A cluster of nodes in containers. A subclass provides the pods (`pod.ts`), and the faults that
 * only its platform has.
 */
export abstract class ContainerCluster<P extends Pod> implements Cluster {
  readonly backend = 'docker';
  readonly system: SystemDefinition;
  readonly nodes: readonly string[];
  readonly clock = realClock();
  readonly timeScale = 1;
  readonly partitions: Required<PartitionFaults>;
  readonly network: Required<NetworkFaults>;
  readonly clients: ClientProxy | null;
  /** Injects errors into stubs. */
  readonly stubs: StubFaults = {
    inject: async (fault, stub, error) => {
      await this.getPod(stub).link.request('injectHttpError', { fault, error });
    },
    heal: async (fault, stub) => this.getPod(stub).link.request('healHttpError', { fault }),
  };
  readonly addresses = null;
  readonly databases = null;
  /** Measures how overloaded the machine that runs the pods is. */
  readonly machine: AgentMeter;
  readonly groups: Groups;
  readonly readiness = new NodeReadiness(this);
  readonly inspector = null;
  abstract readonly hosts: Cluster['hosts'];
  abstract readonly pauseMethods: Cluster['pauseMethods'];
  abstract readonly power: Cluster['power'];
  abstract readonly disks: Cluster['disks'];
  abstract readonly breakpoints: Cluster['breakpoints'];
  abstract readonly clocks: Cluster['clocks'];
  abstract readonly pods: Cluster['pods'];
  abstract readonly maintenance: Cluster['maintenance'];
  abstract readonly detach: Cluster['detach'];
  abstract readonly skippedFaults: readonly string[];
  protected readonly options: ClusterOptions & Required<ContainerOptions>;
  protected readonly podSet: PodSet<P>;
  readonly #createdAtS = Math.floor(Date.now() / 1000);
  readonly #client = httpRequestClient(this.clock);
  readonly #addressKind: ClientAddressKind;
  #plan: ClusterInfo;
  #restorePriority: (() => void) | null = null;
  #watchdog: Promise<Watchdog> | null = null;
  #clientAddresses: ClientAddresses | null = null;
  /** Null until the cluster has started. */
  #linkFaults: AgentLinkFaults | null = null;

  constructor(options: ClusterOptions, containerOptions: ContainerOptions) {
    const { system, log, systemOptions = {}, environment = process.env } = containerOptions;
    const { features = [], clientFaultsEnabled = false } = containerOptions;
    this.options = { ...options, system, log, systemOptions, environment, features, clientFaultsEnabled };
    this.clients = clientFaultsEnabled ? new ClientProxy((node, port) => this.reachableAddress(node, port)) : null;
    this.#addressKind = clientAddressKindOf(environment);
    this.#plan = {
      id: randomUUID(),
      seed: options.seed,
      nodes: [],
      dependencies: [],
      options: systemOptions,
      secrets: emptySecrets(),
    };
    this.system = system;
    this.nodes = [...options.nodes, ...dependenciesOf(system).keys()];
    this.podSet = new PodSet({ nodes: this.nodes, system, exitHandling: (node) => this.exitHandling(node) });
    this.machine = new AgentMeter(this.podSet.links);

    // Nemeses inspect these two objects before the cluster starts, when `#linkFaults` does not
    // exist yet. So each method looks it up when it is called.
    this.partitions = {
      cut: async (fault, links) => this.requireStarted().cut(fault, links),
      heal: async (fault) => this.requireStarted().heal(fault),
      hasLink: (link) => this.requireStarted().hasLink(link),
      dropped: async () => this.requireStarted().dropped(),
      probe: async () => this.requireStarted().probe(),
    };
    this.network = {
      degrade: async (fault, links, condition) => this.requireStarted().degrade(fault, links, condition),
      restore: async (fault) => this.requireStarted().restore(fault),
      traffic: async (link) => this.requireStarted().traffic(link),
      echo: async (link, count, messageBytes) => this.requireStarted().echo(link, count, messageBytes),
    };
    this.groups = new Groups(this, servingNodes(this));
  }

  get view(): ClusterView {
    return this.groups.focused;
  }

  /** Creates or finds the pods, adds them to `podSet`, and calls `updatePlan`. */
  protected abstract startPods(): Promise<ClusterMetadata>;
  /** Removes what `startPods` has created, even if it has failed. */
  protected abstract removePods(): Promise<void>;
  /**
   * Decides whether to report a node's unexpected exit as a crash, ignore it, or restart the node.
   */
  protected abstract exitHandling(node: string): Promise<ExitHandling>;
  protected abstract addressNames(): Promise<NameOfAddress>;
  abstract upgrade(node: string, version?: 'old' | 'new'): Promise<string>;

  get plan(): ClusterInfo {
    return this.#plan;
  }

  /**
   * A simulated cluster advances its clock here until the promise settles. Real time needs no help.
   */
  drive<T>(work: Promise<T>): Promise<T> {
    return work;
  }

  async start(): Promise<ClusterMetadata> {
    assert(this.#restorePriority === null, 'a cluster must be started only once');
    this.podSet.throwIfStopped();
    // Raise this process's priority, because it runs the clients. If it were starved of CPU, the
    // nodes would appear slow.
    this.#restorePriority = raisePriority();

    const metadata = await this.startPods();
    const { pods } = this.podSet;
    await this.#checkLinkFeatures();
    const addresses = await this.#exposePods();
    // `clientAddress` is synchronous, so the proxy's ports are opened in advance.
    await Promise.all(this.nodes.map((node) => this.clients?.listenFor(node, programOf(this.system, node).port)));
    const version = await this.#waitForSystem(pods);
    this.#linkFaults = new AgentLinkFaults(pods);

    return {
      ...(version === null ? {} : { systemVersion: version }),
      ...pods[0]?.state,
      ...metadata,
      addresses: Object.fromEntries(pods.map(({ node, address }) => [node, address])),
      clientAddresses: addresses.kind,
    };
  }

  clientAddress(node: string, route?: Route): Address {
    const proxy = route?.isClient ? this.clients : null;
    return proxy?.addressOf(node, programOf(this.system, node).port) ?? this.requireAddresses().addressOf(node);
  }

  async reachableAddress(node: string, port: number, route?: Route): Promise<Address> {
    const proxy = route?.isClient ? this.clients : null;
    return proxy?.listenFor(node, port) ?? this.requireAddresses().reachableAddress(node, port);
  }

  call(node: string, request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>, route: Route = {}): void {
    const { port } = route;
    assert(this.nodes.includes(node), () => `${node} must be a node of this cluster`);
    // If the node is dead, fail with `connection-refused` without connecting, so the client knows
    // that its request was not delivered. A forwarded port would accept the connection and then
    // reset it, which leaves the outcome unknown.
    const pod = this.podSet.pod(node);
    // A powered-off node is the exception. It stays silent instead of refusing connections, so send
    // the request and let it time out.
    const isReachable = pod?.lifecycle.alive === true || pod?.process.isPowerOff === true;
    // The caller may be a database driver, which must not be blamed for the harness's errors.
    const send = (address: Address) => runOutsideDrivers(() => this.#client.call(address, request, timeoutMs, done));
    const refuse = (reason: string) => done(failure(new ChaosError('connection-refused', reason)));
    if (!isReachable || this.#clientAddresses === null) {
      setImmediate(refuse, `${node} is not running`);
    } else if (port === undefined) {
      send(this.clientAddress(node, route));
    } else {
      this.reachableAddress(node, port, route).then(send, (error: Error) => refuse(error.message));
    }
  }

  /** Runs a command in a node's container. Also works during startup, for readiness checks. */
  async exec(node: string, command: readonly string[], timeoutMs: number): Promise<CommandResult> {
    const pod = this.podSet.pod(node);
    if (!pod?.lifecycle.alive) {
      throw new Refused(`${node} is not running`, 'connection-refused');
    }
    const abort = new AbortController();
    const result = pod.process.exec(command, abort.signal);
    return withTimeout(this.clock, timeoutMs, result).finally(() => abort.abort());
  }

  async healAll(): Promise<void> {
    const links = this.requireStarted();
    await this.clients?.healAll();
    // Try to heal every node, even if some attempts fail.
    const recoveries = this.podSet.pods.flatMap(({ process }) => [process.resume(), process.restart()]);
    const stubs = stubsOf(this.system).map((stub) => this.getPod(stub).link.request('healHttpErrors', {}));
    await settleAll([links.healAll(), ...stubs, ...recoveries]);
  }

  async pause(node: string, method: PauseMethod): Promise<void> {
    await this.getPod(node).process.pause(this.pauseMethods.includes(method) ? method : this.pauseMethods[0]);
  }

  async resume(node: string): Promise<void> {
    await this.getPod(node).process.resume();
  }

  async kill(node: string): Promise<void> {
    await this.getPod(node).process.kill();
  }

  async terminate(node: string): Promise<void> {
    await this.getPod(node).process.terminate();
  }

  startCount(node: string): number {
    // Avoid `getPod`, which throws while the cluster starts or stops. Crash reports need the count
    // at those times too.
    return this.podSet.pod(node)?.lifecycle.startCount ?? 0;
  }

  async restart(node: string): Promise<void> {
    await this.getPod(node).process.restart();
  }

  async observe(node: string): Promise<NodeObservation> {
    return this.getPod(node).process.observe();
  }

  async lastOutput(node: string, pattern?: RegExp): Promise<string> {
    return (await this.podSet.lastOutput(node, pattern)).output;
  }

  async readTrace(node: string, start: number, maxBytes: number): Promise<Buffer | null> {
    const pod = this.podSet.pod(node);
    const reply =
      pod?.lifecycle.alive && this.#keptFiles(node) !== null
        ? pod.link.request('readTrace', { start, maxBytes })
        : null;
    return reply?.then((text) => (text === null ? null : Buffer.from(text, 'base64'))).catch(() => null) ?? null;
  }

  async connections(): Promise<readonly NodeConnection[]> {
    const { pods } = this.podSet;
    const nameOf = await this.addressNames();
    const connections = pods.map(async ({ node: from, link }) => {
      const outbound = await link.request('outbound', {}).catch(() => []);
      return outbound.flatMap(({ host, port }): NodeConnection[] => {
        const peer = pods.find(({ addresses }) => Object.values(addresses).includes(host));
        if (peer !== undefined) {
          return peer.node === from ? [] : [{ from, to: peer.node, port, isOutside: false }];
        }
        const outsideHost = nameOf(host);
        return outsideHost === null ? [] : [{ from, to: outsideHost, port, isOutside: true }];
      });
    });
    return (await Promise.all(connections)).flat();
  }

  supervise(mayRestart: (node: string) => boolean): void {
    this.podSet.mayRestart = mayRestart;
  }

  onCrash(listener: (crash: NodeCrash) => void): void {
    this.podSet.crashListeners.push(listener);
  }

  /**
   * Converts a time on the cluster's clock to Unix time. The wall clock has only whole
   * milliseconds, so this waits for its next tick. Otherwise a node's events could seem up to a
   * millisecond late, and so follow the response that they preceded.
   */
  protected unixTimeMsAt(timeNs: number): number {
    const startMs = this.clock.wallMs();
    // The user's test may have frozen `Date`.
    const deadlineNs = this.clock.nowNs() + 1e6;
    while (this.clock.wallMs() === startMs && this.clock.nowNs() < deadlineNs) {
      // A timer would be less precise than the error that this removes.
    }
    return this.clock.wallMs() - (this.clock.nowNs() - timeNs) / 1e6;
  }

  async collect(directory: string, originNs = 0): Promise<void> {
    const originMs = this.unixTimeMsAt(originNs);
    // Containers that the harness did not create have output from before the run.
    const sinceS = existingNodesOf(this.system) === null ? 0 : this.#createdAtS;

    await settleAll(
      this.podSet.pods.map(async ({ node, process, link }) => {
        // The logs are needed most when the run has failed, which may have ended the agent.
        await link.request('endLines', {}).catch(() => null);
        await process.collect(join(directory, node), { sinceS, originMs });
        if (this.#keptFiles(node) !== null) {
          await copyTrace(join(directory, node), process.extract);
        }
      }),
    );
  }

  async collectData(directory: string): Promise<void> {
    await settleAll(
      this.podSet.pods.map(async ({ node, process }) => {
        const keep = this.#keptFiles(node);
        // A system sets /^$/ to keep no files. Then skip the archive, which may be gigabytes.
        if (keep !== null && keep.source !== '^$') {
          await copyData(join(directory, node), keep, process.extract);
        }
      }),
    );
  }

  /** By default, no file is read from a container that the harness did not create. */
  #keptFiles(node: string): RegExp | null {
    return programOf(this.system, node).keepFiles ?? (existingNodesOf(this.system) === null ? /^/ : null);
  }

  async stop(): Promise<void> {
    await this.release();
    if (this.podSet.mayHaveResources) {
      await this.removePods();
    }
    // Dismiss the watchdog only after everything has been removed, so that it tries again if the
    // removal above fails.
    await this.dismissWatchdog();
  }

  protected updatePlan(plannedNodes: readonly NodeDescriptor[]): ClusterInfo {
    const nodes = plannedNodes.filter(({ name }) => this.options.nodes.includes(name));
    this.#plan = { ...this.#plan, nodes, dependencies: plannedNodes.filter((node) => !nodes.includes(node)) };
    return this.#plan;
  }

  protected linkFaultsFor(node: string): NodeLinkFaults {
    return this.#linkFaults?.linkFaultsFor(node) ?? noLinkFaults;
  }

  /** Sends the current link faults to all agents, after an agent or an address has changed. */
  protected async reapplyLinkFaults(): Promise<void> {
    await this.#linkFaults?.apply();
  }

  protected async armWatchdog(platform: GuardedCluster['platform']): Promise<void> {
    this.podSet.throwIfStopped();
    this.#watchdog = armWatchdog({ clusterId: this.plan.id, runId: this.options.runId, platform });
    await this.#watchdog;
  }

  /** Stops watching the nodes and injecting faults. */
  protected async release(): Promise<void> {
    this.#restorePriority?.();
    this.machine.stop();
    this.readiness.stop();
    this.#client.close();
    this.clients?.close();
    this.#clientAddresses?.close();
    await this.podSet.release();
  }

  protected async dismissWatchdog(): Promise<void> {
    await this.#watchdog?.then(
      (watchdog) => watchdog.dismiss(),
      () => undefined,
    );
  }

  /**
   * Rejects if the kernel lacks a feature that the run's network faults need. Only one pod per
   * machine is checked, because the pods of a machine share its kernel.
   */
  async #checkLinkFeatures(): Promise<void> {
    const { features } = this.options;
    const pods = this.podSet.pods.filter(({ node }) => this.hosts.some(([first]) => first === node));
    await settleAll(pods.map(({ link }) => link.request('checkLinks', { features })));
  }

  /** Waits until the system is ready. Resolves to its version, or null if it reports none. */
  async #waitForSystem(pods: readonly Pod[]): Promise<string | null> {
    const { system } = this;
    const serving = pods.filter(({ node }) => servingNodes(this).includes(node));
    const { nodeVersion } = present(serving[0], 'no node serves clients').state;
    if (!isSupportedNode(nodeVersion)) {
      throw new ChaosError('no-base-image', `the base image has Node.js ${nodeVersion}, which is too old`, {
        remedy: `Use a base image with Node.js ${minNodeVersion} or newer. RAFT_CHAOS_BASE_IMAGE selects one.`,
      });
    }

    await this.#waitForDependencyPods(pods.filter(({ node }) => workersOf(system).includes(node)));
    await this.#waitForProgram(system, serving);

    if (system.image === undefined && nodeVersion.split('.')[0] !== process.version.split('.')[0]) {
      this.options.log(
        `warning: the base image runs the program on Node.js ${nodeVersion}, but this machine has ${process.version}; check RAFT_CHAOS_BASE_IMAGE`,
      );
    }
    const version = await readVersion(this);
    this.podSet.throwIfStopped();
    return version ?? (system.image === undefined ? `on Node.js ${nodeVersion}` : null);
  }

  /** Waits until the dependencies are ready. Called before the other nodes are created. */
  protected async waitForDependencies(): Promise<void> {
    await this.#exposePods();
    await this.#waitForDependencyPods(this.podSet.pods);
  }

  /** Waits until these dependencies, such as databases or background workers, are ready. */
  async #waitForDependencyPods(pods: readonly Pod[]): Promise<void> {
    await Promise.all(pods.map((pod) => this.#waitForProgram(programOf(this.system, pod.node), [pod])));
  }

  /** Waits for pods that all run the program of `system`. */
  #waitForProgram(system: SystemDefinition, pods: readonly Pod[]): Promise<void> {
    const throwIfStopped = () => this.podSet.throwIfStopped();
    return waitUntilReady({ cluster: this, system, pods, throwIfStopped, log: this.options.log });
  }

  /** Makes the pods created so far reachable by clients. */
  async #exposePods(): Promise<ClientAddresses> {
    const portOf = (node: string): number => programOf(this.system, node).port;
    const addresses = await clientAddresses(this.#addressKind, this.podSet.pods, portOf);
    this.#clientAddresses?.close();
    this.#clientAddresses = addresses;
    // If `stop` was called during the wait above, it has missed these addresses, so close them
    // here.
    if (this.podSet.isStopped) {
      addresses.close();
    }
    this.podSet.throwIfStopped();
    return addresses;
  }

  protected requireAddresses(): ClientAddresses {
    return present(this.#clientAddresses, 'the nodes must be created before clients connect');
  }

  /** Throws unless the cluster is running. Returns the link faults, which exist only then. */
  protected requireStarted(): AgentLinkFaults {
    if (this.podSet.isStopped) {
      throw new ChaosError('stopped', 'the cluster has been stopped');
    }
    const linkFaults = this.#linkFaults;
    if (linkFaults === null) {
      throw new ChaosError('not-started', 'the cluster has not been started');
    }
    return linkFaults;
  }

  protected getPod(node: string): P {
    this.requireStarted();
    return present(this.podSet.pod(node), `${node} must be a node of this cluster`);
  }
}
