// Watches how a cluster reacts to paced faults: through its nodes' status, and its clients'
// successes. Every wait has a limit and ends with the run. A wait that times out is no verdict;
// only the checkers give one.

import { present } from '../../base/assert.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { isMonitored } from '../../cluster/inspector.ts';
import { nodeStatus, type ReportedStatus } from '../../cluster/status.ts';
import type { DenseStepKind } from '../../system/observer.ts';
import type { FaultDeps, WriteMonitor } from '../ports.ts';
import type { Waits } from '../waits.ts';

const statusTimeoutMs = 1000;
/** The length of an election until one has been measured, and the least that counts then. */
const assumedElectionMs = 1000;
const minElectionMs = 300;
/** A failover takes the shortest of the nodes' timeouts, so the longest is about this much more. */
const timeoutSpread = 1.25;
const pollsPerElection = 12;
/** Both exceed the outage that the progress check allows a system with stated timeouts. */
const minLimitMs = 5000;
const electionsPerLimit = 7;

export class ClusterWatch {
  readonly nodes: readonly string[];
  readonly #cluster: Cluster;
  readonly #writes: WriteMonitor;
  readonly #wait: Waits;
  readonly #statedElectionMs: number | undefined;
  #measuredElectionMs: number | undefined;

  constructor({ cluster, writes }: FaultDeps, wait: Waits, maxElectionTimeoutMs: number | undefined) {
    this.nodes = servingNodes(cluster);
    this.#cluster = cluster;
    this.#writes = present(writes, 'paced faults require a write monitor');
    this.#wait = wait;
    this.#statedElectionMs = maxElectionTimeoutMs;
  }

  /** Whether the status is known to show a new leader after the old one is lost. */
  get showsElections(): boolean {
    const hasElections = (this.#statedElectionMs ?? this.#measuredElectionMs) !== undefined;
    return hasElections && this.#cluster.system.status !== undefined;
  }

  /** Whether a fault can follow a node's step at once. A poll comes many messages too late. */
  get seesSteps(): boolean {
    return isMonitored(this.#cluster);
  }

  /** The time within which a node that has lost its leader campaigns. */
  get electionMs(): number {
    return this.#statedElectionMs ?? this.#measuredElectionMs ?? assumedElectionMs;
  }

  /** The longest wait for a reaction, and the length of a long fault. */
  get limitMs(): number {
    return Math.max(minLimitMs, electionsPerLimit * (this.#statedElectionMs ?? 0), 2 * this.electionMs);
  }

  recordFailover(durationMs: number): void {
    this.#measuredElectionMs = Math.max(minElectionMs, timeoutSpread * durationMs);
  }

  except(...excluded: readonly string[]): readonly string[] {
    return this.nodes.filter((node) => !excluded.includes(node));
  }

  /** Sleeps for so many election timeouts, or until the time limit. */
  sleep(elections: number): Promise<void> {
    return this.#wait.sleep(Math.max(0, Math.min(elections * this.electionMs, this.#wait.remainingMs())));
  }

  /** Sends no request if it can, because a script of the run would lack it, and so might differ. */
  async status(node: string): Promise<ReportedStatus | null> {
    const inspectStatus = this.#cluster.inspector?.status;
    if (!inspectStatus) {
      return nodeStatus(this.#cluster, node, statusTimeoutMs);
    }
    const status = inspectStatus(node);
    return status && { term: 0, ...status, node };
  }

  /** The statuses of those nodes that respond. */
  async statuses(nodes: readonly string[]): Promise<readonly ReportedStatus[]> {
    const statuses = await Promise.all(nodes.map((node) => this.status(node)));
    return statuses.filter((status) => status !== null);
  }

  /** Resolves to a matching status of one of `nodes`, with the highest term, or null on timeout. */
  forStatus(nodes: readonly string[], matches: (status: ReportedStatus) => boolean, timeoutMs = this.limitMs) {
    return this.#poll(timeoutMs, async () => {
      const matching = (await this.statuses(nodes)).filter(matches);
      return matching.toSorted((a, b) => b.term - a.term)[0] ?? null;
    });
  }

  forLeader(nodes: readonly string[], timeoutMs = this.limitMs): Promise<ReportedStatus | null> {
    return this.forStatus(nodes, ({ isLeader }) => isLeader, timeoutMs);
  }

  /**
   * Resolves to one of `nodes` as it takes such a step or, if steps cannot be seen, once its status
   * shows the step's result. Null on timeout.
   */
  async forStep(kind: DenseStepKind, nodes: readonly string[], showsResult: (status: ReportedStatus) => boolean) {
    if (this.seesSteps) {
      return this.#wait.forStep(kind, Math.min(3 * this.electionMs, this.#wait.remainingMs()), 0, nodes);
    }
    return (await this.forStatus(nodes, showsResult))?.node ?? null;
  }

  /** Waits until `count` more writes are acknowledged. Resolves to false on timeout. */
  async forWrites(count: number, timeoutMs = this.limitMs): Promise<boolean> {
    const goal = this.#writes.acknowledgedWrites() + count;
    return (await this.#poll(timeoutMs, async () => this.#writes.acknowledgedWrites() >= goal || null)) !== null;
  }

  /**
   * Waits until all nodes have committed what the leader had when it was first seen or, without
   * commit indexes, until each has acknowledged a write. Resolves to false on timeout.
   */
  async forRecovery(): Promise<boolean> {
    let goal: ReportedStatus | undefined;
    const hasRecovered = async (): Promise<boolean> => {
      if (!this.showsElections) {
        return this.#writes.haveAllWritten();
      }
      const statuses = await this.statuses(this.nodes);
      const [leader, rival] = statuses.filter(({ isLeader }) => isLeader);
      if (leader === undefined || rival !== undefined || statuses.length < this.nodes.length) {
        return false;
      }
      if (leader.commitIndex === undefined) {
        return this.#writes.haveAllWritten();
      }
      if (goal?.term !== leader.term) {
        goal = leader;
      }
      const index = logEndOf(goal) ?? 0;
      return statuses.every(({ commitIndex = index }) => commitIndex >= index);
    };
    return (await this.#poll(this.limitMs, async () => (await hasRecovered()) || null)) !== null;
  }

  #poll<Result>(timeoutMs: number, attempt: () => Promise<Result | null>): Promise<Result | null> {
    return this.#wait.poll(timeoutMs, attempt, this.electionMs / pollsPerElection);
  }
}

/** Without `lastIndex`, the commit index is the best estimate of where a log ends. */
export function logEndOf(status: ReportedStatus | null): number | undefined {
  return status?.lastIndex ?? status?.commitIndex;
}
