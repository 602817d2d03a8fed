import type { DelayDistribution } from '../../base/ports/conditions.ts';
import type { CrashOrigins } from '../../checker/health/crashes.ts';
import type { ServerErrors } from '../../checker/health/failed-requests.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import type { ShutdownValue } from '../../history/event-values.ts';
import type { MemoryWorld } from '../../simulator/world/world.ts';
import { dependenciesOf } from '../../system/dependencies.ts';
import { type ClusterMonitor, observerHooksOf, type Trigger } from '../../system/observer.ts';
import type { Inspector, PendingWork } from '../inspector.ts';
import { findHalfOpenConnection, mustRequestsEnd } from './hangs.ts';
import { Listeners } from './listeners.ts';
import type { SimOptions } from './options.ts';
import type { Observers, SimNode } from './sim-node.ts';

/** The nodes of a simulated cluster. */
interface SimNodes {
  /** Empty until the cluster starts. */
  all(): readonly SimNode[];
  /** Throws unless the cluster is running. */
  get(name: string): SimNode;
}

/**
 * Gives the harness direct access to the state of simulated nodes, and notifies it of shutdowns,
 * violations of the protocol's rules, and triggers.
 */
export class SimInspector implements Inspector {
  readonly leader: Inspector['leader'];
  readonly status: Inspector['status'];
  /**
   * The monitor sees the nodes' protocol state, and checks it against the protocol's rules. Null if
   * the system has no monitor, or if the run has turned these checks off (`watched` is false).
   */
  readonly monitor: ClusterMonitor | null;
  readonly #options: SimOptions;
  readonly #world: MemoryWorld;
  readonly #nodes: SimNodes;
  readonly #dependencies: readonly string[];
  readonly #shutdownListeners: Listeners<ShutdownValue>;
  readonly #ruleListeners: Listeners<RuleViolation>;
  readonly #triggerListeners = new Set<(trigger: Trigger) => void>();
  readonly #reachedStates = new Set<string>();

  constructor(options: SimOptions, world: MemoryWorld, nodes: SimNodes) {
    this.#options = options;
    this.#world = world;
    this.#nodes = nodes;
    this.#dependencies = [...dependenciesOf(options.system).keys()];
    this.#shutdownListeners = new Listeners(world.clock);
    this.#ruleListeners = new Listeners(world.clock);

    // Only a monitor sees inside the nodes, so leaders are unknown without one.
    const monitor = this.#createMonitor();
    this.monitor = monitor;
    this.leader = monitor === null ? null : () => monitor.findLeader(this.#runningNodeNames());
    const statusOf = monitor?.statusOf;
    this.status = statusOf ? (node) => (this.#runningNodeNames().includes(node) ? statusOf(node) : null) : null;
  }

  /** Returns the callbacks through which a node reports to this inspector. */
  observersOf(name: string): Pick<Observers, 'traceTime' | 'monitor' | 'onTrigger' | 'onRareState' | 'onShutdown'> {
    const { traced, nodes } = this.#options;
    return {
      traceTime: traced ? () => this.#world.clock.nowNs() : null,
      monitor: nodes.includes(name) ? this.monitor : null,
      onTrigger: nodes.includes(name) ? (kind) => this.#reportTrigger({ kind, node: name }) : undefined,
      onRareState: traced ? null : (state) => void this.#reachedStates.add(state),
      onShutdown: (shutdown) => this.#shutdownListeners.notify(shutdown),
    };
  }

  onTrigger(listener: (trigger: Trigger) => void): () => void {
    this.#triggerListeners.add(listener);
    return () => void this.#triggerListeners.delete(listener);
  }

  onTraceLine(node: string, listener: (line: string) => void): () => void {
    const { listeners } = this.#nodes.get(node).trace;
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }

  onRuleViolation(listener: (violation: RuleViolation) => void): void {
    this.#ruleListeners.add(listener);
  }

  onShutdown(listener: (shutdown: ShutdownValue) => void): void {
    this.#shutdownListeners.add(listener);
  }

  output(node: string): Iterable<string> {
    const { output } = this.#nodes.get(node);
    output.flush();
    return output.all.lines();
  }

  trace(node: string, start: number): string {
    return this.#nodes.get(node).updateTrace().read(start);
  }

  endTraces(): void {
    for (const node of this.#nodes.all()) {
      node.endTrace?.();
    }
  }

  /**
   * Returns the unfinished work that the run should wait for: running cron jobs, which have no
   * `request`, and the requests to the system's own nodes, if it must answer every request.
   */
  pendingWork(): readonly PendingWork[] {
    return this.#nodes
      .all()
      .flatMap((node) => node.pendingWork)
      .filter(
        ({ node, request }) =>
          request === undefined || (this.#options.nodes.includes(node) && mustRequestsEnd(this.#options)),
      );
  }

  findHalfOpenConnection(node: string): string | undefined {
    return findHalfOpenConnection(this.#world.network, node, this.#dependencies);
  }

  hasStalledConnection(node: string): boolean {
    return this.#world.network.hasStalledSocket(node);
  }

  handlesSigterm(node: string): boolean {
    return this.#nodes.get(node).handlesSigterm;
  }

  crashOrigins(): CrashOrigins {
    return new Map(this.#nodes.all().map((node) => [node.name, node.crashOrigins]));
  }

  serverErrors(originNs: number): ServerErrors {
    return new Map(this.#nodes.all().map((node) => [node.name, node.serverErrors(originNs)]));
  }

  /**
   * The names of the noteworthy states that the nodes have reached so far. A swarm uses them to
   * favour options that lead to rare states. They come from the monitor and, unless tracing is on,
   * from the node programs themselves.
   */
  reachedStates(): readonly string[] {
    const watched = this.monitor?.reachedStates(this.#nodes.all().map(({ host }) => host.disk)) ?? [];
    return [...watched, ...this.#reachedStates];
  }

  #createMonitor(): ClusterMonitor | null {
    const { system, watched, systemOptions = {}, linkLatency, syncLatency, readLatency } = this.#options;
    const createMonitor = observerHooksOf(system).createMonitor;
    if (!watched || createMonitor === undefined) {
      return null;
    }

    const onViolation = (violation: RuleViolation): void => this.#ruleListeners.notify(violation);
    const onTrigger = (trigger: Trigger): void => this.#reportTrigger(trigger);
    const maxLatencyMs = {
      link: maxDelayMs(linkLatency),
      disk: Math.max(maxDelayMs(syncLatency), maxDelayMs(readLatency)),
    };
    const nowMs = (): number => this.#world.clock.nowNs() / 1e6;
    return createMonitor(onViolation, onTrigger, { nowMs, maxLatencyMs, options: systemOptions }) ?? null;
  }

  #runningNodeNames(): string[] {
    return [...this.#options.nodes, ...this.#dependencies].filter((name) => this.#nodes.get(name).state === 'running');
  }

  #reportTrigger(trigger: Trigger): void {
    for (const listener of this.#triggerListeners) {
      listener(trigger);
    }
  }
}

function maxDelayMs(delays: DelayDistribution): number {
  return (delays.kind === 'constant' ? delays.ns : delays.maxNs) / 1e6;
}
