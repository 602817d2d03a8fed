// The waits of one episode. They watch the cluster through its nodes' status and its clients'
// writes. Each has a timeout, and ends with the run. A timeout does not fail the run; only the
// checkers can do that.
//
// If the system defines no `status`, the leader is the one node that acknowledges writes. If all
// nodes do, because followers forward them, a step has to guess the leader. The guess was right if
// writes stall when that node is disabled.
//
// Roles are those of the episode's group. A wait for the writes of given nodes counts only the
// group's keys, as far as `holds` tells them. Other waits count every write, because the workload
// may have no key in the group.

import { servingNodes } from '../../cluster/cluster.ts';
import type { Group } from '../../cluster/groups.ts';
import { isMonitored } from '../../cluster/inspector.ts';
import { type ReportedStatus, wholeCluster } from '../../cluster/reports.ts';
import type { ClusterView } from '../../cluster/view.ts';
import type { TriggerKind } from '../../history/episode.ts';
import type { AcknowledgedWrite, PlayerDeps, Write } from '../ports.ts';
import type { Countdown } from './countdown.ts';

/** After this many writes in a row, the followers also know that the first one is committed. */
export const fewWrites = 3;

/** The timeouts of waits, in election timeouts. */
const timeouts = {
  injection: 0.1,
  request: 0.3,
  write: 0.6,
  nextEvent: 1,
  event: 2,
  progress: 3,
  election: 5,
  fillLog: 8,
};
export type Timeout = keyof typeof timeouts;

/**
 * The first and the last number of polls in an election timeout. Requests take most of a
 * simulation's CPU time, so polls that send them are `slowing` unless a step must be on time.
 */
const pollRates = { fast: [32, 32], steady: [12, 12], slowing: [32, 3] } as const;
type PollRate = keyof typeof pollRates;

/**
 * Returns the duration of a *long fault*. If the system states its election timeout, that outlasts
 * the outage which the check `progress` tolerates. Otherwise its `failoverMs` sets that limit.
 */
export function longFaultMsOf(electionMs: number, isStated: boolean): number {
  return Math.max(5000, (isStated ? 7 : 2) * electionMs);
}

/** If one node acknowledges this many writes in a row, the others are assumed to accept none. */
const writesPerSample = 12;

/**
 * Writes count as stalled if none succeeds for this many times the mean interval between writes,
 * and for at least `minStallMs`.
 */
const intervalsPerStall = 8;
const minStallMs = 100;

/** Whether a write may have gone to this group. One without keys may have gone to any. */
export function mayConcern({ holds }: Group, { keys }: AcknowledgedWrite): boolean {
  return holds === undefined || keys.length === 0 || keys.some(holds);
}

export class Watch {
  /** The nodes that have clients, in any group. */
  readonly servers: readonly string[];
  readonly hasStatus: boolean;
  /** The time within which a node that has lost its leader campaigns. */
  readonly electionMs: number;
  readonly failoversMs: number[] = [];
  readonly #deps: PlayerDeps;
  readonly #view: ClusterView;
  readonly #countdown: Countdown;
  /** The last writes that `forCalm` has seen. */
  #sample: readonly Write[] = [];

  constructor(deps: PlayerDeps, view: ClusterView, countdown: Countdown, electionMs: number) {
    this.servers = servingNodes(deps.cluster);
    this.hasStatus = view.hasStatus;
    this.#view = view;
    this.electionMs = electionMs;
    this.#deps = deps;
    this.#countdown = countdown;
  }

  get group(): Group {
    return this.#deps.cluster.groups.get(this.#view.group);
  }

  /** The group's members. */
  get nodes(): readonly string[] {
    return this.#view.members;
  }

  /** Whether a write that a member acknowledges is known to have gone to this group. */
  get knowsOwnWrites(): boolean {
    const { cluster, writes } = this.#deps;
    const { name, members, holds } = this.group;
    const sharesMember = (other: Group) => other.name !== name && other.members.some((node) => members.includes(node));
    const showsKeys = holds !== undefined && writes.acknowledged().every(({ keys }) => keys.length > 0);
    return showsKeys || !cluster.groups.all.some(sharesMember);
  }

  /** False if leaders are only guessed. */
  get knowsLeader(): boolean {
    return this.hasStatus || this.soleWriter() !== null;
  }

  /**
   * Whether a fault can strike at the instant of a trigger such as an election. Otherwise the
   * harness polls the nodes' status, and notices a trigger many messages later.
   */
  get seesTriggers(): boolean {
    return isMonitored(this.#deps.cluster);
  }

  get longFaultMs(): number {
    return longFaultMsOf(this.electionMs, this.#deps.service === undefined);
  }

  /** The longest wait for a healthy majority to react, for example by electing a leader. */
  get reactionTimeoutMs(): number {
    return Math.max(this.longFaultMs, this.#deps.service?.timeoutMs ?? 0);
  }

  timeoutMs(wait: Timeout): number {
    return timeouts[wait] * this.electionMs;
  }

  nowNs(): number {
    return this.#deps.cluster.clock.nowNs();
  }

  except(...excluded: readonly string[]): readonly string[] {
    return this.nodes.filter((node) => !excluded.includes(node));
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
    const open = this.#deps.writes.open();
    return open.filter((write) => (isRedirected || write.node === node) && write.beginNs >= sinceNs).length;
  }

  /** Returns a function that counts the writes that begin from now on, and `nodes` acknowledge. */
  writeCounter(nodes: readonly string[] | 'any' = 'any'): () => number {
    const sinceNs = this.nowNs();
    return () => this.#acknowledged(nodes, sinceNs).length;
  }

  status(node: string): Promise<ReportedStatus | null> {
    return this.#view.peek(node);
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

  sleep(elections: number): Promise<void> {
    return this.#countdown.sleep(elections * this.electionMs);
  }

  /** Resolves to the first result of `attempt` that is not null, or to null on timeout. */
  async poll<Result>(
    attempt: () => Result | null | Promise<Result | null>,
    timeoutMs: number,
    rate: PollRate = 'steady',
  ): Promise<Result | null> {
    const endNs = this.nowNs() + timeoutMs * 1e6;
    const [first, last] = pollRates[rate];
    for (let polls: number = first; ; polls = Math.max(last, polls / 4)) {
      const result = await attempt();
      if (result !== null || this.#countdown.isOver || this.nowNs() >= endNs) {
        return result;
      }
      await this.sleep(1 / polls);
    }
  }

  /** Resolves to false on timeout. */
  async until(holds: () => boolean | Promise<boolean>, timeoutMs: number, rate?: PollRate): Promise<boolean> {
    return (await this.poll(async () => (await holds()) || null, timeoutMs, rate)) !== null;
  }

  /** Resolves to a matching status of one of `nodes`, with the highest term, or null on timeout. */
  forStatus(
    nodes: readonly string[],
    matches: (status: ReportedStatus) => boolean,
    timeoutMs = this.reactionTimeoutMs,
  ) {
    return this.poll(async () => {
      const matching = (await this.statuses(nodes)).filter(matches);
      return matching.toSorted((a, b) => b.term - a.term)[0] ?? null;
    }, timeoutMs);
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
    return this.poll(() => asLeader(this.#acknowledged(nodes, sinceNs).at(-1)?.node), timeoutMs);
  }

  /** Unlike `forLeader`, this is not misled by a deposed leader that has yet to step down. */
  async forLeaderThatCommits(nodes: readonly string[]): Promise<ReportedStatus | null> {
    return (await this.forWrites(fewWrites, nodes)) ? this.forLeader(nodes) : null;
  }

  /**
   * Waits for an election among `nodes`, which have lost their leader at `lostNs`, and records how
   * long it took. Resolves to the new leader. Resolves to null on timeout, or if writes never
   * stalled because the leader was guessed wrongly.
   */
  async forSuccessor(nodes: readonly string[], lostNs = this.nowNs()): Promise<ReportedStatus | null> {
    const sinceNs = this.nowNs();
    const successor = await this.forLeader(nodes);
    const [write] = this.knowsOwnWrites ? this.#acknowledged(nodes, sinceNs) : [];
    const electedNs = write?.endNs ?? this.nowNs();
    if (successor === null || (!this.knowsLeader && (electedNs - sinceNs) / 1e6 < this.#stallMs())) {
      return null;
    }
    this.failoversMs.push(Math.round((electedNs - lostNs) / 1e6));
    return successor;
  }

  /** Like `forSuccessor`, but resolves at the instant of the election if `seesTriggers` is true. */
  async forElected(nodes: readonly string[]): Promise<string | null> {
    return this.seesTriggers
      ? this.forNthTrigger('elected', { nodes })
      : ((await this.forSuccessor(nodes))?.node ?? null);
  }

  /**
   * Waits for one of `nodes` to report a trigger of this kind. If `seesTriggers` is false, it polls
   * for a status that satisfies `showsResult` instead. Resolves to the node, or to null on timeout.
   */
  async forTrigger(kind: TriggerKind, nodes: readonly string[], showsResult: (status: ReportedStatus) => boolean) {
    return this.seesTriggers
      ? this.forNthTrigger(kind, { nodes })
      : ((await this.forStatus(nodes, showsResult))?.node ?? null);
  }

  /** Resolves to the node of the nth trigger from now, or to null on timeout. Sends no request. */
  async forNthTrigger(
    kind: TriggerKind,
    {
      nodes = this.#view.group === wholeCluster ? this.#deps.cluster.nodes : this.nodes,
      nth = 1,
      timeoutMs = this.timeoutMs('progress'),
    },
  ): Promise<string | null> {
    const timeout = this.#countdown.fork();
    const reporters: string[] = [];
    const unsubscribe = this.#view.triggers.subscribe((trigger) => {
      if (trigger.kind === kind && nodes.includes(trigger.node) && reporters.push(trigger.node) === nth) {
        timeout.stop();
      }
    });
    await timeout.sleep(timeoutMs);
    timeout.stop();
    unsubscribe();
    return reporters[nth - 1] ?? null;
  }

  /** Waits until `nodes`, or any, have acknowledged `count` new writes. False on timeout. */
  forWrites(count: number, nodes: readonly string[] | 'any', timeoutMs = this.reactionTimeoutMs): Promise<boolean> {
    const countWrites = this.writeCounter(nodes);
    return this.until(() => countWrites() >= count, timeoutMs);
  }

  /** Waits until each node has acknowledged a write since the last fault was healed. */
  async forWritesAtEachNode(): Promise<void> {
    const { writes } = this.#deps;
    // Followers may refuse all writes, so after a while a write on any one node is enough.
    const lateNs = this.nowNs() + (this.longFaultMs / 2) * 1e6;
    const isServing = () => writes.haveAllWritten() || this.#acknowledged('any', lateNs).length > 0;
    await this.until(isServing, this.reactionTimeoutMs, 'fast');
  }

  /** Waits for at least `minMs`, and for enough writes to tell whether followers forward them. */
  async forCalm(minMs = 0): Promise<void> {
    const beginNs = this.nowNs();
    const endNs = beginNs + minMs * 1e6;
    const count = this.hasStatus ? 2 * fewWrites : writesPerSample;
    await this.forWrites(count, 'any', Math.min(this.longFaultMs, this.#countdown.remainingMs / 4));
    // Clients may only just have turned to this shard, and it should have a write to lose.
    if (this.#deps.cluster.groups.isSharded && this.group.holds !== undefined) {
      await this.until(() => this.#acknowledged(this.nodes, beginNs).length > 0, this.electionMs, 'fast');
    }
    await this.#countdown.sleep((endNs - this.nowNs()) / 1e6);
    this.#sample = this.#deps.writes.acknowledged().slice(-writesPerSample);
  }

  /** Resolves to the leader, or to the node that `guess` selects if the system does not show it. */
  async findLeader(guess: number): Promise<ReportedStatus | null> {
    return this.hasStatus
      ? this.forLeader(this.nodes, this.longFaultMs)
      : asLeader(this.soleWriter() ?? this.nodes[guess % this.nodes.length]);
  }

  #acknowledged(nodes: readonly string[] | 'any', sinceNs: number): readonly AcknowledgedWrite[] {
    const recent = this.#deps.writes.acknowledged().filter(({ beginNs }) => beginNs >= sinceNs);
    if (nodes === 'any') {
      return recent.filter(({ node }) => this.servers.includes(node));
    }
    const { group } = this;
    return recent.filter((write) => nodes.includes(write.node) && mayConcern(group, write));
  }

  /** Returns the shortest gap between acknowledged writes that counts as an outage. */
  #stallMs(): number {
    const times = this.#sample.map(({ beginNs }) => beginNs / 1e6);
    const intervalMs = times.length < 2 ? 0 : (Math.max(...times) - Math.min(...times)) / (times.length - 1);
    return Math.max(minStallMs * this.#deps.cluster.timeScale, intervalsPerStall * intervalMs);
  }
}

function asLeader(node: string | undefined): ReportedStatus | null {
  return node === undefined ? null : { node, isLeader: true, term: 0 };
}

/** Without `lastIndex`, the commit index is the best estimate of where a log ends. */
export function logEndOf(status: ReportedStatus | null): number | undefined {
  return status?.lastIndex ?? status?.commitIndex;
}
