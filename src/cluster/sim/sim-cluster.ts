// The simulated backend: the port `Cluster`, implemented on the hosts of simulator/world.
//
// Each node and each dependency has a host of its own (sim-node.ts). Two more hosts take no faults:
// one runs the clients, and the other sends the harness's status requests.
//
// Nothing happens unless `drive` is running the virtual clock. Every random choice derives from the
// seed, so the same calls at the same virtual times give the same run.

import { present } from '../../base/assert.ts';
import { AbortedError, asChaosError, type Callback, ChaosError, failure, UsageError } from '../../base/errors.ts';
import { HttpErrors } from '../../base/http-errors.ts';
import { type Clock, deadlineAfter, pollUntil, sleep, withTimeout } from '../../base/ports/clock.ts';
import type { DelayDistribution } from '../../base/ports/conditions.ts';
import type { Address, ApiRequest, ApiResponse, RequestClient } from '../../base/ports/network.ts';
import { type Random, seededRandom, timeSeededRandom } from '../../base/random.ts';
import { isUserCode, parseStack } from '../../base/subprocess/call-stack.ts';
import { timeScaleOf } from '../../base/time-scale.ts';
import type { ServerErrors } from '../../checker/health/failed-requests.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import type { NodeConnection, ShutdownValue } from '../../history/event-values.ts';
import type { TransmissionKind } from '../../simulator/world/connection.ts';
import { sampleDelayNs } from '../../simulator/world/delays.ts';
import type { VirtualLink } from '../../simulator/world/link.ts';
import { type HostPorts, type MemoryWorld, memoryWorld } from '../../simulator/world/world.ts';
import type { ClusterInfo } from '../../system/cluster-info.ts';
import { defaultReadyTimeoutMs } from '../../system/define-system.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf, isSupervised, programOf, workersOf } from '../../system/dependencies.ts';
import type { HookedMachine } from '../../system/machine-hooks.ts';
import type { ClusterMonitor, TriggerStep } from '../../system/observer.ts';
import { observerHooksOf } from '../../system/observer.ts';
import { Obstacles } from '../../system/obstacles.ts';
import { isService } from '../../system/service.ts';
import type { SimulatedClients } from '../../system/simulated-clients.ts';
import { hasSimulatedClients } from '../../system/simulated-clients.ts';
import { stubsOf } from '../../system/stubs.ts';
import { TestedNode } from '../../system/tested-node.ts';
import {
  type AddressFaults,
  type ClockFaults,
  type Cluster,
  type ClusterMetadata,
  type ClusterOptions,
  type NetworkFaults,
  type NodeCrash,
  type NodeObservation,
  type PartitionFaults,
  type PauseMethod,
  type PendingWork,
  type PowerFaults,
  type StubFaults,
  terminationGraceMs,
} from '../cluster.ts';
import { lastLines } from '../last-lines.ts';
import { awaitStarts, StartupExitError } from '../startup.ts';
import { simulatedBreakpoints } from './breakpoints.ts';
import { collectSimNode } from './collect.ts';
import { createDiskFaults } from './disk-faults.ts';
import { createDisconnectPolicy, findHalfOpenConnection, whyRequestsMayHang } from './hangs.ts';
import { LateWrites } from './late-writes.ts';
import { LinkFaults } from './link-faults.ts';
import { createMaintenance } from './maintenance.ts';
import { clientHost, type Observers, SimNode, type SimulatedProgram } from './sim-node.ts';

/**
 * The simulated host from which the harness sends status requests. It is separate from the clients'
 * host, so that these requests do not change the random latencies that clients get.
 *
 * Its own latencies are derived from the current time, in 5 ms slots, rather than drawn from a
 * random sequence. The time that a fault spends on status requests therefore does not depend on how
 * many were sent before.
 */
const observerHost = 'observer';
const observerSlotNs = 5e6;
const readyPollMs = 50;
/** A service that is draining is blamed if it has to be killed, so it gets Kubernetes' 30 s. */
const drainingGraceMs = 30_000;
/**
 * How long programs run on after a start with obstacles, to reach those in their first background
 * work.
 */
const obstacleSearchMs = 1000;
/**
 * Spare addresses for the fault that moves a node to a new address. The node's old address becomes
 * a spare in turn. There are only two, so that a node soon ends up with another node's former
 * address.
 */
const spareAddresses = ['spare-1', 'spare-2'];

export interface SimOptions extends ClusterOptions {
  /** The system that the nodes run. It must define `simulate`. */
  readonly system: SystemDefinition;
  /** The values of the system's own options. */
  readonly systemOptions?: Readonly<Record<string, string>>;
  /** The kind of server for each dependency that has a choice. */
  readonly servers?: Readonly<Record<string, string>> | undefined;
  /** The baseline latencies for messages between nodes, disk syncs and disk reads. */
  readonly linkLatency: DelayDistribution;
  readonly syncLatency: DelayDistribution;
  readonly readLatency: DelayDistribution;
  /** Whether the nodes write traces. */
  readonly traced: boolean;
  /** Whether the harness checks the protocol rules after every step that a node takes. */
  readonly watched: boolean;
  /**
   * The scenario timeout, in simulated milliseconds. A scenario that exceeds it is rejected with
   * `virtual-timeout`.
   */
  readonly timeoutMs: number;
  /**
   * The clients' shortest operation timeout, which limits late writes. By default there is none.
   */
  readonly opTimeoutMs?: number;
  /** Whether a request may rightly wait for ever, as for a lock that is never released. */
  readonly mayBlock?: boolean;
}

/**
 * An in-memory simulated cluster. It runs the same program as the containers, but in virtual time,
 * and its behaviour is fully determined by the seed.
 */
export class SimCluster implements Cluster {
  readonly backend = 'sim';
  system: SystemDefinition;
  readonly nodes: readonly string[];
  readonly clock;
  readonly timeScale: number;
  readonly partitions: PartitionFaults;
  readonly network: NetworkFaults;
  readonly power: PowerFaults;
  readonly disks;
  readonly clocks: ClockFaults;
  readonly addresses: AddressFaults;
  readonly databases: LateWrites;
  readonly stubs: StubFaults = {
    inject: async (fault, stub, error) => this.#httpErrorsOf(stub).inject(fault, error),
    heal: async (fault, stub) => this.#httpErrorsOf(stub).heal(fault),
  };
  readonly pods = null;
  readonly maintenance = createMaintenance((name) => this.#node(name));
  readonly breakpoints = simulatedBreakpoints((name) => this.#node(name).events);
  readonly machine = null;
  readonly detach = null;
  readonly pauseMethods = ['freezer', 'signal'] as const;
  readonly inspectLeader;
  readonly inspectStatus: Cluster['inspectStatus'];
  readonly onStep = this.#addStepListener.bind(this);
  readonly #options: SimOptions;
  readonly #random: Random;
  readonly #world: MemoryWorld;
  readonly #links: LinkFaults;
  readonly #nodes = new Map<string, SimNode>();
  readonly #httpErrors = new Map<string, HttpErrors>();
  readonly #addresses: Map<string, string>;
  readonly #freeAddresses = [...spareAddresses];
  readonly #crashListeners: ((crash: NodeCrash) => void)[] = [];
  readonly #shutdownListeners: ((shutdown: ShutdownValue) => void)[] = [];
  readonly #monitor: ClusterMonitor | null;
  readonly #ruleListeners: ((violation: RuleViolation) => void)[] = [];
  readonly #stepListeners = new Set<(step: TriggerStep) => void>();
  #client: RequestClient | null = null;
  /** The client that sends status requests to the nodes. */
  #statusClient: RequestClient | null = null;
  /** Null for the built-in node, whose clients are part of the harness. */
  #callerClock: SimulatedClients['callerClock'] | null = null;
  readonly #reachedStates = new Set<string>();
  readonly #warnings = new Set<string>();
  readonly #dumps = new Map<string, object>();
  /**
   * What the programs use but the simulator does not support. During the start, obstacles are
   * collected. A later one ends the simulation at once.
   */
  readonly #obstacles: Obstacles = new Obstacles(() => {
    if (this.#isStarted) {
      this.#fail(this.#obstacles.toError(this.system.name));
    }
  });
  #clientLog = '';
  #isStarted = false;
  #stopped = false;

  constructor(options: SimOptions) {
    const { system, nodes, seed } = options;
    const { syncLatency, readLatency } = options;
    this.system = system;
    this.nodes = [...nodes, ...dependenciesOf(system).keys()];
    this.#addresses = new Map(this.nodes.map((name) => [name, name]));
    this.#options = options;
    this.timeScale = timeScaleOf(system.tuning?.timing?.(options.systemOptions ?? {}).electionTimeoutMs[0]);

    const baseRandom = seededRandom(seed);
    const random = timeSeededRandom(seed, () => this.clock.nowNs());
    this.#random = random;
    this.#world = memoryWorld(random, {
      network: { decide: (link, kind) => this.#sampleLatencyNs(link, kind, baseRandom), timeScale: this.timeScale },
      disk: { syncLatency, readLatency },
    });
    this.clock = this.#world.clock;

    this.#links = new LinkFaults(this.#world.network, () => this.#onFaultsChanged());
    this.partitions = this.#createPartitionFaults();
    this.network = this.#createNetworkFaults();
    this.power = this.#createPowerFaults();
    this.disks = createDiskFaults((name) => this.#node(name));
    this.clocks = {
      set: async (name, change) => this.#node(name).setClock(change),
      read: async (name) => this.#node(name).host.readClock(),
    };
    this.addresses = { move: (name) => this.#move(name) };
    this.databases = new LateWrites(this.clock, random.fork('late writes'), options.opTimeoutMs ?? Infinity);

    for (const stub of stubsOf(system)) {
      const stubRandom = random.fork(`errors of ${stub}`);
      this.#httpErrors.set(stub, new HttpErrors(() => stubRandom.fraction()));
    }

    // Only a monitor sees inside the nodes, so leaders are unknown without one.
    const monitor = this.#createMonitor();
    this.#monitor = monitor;
    this.inspectLeader = monitor === null ? null : () => monitor.findLeader(this.#runningNodeNames());
    const statusOf = monitor?.statusOf;
    this.inspectStatus = statusOf ? (node) => (this.#runningNodeNames().includes(node) ? statusOf(node) : null) : null;
  }

  get hosts(): readonly (readonly string[])[] {
    return [this.nodes];
  }

  get plan(): ClusterInfo {
    const planNode = (name: string) => {
      const node = { name, host: this.#hostOf(name), ...(this.#nodes.get(name)?.joins && { joins: true }) };
      return this.system.program === undefined ? node : { ...node, address: this.#addressOf(name) };
    };
    const { nodes, seed, systemOptions = {} } = this.#options;
    const dependencies = this.nodes.slice(nodes.length).map(planNode);
    return { id: 'simulation', seed, nodes: nodes.map(planNode), dependencies, options: systemOptions };
  }

  drive<T>(scenario: Promise<T>): Promise<T> {
    return this.#world.clock.drive(scenario, this.clock.nowNs() + this.#options.timeoutMs * 1e6);
  }

  async start(): Promise<ClusterMetadata> {
    const clients = this.#world.host(clientHost).start();
    this.#client = clients.requestClient;
    this.#statusClient = this.#world.host(observerHost).start().requestClient;
    await this.#startClients(clients);
    for (const name of this.nodes) {
      this.#nodes.set(name, this.#createNode(name));
    }

    const serverNodes = this.#options.nodes;
    await this.#startPrograms();
    this.#isStarted = true;
    this.#onFaultsChanged();

    const { cluster: isReady, clusterTimeoutMs = defaultReadyTimeoutMs } = this.system.ready ?? {};
    if (isReady !== undefined) {
      const testedNodes = serverNodes.map((name) => new TestedNode(name, this, clusterTimeoutMs));
      await this.#pollUntilReady('the cluster', clusterTimeoutMs, () => isReady(testedNodes, this.plan));
    }

    const dumps = this.#dumps.size === 0 ? undefined : Object.fromEntries(this.#dumps);
    const { version } = this.system;
    if (version === undefined) {
      return { simulated: true, dumps };
    }
    const first = new TestedNode(present(serverNodes[0], 'the cluster has no nodes'), this, clusterTimeoutMs);
    const systemVersion = await withTimeout(this.clock, clusterTimeoutMs, version(first, this.plan)).catch(
      (error: Error) => `unknown: ${error.message}`,
    );
    return { simulated: true, dumps, systemVersion };
  }

  clientAddress(node: string): Address {
    const { port } = programOf(this.system, node);
    // Clients speak plain HTTP, and a stub's proxy has taken port 443 for TLS.
    return { host: this.#hostOf(node), port: port === 443 && this.#httpErrors.has(node) ? 80 : port };
  }

  async reachableAddress(node: string, port: number): Promise<Address> {
    return { host: this.#hostOf(node), port };
  }

  call(node: string, request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>): void {
    const client = request.path === '/status' ? this.#statusClient : this.#client;
    if (client !== null) {
      client.call(this.clientAddress(node), request, timeoutMs, this.#bindToCaller(done));
    } else {
      this.clock.setTimer(0, () => done(failure(new ChaosError('connection-refused', `${node} is not started`))));
    }
  }

  /** Code that awaits a response must resume where it sent the request, to keep its clock. */
  #bindToCaller(done: Callback<ApiResponse>): Callback<ApiResponse> {
    const clock = this.#callerClock?.();
    return clock === undefined ? done : (outcome) => clock.soon(() => done(outcome));
  }

  async healAll(): Promise<void> {
    this.#requireLinks().healAll();
    this.disks.healAll();
    this.databases.healAll();
    for (const errors of this.#httpErrors.values()) {
      errors.healAll();
    }
    for (const node of this.#nodes.values()) {
      node.setClock({ rate: 1, jumpMs: -node.host.wallSkewMs() });
      await this.resume(node.name);
      await this.restart(node.name);
    }
  }

  /** Pauses a node. All pause methods have the same effect in a simulation. */
  async pause(name: string, _method: PauseMethod): Promise<void> {
    const node = this.#node(name);
    if (node.state !== 'running') {
      return;
    }
    node.host.pause();
    node.state = 'paused';
    node.onFaultsChanged();
  }

  async resume(name: string): Promise<void> {
    const node = this.#node(name);
    if (node.state !== 'paused') {
      return;
    }
    node.host.resume();
    node.state = 'running';
    node.onFaultsChanged();
  }

  async kill(name: string): Promise<void> {
    this.#node(name).stop('killed');
  }

  terminate(name: string): Promise<void> {
    const node = this.#node(name);
    return this.clock.promise((resolve) => {
      const kill = (): void => node.stop('killed');
      let killTimer = this.clock.setTimer(terminationGraceMs, () => {
        if (node.hasClosedServer && isService(this.system)) {
          killTimer = this.clock.setTimer(drainingGraceMs - terminationGraceMs, kill);
        } else {
          kill();
        }
      });
      node.terminate(() => {
        killTimer.cancel();
        resolve();
      });
    });
  }

  /**
   * Restarts a dead node without waiting for it to be ready. A failed start is reported like any
   * other exit.
   */
  async restart(name: string): Promise<void> {
    const node = this.#node(name);
    if (node.state === 'dead') {
      node.start().catch(() => undefined);
    }
  }

  /** Just restarts the node, because a simulated program has only one version. */
  async upgrade(name: string): Promise<string> {
    await this.kill(name);
    await this.restart(name);
    return 'the same program';
  }

  async observe(name: string): Promise<NodeObservation> {
    const { state, exitReason, startCount, isIdle } = this.#node(name);
    const connection = this.#world.network.portState(name, this.clientAddress(name).port);

    if (state === 'dead') {
      return { state, detail: exitReason, pid: null, startCount, connection };
    }
    const detail = isIdle ? `${state} between two jobs` : state;
    // The start count serves as a process ID, because it too changes with every restart.
    return { state, detail, pid: startCount, startCount, connection };
  }

  async lastOutput(name: string): Promise<string> {
    return this.#node(name).lastLines().split('\n').at(-1) ?? '';
  }

  async connections(): Promise<readonly NodeConnection[]> {
    return this.nodes.flatMap((from) =>
      this.nodes.flatMap((to) => {
        const ports = to === from ? [] : this.#world.network.portsUsed(from, to);
        return ports.map((port) => ({ from, to, port, isOutside: false }));
      }),
    );
  }

  onCrash(listener: (crash: NodeCrash) => void): void {
    this.#crashListeners.push(listener);
  }

  onShutdown(listener: (shutdown: ShutdownValue) => void): void {
    this.#shutdownListeners.push(listener);
  }

  serverErrors(originNs: number): ServerErrors {
    return new Map([...this.#nodes].map(([name, node]) => [name, node.serverErrors(originNs)]));
  }

  onRuleViolation(listener: (violation: RuleViolation) => void): void {
    this.#ruleListeners.push(listener);
  }

  async collect(directory: string, originNs = 0): Promise<void> {
    for (const node of this.#nodes.values()) {
      collectSimNode(node, directory, programOf(this.system, node.name).keepFiles, originNs);
    }
  }

  trace(node: string): string {
    return this.#node(node).wholeTrace();
  }

  endTraces(): void {
    for (const node of this.#nodes.values()) {
      node.endTrace?.();
    }
  }

  pendingWork(): readonly PendingWork[] {
    return [...this.#nodes.values()]
      .flatMap((node) => node.pendingWork)
      .filter(
        ({ node, request }) => request === undefined || (this.#options.nodes.includes(node) && this.#mustRespond()),
      );
  }

  #mustRespond(): boolean {
    return whyRequestsMayHang(this.#options, this.#world.network) === null;
  }

  /** Returns whether the request that has just timed out must still end. Warns if not. */
  #onRequestTimeout(): boolean {
    const excuse = whyRequestsMayHang(this.#options, this.#world.network);
    if (excuse !== null && isService(this.system)) {
      this.#warnings.add(`requests that timed out were not checked for hangs, because ${excuse}`);
    }
    return excuse === null;
  }

  findHalfOpenConnection(node: string): string | undefined {
    return findHalfOpenConnection(this.#world.network, node, this.nodes.slice(this.#options.nodes.length));
  }

  startCount(node: string): number {
    return this.#node(node).startCount;
  }

  output(node: string): string {
    return this.#node(node).log;
  }

  async stop(): Promise<void> {
    if (this.#stopped) {
      return;
    }
    for (const node of this.#nodes.values()) {
      node.discard();
    }
    this.#stopped = true;
    for (const client of [this.#client, this.#statusClient]) {
      client?.close();
    }
    if (this.#client !== null) {
      this.#world.host(clientHost).crash();
    }
    this.#client = null;
    this.#statusClient = null;
  }

  /**
   * The names of the noteworthy states that the nodes have reached so far. A swarm uses them to
   * favour options that lead to rare states. They come from the protocol observer and, unless
   * tracing is on, from the node programs themselves.
   */
  reachedStates(): readonly string[] {
    const watched = this.#monitor?.reachedStates([...this.#nodes.values()].map(({ host }) => host.disk)) ?? [];
    return [...watched, ...this.#reachedStates];
  }

  get skippedFaults(): readonly string[] {
    const unfinishedJobs = [...this.#nodes.values()]
      .filter(({ name, hasCompleted }) => !hasCompleted && programOf(this.system, name).intervalMs !== undefined)
      .map(({ name }) => `the cron job ${name} never ran to completion, so its schedule was not tested`);
    return [...this.#warnings, ...unfinishedJobs];
  }

  /** Makes a node's process exit unexpectedly. Used in tests. */
  crash(name: string): void {
    this.#node(name).exitWithError(new Error('crashed'));
  }

  #sampleLatencyNs(link: VirtualLink, kind: TransmissionKind, baseRandom: Random): number {
    if (kind === 'acknowledge') {
      return 0;
    }
    const { linkLatency } = this.#options;
    if (link.from !== observerHost && link.to !== observerHost) {
      return sampleDelayNs(linkLatency, link.random);
    }
    const slot = Math.floor(this.clock.nowNs() / observerSlotNs);
    return sampleDelayNs(linkLatency, baseRandom.fork(`${link.from} ${link.to} ${slot}`));
  }

  #createPartitionFaults(): PartitionFaults {
    return {
      cut: async (fault, links) => this.#requireLinks().cut(fault, links),
      heal: async (fault) => this.#requireLinks().heal(fault),
      hasLink: () => true,
      dropped: async () => this.#requireLinks().dropped(),
    };
  }

  #createNetworkFaults(): NetworkFaults {
    return {
      degrade: async (fault, links, condition) => this.#requireLinks().degrade(fault, links, condition),
      restore: async (fault) => this.#links.restore(fault),
      traffic: async ({ from, to }) => this.#world.network.traffic(from, to),
    };
  }

  #createPowerFaults(): PowerFaults {
    const cutBeforeCall = async (
      name: string,
      call: number | 'tear',
      timeoutMs: number,
      others: readonly string[] = [],
    ) => {
      const stoppedAt = await this.#cutPowerBeforeCall(this.#node(name), call, timeoutMs);
      for (const other of others) {
        this.#node(other).cutPower();
      }
      return stoppedAt;
    };

    return {
      cut: async (name) => {
        this.#node(name).cutPower();
        return [];
      },
      cutBeforeCall,
      cutBeforeTearableSync: (name, timeoutMs, others) => cutBeforeCall(name, 'tear', timeoutMs, others),
    };
  }

  /**
   * Creates the system's monitor of protocol rules. Null if it has none, or the run is unwatched.
   */
  #createMonitor(): ClusterMonitor | null {
    const { system, watched, systemOptions = {}, linkLatency, syncLatency, readLatency } = this.#options;
    const createMonitor = observerHooksOf(system).createMonitor;
    if (!watched || createMonitor === undefined) {
      return null;
    }

    const onViolation = (violation: RuleViolation): void => this.#notify(this.#ruleListeners, violation);
    const onStep = (step: TriggerStep): void => this.#reportStep(step);
    const maxLatencyMs = {
      link: maxDelayMs(linkLatency),
      disk: Math.max(maxDelayMs(syncLatency), maxDelayMs(readLatency)),
    };
    const nowMs = (): number => this.clock.nowNs() / 1e6;
    return createMonitor(onViolation, onStep, { nowMs, maxLatencyMs, options: systemOptions }) ?? null;
  }

  #runningNodeNames(): string[] {
    return this.nodes.filter((name) => this.#node(name).state === 'running');
  }

  #reportStep(step: TriggerStep): void {
    for (const listener of this.#stepListeners) {
      listener(step);
    }
  }

  /** Returns a function that removes the listener. */
  #addStepListener(listener: (step: TriggerStep) => void): () => void {
    this.#stepListeners.add(listener);
    return () => void this.#stepListeners.delete(listener);
  }

  /** Sets up the functions in a user's system definition to run in virtual time. */
  async #startClients(ports: HostPorts): Promise<void> {
    if (!hasSimulatedClients(this.system)) {
      return;
    }

    const getPlan = (): ClusterInfo => this.plan;
    const fail = (error: Error): void => this.#fail(toClientError(error, this.#clientLog));
    const machine: HookedMachine = {
      node: clientHost,
      incarnation: 1,
      random: this.#random,
      trace: null,
      nodeObserver: null,
      onRareState: null,
      exit: fail,
      onTerminate: () => {},
      warn: () => {},
      obstacles: this.#obstacles,
      runScoped: (create) => create(),
      ...ports,
      server: ports.requestServer,
      client: ports.requestClient,
      get cluster() {
        return getPlan();
      },
      log: (line) => {
        this.#clientLog += `${line}\n`;
      },
    };

    const staysConnected = createDisconnectPolicy(() => this.#onRequestTimeout());
    const { system, http, callerClock } = await this.system.simulateClients(machine, this.clock, staysConnected);
    this.system = system;
    this.#callerClock = callerClock;
    if (http !== null) {
      this.#client = http;
      this.#statusClient = http;
    }
  }

  /**
   * Starts the dependencies, then the nodes and workers. An obstacle does not stop that, so that
   * the error lists those of all programs.
   */
  async #startPrograms(): Promise<void> {
    const obstacles = this.#obstacles;
    const start = (names: readonly string[]): Promise<void> =>
      this.#startNodes(names).catch((error: unknown) => {
        // After an obstacle, a failed start is expected. The obstacles are reported below instead.
        if (obstacles.isEmpty) {
          throw obstacles.withSuspects(error);
        }
      });

    const { nodes } = this.#options;
    const workers = workersOf(this.system);
    const dependencies = this.nodes.slice(nodes.length);
    await start(dependencies.filter((name) => !workers.includes(name)));
    await Promise.all([start(nodes), start(workers)]);

    if (obstacles.isEmpty) {
      return;
    }
    await sleep(this.clock, obstacleSearchMs);
    throw obstacles.withSuspects(obstacles.toError(this.system.name));
  }

  /**
   * Starts these nodes and waits until they are ready. A node is ready once the system's `simulate`
   * function has resolved for it and its `ready.node` check has passed.
   */
  async #startNodes(names: readonly string[]): Promise<void> {
    const timeoutMsOf = (name: string) => programOf(this.system, name).ready?.nodeTimeoutMs ?? defaultReadyTimeoutMs;
    // Wait slightly longer than a Node.js program's own startup timeout, whose error is more
    // useful: it names the ports that the program listens on.
    const starts = names.map((name) => startNode(this.#node(name), this.clock, timeoutMsOf(name) + readyPollMs));
    const servesClients = names.some((name) => this.#options.nodes.includes(name));
    if (servesClients) {
      await awaitStarts(starts);
    } else {
      await Promise.all(starts);
    }

    await Promise.all(
      names.map(async (name) => {
        const isReady = programOf(this.system, name).ready?.node;
        // Skip the readiness check for the built-in Raft node (it has no `simulateClients`),
        // because it is ready once its `simulate` function resolves.
        if (isReady === undefined || !hasSimulatedClients(this.#options.system)) {
          return;
        }
        const testedNode = new TestedNode(name, this, timeoutMsOf(name));
        await this.#pollUntilReady(name, timeoutMsOf(name), () => isReady(testedNode, this.plan));
      }),
    );
  }

  /**
   * Retries `check`, a readiness check from the system definition, until it succeeds or times out.
   */
  async #pollUntilReady(subject: string, timeoutMs: number, check: () => Promise<unknown>): Promise<void> {
    let lastError: unknown;
    const isReady = await pollUntil(this.clock, readyPollMs, deadlineAfter(this.clock, timeoutMs), () =>
      withTimeout(this.clock, timeoutMs, check()).then(
        () => true,
        (error: unknown) => {
          lastError = error;
          return null;
        },
      ),
    );

    if (isReady !== null) {
      return;
    }
    const { message } = asChaosError(lastError, 'ready');
    throw new ChaosError('cluster-not-ready', `${subject} runs, but is not ready: ${message}`);
  }

  #requireLinks(): LinkFaults {
    this.#assertRunning();
    return this.#links;
  }

  #cutPowerBeforeCall(node: SimNode, call: number | 'tear', timeoutMs: number): Promise<string | null> {
    return this.clock.promise((resolve) => {
      const end = (stoppedAt: string | null): void => {
        timer.cancel();
        cancelKill();
        node.cutPower();
        resolve(stoppedAt);
      };
      const timer = this.clock.setTimer(timeoutMs, () => end(null));
      const cancelKill = node.host.disk.killAtCall(call, end);
    });
  }

  /** Restarts a node at a spare address. */
  async #move(name: string): Promise<void> {
    // Peers can only authenticate a member that has never connected by its configured address, so a
    // new member keeps it.
    const disks = new Map([...this.#nodes].map(([other, { host }]) => [other, host.disk]));
    const isFirstStart = this.#node(name).startCount <= 1;
    const isNewMember = isFirstStart && observerHooksOf(this.system).isKnownToPeers?.(name, disks) === false;
    await this.kill(name);
    if (isNewMember) {
      return await this.restart(name);
    }

    this.#freeAddresses.push(this.#addressOf(name));
    const address = present(this.#freeAddresses.shift(), 'no spare IP address is left');
    this.#addresses.set(name, address);
    this.#world.network.setAddress(name, address);
    await this.restart(name);
  }

  #createNode(name: string): SimNode {
    const { system, traced, nodes } = this.#options;
    const program: SimulatedProgram = {
      node: name,
      system: programOf(system, name),
      plan: () => this.plan,
      random: this.#random,
      serverKind: this.#options.servers?.[name],
      nextHttpError: (when) => this.#httpErrorsOf(name).nextStatus(when),
      nextWriteDelay: (points) => this.databases.nextDelay(name, points),
      clock: this.clock,
      isSupervised: isSupervised(system, name),
      maintenance: this.maintenance,
    };

    const observers: Observers = {
      traceTime: traced ? () => this.clock.nowNs() : null,
      monitor: nodes.includes(name) ? this.#monitor : null,
      onStep: nodes.includes(name) ? (kind) => this.#reportStep({ kind, node: name }) : undefined,
      onRareState: traced ? null : (state) => void this.#reachedStates.add(state),
      warn: (gap) => void this.#warnings.add(gap),
      recordDump: (digests) => void this.#dumps.set(name, digests),
      obstacles: this.#obstacles,
      onUnsupported: (error) => this.#handleUnsupported(name, error),
      onFaultsChanged: () => this.#onFaultsChanged(),
      onCrash: (crash) => this.#notify(this.#crashListeners, crash),
      onShutdown: (shutdown) => this.#notify(this.#shutdownListeners, shutdown),
    };

    return new SimNode(program, this.#world.host(name), observers);
  }

  /** Ends the simulation or records an obstacle. Returns whether the node should start again. */
  #handleUnsupported(name: string, error: Error): boolean {
    if (error instanceof UsageError || error instanceof AbortedError) {
      this.#fail(error);
      return false;
    }
    return this.#obstacles.add(name, error);
  }

  #onFaultsChanged(): void {
    // During cluster startup, a node that has not been started yet is down, but does not count as
    // faulty.
    const nodes = [...this.#nodes.values()].filter((node) => node.isFaulty && (node.startCount > 0 || this.#isStarted));
    this.#monitor?.onFaultsChanged?.({ nodes: nodes.map(({ name }) => name), links: this.#links.faultyLinks() });
  }

  /** Ends the simulation with an error. */
  #fail(error: ChaosError): void {
    this.#world.clock.schedule(0, () => {
      throw error;
    });
  }

  /**
   * Calls the listeners in a separate simulation event, so that an error in a listener is not
   * attributed to the node.
   */
  #notify<T>(listeners: readonly ((event: T) => void)[], event: T): void {
    this.#world.clock.schedule(0, () => {
      for (const listener of listeners) {
        listener(event);
      }
    });
  }

  #assertRunning(): void {
    if (this.#stopped) {
      throw new ChaosError('stopped', 'the cluster has been stopped');
    }
    if (this.#nodes.size === 0) {
      throw new ChaosError('not-started', 'the cluster has not been started');
    }
  }

  /**
   * Returns the node's name if it runs a Node.js program, which resolves names by DNS. Otherwise
   * returns its address on the simulated network.
   */
  #hostOf(name: string): string {
    return this.system.program === undefined ? this.#addressOf(name) : name;
  }

  #httpErrorsOf(stub: string): HttpErrors {
    return present(this.#httpErrors.get(stub), `${stub} is not a stub`);
  }

  #addressOf(name: string): string {
    return present(this.#addresses.get(name), () => `unknown node ${name}`);
  }

  #node(name: string): SimNode {
    this.#assertRunning();
    return present(this.#nodes.get(name), `unknown node ${name}`);
  }
}

function maxDelayMs(delays: DelayDistribution): number {
  return (delays.kind === 'constant' ? delays.ns : delays.maxNs) / 1e6;
}

async function startNode(node: SimNode, clock: Clock, timeoutMs: number): Promise<void> {
  await withTimeout(clock, timeoutMs, node.start()).catch((error: unknown) => {
    if (error instanceof UsageError) {
      throw error;
    }
    if (node.state === 'dead') {
      throw new StartupExitError(`${node.name} did not start: ${node.log.replace(/^cannot start: /, '')}`);
    }
    throw new ChaosError('node-not-up', `${node.name} did not start within ready.nodeTimeoutMs: ${node.log}`);
  });
}

/**
 * Describes why the simulated process of the clients has ended: a call of `process.exit`, or an
 * error that nothing caught.
 */
function toClientError(cause: Error, log: string): ChaosError {
  const location = parseStack(cause.stack ?? '').find(isUserCode);
  const locationSuffix = location === undefined ? '' : ` at ${location}`;
  if (cause.message.endsWith('process.exit was called')) {
    return new AbortedError('exited', `a client called process.exit${locationSuffix}`, {
      remedy: 'Throw an error instead of calling process.exit.',
    });
  }
  return new UsageError('client-failed', `a client failed${locationSuffix}: ${lastLines(log) || cause.message}`, {
    remedy: "Await each promise in the system's module, and listen for the `error` events of its drivers.",
    cause,
  });
}
