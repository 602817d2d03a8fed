import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { type ExitCause, outsideCulprit } from '../../checker/health/crashes.ts';
import { type ClusterPlan, type PlannedNode, programOf, type SystemDefinition } from '../../system/definition.ts';
import type { ClusterOptions, NodeCrash } from '../cluster.ts';
import { restartDelayMs, Supervisor } from '../supervisor.ts';
import { noLinkFaults } from './agent/protocol.ts';
import type { AgentLink } from './agent-link.ts';
import { lackedMemory, lastWords } from './collect.ts';
import { attachPods } from './compose/attach-pods.ts';
import type { ServiceContainer } from './compose/compose-project.ts';
import { clusterLabels, type Engine, type Engines, labelNames, withinMs } from './engine.ts';
import type { AgentDiskFaults } from './faults/disk-faults.ts';
import type { AgentLinkFaults } from './faults/link-faults.ts';
import type { PodImages } from './images/images.ts';
import { makePods, type Pod } from './make-pods.ts';
import { type NodeExit, type NodeWatch, watchNodes } from './node-watch.ts';

interface DockerNodesOptions {
  readonly clusterId: string;
  readonly cluster: ClusterOptions;
  /** The names of all nodes, including dependencies. */
  readonly nodes: readonly string[];
  readonly system: SystemDefinition;
  readonly systemOptions: ClusterPlan['options'];
  /** The value of RAFT_CHAOS_SUBNET, or null if it is unset. */
  readonly subnet: string | null;
  readonly say: (line: string) => void;
  /** The disk fault injector, or null if disk and power faults are disabled. */
  readonly disks: AgentDiskFaults | null;
  /** Whether the nodes' clocks may be changed. */
  readonly hurtsClocks: boolean;
  /** Called after an existing container has restarted and been given a new agent. */
  readonly startedAgain: (node: string) => Promise<void>;
}

/** The timeout for fetching a node's last output from its engine, in milliseconds. An unreachable engine never responds. */
const wordsMs = 10_000;

/** Tracks a cluster's nodes and their agents, including any left by a partially failed start. Also reports node crashes. */
export class DockerNodes {
  readonly links = new Map<string, AgentLink>();
  readonly crashes: CrashReports;
  /** The cluster's link faults. Null until the cluster has started. */
  linkFaults: AgentLinkFaults | null = null;
  readonly #options: DockerNodesOptions;
  readonly #pods = new Map<string, Pod>();
  #plan: ClusterPlan;
  #watch: NodeWatch | null = null;
  #making: Promise<unknown> | null = null;
  /** Whether the nodes are existing containers that the harness did not create. */
  #isAttached = false;
  #isStopped = false;

  constructor(options: DockerNodesOptions) {
    this.#options = options;
    const { clusterId, cluster, system, systemOptions } = options;
    this.#plan = { id: clusterId, seed: cluster.seed, nodes: [], dependencies: [], options: systemOptions };
    this.crashes = new CrashReports({
      agentAnswers: async (node) => {
        // Skip this check for containers that the harness did not create. There, the agent always exits with the node, so a missing agent does not
        // rule out a crash.
        if (!this.#isAttached)
          await present(this.links.get(node), 'an agent is there before its node').request('state', {});
      },
      diskExplains: async (node) => options.disks?.explains(node) ?? null,
      lastWords: (node) => this.lastWords(node),
      lackedMemory: async (node) => {
        const pod = this.#pods.get(node);
        return pod === undefined ? null : lackedMemory(pod.process.container);
      },
      isSupervised: system.restart !== undefined,
      revive: async (node) => {
        await this.#pods.get(node)?.process.revive();
      },
      leave: (node) => {
        if (this.#watch !== null) this.#watch.life(node).isLeftDead = true;
      },
    });
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  get plan(): ClusterPlan {
    return this.#plan;
  }

  /** Whether there may be containers or a network to remove. */
  get hasBegun(): boolean {
    return this.#making !== null;
  }

  /** The pods created so far, in the order of the cluster's nodes. */
  get pods(): readonly Pod[] {
    return this.#options.nodes.flatMap((node) => this.#pods.get(node) ?? []);
  }

  pod(node: string): Pod | undefined {
    return this.#pods.get(node);
  }

  async lastWords(node: string, about?: RegExp): Promise<string> {
    const pod = this.#pods.get(node);
    return pod === undefined ? '' : withinMs(wordsMs, lastWords(pod.process.container, about));
  }

  /** Creates the containers for all nodes, and resolves to their subnet. `dependenciesReady` is called to wait until the dependencies are ready. */
  async make(engines: Engines, images: PodImages, dependenciesReady: () => Promise<void>): Promise<string> {
    const made = this.#make(engines, images, dependenciesReady);
    this.#making = made;
    return made;
  }

  /** Uses existing containers as nodes. */
  async attachTo(engine: Engine, images: PodImages, services: readonly ServiceContainer[]): Promise<null> {
    this.#isAttached = true;
    const attached = this.#attachTo(engine, images, services);
    this.#making = attached;
    await attached;
    return null;
  }

  /** Stops creating containers and waits for any creations in progress, so that `stop` can find everything it must remove. */
  async letGo(): Promise<void> {
    this.#isStopped = true;
    await this.#making?.catch(() => undefined);
    await this.crashes.stop();
    await Promise.all([...this.links.values()].map((link) => link.close()));
    this.#watch?.close();
  }

  async #make(engines: Engines, images: PodImages, dependenciesReady: () => Promise<void>): Promise<string> {
    const { clusterId, cluster, nodes, system, subnet: chosen, say } = this.#options;
    const listeners = this.#listeners();
    const dockers = engines.map(({ docker }) => docker);
    const watch = await watchNodes(dockers, {
      nodes,
      filters: { label: [`${labelNames.cluster}=${clusterId}`, `${labelNames.role}=node`] },
      nodeOf: ({ Attributes }) => Attributes[labelNames.node],
      ended: listeners.ended,
      started: listeners.started,
    });
    this.#watch = watch;
    const { subnet } = await makePods(engines, {
      ...listeners,
      ...{ say, nodes, system, dependenciesReady },
      runId: cluster.runId,
      planned: (all) => this.#planned(all),
      images,
      watch,
      intercepted: { disks: this.#options.disks !== null, clocks: this.#options.hurtsClocks },
      throwIfStopped: () => this.throwIfStopped(),
      labels: clusterLabels(cluster.runId, clusterId),
      subnet: chosen,
    });
    return subnet;
  }

  async #attachTo(engine: Engine, images: PodImages, services: readonly ServiceContainer[]): Promise<void> {
    const { clusterId, cluster, system } = this.#options;
    const nodes = await attachPods(engine, {
      ...this.#listeners(),
      services,
      runId: cluster.runId,
      portOf: (node) => programOf(system, node).port,
      labels: clusterLabels(cluster.runId, clusterId),
      agentImage: images.agent.reference,
      hurtsDisks: this.#options.disks !== null,
      watching: (begun) => {
        this.#watch = begun;
      },
      startedAgain: async (node) => {
        await Promise.all([this.linkFaults?.apply(), this.#options.startedAgain(node)]);
      },
      faultsAt: (node) => this.linkFaults?.faultsAt(node) ?? noLinkFaults,
    });
    this.#planned(nodes);
  }

  #planned(all: readonly PlannedNode[]): ClusterPlan {
    const serving = this.#options.cluster.nodes;
    const nodes = all.filter(({ name }) => serving.includes(name));
    this.#plan = { ...this.#plan, nodes, dependencies: all.filter((node) => !nodes.includes(node)) };
    return this.#plan;
  }

  #listeners() {
    return {
      ended: (exit: NodeExit) => this.crashes.ended(exit),
      started: (node: string) => {
        this.crashes.started(node);
        this.#options.disks?.started(node);
      },
      linked: (node: string, link: AgentLink) => void this.links.set(node, link),
      made: (pod: Pod) => void this.#pods.set(pod.node, pod),
    };
  }

  throwIfStopped(): void {
    if (this.#isStopped) throw new ChaosError('stopped', 'the cluster was stopped while it was starting');
  }
}

interface CrashWitness {
  /** Rejects if the node's agent has exited. An agent's exit kills its node, so in that case the node's exit does not count as a crash. */
  agentAnswers(node: string): Promise<unknown>;
  /** The last lines of the node's output, with a note if it ran out of memory. */
  lastWords(node: string): Promise<string>;
  /**
   * Reports whether the node was OOM-killed, and if so, whether it hit the container's memory limit or the machine ran out. Null if it was not
   * OOM-killed.
   */
  lackedMemory(node: string): Promise<'memory-limit' | 'machine-memory' | null>;
  /** Reports whether a disk fault explains the node's exit, and if so, whether the fault is still active. */
  diskExplains(node: string): Promise<'broken' | 'mended' | null>;
  /** Whether the system expects a supervisor to restart crashed nodes. If so, the harness restarts them. */
  readonly isSupervised: boolean;
  revive(node: string): Promise<void>;
  /** Records that the node will not be restarted. */
  leave(node: string): void;
}

/** The exit code of a process killed by SIGKILL: 128 + 9. */
const killedExitCode = 137;

/** Reports node exits that were not caused by a fault or by the controller. */
class CrashReports {
  readonly #witness: CrashWitness;
  readonly #listeners: ((crash: NodeCrash) => void)[] = [];
  readonly #underWay = new Set<Promise<void>>();
  readonly #supervisor = new Supervisor();
  /** The last exit of each node that has not started since. */
  readonly #lastExits = new Map<string, NodeExit>();
  #stopped = false;

  constructor(witness: CrashWitness) {
    this.#witness = witness;
  }

  onCrash(listener: (crash: NodeCrash) => void): void {
    this.#listeners.push(listener);
  }

  /** Must be called for every node exit, in order. Resolves once the exit has been classified, which is before any restart. */
  async ended(exit: NodeExit): Promise<void> {
    if (this.#stopped) return;
    this.#lastExits.set(exit.node, exit);
    const classified = this.#report(exit);
    const handled = classified
      .then((restart) => (restart === null ? undefined : this.#revive(exit, restart)))
      .finally(() => this.#underWay.delete(handled));
    this.#underWay.add(handled);
    await Promise.allSettled([classified]);
  }

  /** Cancels a pending restart of the node, which would otherwise undo a later exit. */
  started(node: string): void {
    this.#lastExits.delete(node);
  }

  /** Ignores all later exits. Resolves once the earlier ones have been reported. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.allSettled(this.#underWay);
  }

  /** Reports the exit if it is a crash. Resolves to the number of the consecutive restart that is due, or to null if none is. */
  async #report({ node, exitCode, isAskedToEnd, kill, signalled }: NodeExit): Promise<number | null> {
    if (isAskedToEnd) return null;
    // Exit code 137 after the harness sent SIGKILL is not a crash. With any other exit code, the process exited on its own before the signal arrived,
    // so it may have crashed.
    if (exitCode === killedExitCode && (await kill?.catch(() => true))) return null;
    const agentLives = await this.#witness.agentAnswers(node).then(
      () => true,
      () => false,
    );
    if (!agentLives) return null;
    const isExplained = await this.#witness.diskExplains(node).catch(() => null);
    if (isExplained !== null) return isExplained === 'mended' ? 1 : null;
    const output = await this.#witness.lastWords(node).catch(() => '');
    const cause = await this.#causeOf(node, exitCode, signalled);
    const mayRestart = this.#witness.isSupervised && exitCode !== 0 && outsideCulprit(cause) === null;
    const restart = mayRestart ? this.#supervisor.nextRestart(node, performance.now()) : null;
    const crash = { node, cause, exitCode, output, ...(restart === null ? {} : { restart }) };
    for (const listener of this.#listeners) listener(crash);
    if (restart === null) this.#witness.leave(node);
    return restart;
  }

  async #revive(exit: NodeExit, restart: number): Promise<void> {
    await sleep(restartDelayMs(restart));
    if (this.#stopped || this.#lastExits.get(exit.node) !== exit) return;
    // Ignore a failed restart. The recovery phase at the end of the run will notice that the node is missing.
    await this.#witness.revive(exit.node).catch(() => undefined);
  }

  async #causeOf(node: string, exitCode: number | null, signalled: boolean): Promise<ExitCause> {
    if (signalled) return 'operator';
    if (exitCode !== killedExitCode) return 'itself';
    return (await this.#witness.lackedMemory(node).catch(() => null)) ?? 'unknown-signal';
  }
}
