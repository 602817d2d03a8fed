import { type CancellableSleep, type Clock, cancellableSleep, pollUntil } from '../base/ports/clock.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { DenseTriggerKind } from '../system/observer.ts';
import type { ServiceMonitor, WriteMonitor } from './ports.ts';
import { waitForTrigger } from './triggers.ts';

const electionPollMs = 2;
const writePollMs = 2;
const failoverPollMs = 300;
const defaultPollMs = 20;

/** The things that a nemesis waits for between and during its faults. `stop` ends every wait. */
export class Waits {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  #endNs: number;
  readonly #sleeper: CancellableSleep;
  /**
   * The timeout of the latest `forTrigger` call. It is cancelled when the awaited trigger occurs,
   * so it cannot share `#sleeper`, whose cancellation ends all waits.
   */
  #triggerSleeper: CancellableSleep | null = null;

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
    this.#triggerSleeper?.cancel();
  }

  /** Moves the deadline, for the waits that begin from now on. */
  endAt(endNs: number): void {
    this.#endNs = endNs;
  }

  /** The time until the deadline. Negative afterwards. */
  remainingMs(): number {
    return (this.#endNs - this.#clock.nowNs()) / 1e6;
  }

  sleep(durationMs: number): Promise<void> {
    return this.#sleeper.sleep(durationMs);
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

    await this.sleep(Math.max(0, minMs - pollMs));
    while (this.#hasTimeUntil(lastPollNs)) {
      const leader = await this.#cluster.view.leader('brief');
      if (leader !== null && leader !== oldLeader) {
        break;
      }
      await this.sleep(pollMs);
    }
    await this.sleep(Math.max(0, minEndNs - this.#clock.nowNs()) / 1e6);
  }

  /** Waits until a node other than `oldLeader` leads. */
  async forElection(oldLeader: string | null, timeoutMs: number): Promise<void> {
    const deadlineNs = this.#clock.nowNs() + timeoutMs * 1e6;
    while (this.#hasTimeUntil(deadlineNs)) {
      const leader = await this.#cluster.view.leader('brief');
      if (leader !== null && leader !== oldLeader) {
        return;
      }
      await this.sleep(electionPollMs);
    }
  }

  /**
   * Waits until the nodes that a fault has spared serve their clients. The fault began at
   * `sinceNs`, and affects the nodes in `hit`.
   */
  async forService(service: ServiceMonitor, hit: readonly string[], sinceNs: number): Promise<void> {
    const deadlineNs = Math.min(this.#endNs, sinceNs + service.timeoutMs * 1e6);
    while (this.#hasTimeUntil(deadlineNs) && !service.isServed(sinceNs, hit)) {
      await this.sleep(failoverPollMs * this.#cluster.timeScale);
    }
  }

  /** Waits until all nodes have acknowledged a write. Resolves to false on timeout. */
  async forWrites(writes: WriteMonitor, timeoutMs: number): Promise<boolean> {
    const deadlineNs = this.#clock.nowNs() + Math.min(timeoutMs, writes.timeoutMs) * 1e6;
    while (this.#hasTimeUntil(deadlineNs)) {
      if (writes.haveAllWritten()) {
        return true;
      }
      await this.sleep(writePollMs);
    }
    return false;
  }

  /**
   * Waits until a node reports a trigger of this kind, such as taking a snapshot or becoming the
   * leader. Ignores the first `skipCount` such triggers. Resolves to that node, or to null on
   * timeout.
   */
  forTrigger(
    kind: DenseTriggerKind,
    timeoutMs: number,
    skipCount: number,
    nodes?: readonly string[],
  ): Promise<string | null> {
    this.#triggerSleeper = cancellableSleep(this.#clock);
    return waitForTrigger(
      this.#cluster,
      kind,
      this.#triggerSleeper,
      this.isStopped ? 0 : Math.max(0, timeoutMs),
      skipCount,
      nodes,
    );
  }

  #hasTimeUntil(deadlineNs: number): boolean {
    return !this.isStopped && this.#clock.nowNs() < deadlineNs;
  }
}
