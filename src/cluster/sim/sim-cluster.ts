import { present } from '../../base/assert.ts';
import { AbortedError, asChaosError, type Callback, ChaosError, failure, UsageError } from '../../base/errors.ts';
import { type Clock, deadlineAfter, inTime, pollUntil } from '../../base/ports/clock.ts';
import type { Delays } from '../../base/ports/conditions.ts';
import type { Address, ApiRequest, ApiResponse, RequestClient } from '../../base/ports/network.ts';
import { type Random, type RenewableRandom, renewableRandom } from '../../base/random.ts';
import { isUserCode, locationsIn } from '../../base/subprocess/call-stack.ts';
import type { NodeConnection } from '../../checker/health/never-hit.ts';
import type { BrokenRule } from '../../checker/protocol.ts';
import type { TransmissionKind } from '../../simulator/world/connection.ts';
import { drawDelayNs } from '../../simulator/world/delays.ts';
import type { VirtualLink } from '../../simulator/world/link.ts';
import { type HostPorts, type MemoryWorld, memoryWorld } from '../../simulator/world/world.ts';
import { defaultReadyTimeoutMs } from '../../system/define-system.ts';
import {
  type ClusterPlan,
  dependenciesOf,
  orBackend,
  programOf,
  type SimulatedMachine,
  type SystemDefinition,
} from '../../system/definition.ts';
import type { ClusterWatch, TakenStep } from '../../system/observer.ts';
import { TestedNode } from '../../system/tested-node.ts';
import type {
  AddressFaults,
  ClockFaults,
  Cluster,
  ClusterFacts,
  ClusterOptions,
  Link,
  NetworkFaults,
  NodeCrash,
  NodeObservation,
  PartitionFaults,
  PauseMethod,
  PowerFaults,
} from '../cluster.ts';
import { terminationGraceMs } from '../cluster.ts';
import { lastLines } from '../last-lines.ts';
import { awaitStarts, ExitAtStart } from '../startup.ts';
import { collectSimNode } from './collect.ts';
import { simDirectories } from './directory-faults.ts';
import { simDisks } from './disk-faults.ts';
import { LinkFaults } from './link-faults.ts';
import { exchange, probe, probePort, tryConnect } from './prober.ts';
import { type Observers, SimNode, type SimulatedProgram } from './sim-node.ts';

const clientHost = 'clients';
/**
 * The simulated host from which the harness sends status requests. It is separate from the clients' host, so that these requests do not change the
 * random latencies that clients get.
 *
 * Its own latencies are derived from the current time, in 5 ms slots, rather than drawn from a random sequence. The time that a fault spends on
 * status requests therefore does not depend on how many were sent before.
 */
const observerHost = 'observer';
const readyPollMs = 50;
/**
 * Spare addresses for the fault that moves a node to a new address. The node's old address becomes a spare in turn. There are only two, so that a
 * node soon ends up with another node's former address.
 */
const spareAddresses = ['spare-1', 'spare-2'];

export interface SimOptions extends ClusterOptions {
  /** The system that the nodes run. It must define `simulate`. */
  readonly system: SystemDefinition;
  /** The values of the system's own options. */
  readonly systemOptions?: Readonly<Record<string, string>>;
  /** The baseline latencies for messages between nodes, disk syncs and disk reads. */
  readonly linkLatency: Delays;
  readonly syncLatency: Delays;
  readonly readLatency: Delays;
  /** Whether the nodes write traces. */
  readonly traced: boolean;
  /** Whether the harness checks the protocol rules after every step that a node takes. */
  readonly watched: boolean;
  /** The scenario timeout, in simulated milliseconds. A scenario that exceeds it is rejected with `virtual-timeout`. */
  readonly patienceMs: number;
  /** The cluster's random number generator. Derived from the seed by default. */
  readonly random?: RenewableRandom;
}

/**
 * An in-memory simulated cluster. It runs the same program as the containers, but in virtual time, and its behaviour is fully determined by the seed.
 */
export class SimCluster implements Cluster {
  readonly backend = 'sim';
  system: SystemDefinition;
  readonly nodes: readonly string[];
  readonly clock;
  readonly partitions: PartitionFaults;
  readonly network: NetworkFaults;
  readonly power: PowerFaults;
  readonly disks;
  readonly clocks: ClockFaults;
  readonly addresses: AddressFaults;
  readonly directories;
  readonly machine = null;
  readonly detach = null;
  readonly pauseMethods = ['freezer', 'signal'] as const;
  readonly seesLeader;
  readonly onStep;
  readonly #options: SimOptions;
  readonly #random: Random;
  readonly #world: MemoryWorld;
  readonly #links: LinkFaults;
  readonly #nodes = new Map<string, SimNode>();
  /** Machines belonging to other clusters that were started from copies of this cluster's data. */
  readonly #copies: SimNode[] = [];
  readonly #addresses: Map<string, string>;
  readonly #freeAddresses = [...spareAddresses];
  readonly #crashListeners: ((crash: NodeCrash) => void)[] = [];
  readonly #watch: ClusterWatch | null;
  readonly #ruleListeners: ((broken: BrokenRule) => void)[] = [];
  #client: RequestClient | null = null;
  /** The client that sends status requests to the nodes. */
  #observer: RequestClient | null = null;
  readonly #reached = new Set<string>();
  readonly #notTried = new Set<string>();
  #clientLog = '';
  #isStarted = false;
  #stopped = false;

  constructor(options: SimOptions) {
    const { system, nodes, seed, random: drawn = renewableRandom(seed) } = options;
    const { linkLatency, syncLatency, readLatency } = options;
    this.system = system;
    this.nodes = [...nodes, ...dependenciesOf(system).keys()];
    this.#addresses = new Map(this.nodes.map((name) => [name, name]));
    this.#options = options;
    const random = drawn.byMoment(() => this.clock.nowNs());
    this.#random = random;
    const decide = (link: VirtualLink, kind: TransmissionKind): number => {
      if (kind === 'acknowledge') return 0;
      const isObserver = link.from === observerHost || link.to === observerHost;
      const ofMoment = (): Random => drawn.fork(`${link.from} ${link.to} ${Math.floor(this.clock.nowNs() / 5e6)}`);
      return drawDelayNs(linkLatency, isObserver ? ofMoment() : link.random);
    };
    this.#world = memoryWorld(random, { network: { decide }, disk: { syncLatency, readLatency } });
    this.clock = this.#world.clock;
    this.#links = new LinkFaults(this.#world.network, () => this.#faultsChanged());
    this.partitions = this.#partitionFaults();
    this.network = this.#networkFaults();
    this.power = {
      cut: async (name) => this.#node(name).cutPower(),
      cutBefore: async (name, call, patienceMs, others = []) => {
        const stoppedAt = await this.#cutBefore(this.#node(name), call, patienceMs);
        for (const other of others) this.#node(other).cutPower();
        return stoppedAt;
      },
    };
    this.disks = simDisks((name) => this.#node(name));
    this.clocks = {
      set: async (name, change) => this.#node(name).setClock(change),
      read: async (name) => this.#node(name).host.readClock(),
    };
    this.addresses = { move: (name) => this.#move(name) };
    const judge = system.observer?.directories;
    this.directories =
      judge === undefined
        ? null
        : simDirectories(judge, {
            ...{ cluster: this, nodes: this.#nodes },
            client: () => present(this.#observer, 'the cluster has started'),
            makeCopy: (machine, node, copied, plan) => this.#makeCopy(machine, node, copied, plan),
            broken: (rule) => this.#tell(this.#ruleListeners, rule),
          });
    const watchCluster = options.watched ? system.observer?.watch : undefined;
    const stepListeners = new Set<(step: TakenStep) => void>();
    const stepped = (step: TakenStep): void => {
      for (const listener of stepListeners) listener(step);
    };
    const maxLatencyMs = { link: maxMsOf(linkLatency), disk: Math.max(maxMsOf(syncLatency), maxMsOf(readLatency)) };
    const watched = { nowMs: () => this.clock.nowNs() / 1e6, maxLatencyMs, options: options.systemOptions ?? {} };
    const watch = watchCluster?.((broken) => this.#tell(this.#ruleListeners, broken), stepped, watched) ?? null;
    const listen = (listener: (step: TakenStep) => void) => {
      stepListeners.add(listener);
      return () => void stepListeners.delete(listener);
    };
    this.onStep = watch && listen;
    this.#watch = watch;
    this.seesLeader =
      watch &&
      (() =>
        watch.leaderAmong(
          this.nodes.filter((name) => this.#node(name).state === 'running' && this.#node(name).trueContent === null),
        ));
  }

  get hosts(): readonly (readonly string[])[] {
    return [this.nodes];
  }

  get plan(): ClusterPlan {
    const planned = (name: string) => ({
      name,
      host: this.#hostOf(name),
      ...(this.system.program !== undefined && { address: this.#addressOf(name) }),
    });
    const { nodes, seed, systemOptions = {} } = this.#options;
    const dependencies = this.nodes.slice(nodes.length).map(planned);
    return { id: 'simulation', seed, nodes: nodes.map(planned), dependencies, options: systemOptions };
  }

  drive<T>(scenario: Promise<T>): Promise<T> {
    return this.#world.clock.drive(scenario, this.clock.nowNs() + this.#options.patienceMs * 1e6);
  }

  async start(late: readonly string[] = []): Promise<ClusterFacts> {
    const clients = this.#world.host(clientHost).start();
    this.#client = clients.requestClient;
    this.#observer = this.#world.host(observerHost).start().requestClient;
    await this.#startClients(clients);
    for (const name of this.nodes) this.#nodes.set(name, this.#makeNode(name));
    const serving = this.#options.nodes;
    await this.#started(this.nodes.slice(serving.length));
    await this.#started(serving.filter((name) => !late.includes(name)));
    this.#isStarted = true;
    this.#faultsChanged();
    const { cluster: isReady, clusterTimeoutMs = defaultReadyTimeoutMs } = this.system.ready ?? {};
    if (isReady !== undefined) {
      const tested = serving.map((name) => new TestedNode(name, this, clusterTimeoutMs));
      await this.#poll('the cluster', clusterTimeoutMs, () => isReady(tested, this.plan));
    }
    const { version } = this.system;
    if (version === undefined) return { simulated: true };
    const first = new TestedNode(present(serving[0], 'a node serves clients'), this, clusterTimeoutMs);
    const systemVersion = await inTime(this.clock, clusterTimeoutMs, version(first, this.plan)).catch(
      (thrown: Error) => `unknown: ${thrown.message}`,
    );
    return { simulated: true, systemVersion };
  }

  clientAddress(node: string): Address {
    return { host: this.#hostOf(node), port: programOf(this.system, node).port };
  }

  async reach(node: string, port: number): Promise<Address> {
    return { host: this.#hostOf(node), port };
  }

  call(node: string, request: ApiRequest, timeoutMs: number, done: Callback<ApiResponse>): void {
    const client = request.path === '/status' ? this.#observer : this.#client;
    if (client !== null) client.call(this.clientAddress(node), request, timeoutMs, done);
    else this.clock.setTimer(0, () => done(failure(new ChaosError('connection-refused', `${node} is not started`))));
  }

  async healAll(): Promise<void> {
    this.#mustRun();
    this.#links.healAll();
    this.disks.mendAll();
    await this.directories?.undoAll();
    for (const node of this.#nodes.values()) {
      node.setClock({ rate: 1, jumpMs: -node.host.wallAheadMs() });
      await this.resume(node.name);
      await this.restart(node.name);
    }
  }

  /** Pauses a node. All pause methods have the same effect in a simulation. */
  async pause(name: string, _how: PauseMethod): Promise<void> {
    const node = this.#node(name);
    if (node.state !== 'running') return;
    node.host.pause();
    node.state = 'paused';
    node.faultsChanged();
  }

  async resume(name: string): Promise<void> {
    const node = this.#node(name);
    if (node.state !== 'paused') return;
    node.host.resume();
    node.state = 'running';
    node.faultsChanged();
  }

  async kill(name: string): Promise<void> {
    this.#node(name).end('killed');
  }

  terminate(name: string): Promise<void> {
    const node = this.#node(name);
    return this.clock.promise((resolve) => {
      const late = this.clock.setTimer(terminationGraceMs, () => node.end('killed'));
      node.terminate(() => {
        late.cancel();
        resolve();
      });
    });
  }

  /** Restarts a dead node without waiting for it to be ready. A failed start is reported like any other exit. */
  async restart(name: string): Promise<void> {
    const node = this.#node(name);
    if (node.state === 'dead') node.start().catch(() => undefined);
  }

  /** Just restarts the node, because a simulated program has only one version. */
  async upgrade(name: string): Promise<string> {
    await this.kill(name);
    await this.restart(name);
    return 'the same program';
  }

  async observe(name: string): Promise<NodeObservation> {
    const { state, death, starts } = this.#node(name);
    const observer = this.#world.network.host(observerHost);
    const { port } = this.clientAddress(name);
    const tried = await tryConnect(this.clock, observer, this.#addressOf(name), port);
    // An ordinary Node.js program listens through `Sockets`, whose ports a connection of `Network` does not reach.
    const connection = tried === 'refused' && this.#world.network.acceptsSockets(name, port) ? 'accepted' : tried;
    return {
      state,
      detail: state === 'dead' ? death : state,
      pid: state === 'dead' ? null : starts,
      starts,
      connection,
    };
  }

  async lastWords(name: string): Promise<string> {
    return lastLines(this.#node(name).log).split('\n').at(-1) ?? '';
  }

  async connections(): Promise<readonly NodeConnection[]> {
    return this.nodes.flatMap((from) =>
      this.nodes.flatMap((to) => {
        const ports = to === from ? [] : this.#world.network.portsUsed(from, to).filter((port) => port !== probePort);
        return ports.map((port) => ({ from, to, port, isOutside: false }));
      }),
    );
  }

  onCrash(listener: (crash: NodeCrash) => void): void {
    this.#crashListeners.push(listener);
  }

  onBrokenRule(listener: (broken: BrokenRule) => void): void {
    this.#ruleListeners.push(listener);
  }

  async collect(directory: string): Promise<void> {
    for (const node of this.#nodes.values()) collectSimNode(node, directory, programOf(this.system, node.name).keep);
  }

  output(node: string): string {
    return this.#node(node).log;
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    for (const node of [...this.#nodes.values(), ...this.#copies]) node.discard();
    this.#stopped = true;
    for (const client of [this.#client, this.#observer]) client?.close();
    if (this.#client !== null) this.#world.host(clientHost).crash();
    this.#client = null;
    this.#observer = null;
  }

  /**
   * The names of the noteworthy states that the nodes have reached so far. A swarm uses them to favour options that lead to rare states. They come
   * from the protocol observer and, unless tracing is on, from the node programs themselves.
   */
  reachedStates(): readonly string[] {
    const watched = this.#watch?.reachedStates([...this.#nodes.values()].map(({ host }) => host.disk)) ?? [];
    return [...watched, ...this.#reached];
  }

  get notTried(): readonly string[] {
    return [...this.#notTried];
  }

  /** Makes a node's process exit unexpectedly. Used in tests. */
  crash(name: string): void {
    this.#node(name).endedBy(new Error('crashed'));
  }

  /** Sets up the functions in a user's system definition to run in virtual time. */
  async #startClients(ports: HostPorts): Promise<void> {
    const { simulateClients } = this.system;
    if (simulateClients === undefined) return;
    const getPlan = (): ClusterPlan => this.plan;
    const fail = (error: Error): void => this.#fail(clientFailure(error, this.#clientLog));
    const machine: SimulatedMachine = {
      ...{ node: clientHost, start: 1, random: this.#random, trace: null, watch: null, reached: null, exit: fail },
      onTerminate: () => {},
      notTried: () => {},
      forRun: (make) => make(),
      ...{ ...ports, server: ports.requestServer, client: ports.requestClient },
      get cluster() {
        return getPlan();
      },
      log: (line) => {
        this.#clientLog += `${line}\n`;
      },
    };
    const { system, http } = await simulateClients(machine, this.clock);
    this.system = system;
    if (http !== null) [this.#client, this.#observer] = [http, http];
  }

  /**
   * Starts these nodes and waits until they are ready. A node is ready once the system's `simulate` function has resolved for it and its `ready.node`
   * check has passed.
   */
  async #started(names: readonly string[]): Promise<void> {
    const timeoutMsOf = (name: string) => programOf(this.system, name).ready?.nodeTimeoutMs ?? defaultReadyTimeoutMs;
    // A `program` has a timeout of its own, whose error also names the ports that it listens on.
    const starts = names.map((name) => started(this.#node(name), this.clock, timeoutMsOf(name) + readyPollMs));
    await (names.some((name) => this.#options.nodes.includes(name)) ? awaitStarts(starts) : Promise.all(starts));
    await Promise.all(
      names.map(async (name) => {
        const isReady = programOf(this.system, name).ready?.node;
        // Only a user's definition has clients to simulate. The built-in node's check would repeat what `simulate` has shown.
        if (isReady === undefined || this.#options.system.simulateClients === undefined) return;
        const tested = new TestedNode(name, this, timeoutMsOf(name));
        await this.#poll(name, timeoutMsOf(name), () => isReady(tested, this.plan));
      }),
    );
  }

  /** Retries `look`, a readiness check from the system definition, until it succeeds or times out. */
  async #poll(what: string, timeoutMs: number, look: () => Promise<unknown>): Promise<void> {
    let problem: unknown;
    const isReady = await pollUntil(this.clock, readyPollMs, deadlineAfter(this.clock, timeoutMs), () =>
      inTime(this.clock, timeoutMs, look()).then(
        () => true,
        (thrown: unknown) => {
          problem = thrown;
          return null;
        },
      ),
    );
    if (isReady !== null) return;
    const { message } = asChaosError(problem, 'ready');
    throw new ChaosError('cluster-not-ready', `${what} runs, but is not ready: ${message}`);
  }

  #partitionFaults(): PartitionFaults {
    return {
      cut: async (fault, links) => {
        this.#mustRun();
        this.#links.cut(fault, links);
      },
      heal: async (fault) => {
        this.#mustRun();
        this.#links.heal(fault);
      },
      joins: () => true,
      dropped: async () => {
        this.#mustRun();
        return this.#links.dropped();
      },
      probe: () => this.#probe(),
    };
  }

  #networkFaults(): NetworkFaults {
    return {
      degrade: async (fault, links, condition) => {
        this.#mustRun();
        this.#links.degrade(fault, links, condition);
      },
      restore: async (fault) => this.#links.restore(fault),
      traffic: async ({ from, to }) => this.#world.network.traffic(from, to),
      echo: ({ from, to }, count, messageBytes) =>
        exchange(this.clock, this.#node(from).prober, this.#addressOf(to), { count, messageBytes }),
    };
  }

  async #probe(): Promise<readonly Link[]> {
    this.#mustRun();
    const links = this.nodes.flatMap((from) => this.nodes.filter((to) => to !== from).map((to) => ({ from, to })));
    const open = await Promise.all(
      links.map(({ from, to }) => probe(this.clock, this.#node(from).prober, this.#addressOf(to))),
    );
    return links.filter((_, place) => open[place]);
  }

  #cutBefore(node: SimNode, call: number, patienceMs: number): Promise<string | null> {
    return this.clock.promise((resolve) => {
      const end = (stoppedAt: string | null): void => {
        late.cancel();
        cancelStop();
        node.cutPower();
        resolve(stoppedAt);
      };
      const late = this.clock.setTimer(patienceMs, () => end(null));
      const cancelStop = node.host.disk.stopAt(call, end);
    });
  }

  async #move(name: string): Promise<void> {
    // The others cannot tell a member that they have never met from an impostor, unless it has the address that they know.
    const disks = new Map([...this.#nodes].map(([other, { host }]) => [other, host.disk]));
    const isNew = this.#node(name).starts <= 1 && this.system.observer?.directories?.isKnown(name, disks) === false;
    await this.kill(name);
    if (isNew) return await this.restart(name);
    this.#freeAddresses.push(this.#addressOf(name));
    const address = present(this.#freeAddresses.shift(), 'there are more addresses than nodes');
    this.#addresses.set(name, address);
    this.#world.network.readdress(name, address);
    await this.restart(name);
  }

  #makeNode(name: string): SimNode {
    const { system, traced, nodes } = this.#options;
    return this.#makeMachine(
      name,
      {
        ...{ node: name, system: programOf(system, name), plan: () => this.plan, random: this.#random },
        ...(system.restart !== undefined && { supervisorClock: this.clock }),
      },
      {
        traceTime: traced ? () => this.clock.nowNs() : null,
        watch: nodes.includes(name) ? this.#watch : null,
        reached: traced ? null : (state: string) => void this.#reached.add(state),
      },
    );
  }

  #makeCopy(machine: string, node: string, system: SystemDefinition, plan: ClusterPlan): SimNode {
    const program = { node, system, plan: () => plan, random: this.#random };
    const copy = this.#makeMachine(machine, program, { traceTime: null, watch: null, reached: null });
    this.#copies.push(copy);
    return copy;
  }

  #makeMachine(
    name: string,
    program: SimulatedProgram,
    observers: Pick<Observers, 'traceTime' | 'watch' | 'reached'>,
  ): SimNode {
    const refused = (error: Error): void =>
      this.#fail(
        error instanceof UsageError || error instanceof AbortedError
          ? error
          : new UsageError('not-simulated', `${name} cannot be simulated: ${error.message}`, {
              remedy: `docs/services.md says what can be simulated.${orBackend('docker', this.system)}`,
            }),
      );
    const notTried = (what: string): void => void this.#notTried.add(what);
    const crashed = (crash: NodeCrash): void => this.#tell(this.#crashListeners, crash);
    const { host, network } = this.#world;
    const faultsChanged = (): void => this.#faultsChanged();
    return new SimNode(
      program,
      host(name),
      network.host(name),
      { ...observers, refused, notTried, faultsChanged },
      crashed,
    );
  }

  #faultsChanged(): void {
    // Nodes that have yet to start for the first time have no fault.
    const nodes = [...this.#nodes.values()].filter((node) => node.isFaulty && (node.starts > 0 || this.#isStarted));
    this.#watch?.faultsChanged?.({ nodes: nodes.map(({ name }) => name), links: this.#links.faulty() });
  }

  /** Ends the simulation with an error. */
  #fail(error: ChaosError): void {
    this.#world.clock.schedule(0, () => {
      throw error;
    });
  }

  /** Calls the listeners in a separate simulation event, so that an error in a listener is not attributed to the node. */
  #tell<T>(listeners: readonly ((news: T) => void)[], news: T): void {
    this.#world.clock.schedule(0, () => {
      for (const listener of listeners) listener(news);
    });
  }

  #mustRun(): void {
    if (this.#stopped) throw new ChaosError('stopped', 'the cluster has been stopped');
    if (this.#nodes.size === 0) throw new ChaosError('not-started', 'the cluster has not been started');
  }

  /** Programs and their clients resolve names by DNS, so they get the node's name. A `simulate` function uses the network's addresses directly. */
  #hostOf(name: string): string {
    return this.system.program === undefined ? this.#addressOf(name) : name;
  }

  #addressOf(name: string): string {
    return present(this.#addresses.get(name), () => `${name} is a node of this cluster`);
  }

  #node(name: string): SimNode {
    this.#mustRun();
    return present(this.#nodes.get(name), `${name} is a node of this cluster`);
  }
}

function maxMsOf(delays: Delays): number {
  return (delays.kind === 'constant' ? delays.ns : delays.maxNs) / 1e6;
}

async function started(node: SimNode, clock: Clock, timeoutMs: number): Promise<void> {
  await inTime(clock, timeoutMs, node.start()).catch((error: unknown) => {
    if (error instanceof UsageError) throw error;
    if (node.state === 'dead') throw new ExitAtStart(`${node.name} did not start: ${node.log}`);
    throw new ChaosError('node-not-up', `${node.name} did not start within ready.nodeTimeoutMs: ${node.log}`);
  });
}

/** Describes why the simulated process of the clients has ended: a call of `process.exit`, or an error that nothing caught. */
function clientFailure(cause: Error, log: string): ChaosError {
  const location = locationsIn(cause.stack ?? '').find(isUserCode);
  const where = location === undefined ? '' : ` at ${location}`;
  if (cause.message.endsWith('process.exit was called'))
    return new AbortedError('exited', `a client called process.exit${where}`, { remedy: 'Throw an error instead.' });
  return new UsageError('client-failed', `a client failed${where}: ${lastLines(log) || cause.message}`, {
    remedy: "Await each promise in the system's module, and listen for the `error` events of its drivers.",
    cause,
  });
}
