// The time and the load of one episode. Its waits are measured in election timeouts, and all of
// them end when the episode is over.

import { nowMs } from '../../base/ports/clock.ts';
import type { LoadControl } from '../nemesis.ts';
import type { FaultDeps, WriteMonitor } from '../ports.ts';
import type { Waits } from '../waits.ts';

/** The timeouts of the waits, in election timeouts. */
const timeouts = {
  injection: 0.1,
  request: 0.3,
  write: 0.6,
  nextEvent: 1,
  event: 2,
  progress: 3,
  fillLog: 8,
  liveness: 7,
};
export type Timeout = keyof typeof timeouts;
/** This outlasts the outage that the check `progress` allows a system without `failoverMs`. */
const minLivenessTimeoutMs = 5000;
/** Polls slow down if they send requests, because those take most of a simulation's CPU time. */
const pollsPerElection = { first: 32, last: 3 };

/** The shares of the run's rate that clients send. A step that needs many writes uses all of it. */
export interface LoadShares {
  /** In a step that needs a few writes. */
  readonly busy: number;
  readonly idle: number;
}

export interface PlayerDeps extends FaultDeps {
  readonly writes: WriteMonitor;
  readonly load: LoadControl;
  readonly loadShares: LoadShares;
  readonly wait: Waits;
  /** If false, a crash is skipped if it would leave no node running. */
  readonly mayKillAll: boolean;
  /** The patterns of the file operations and lines of output that clients' requests cause. */
  readonly routine: readonly string[];
  /** Called with the duration of a failover that nothing has sped up or slowed down. */
  readonly onFailover: (durationMs: number) => void;
}

export class Pace {
  /** Whether the cluster has failed to settle. No further fault may then be injected. */
  isStuck = false;
  readonly #deps: PlayerDeps;
  readonly #electionMs: number;
  #isSilent = false;

  constructor(deps: PlayerDeps, electionMs: number) {
    this.#deps = deps;
    this.#electionMs = electionMs;
  }

  get isSilent(): boolean {
    return this.#isSilent;
  }

  get isOver(): boolean {
    return this.isStuck || this.#deps.wait.isStopped || this.#deps.wait.remainingMs() <= 0;
  }

  setSilent(isSilent: boolean): void {
    if (isSilent !== this.#isSilent) {
      this.#isSilent = isSilent;
      this.#deps.load.restrict(isSilent ? { nodes: [] } : null);
    }
  }

  /** This counts as silence, so it lasts through a `settle`. */
  allowOnlyReads(nodes: readonly string[]): void {
    this.#isSilent = true;
    this.#deps.load.restrict({ nodes, onlyReads: true });
  }

  atFullRate<Result>(wait: () => Promise<Result>): Promise<Result> {
    return this.whileWriting(wait, 1);
  }

  async whileWriting<Result>(wait: () => Promise<Result>, share = this.#deps.loadShares.busy): Promise<Result> {
    this.setSilent(false);
    this.#deps.load.throttle(share);
    const result = await wait();
    this.#deps.load.throttle(this.#deps.loadShares.idle);
    return result;
  }

  /** Returns a function that counts the acknowledged writes that begin from now on. */
  writeCounter(): () => number {
    const { cluster, writes } = this.#deps;
    const sinceNs = cluster.clock.nowNs();
    return () => writes.acknowledged().filter(({ beginNs }) => beginNs >= sinceNs).length;
  }

  async awaitWrite(): Promise<boolean> {
    const countWrites = this.writeCounter();
    const hasWritten = () => countWrites() > 0;
    const isQuick = await this.whileWriting(() => this.until(hasWritten, this.timeoutMs('injection')));
    if (isQuick || (await this.until(hasWritten, this.timeoutMs('progress')))) {
      return true;
    }
    // A few requests could all fail on a driver's dead connections, which is no outage.
    return this.whileWriting(() => this.until(hasWritten, this.livenessTimeoutMs()));
  }

  /** Resolves to false on timeout. */
  async until(holds: () => boolean | Promise<boolean>, timeoutMs: number): Promise<boolean> {
    const { clock } = this.#deps.cluster;
    const endMs = nowMs(clock) + timeoutMs;
    for (let polls = pollsPerElection.first; ; ) {
      const result = holds();
      if (await result) {
        return true;
      }
      if (this.isOver || nowMs(clock) >= endMs) {
        return false;
      }
      await this.sleep(this.#electionMs / polls);
      polls = typeof result === 'boolean' ? polls : Math.max(pollsPerElection.last, polls / 4);
    }
  }

  sleep(durationMs: number): Promise<void> {
    return this.#deps.wait.sleep(Math.min(durationMs, this.#deps.wait.remainingMs()));
  }

  timeoutMs(wait: Timeout): number {
    return Math.min(timeouts[wait] * this.#electionMs, this.#deps.wait.remainingMs());
  }

  livenessTimeoutMs(): number {
    return Math.max(minLivenessTimeoutMs, this.timeoutMs('liveness'), this.#deps.service?.timeoutMs ?? 0);
  }
}
