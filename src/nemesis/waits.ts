import { type CancellableSleep, type Clock, cancellableSleep, pollUntil } from '../base/ports/clock.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { isMonitored } from '../cluster/inspector.ts';
import { statusTimeoutsMs } from '../cluster/view.ts';
import type { DenseTriggerKind, Trigger } from '../system/observer.ts';
import type { ServiceMonitor, WriteMonitor } from './ports.ts';

const electionPollMs = 2;
const writePollMs = 2;
/** `forFailover` leaves one interval for its last request, so that must not take longer. */
const failoverPollMs = statusTimeoutsMs.election;
const defaultPollMs = 20;
/** Half of the time after which the healing of a change of members is given up. */
const maxSilentHealingMs = 15_000;

/** The things that a nemesis waits for between and during its faults. `stop` ends every wait. */
export class Waits {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  #endNs: number;
  readonly #sleeper: CancellableSleep;
  readonly #forks = new Set<Waits>();
  #detach = (): void => {};

  /**
   * `endNs` is the deadline until which the nemesis may act. Like all times here, it is on the
   * cluster's clock.
   */
  constructor(cluster: Cluster, endNs: number) {
    this.#cluster = cluster;
    this.#clock = cluster.clock;
    this.#endNs = endNs;
    this.#sleeper = cancellableSleep(cluster.clock);
  }

  get isStopped(): boolean {
    return this.#sleeper.isCancelled;
  }

  stop(): void {
    this.#sleeper.cancel();
    this.#detach();
    for (const fork of this.#forks) {
      fork.stop();
    }
  }

  /** Returns waits with their own deadline. They stop with these, and can also be stopped alone. */
  fork(endNs = this.#endNs): Waits {
    const fork = new Waits(this.#cluster, endNs);
    this.#forks.add(fork);
    fork.#detach = () => this.#forks.delete(fork);
    if (this.isStopped) {
      fork.stop();
    }
    return fork;
  }

  /** Moves the deadline, for the waits that begin from now on. */
  endAt(endNs: number): void {
    this.#endNs = endNs;
  }

  /** The time until the deadline. Negative afterwards. */
  remainingMs(): number {
    return (this.#endNs - this.#clock.nowNs()) / 1e6;
  }

  /** A negative duration counts as 0. */
  sleep(durationMs: number): Promise<void> {
    return this.#sleeper.sleep(Math.max(0, durationMs));
  }

  /** Sleeps until this time of the cluster's clock, unless it has passed. */
  async until(timeNs: number): Promise<void> {
    if (timeNs > this.#clock.nowNs()) {
      await this.sleep((timeNs - this.#clock.nowNs()) / 1e6);
    }
  }

  /** Resolves to the first result of `attempt` that is not null, or to null on timeout. */
  poll<Result>(
    timeoutMs: number,
    attempt: () => Promise<Result | null>,
    intervalMs = defaultPollMs * this.#cluster.timeScale,
  ): Promise<Result | null> {
    const deadlineNs = Math.min(this.#endNs, this.#clock.nowNs() + timeoutMs * 1e6);
    return pollUntil(this.#clock, intervalMs, { isExpired: () => !this.#hasTimeUntil(deadlineNs) }, attempt);
  }

  /**
   * Waits for `minMs`, or up to twice that if `oldLeader` has no successor by then. If the old
   * leader came back before being replaced, the failover would go untested.
   */
  async forFailover(oldLeader: string, minMs: number): Promise<void> {
    const pollMs = failoverPollMs * this.#cluster.timeScale;
    const minEndNs = this.#clock.nowNs() + minMs * 1e6;
    const lastPollNs = Math.min(this.#endNs, minEndNs + minMs * 1e6) - pollMs * 1e6;

    await this.sleep(minMs - pollMs);
    await this.#pollBefore(lastPollNs, pollMs, () => this.#isReplaced(oldLeader));
    await this.sleep((minEndNs - this.#clock.nowNs()) / 1e6);
  }

  /** Waits until a node other than `oldLeader` leads. */
  async forElection(oldLeader: string | null, timeoutMs: number): Promise<void> {
    const deadlineNs = this.#clock.nowNs() + timeoutMs * 1e6;
    await this.#pollBefore(deadlineNs, electionPollMs, () => this.#isReplaced(oldLeader));
  }

  /**
   * Waits until the nodes that a fault has spared serve their clients. The fault began at
   * `sinceNs`, and affects the nodes in `hit`.
   */
  async forService(service: ServiceMonitor, hit: readonly string[], sinceNs: number): Promise<void> {
    const deadlineNs = Math.min(this.#endNs, sinceNs + service.timeoutMs * 1e6);
    await this.#pollBefore(deadlineNs, failoverPollMs * this.#cluster.timeScale, () => service.isServed(sinceNs, hit));
  }

  /**
   * Waits for faults to heal while clients are silent, and calls `resumeLoad` if that takes long. A
   * new leader that appends no no-op entry cannot change its members until a client has written.
   */
  async forHealing(healing: Promise<unknown>, resumeLoad: () => void): Promise<void> {
    const timer = this.#clock.setTimer(maxSilentHealingMs * this.#cluster.timeScale, resumeLoad);
    try {
      await healing;
    } finally {
      timer.cancel();
    }
  }

  /** Waits until all nodes have acknowledged a write. Resolves to false on timeout. */
  async forWrites(writes: WriteMonitor, timeoutMs: number): Promise<boolean> {
    const deadlineNs = this.#clock.nowNs() + Math.min(timeoutMs, writes.timeoutMs) * 1e6;
    return this.#pollBefore(deadlineNs, writePollMs, () => writes.haveAllWritten());
  }

  /**
   * Waits until one of `nodes` reports a trigger of this kind. Resolves to that node, or to null on
   * timeout. Ignores the first `skipCount` such triggers, unless they are detected by polling.
   */
  async forTrigger(kind: DenseTriggerKind, timeoutMs: number, skipCount = 0, nodes = this.#cluster.nodes) {
    const cluster = this.#cluster;
    const timeout = this.fork();
    const skipped = isMonitored(cluster) ? skipCount : 0;
    const reporters: string[] = [];
    const onTrigger = (trigger: Trigger): void => {
      if (trigger.kind === kind && nodes.includes(trigger.node)) {
        reporters.push(trigger.node);
      }
      if (reporters.length > skipped) {
        timeout.stop();
      }
    };

    const unsubscribe = cluster.inspector?.onTrigger(onTrigger);
    if (!isMonitored(cluster)) {
      void cluster.view.pollTriggers(nodes, timeout.#sleeper, onTrigger);
    }
    await timeout.sleep(timeoutMs);
    timeout.stop();
    unsubscribe?.();
    return reporters[skipped] ?? null;
  }

  /** Unlike `poll`, makes no attempt at or after the deadline, which would prolong a fault. */
  async #pollBefore(deadlineNs: number, intervalMs: number, isDone: () => boolean | Promise<boolean>) {
    while (this.#hasTimeUntil(deadlineNs)) {
      if (await isDone()) {
        return true;
      }
      await this.sleep(intervalMs);
    }
    return false;
  }

  async #isReplaced(oldLeader: string | null): Promise<boolean> {
    const leader = await this.#cluster.view.leader('election');
    return leader !== null && leader !== oldLeader;
  }

  #hasTimeUntil(deadlineNs: number): boolean {
    return !this.isStopped && this.#clock.nowNs() < deadlineNs;
  }
}
