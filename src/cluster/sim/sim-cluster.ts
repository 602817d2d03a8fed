// The simulated backend: the port `Cluster`, implemented on the hosts of simulator/world.
//
// Each node and each dependency has a host of its own (sim-node.ts). Two more hosts are exempt from
// faults: one runs the clients, and the other sends the harness's status requests (clients.ts).
//
// Nothing happens unless `drive` is running the virtual clock. Every random choice derives from the
// seed, so the same calls at the same virtual times give the same run.

import { present } from '../../base/assert.ts';
import { AbortedError, type Callback, ChaosError, failure, UsageError } from '../../base/errors.ts';
import { HttpErrors } from '../../base/http-errors.ts';
import type { Address, ApiRequest, ApiResponse } from '../../base/ports/network.ts';
import { type Random, seededRandom, timeSeededRandom } from '../../base/random.ts';
import { timeScaleOf } from '../../base/time-scale.ts';
import type { NodeConnection } from '../../history/event-values.ts';
import { type MemoryWorld, memoryWorld } from '../../simulator/world/world.ts';
import { type ClusterInfo, emptySecrets } from '../../system/cluster-info.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { dependenciesOf, isSupervised, programOf } from '../../system/dependencies.ts';
import { observerHooksOf } from '../../system/observer.ts';
import { Obstacles } from '../../system/obstacles.ts';
import { stubsOf } from '../../system/stubs.ts';
import type { Route } from '../../system/tested-node.ts';
import {
  type AddressFaults,
  type ClockFaults,
  type Cluster,
  type ClusterMetadata,
  type NetworkFaults,
  type NodeCrash,
  type NodeObservation,
  type PartitionFaults,
  type PauseMethod,
  type PowerFaults,
  type StubFaults,
  servingNodes,
  terminationGraceMs,
} from '../cluster.ts';
import { Groups } from '../groups.ts';
import { NodeReadiness, readVersion } from '../readiness.ts';
import type { ClusterView } from '../view.ts';
import { AddressTable } from './addresses.ts';
import { simulatedBreakpoints } from './breakpoints.ts';
import { SimClientFaults } from './client-faults.ts';
import { SimClients } from './clients.ts';
import { collectSimData, collectSimNode } from './collect.ts';
import { createDiskFaults } from './disk-faults.ts';
import { mustRequestsEnd } from './hangs.ts';
import { SimInspector } from './inspector.ts';
import { LateWrites } from './late-writes.ts';
import { sampleLatencyNs } from './latency.ts';
import { LinkFaults } from './link-faults.ts';
import { Listeners } from './listeners.ts';
import { createMaintenance } from './maintenance.ts';
import type { SimOptions } from './options.ts';
import { createPowerFaults } from './power-faults.ts';
import { type Observers, SimNode, type SimulatedProgram } from './sim-node.ts';
import { startPrograms, waitForCluster } from './startup.ts';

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
  readonly clients: SimClientFaults;
  readonly power: PowerFaults;
  readonly disks;
  readonly clocks: ClockFaults;
  readonly addresses: AddressFaults;
  /** Injects the fault `late-writes`, in which a simulated database delays its writes. */
  readonly databases: LateWrites;
  /** Injects HTTP errors into stubs, the stand-ins for outside services such as a payment API. */
  readonly stubs: StubFaults = {
    inject: async (fault, stub, error) => this.#httpErrorsOf(stub).inject(fault, error),
    heal: async (fault, stub) => this.#httpErrorsOf(stub).heal(fault),
  };
  readonly pods = null;
  /** Wipes a node's disk or changes its files, and keeps the node down meanwhile. */
  readonly maintenance = createMaintenance((name) => this.#node(name));
  readonly breakpoints = simulatedBreakpoints((name) => this.#node(name).events);
  /** The real machine's load is not measured, because it does not affect virtual time. */
  readonly machine = null;
  /** Simulated nodes cannot be left running after the run. */
  readonly detach = null;
  readonly pauseMethods = ['freezer', 'signal'] as const;
  readonly groups: Groups;
  readonly readiness = new NodeReadiness(this);
  readonly inspector: SimInspector;
  readonly #options: SimOptions;
  readonly #random: Random;
  readonly #world: MemoryWorld;
  readonly #links: LinkFaults;
  readonly #nodes = new Map<string, SimNode>();
  readonly #httpErrors = new Map<string, HttpErrors>();
  readonly #addresses: AddressTable;
  readonly #clients: SimClients;
  #mayRestart: (node: string) => boolean = () => false;
  readonly #crashListeners: Listeners<NodeCrash>;
  readonly #secrets = emptySecrets();
  readonly #warnings = new Set<string>();
  /** For each database, the hashes of its initial data, which are stored with the run. */
  readonly #dumps = new Map<string, object>();
  /**
   * Obstacles are features that a program uses but the simulator does not support. During startup
   * they are collected, so that one error can list them all. After startup, an obstacle ends the
   * simulation at once.
   */
  readonly #obstacles: Obstacles = new Obstacles(() => {
    if (this.#isStarted) {
      this.#fail(this.#obstacles.toError(this.system.name));
    }
  });
  #isStarted = false;
  #stopped = false;

  constructor(options: SimOptions) {
    const { system, nodes, seed } = options;
    const { linkLatency, syncLatency, readLatency } = options;
    this.system = system;
    this.nodes = [...nodes, ...dependenciesOf(system).keys()];
    this.#options = options;
    this.timeScale = timeScaleOf(system.tuning?.timing?.(options.systemOptions ?? {}).electionTimeoutMs[0]);

    const baseRandom = seededRandom(seed);
    const random = timeSeededRandom(seed, () => this.clock.nowNs());
    this.#random = random;
    this.#world = memoryWorld(random, {
      network: {
        decide: (link, kind) => sampleLatencyNs(link, kind, linkLatency, this.clock, baseRandom),
        timeScale: this.timeScale,
      },
      disk: { syncLatency, readLatency },
    });
    this.clock = this.#world.clock;
    this.#addresses = new AddressTable(this.nodes, this.#world.network);
    this.#clients = new SimClients(this.#world);
    this.#crashListeners = new Listeners(this.clock);

    this.#links = new LinkFaults(this.#world.network, () => this.#onFaultsChanged());
    this.partitions = this.#createPartitionFaults();
    this.network = this.#createNetworkFaults();
    this.clients = new SimClientFaults(this.#world.network, () => this.#requireLinks());
    this.power = createPowerFaults(this.clock, (name) => this.#node(name));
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

    this.inspector = new SimInspector(options, this.#world, {
      all: () => [...this.#nodes.values()],
      get: (name) => this.#node(name),
    });
    this.groups = new Groups(this, servingNodes(this));
  }

  get view(): ClusterView {
    return this.groups.focused;
  }

  /** The nodes, grouped by the real machine that they run on. All simulated nodes share one. */
  get hosts(): readonly (readonly string[])[] {
    return [this.nodes];
  }

  /** Describes the cluster to the system's definition: its nodes, addresses and options. */
  get plan(): ClusterInfo {
    const planNode = (name: string) => ({
      name,
      host: this.#hostOf(name),
      ...(this.#nodes.get(name)?.joins && { joins: true }),
      ...(this.system.program !== undefined && { address: this.#addresses.addressOf(name) }),
    });
    const { nodes, seed, systemOptions = {} } = this.#options;
    const dependencies = this.nodes.slice(nodes.length).map(planNode);
    return {
      id: 'simulation',
      seed,
      nodes: nodes.map(planNode),
      dependencies,
      options: systemOptions,
      secrets: this.#secrets,
    };
  }

  drive<T>(work: Promise<T>): Promise<T> {
    return this.#world.clock.drive(work, this.clock.nowNs() + this.#options.timeoutMs * 1e6);
  }

  async start(): Promise<ClusterMetadata> {
    this.system = await this.#clients.start(this.system, {
      random: this.#random,
      obstacles: this.#obstacles,
      plan: () => this.plan,
      fail: (error) => this.#fail(error),
      onRequestTimeout: () => this.#onRequestTimeout(),
    });
    for (const name of this.nodes) {
      this.#nodes.set(name, this.#createNode(name));
    }

    await startPrograms({
      cluster: this,
      options: this.#options,
      obstacles: this.#obstacles,
      nodeOf: (name) => this.#node(name),
    });
    this.#isStarted = true;
    this.#onFaultsChanged();

    await waitForCluster(this);

    const dumps = this.#dumps.size === 0 ? undefined : Object.fromEntries(this.#dumps);
    const systemVersion = await readVersion(this);
    return { simulated: true, dumps, ...(systemVersion !== undefined && { systemVersion }) };
  }

  clientAddress(node: string): Address {
    const { port } = programOf(this.system, node);
    // Clients speak plain HTTP, so they use port 80 of a stub, whose port 443 expects TLS.
    return { host: this.#hostOf(node), port: port === 443 && this.#httpErrors.has(node) ? 80 : port };
  }

  async reachableAddress(node: string, port: number): Promise<Address> {
    return { host: this.#hostOf(node), port };
  }

  call(
    node: string,
    request: ApiRequest,
    timeoutMs: number,
    done: Callback<ApiResponse>,
    { port, ...route }: Route = {},
  ): void {
    if (this.#clients.isRunning) {
      const address = port === undefined ? this.clientAddress(node) : { host: this.#hostOf(node), port };
      this.#clients.call(address, request, timeoutMs, done, route, this.clients.isActive);
    } else {
      this.clock.setTimer(0, () => done(failure(new ChaosError('connection-refused', `${node} is not started`))));
    }
  }

  async healAll(): Promise<void> {
    this.#requireLinks().healAll();
    this.clients.forgetAll();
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
      const killTimer = this.clock.setTimer(terminationGraceMs, () => node.stop('killed'));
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
    const { state, exitReason, exitCode, startCount, isIdle } = this.#node(name);
    const connection = this.#world.network.portState(name, this.clientAddress(name).port);

    if (state === 'dead') {
      return { state, detail: exitReason, exitCode, pid: null, startCount, connection };
    }
    const detail = isIdle ? `${state} between two jobs` : state;
    // The start count serves as a process ID, because it too changes with every restart.
    return { state, detail, pid: startCount, startCount, connection };
  }

  async lastOutput(name: string): Promise<string> {
    return this.#node(name).output.last().output.split('\n').at(-1) ?? '';
  }

  async connections(): Promise<readonly NodeConnection[]> {
    return this.nodes.flatMap((from) =>
      this.nodes.flatMap((to) => {
        const ports = to === from ? [] : this.#world.network.portsUsed(from, to);
        return ports.map((port) => ({ from, to, port, isOutside: false }));
      }),
    );
  }

  supervise(mayRestart: (node: string) => boolean): void {
    this.#mayRestart = mayRestart;
  }

  onCrash(listener: (crash: NodeCrash) => void): void {
    this.#crashListeners.add(listener);
  }

  async collect(directory: string, originNs = 0): Promise<void> {
    for (const node of this.#nodes.values()) {
      collectSimNode(node, directory, originNs);
    }
  }

  async collectData(directory: string): Promise<void> {
    for (const node of this.#nodes.values()) {
      collectSimData(node, directory, programOf(this.system, node.name).keepFiles);
    }
  }

  startCount(node: string): number {
    return this.#node(node).startCount;
  }

  async stop(): Promise<void> {
    if (this.#stopped) {
      return;
    }
    for (const node of this.#nodes.values()) {
      node.discard();
    }
    this.#stopped = true;
    this.readiness.stop();
    this.#clients.stop();
  }

  /** Warnings about what this run has left untested. They are not limited to faults. */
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

  /**
   * Called when a client's request times out. Returns whether it counts as a hang if the node never
   * answers that request. This is so only for a service, and only if the workload's operations
   * cannot legitimately block, as on a lock. If they can, a warning says that hangs go unchecked.
   */
  #onRequestTimeout(): boolean {
    if (this.#options.mayBlock && this.#options.mustRespond) {
      this.#warnings.add(
        "requests that timed out were not checked for hangs, because this workload's operations may block",
      );
    }
    return mustRequestsEnd(this.#options);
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
      traffic: async ({ from, to, port }) => this.#world.network.traffic(from, to, port),
    };
  }

  #requireLinks(): LinkFaults {
    this.#assertRunning();
    return this.#links;
  }

  /** Restarts a node at a spare address. */
  async #move(name: string): Promise<void> {
    // A member that has never connected to its peers keeps its address, because they can
    // authenticate it only by the configured address.
    const disks = new Map([...this.#nodes].map(([other, { host }]) => [other, host.disk]));
    const isFirstStart = this.#node(name).startCount <= 1;
    const isNewMember = isFirstStart && observerHooksOf(this.system).isKnownToPeers?.(name, disks) === false;
    await this.kill(name);
    if (isNewMember) {
      return await this.restart(name);
    }

    this.#addresses.moveToSpare(name);
    await this.restart(name);
  }

  #createNode(name: string): SimNode {
    const { system } = this.#options;
    const program: SimulatedProgram = {
      node: name,
      system: this.#options.nodes.includes(name) ? this.system : programOf(system, name),
      plan: () => this.plan,
      random: this.#random,
      serverKind: this.#options.servers?.[name],
      nextHttpError: (when) => this.#httpErrorsOf(name).nextStatus(when),
      nextWriteDelay: (points) => this.databases.nextDelay(name, points),
      clock: this.clock,
      isSupervised: isSupervised(system, name),
      mayRestart: () => this.#mayRestart(name),
      maintenance: this.maintenance,
    };

    const observers: Observers = {
      ...this.inspector.observersOf(name),
      warn: (warning) => void this.#warnings.add(warning),
      recordDump: (digests) => void this.#dumps.set(name, digests),
      obstacles: this.#obstacles,
      onUnsupported: (error) => this.#handleUnsupported(name, error),
      onFaultsChanged: () => this.#onFaultsChanged(),
      onCrash: (crash) => this.#crashListeners.notify(crash),
    };

    return new SimNode(program, this.#world.host(name), observers);
  }

  /**
   * Handles a node's use of something that cannot be simulated, by ending the simulation or
   * recording an obstacle. Returns whether the node should be started again.
   */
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
    this.inspector.monitor?.onFaultsChanged?.({
      nodes: nodes.map(({ name }) => name),
      links: this.#links.faultyLinks(),
    });
  }

  /** Ends the simulation with an error. */
  #fail(error: ChaosError): void {
    this.#world.clock.schedule(0, () => {
      throw error;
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
    return this.system.program === undefined ? this.#addresses.addressOf(name) : name;
  }

  #httpErrorsOf(stub: string): HttpErrors {
    return present(this.#httpErrors.get(stub), `${stub} is not a stub`);
  }

  #node(name: string): SimNode {
    this.#assertRunning();
    return present(this.#nodes.get(name), `unknown node ${name}`);
  }
}
