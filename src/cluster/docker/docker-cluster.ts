import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { assert, present } from '../../base/assert.ts';
import { type Callback, ChaosError, failure } from '../../base/errors.ts';
import { inTime } from '../../base/ports/clock.ts';
import type { Address, ApiRequest, ApiResponse } from '../../base/ports/network.ts';
import { realClock } from '../../base/real/clock.ts';
import { raisePriority } from '../../base/real/priority.ts';
import { httpRequestClient } from '../../base/real/request-client.ts';
import type { NodeConnection } from '../../checker/health/never-hit.ts';
import {
  type ClusterPlan,
  dependenciesOf,
  isProject,
  programOf,
  type SystemDefinition,
} from '../../system/definition.ts';
import { outsideOfDrivers } from '../../system/driver-errors.ts';
import { TestedNode } from '../../system/tested-node.ts';
import {
  type ClientAddressKind,
  type Cluster,
  type ClusterFacts,
  type ClusterOptions,
  type DetachedNode,
  hostsOf,
  type NetworkFaults,
  type NodeCrash,
  type NodeObservation,
  type PartitionFaults,
  type PauseMethod,
  type PowerFaults,
  servingNodes,
} from '../cluster.ts';
import type { AgentLink } from './agent-link.ts';
import { removeFromEngines } from './cleanup/removal.ts';
import { armWatchdog, type Watchdog } from './cleanup/watchdog-link.ts';
import { type ClientAddresses, clientAddresses } from './client-addresses.ts';
import { collectNode } from './collect.ts';
import { requireLauncher, whyNoDisks } from './compose/compose-override.ts';
import { findServices, restoreServices, type ServiceContainer } from './compose/compose-project.ts';
import { connectionsOf } from './connections.ts';
import { DockerNodes } from './docker-nodes.ts';
import { connectEngine, connectEngines, type Engines } from './engine.ts';
import { detachedNode, factsOf } from './facts.ts';
import { AgentClockFaults } from './faults/clock-faults.ts';
import { AgentDiskFaults } from './faults/disk-faults.ts';
import { AgentLinkFaults } from './faults/link-faults.ts';
import { podImages } from './images/images.ts';
import { AgentMeter } from './machine-meter.ts';
import type { Pod } from './make-pods.ts';
import type { NodeProcess } from './node-process.ts';
import { untilReady } from './readiness.ts';

export interface DockerOptions {
  /** Receives progress messages, one line each, about slow steps such as building images. */
  readonly say: (line: string) => void;
  /** The system under test. */
  readonly system: SystemDefinition;
  /** The values of the system's own options, including defaults. */
  readonly systemOptions?: ClusterPlan['options'];
  /** The environment from which RAFT_CHAOS_BASE_IMAGE and RAFT_CHAOS_SUBNET are read. Defaults to `process.env`. */
  readonly environment?: NodeJS.ProcessEnv;
  /** The Docker Swarm engines to spread the nodes across. By default, all nodes run on the engine at DOCKER_HOST. */
  readonly engines?: readonly string[];
  /** How clients reach the nodes. Defaults to `auto`. */
  readonly clientAddresses?: ClientAddressKind;
  /** Whether to enable disk and power faults. Off by default, because supporting them slows the nodes down. */
  readonly hurtsDisks?: boolean;
  /** Whether to enable clock faults. Off by default, for the same reason. */
  readonly hurtsClocks?: boolean;
}

/** The timeout for requests to nodes during cluster startup. */
const questionTimeoutMs = 2000;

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
  readonly directories = null;
  readonly machine: AgentMeter;
  readonly onBrokenRule = null;
  readonly seesLeader = null;
  readonly onStep = null;
  readonly detach: Cluster['detach'];
  readonly #options: ClusterOptions;
  readonly #dockerOptions: DockerOptions;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #id = randomUUID();
  readonly #madeAtS = Math.floor(Date.now() / 1000);
  readonly #client = httpRequestClient(this.clock);
  readonly #made: DockerNodes;
  #engines: Engines | null = null;
  #restorePriority = (): void => undefined;
  #watchdog: Promise<Watchdog> | null = null;
  #clientAddresses: ClientAddresses | null = null;
  /** The docker-compose containers used as nodes, or null if the cluster creates its own. */
  #services: readonly ServiceContainer[] | null = null;

  constructor(options: ClusterOptions, dockerOptions: DockerOptions) {
    const { system, systemOptions = {}, environment = process.env, engines = [] } = dockerOptions;
    this.#options = options;
    this.#dockerOptions = dockerOptions;
    this.#environment = environment;
    this.system = system;
    this.nodes = [...options.nodes, ...dependenciesOf(system).keys()];
    this.hosts = hostsOf(this.nodes, engines);
    this.disks = dockerOptions.hurtsDisks === true ? new AgentDiskFaults((node) => this.#linkOf(node)) : null;
    this.power = this.disks && this.#powerFaults(this.disks);
    this.clocks = dockerOptions.hurtsClocks === true ? new AgentClockFaults((node) => this.#podOf(node)) : null;
    this.#made = new DockerNodes({
      disks: this.disks,
      hurtsClocks: this.clocks !== null,
      clusterId: this.#id,
      cluster: options,
      nodes: this.nodes,
      system,
      systemOptions,
      subnet: environment['RAFT_CHAOS_SUBNET'] || null,
      say: dockerOptions.say,
      startedAgain: async (node) => this.clocks?.renew(node),
    });
    this.machine = new AgentMeter(this.#made.links);
    // docker-compose nodes cannot be paused with signals. The signals would go through the engine, which would disable the container's restart
    // policy.
    this.pauseMethods = isProject(system.image) ? ['freezer'] : ['freezer', 'signal'];
    // Detaching leaves the nodes running after the run. It is not offered for docker-compose nodes, whose containers keep running anyway.
    this.detach = isProject(system.image) ? null : () => this.#detach();
    this.partitions = {
      cut: async (fault, links) => this.#started().cut(fault, links),
      heal: async (fault) => this.#started().heal(fault),
      joins: (link) => this.#started().joins(link),
      dropped: async () => this.#started().dropped(),
      probe: async () => this.#started().probe(),
    };
    this.network = {
      degrade: async (fault, links, condition) => this.#started().degrade(fault, links, condition),
      restore: async (fault) => this.#started().restore(fault),
      traffic: async (link) => this.#started().traffic(link),
      echo: async (link, count, messageBytes) => this.#started().echo(link, count, messageBytes),
    };
  }

  #powerFaults(disks: AgentDiskFaults): PowerFaults {
    const cut = (node: string) => this.#processOf(node).cutPower();
    return {
      cut,
      cutBefore: async (node, call, patienceMs, others = []) => {
        const stoppedAt = await disks.stopBefore(node, call, patienceMs);
        await Promise.all([node, ...others].map(cut));
        return stoppedAt;
      },
    };
  }

  get plan(): ClusterPlan {
    return this.#made.plan;
  }

  get notTried(): readonly string[] {
    const replicas = this.#services?.filter(({ isReplica }) => isReplica) ?? [];
    return this.disks === null || replicas.length === 0
      ? []
      : [`${whyNoDisks(replicas)}, so their disks were never hurt`];
  }

  drive<T>(scenario: Promise<T>): Promise<T> {
    return scenario;
  }

  async start(): Promise<ClusterFacts> {
    assert(this.#engines === null, 'a cluster is started once');
    const { system } = this;
    const engines = await connectEngines(this.#dockerOptions.engines ?? []);
    const [first] = engines;
    this.#made.throwIfStopped();
    this.#engines = engines;
    // Raise this process's priority, because it runs the clients. If it were starved of CPU, the nodes would appear slow.
    this.#restorePriority = raisePriority();
    this.#services = isProject(system.image)
      ? await findServices(first.docker, system.image.compose, this.nodes)
      : null;
    this.#made.throwIfStopped();
    this.#watchdog = armWatchdog({
      clusterId: this.#id,
      runId: this.#options.runId,
      engines: engines.map(({ address }) => address),
      services: this.#services?.map(({ id }) => id) ?? [],
    });
    const { say, systemOptions = {} } = this.#dockerOptions;
    const imageOptions = { system, systemOptions, environment: this.#environment, say };
    const [images] = await Promise.all([podImages(first.docker, imageOptions), this.#watchdog]);
    if (this.#services !== null && this.disks !== null)
      await requireLauncher(first.docker, this.#services, images.agent);
    this.#made.throwIfStopped();
    const subnet =
      this.#services === null
        ? await this.#made.make(engines, images, () => this.#dependenciesReady())
        : await this.#made.attachTo(first, images, this.#services);
    const { pods } = this.#made;
    const addresses = await this.#reachPods();
    const version = await this.#untilReady(pods);
    this.#made.linkFaults = new AgentLinkFaults(pods);
    await this.clocks?.prepare(this.nodes);
    return {
      ...(version === null ? {} : { systemVersion: version }),
      ...(await factsOf(pods, images)),
      ...(subnet === null ? {} : { subnet }),
      clientAddresses: addresses.kind,
    };
  }

  clientAddress(node: string): Address {
    return this.#reachable().of(node);
  }

  async reach(node: string, port: number): Promise<Address> {
    return this.#reachable().reach(node, port);
  }

  call(node: string, request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>): void {
    assert(this.nodes.includes(node), () => `${node} is a node of this cluster`);
    // If the node is dead, fail with `connection-refused` without connecting, so the client knows that its request was not delivered. A forwarded
    // port would accept the connection and then reset it, which leaves the outcome unknown.
    const pod = this.#made.pod(node);
    // A powered-off node is the exception. It stays silent instead of refusing connections, so send the request and let it time out.
    const isReachable = pod?.life.alive === true || pod?.process.isPowerOff === true;
    if (isReachable && this.#clientAddresses !== null)
      outsideOfDrivers(() => this.#client.call(this.clientAddress(node), request, timeoutMs, done));
    else setImmediate(done, failure(new ChaosError('connection-refused', `${node} does not run`)));
  }

  async healAll(): Promise<void> {
    const links = this.#started();
    // Try to heal every node, even if some attempts fail.
    const healed = await Promise.allSettled([
      links.healAll(),
      this.clocks?.healAll(),
      this.disks?.healAll(),
      ...this.nodes.map((node) => this.#processOf(node).recover()),
    ]);
    for (const result of healed) if (result.status === 'rejected') throw result.reason;
  }

  async pause(node: string, how: PauseMethod): Promise<void> {
    await this.#processOf(node).pause(this.pauseMethods.includes(how) ? how : 'freezer');
  }

  async resume(node: string): Promise<void> {
    await this.#processOf(node).resume();
  }

  async kill(node: string): Promise<void> {
    await this.#processOf(node).kill();
  }

  async terminate(node: string): Promise<void> {
    await this.#processOf(node).terminate();
  }

  async restart(node: string): Promise<void> {
    await this.#processOf(node).restart();
  }

  async upgrade(node: string): Promise<string> {
    return this.#podOf(node).upgrade();
  }

  async observe(node: string): Promise<NodeObservation> {
    return this.#processOf(node).observe();
  }

  async lastWords(node: string, about?: RegExp): Promise<string> {
    return this.#made.lastWords(node, about);
  }

  connections(): Promise<readonly NodeConnection[]> {
    const { pods } = this.#made;
    return connectionsOf(present(pods[0], 'a cluster has nodes').engine.docker, pods);
  }

  onCrash(listener: (crash: NodeCrash) => void): void {
    this.#made.crashes.onCrash(listener);
  }

  async collect(directory: string): Promise<void> {
    const isOwn = this.#services === null;
    const collected = await Promise.allSettled(
      this.#made.pods.map(async (pod) => {
        // Check that the engine responds before copying anything. A request to an unreachable engine would hang, and the cluster would never be
        // stopped.
        await connectEngine(pod.engine.address);
        await collectNode(pod.process.containers, join(directory, pod.node), {
          keep: programOf(this.system, pod.node).keep ?? (isOwn ? /^/ : null),
          sinceS: isOwn ? 0 : this.#madeAtS,
        });
      }),
    );
    for (const result of collected) if (result.status === 'rejected') throw result.reason;
  }

  async stop(): Promise<void> {
    await this.#letGo();
    if (this.#engines !== null && this.#made.hasBegun) {
      if (this.#services !== null) {
        const ids = this.#services.map(({ id }) => id);
        await restoreServices(this.#engines[0].docker, this.#id, ids);
      }
      await removeFromEngines(this.#engines, this.#id, this.#dockerOptions.say);
    }
    // The watchdog is a separate process that removes the cluster once this process exits. Dismiss it only after everything has been removed, so that
    // it tries again if the removal above fails.
    await this.#dismissWatchdog();
  }

  async #detach(): Promise<readonly DetachedNode[]> {
    await this.healAll();
    const pods = this.#made.pods;
    await Promise.all(pods.map(({ link }) => link.request('stay', {})));
    const detached = await Promise.all(pods.map((pod) => detachedNode(pod, this.#id, this.system.port)));
    await this.#letGo();
    await this.#dismissWatchdog();
    return detached;
  }

  /** Stops watching the nodes and injecting faults. */
  async #letGo(): Promise<void> {
    this.#restorePriority();
    this.machine.stop();
    this.#client.close();
    this.#clientAddresses?.close();
    await this.#made.letGo();
  }

  async #dismissWatchdog(): Promise<void> {
    await this.#watchdog?.then(
      (armed) => armed.dismiss(),
      () => undefined,
    );
  }

  /** Waits until the system is ready. Resolves to its version, or null if it reports none. */
  async #untilReady(pods: readonly Pod[]): Promise<string | null> {
    const { system, clock } = this;
    const { plan } = this.#made;
    const nodes = pods
      .filter(({ node }) => servingNodes(this).includes(node))
      .map((pod) => ({ pod, tested: new TestedNode(pod.node, this, questionTimeoutMs) }));
    await untilReady({
      system,
      plan,
      throwIfStopped: () => this.#made.throwIfStopped(),
      say: this.#dockerOptions.say,
      nodes,
    });
    const { pod, tested } = present(nodes[0], 'some node serves clients');
    if (system.version === undefined) return system.image === undefined ? `on Node.js ${pod.state.nodeVersion}` : null;
    const answer = Promise.resolve(plan).then((of) => system.version?.(tested, of) ?? null);
    const version = await inTime(clock, questionTimeoutMs, answer).catch(
      (thrown: Error) => `unknown: ${thrown.message}`,
    );
    this.#made.throwIfStopped();
    return version;
  }

  /** Waits until the dependencies are ready. Called before the other nodes are created. */
  async #dependenciesReady(): Promise<void> {
    await this.#reachPods();
    const { pods, plan } = this.#made;
    const ready = pods.map((pod) =>
      untilReady({
        system: programOf(this.system, pod.node),
        plan,
        throwIfStopped: () => this.#made.throwIfStopped(),
        say: this.#dockerOptions.say,
        nodes: [{ pod, tested: new TestedNode(pod.node, this, questionTimeoutMs) }],
      }),
    );
    await Promise.all(ready);
  }

  /** Makes the pods created so far reachable by clients. */
  async #reachPods(): Promise<ClientAddresses> {
    const portOf = (node: string): number => programOf(this.system, node).port;
    const addresses = await clientAddresses(this.#dockerOptions.clientAddresses ?? 'auto', this.#made.pods, portOf);
    this.#clientAddresses?.close();
    this.#clientAddresses = addresses;
    if (this.#made.isStopped) addresses.close();
    this.#made.throwIfStopped();
    return addresses;
  }

  #reachable(): ClientAddresses {
    return present(this.#clientAddresses, 'the nodes are there before their clients');
  }

  #started(): AgentLinkFaults {
    if (this.#made.isStopped) throw new ChaosError('stopped', 'the cluster has been stopped');
    const { linkFaults } = this.#made;
    if (linkFaults === null) throw new ChaosError('not-started', 'the cluster has not been started');
    return linkFaults;
  }

  #podOf(node: string): Pod {
    this.#started();
    return present(this.#made.pod(node), `${node} is a node of this cluster`);
  }

  #linkOf(node: string): AgentLink {
    return present(this.#made.links.get(node), `${node} is a node of this cluster`);
  }

  #processOf(node: string): NodeProcess {
    return this.#podOf(node).process;
  }
}
