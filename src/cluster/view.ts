// What the harness knows about the state of one group. Only this file infers a leader from the
// responses of its members.

import { deadlineAfter, pollUntil } from '../base/ports/clock.ts';
import { isMonitored } from './inspector.ts';
import {
  maxStatusAgeMs,
  type ReportedStatus,
  type Reports,
  type StatusTimeout,
  statusIn,
  statusTimeoutsMs,
  toReport,
  type ViewedCluster,
  wholeCluster,
} from './reports.ts';
import { TriggerFeed } from './triggers.ts';

const leaderPollMs = 20;

/** A machine that responds, but is not in this group, has a status without any role. */
export class ClusterView {
  readonly group: string;
  /** The triggers and the leader that the simulator reports, or that `Groups.watch` has seen. */
  readonly triggers: TriggerFeed;
  /**
   * Set if several members kept claiming to lead before any fault, as the shards of a system whose
   * status has no `groups` do. That another node leads then shows no election.
   */
  hasSeveralLeaders = false;

  readonly #cluster: ViewedCluster;
  readonly #reports: Reports;
  readonly #members: () => readonly string[];
  /**
   * When each node was first seen claiming leadership. An unresponsive node keeps its entry, so
   * that its old claim does not look new when it responds again.
   */
  readonly #leadsSinceNs = new Map<string, number>();
  /** Of several leaders, the first after the member `after` stands for all. It is `current`. */
  #turn = { after: '', current: '' };

  constructor(cluster: ViewedCluster, reports: Reports, group: string, members: () => readonly string[]) {
    this.#cluster = cluster;
    this.#reports = reports;
    this.#members = members;
    this.group = group;
    this.triggers = new TriggerFeed(cluster.inspector);
  }

  /** The group's machines, as last reported. */
  get members(): readonly string[] {
    return this.#members();
  }

  /** Whether the members have a `status`. */
  get hasStatus(): boolean {
    return this.group !== wholeCluster || this.#cluster.system.status !== undefined;
  }

  /** Asks a node for its status. Null if it does not respond in time. */
  async status(node: string, timeout: StatusTimeout | number = 'long'): Promise<ReportedStatus | null> {
    const timeoutMs = typeof timeout === 'number' ? timeout : this.#timeoutMs(timeout);
    return statusIn(this.group, await this.#reports.fetchFor(this.group, node, timeoutMs));
  }

  /** Asks the nodes at once, by default the members. Omits those that do not respond. */
  async statuses(nodes = this.members): Promise<ReportedStatus[]> {
    const statuses = await Promise.all(nodes.map((node) => this.status(node)));
    return statuses.filter((status) => status !== null);
  }

  /**
   * Like `statuses`, for the steps of faults. It has the `normal` timeout, and does not ask a
   * simulated node that has done nothing since its last response.
   */
  async recentStatuses(nodes: readonly string[]): Promise<ReportedStatus[]> {
    const statuses = await Promise.all(nodes.map((node) => this.#recentStatus(node, this.#timeoutMs('normal'))));
    return statuses.filter((status) => status !== null);
  }

  /** Like `recentStatuses`, for one node, which it reads directly if a monitor sees it. */
  async peek(node: string): Promise<ReportedStatus | null> {
    const inspectStatus = this.#cluster.inspector?.status;
    if (!inspectStatus) {
      return this.#recentStatus(node, this.#timeoutMs('normal'));
    }
    const status = inspectStatus(node);
    return status && statusIn(wholeCluster, toReport(node, wholeCluster, status));
  }

  /** Like `status`, but waits as long as the request lasts, and rejects with its failure. */
  async request(node: string): Promise<ReportedStatus | null> {
    return statusIn(this.group, await this.#reports.request(node, maxStatusAgeMs));
  }

  /** Returns the current leader, or null. Sends no request if the simulation is monitored. */
  leader(timeout: StatusTimeout = 'long'): Promise<string | null> {
    return this.#leader(this.#timeoutMs(timeout));
  }

  /** Like `leader`, for the record of a fault. Undefined if the system cannot tell who leads. */
  async leaderIfKnown(): Promise<string | null | undefined> {
    return isMonitored(this.#cluster) || this.hasStatus ? this.leader('brief') : undefined;
  }

  /**
   * Asks all nodes, and returns the leader's status, or null. A deposed leader may still claim to
   * lead, so the highest term wins or, in a system without terms, the most recent claim.
   */
  leaderStatus(timeout: StatusTimeout = 'long'): Promise<ReportedStatus | null> {
    return this.#leaderStatus(this.#timeoutMs(timeout));
  }

  /** If the group `hasSeveralLeaders`, the next of them counts as the leader from now on. */
  passTurn(): void {
    this.#turn.after = this.#turn.current;
  }

  /** Waits for a leader. Resolves to null on timeout, or at once without `status`. */
  async awaitLeader(timeoutMs: number): Promise<string | null> {
    return this.hasStatus ? this.poll(leaderPollMs, timeoutMs, () => this.leader('normal')) : null;
  }

  /** Like `leader`, but gives up on no request, because nodes are slow while they start. */
  firstLeader(): Promise<string | null> {
    return this.#leader(maxStatusAgeMs);
  }

  /**
   * Resolves to the first result of `attempt` that is not null, or to null on timeout. It is called
   * at least once. Only `intervalMs` is multiplied by the cluster's time scale.
   */
  poll<Result>(intervalMs: number, timeoutMs: number, attempt: () => Promise<Result | null>): Promise<Result | null> {
    const { clock, timeScale } = this.#cluster;
    return pollUntil(clock, intervalMs * timeScale, deadlineAfter(clock, timeoutMs), attempt);
  }

  #timeoutMs(timeout: StatusTimeout): number {
    return statusTimeoutsMs[timeout] * (timeout === 'normal' ? this.#cluster.timeScale : 1);
  }

  async #leader(timeoutMs: number): Promise<string | null> {
    const inspectLeader = this.#cluster.inspector?.leader;
    return inspectLeader ? inspectLeader() : ((await this.#leaderStatus(timeoutMs))?.node ?? null);
  }

  async #leaderStatus(timeoutMs: number): Promise<ReportedStatus | null> {
    const { members } = this;
    const timely = await Promise.all(members.map((node) => this.#recentStatus(node, timeoutMs)));
    const statuses = members.flatMap(
      (node, index) => timely[index] ?? statusIn(this.group, this.#reports.slowReport(node, timeoutMs)) ?? [],
    );
    for (const { node, isLeader } of statuses) {
      if (!isLeader) {
        this.#leadsSinceNs.delete(node);
      } else if (!this.#leadsSinceNs.has(node)) {
        this.#leadsSinceNs.set(node, this.#cluster.clock.nowNs());
      }
    }

    const claimedNs = ({ node, term }: ReportedStatus) => (term === 0 ? (this.#leadsSinceNs.get(node) ?? 0) : 0);
    const claims = statuses.filter(({ isLeader }) => isLeader === true);
    if (this.hasSeveralLeaders) {
      const next = claims.find(({ node }) => members.indexOf(node) > members.indexOf(this.#turn.after)) ?? claims[0];
      this.#turn.current = next?.node ?? this.#turn.current;
      return next ?? null;
    }
    return claims.sort((a, b) => b.term - a.term || claimedNs(b) - claimedNs(a))[0] ?? null;
  }

  async #recentStatus(node: string, timeoutMs: number): Promise<ReportedStatus | null> {
    return statusIn(this.group, await this.#reports.fetchFor(this.group, node, timeoutMs, { mayReuse: true }));
  }
}
