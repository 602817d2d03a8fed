// Watches how a cluster reacts to paced faults, through its nodes' status and its clients' writes.
// The methods named `for...` wait for a reaction. Every wait has a timeout, and ends with the run.
// A timeout does not fail the run; only the checkers can do that.
//
// If the system defines no `status`, the leader is the one node that acknowledges writes. If all
// nodes acknowledge writes, because followers forward them, each call of `forCalm` guesses a
// different node as the leader. A guess was right if writes stall when that node is disabled.

import { present } from '../../base/assert.ts';
import type { Random } from '../../base/random.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import { isMonitored } from '../../cluster/inspector.ts';
import type { ReportedStatus } from '../../cluster/view.ts';
import type { DenseTriggerKind } from '../../system/observer.ts';
import type { AcknowledgedWrite, FaultDeps, SchedulerSettings, Write, WriteMonitor } from '../ports.ts';
import type { Waits } from '../waits.ts';

/** After this many writes in a row, the followers also know that the first one is committed. */
export const fewWrites = 3;

/** The election timeout that is assumed until a failover has been measured. */
const assumedElectionMs = 1000;
/** A lower bound on an election timeout that is estimated from measured failovers. */
const minElectionMs = 300;
/**
 * The longest election timeout is estimated as a measured failover times this factor, because a
 * failover only takes as long as the shortest of the nodes' timeouts.
 */
const timeoutSpread = 1.25;
/** The election timeout is estimated from this many of the latest failovers. */
export const recentFailovers = 100;
const pollsPerElection = 12;
/**
 * A *long fault* lasts at least this many milliseconds, and this many election timeouts. If the
 * system declares its election timeout, such a fault outlasts the outage that the liveness checker
 * tolerates, so a cluster that stalls during the fault is reported.
 */
const minLongFaultMs = 5000;
const electionsPerLongFault = 7;
/** If one node acknowledges this many writes in a row, the others are assumed to accept none. */
const writesPerSample = 12;
/**
 * Writes count as stalled if none succeeds for this many times the mean interval between writes,
 * and for at least `minStallMs`.
 */
const intervalsPerStall = 8;
const minStallMs = 100;

export class ClusterWatch {
  readonly nodes: readonly string[];
  readonly hasStatus: boolean;
  readonly #cluster: Cluster;
  readonly #writes: WriteMonitor;
  readonly #wait: Waits;
  /** The longest election timeout, if the system states it. */
  readonly #statedMs: number | undefined;
  /** How long clients must go unserved before the liveness checker can report a failed failover. */
  readonly #failoverTimeoutMs: number;
  #failoversMs: number[];
  /** The last writes that were acknowledged before the current fault or hard case began. */
  #sample: readonly Write[] = [];
  #guessCount = 0;
  #recoveryObstacle = '';

  constructor({ cluster, writes, service }: FaultDeps, wait: Waits, settings: SchedulerSettings) {
    this.nodes = servingNodes(cluster);
    this.hasStatus = cluster.view.hasStatus;
    this.#cluster = cluster;
    this.#writes = present(writes, 'paced faults require a write monitor');
    this.#wait = wait;
    this.#statedMs = settings.electionTimeoutMs?.[1];
    this.#failoverTimeoutMs = service?.timeoutMs ?? 0;
    this.#failoversMs = settings.measuredFailoverMs === undefined ? [] : [settings.measuredFailoverMs];
  }

  /** Whether the cluster is known to replace a leader that is lost. */
  get hasElections(): boolean {
    return this.#statedMs !== undefined || this.#failoversMs.length > 0;
  }

  get failoversMs(): readonly number[] {
    return this.#failoversMs;
  }

  /** Says why `forCalm` last found no leader. */
  get recoveryObstacle(): string {
    return this.#recoveryObstacle;
  }

  /** False if leaders are only guessed. */
  get knowsLeader(): boolean {
    return this.hasStatus || this.soleWriter() !== null;
  }

  /**
   * Whether the harness sees inside the nodes, and so can inject a fault at the instant of a
   * trigger such as an election. Otherwise it polls their status, and notices a trigger many
   * messages later.
   */
  get seesTriggers(): boolean {
    return isMonitored(this.#cluster);
  }

  /** The time within which a node that has lost its leader campaigns. */
  get electionMs(): number {
    const sorted = this.#failoversMs.slice(-recentFailovers).sort((a, b) => a - b);
    const medianMs = sorted[Math.floor(sorted.length / 2)];
    const measuredMs = medianMs === undefined ? assumedElectionMs : Math.max(minElectionMs, timeoutSpread * medianMs);
    return this.#statedMs ?? measuredMs;
  }

  get longFaultMs(): number {
    return Math.max(minLongFaultMs, electionsPerLongFault * (this.#statedMs ?? 0), 2 * this.electionMs);
  }

  /** The longest wait for a healthy majority to react, for example by electing a leader. */
  get reactionTimeoutMs(): number {
    return Math.max(this.longFaultMs, this.#failoverTimeoutMs);
  }

  nowNs(): number {
    return this.#cluster.clock.nowNs();
  }

  /** Returns the node that acknowledged all writes in `#sample`, or null if no single node did. */
  soleWriter(): string | null {
    const [writer = null, ...others] = new Set(this.#sample.map(({ node }) => node));
    return others.length === 0 ? writer : null;
  }

  /** Counts the writes since `sinceNs` that `node` has neither acknowledged nor refused. */
  openWrites(node: string, sinceNs: number): number {
    // A write in flight is listed under the first node that was asked, even after a redirect. If
    // only `node` accepts writes, all writes end up there, so all of them count.
    const isRedirected = this.soleWriter() === node;
    return this.#writes.open().filter((write) => (isRedirected || write.node === node) && write.beginNs >= sinceNs)
      .length;
  }

  except(...excluded: readonly string[]): readonly string[] {
    return this.nodes.filter((node) => !excluded.includes(node));
  }

  /** Sleeps for the given number of election timeouts, or until the run's time limit. */
  sleep(elections: number): Promise<void> {
    return this.#wait.sleep(Math.min(elections * this.electionMs, this.#wait.remainingMs()));
  }

  /** Avoids a request if possible, because a replay injects its faults without this class. */
  status(node: string): Promise<ReportedStatus | null> {
    return this.#cluster.view.peek(node);
  }

  /** The statuses of those nodes that respond. */
  async statuses(nodes: readonly string[]): Promise<readonly ReportedStatus[]> {
    const statuses = await Promise.all(nodes.map((node) => this.status(node)));
    return statuses.filter((status) => status !== null);
  }

  /** Resolves to the index at which the longest log of these nodes ends, or to 0 if unknown. */
  async longestLog(nodes: readonly string[]): Promise<number> {
    return Math.max(0, ...(await this.statuses(nodes)).map((status) => logEndOf(status) ?? 0));
  }

  /** Resolves to a matching status of one of `nodes`, with the highest term, or null on timeout. */
  forStatus(
    nodes: readonly string[],
    matches: (status: ReportedStatus) => boolean,
    timeoutMs = this.reactionTimeoutMs,
  ) {
    return this.#poll(timeoutMs, async () => {
      const matching = (await this.statuses(nodes)).filter(matches);
      return matching.toSorted((a, b) => b.term - a.term)[0] ?? null;
    });
  }

  /**
   * Waits for one of `nodes` to lead, and resolves to null on timeout. If the system has no
   * `status`, the next node to acknowledge a write counts as the leader.
   */
  forLeader(nodes: readonly string[], timeoutMs = this.reactionTimeoutMs): Promise<ReportedStatus | null> {
    if (this.hasStatus) {
      return this.forStatus(nodes, ({ isLeader }) => isLeader, timeoutMs);
    }
    const sinceNs = this.nowNs();
    return this.#poll(timeoutMs, async () => asLeader(this.#acknowledged(nodes, sinceNs).at(-1)?.node));
  }

  /** Unlike `forLeader`, this is not misled by a deposed leader that has yet to step down. */
  async forLeaderThatCommits(nodes: readonly string[]): Promise<ReportedStatus | null> {
    return (await this.forWrites(fewWrites, nodes)) ? this.forLeader(nodes) : null;
  }

  /**
   * Waits for an election among `nodes`, which have just lost their leader, and records how long it
   * took. Resolves to the new leader. Resolves to null on timeout, or if writes never stalled
   * because the leader was guessed wrongly.
   */
  async forSuccessor(nodes: readonly string[], timeoutMs = this.reactionTimeoutMs): Promise<ReportedStatus | null> {
    const sinceNs = this.nowNs();
    const successor = await this.forLeader(nodes, timeoutMs);
    const elapsedMs = ((this.#acknowledged(nodes, sinceNs)[0]?.endNs ?? this.nowNs()) - sinceNs) / 1e6;
    if (successor === null || (!this.knowsLeader && elapsedMs < this.#stallMs())) {
      return null;
    }
    this.#failoversMs.push(elapsedMs);
    return successor;
  }

  /** Like `forSuccessor`, but resolves at the instant of the election if `seesTriggers` is true. */
  async forElected(nodes: readonly string[]): Promise<string | null> {
    return this.seesTriggers
      ? this.#forExactTrigger('elected', nodes)
      : ((await this.forSuccessor(nodes))?.node ?? null);
  }

  /**
   * Waits for one of `nodes` to report a trigger of this kind. If `seesTriggers` is false, it polls
   * for a status that satisfies `showsResult` instead. Resolves to the node, or to null on timeout.
   */
  async forTrigger(kind: DenseTriggerKind, nodes: readonly string[], showsResult: (status: ReportedStatus) => boolean) {
    if (this.seesTriggers) {
      return this.#forExactTrigger(kind, nodes);
    }
    return (await this.forStatus(nodes, showsResult))?.node ?? null;
  }

  /** Waits until `nodes` have acknowledged `count` new writes. Resolves to false on timeout. */
  forWrites(count: number, nodes: readonly string[], timeoutMs = this.reactionTimeoutMs): Promise<boolean> {
    const sinceNs = this.nowNs();
    return this.until(async () => this.#acknowledged(nodes, sinceNs).length >= count, timeoutMs);
  }

  /**
   * Waits for the cluster to recover and acknowledge a few writes. Resolves to its leader, or to
   * null if it has none, or has not recovered within `timeoutMs`.
   */
  async forCalm(random: Random, timeoutMs: number): Promise<ReportedStatus | null> {
    const recovery = await this.#forRecovery(timeoutMs);
    if (recovery === null) {
      return null;
    }
    if (recovery === 'serving') {
      // Writes succeed, but some nodes may still be behind. Give them time to catch up.
      await this.sleep(1 + random.fraction());
    }
    const count = this.hasStatus ? random.integer(fewWrites, writesPerSample) : writesPerSample;
    await this.forWrites(count, this.nodes, 2 * this.electionMs);
    const isFirstSample = this.#sample.length === 0;
    this.#sample = this.#writes.acknowledged().slice(-writesPerSample);
    if (isFirstSample && !this.knowsLeader) {
      // Discard measured failovers that are too short to be real. In a leaderless system, the
      // measurement was just an ordinary gap between writes.
      this.#failoversMs = this.#failoversMs.filter((durationMs) => durationMs >= this.#stallMs());
    }

    if (this.hasStatus) {
      return (await this.forLeader(this.nodes, 0)) ?? this.#notRecovered('the leader was lost again');
    }
    return asLeader(this.soleWriter() ?? this.nodes[this.#guessCount++ % this.nodes.length]);
  }

  /** Resolves to false on timeout. */
  async until(condition: () => Promise<boolean>, timeoutMs: number): Promise<boolean> {
    return (await this.#poll(timeoutMs, async () => (await condition()) || null)) !== null;
  }

  /**
   * Notes where the leader's log ends, and waits until all nodes have committed that far
   * (`caught-up`). If the system reports no commit indexes, waits only until writes succeed
   * (`serving`). Null on timeout.
   */
  #forRecovery(timeoutMs: number): Promise<'caught-up' | 'serving' | null> {
    const sinceNs = this.nowNs();
    // Followers may refuse all writes, so after a while a write on any one node is enough.
    const isServing = (): boolean =>
      this.#writes.haveAllWritten() ||
      this.#acknowledged(this.nodes, sinceNs + (this.longFaultMs / 2) * 1e6).length > 0;
    const checkServing = () => (isServing() ? 'serving' : this.#notRecovered('no write succeeded'));

    let goal: ReportedStatus | undefined;
    return this.#poll(timeoutMs, async () => {
      if (!this.hasStatus || !this.hasElections) {
        return checkServing();
      }
      const statuses = await this.statuses(this.nodes);
      const [silent] = this.except(...statuses.map(({ node }) => node));
      if (silent !== undefined) {
        return this.#notRecovered(`${silent} did not respond to status requests`);
      }
      const [leader, rival] = statuses.filter(({ isLeader }) => isLeader);
      if (leader === undefined || rival !== undefined) {
        return this.#notRecovered(leader && rival ? `both ${leader.node} and ${rival.node} led` : 'no node led');
      }
      if (leader.commitIndex === undefined) {
        return checkServing();
      }
      if (goal?.term !== leader.term) {
        goal = leader;
      }
      const index = logEndOf(goal) ?? 0;
      const behind = statuses.find(({ commitIndex = index }) => commitIndex < index);
      return behind === undefined
        ? 'caught-up'
        : this.#notRecovered(
            `${behind.node} had committed ${behind.commitIndex} of the ${index} entries of ${leader.node}`,
          );
    });
  }

  #notRecovered(obstacle: string): null {
    this.#recoveryObstacle = obstacle;
    return null;
  }

  #acknowledged(nodes: readonly string[], sinceNs: number): readonly AcknowledgedWrite[] {
    return this.#writes.acknowledged().filter(({ node, beginNs }) => beginNs >= sinceNs && nodes.includes(node));
  }

  /** Returns the shortest gap between acknowledged writes that counts as an outage. */
  #stallMs(): number {
    const times = this.#sample.map(({ beginNs }) => beginNs / 1e6);
    const intervalMs = times.length < 2 ? 0 : (Math.max(...times) - Math.min(...times)) / (times.length - 1);
    return Math.max(minStallMs * this.#cluster.timeScale, intervalsPerStall * intervalMs);
  }

  #forExactTrigger(kind: DenseTriggerKind, nodes: readonly string[]): Promise<string | null> {
    return this.#wait.forTrigger(kind, Math.min(3 * this.electionMs, this.#wait.remainingMs()), 0, nodes);
  }

  #poll<Result>(timeoutMs: number, attempt: () => Promise<Result | null>): Promise<Result | null> {
    return this.#wait.poll(timeoutMs, attempt, this.electionMs / pollsPerElection);
  }
}

function asLeader(node: string | undefined): ReportedStatus | null {
  return node === undefined ? null : { node, isLeader: true, term: 0 };
}

/** Without `lastIndex`, the commit index is the best estimate of where a log ends. */
export function logEndOf(status: ReportedStatus | null): number | undefined {
  return status?.lastIndex ?? status?.commitIndex;
}
