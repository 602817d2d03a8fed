// The groups of a cluster. A *group* is a set of machines that holds one part of the data, and has
// at most one leader: a shard, a coordinator, or all serving nodes if their status names no groups.
// Groups are learnt from the machines' reports, so they may appear, change and vanish during a run.

import { type Deadline, pollUntil } from '../base/ports/clock.ts';
import { coordinatorsOf } from '../system/dependencies.ts';
import {
  maxStatusAgeMs,
  type Poll,
  type Report,
  type ReportedStatus,
  Reports,
  statusIn,
  type ViewedCluster,
  wholeCluster,
} from './reports.ts';
import { ClusterView } from './view.ts';

const firstLeadersPollMs = 50;

export interface Group {
  readonly name: string;
  /** In the order of the cluster's machines. A silent machine stays a member. */
  readonly members: readonly string[];
  /** How many members must be healthy for the group to work. */
  readonly quorum: number;
  /** False if the group has no leader by design. */
  readonly hasLeader: boolean;
  readonly isCoordinator: boolean;
  /** Whether a key needs this group. Undefined if no member says, so that any key may. */
  readonly holds: ((key: string) => boolean) | undefined;
}

export class Groups {
  readonly #cluster: ViewedCluster;
  readonly #servingNodes: readonly string[];
  readonly #coordinators: ReadonlyMap<string, readonly string[]>;
  readonly #reports: Reports;
  /** Each machine's latest report, the most recent last. */
  readonly #latest = new Map<string, Report>();
  readonly #views = new Map<string, ClusterView>();
  #isSharded = false;
  #focus = wholeCluster;

  constructor(cluster: ViewedCluster, servingNodes: readonly string[]) {
    this.#cluster = cluster;
    this.#servingNodes = servingNodes;
    this.#coordinators = coordinatorsOf(cluster.system);
    this.#reports = new Reports(cluster, servingNodes, (report) => this.#learn(report));
  }

  /** Whether the serving nodes report `groups`. `wholeCluster` is then none of `all`. */
  get isSharded(): boolean {
    return this.#isSharded;
  }

  /** The shortest pause of `watch` between two polls of a machine. */
  get minPauseMs(): number {
    return this.#reports.minPauseMs;
  }

  /** The groups as last reported: those of the serving nodes by name, and then the coordinators. */
  get all(): Group[] {
    const reported = new Set(this.#servingNodes.flatMap((node) => [...(this.#latest.get(node)?.byGroup.keys() ?? [])]));
    const names = this.#isSharded ? [...reported].filter((name) => name !== wholeCluster).sort() : [wholeCluster];
    return [...new Set([...names, ...this.#coordinators.keys()])].map((name) => this.get(name));
  }

  /** A group that no machine reports has no members. */
  get(name: string): Group {
    const states = [...this.#latest.values()].flatMap(({ byGroup }) => byGroup.get(name) ?? []).reverse();
    // A follower may be out of date, so the leader's word counts first.
    const ranked = states.sort((a, b) => Number(b.isLeader) - Number(a.isLeader) || b.term - a.term);
    const members = this.#membersOf(name, ranked);
    return {
      name,
      members,
      quorum: ranked.find(({ quorum }) => quorum !== undefined)?.quorum ?? Math.floor(members.length / 2) + 1,
      hasLeader: states.length === 0 || states.some(({ isLeaderless }) => !isLeaderless),
      isCoordinator: this.#coordinators.has(name),
      holds: ranked.find(({ holds }) => holds !== undefined)?.holds,
    };
  }

  /** The view of the group that faults are aimed at now. `Cluster.view` returns it. */
  get focused(): ClusterView {
    return this.view(this.#focus);
  }

  focus(name: string): void {
    this.#focus = name;
  }

  view(name: string): ClusterView {
    const members = () => (name === wholeCluster ? this.#servingNodes : this.get(name).members);
    return this.#views.getOrInsertComputed(name, () => new ClusterView(this.#cluster, this.#reports, name, members));
  }

  /** Whether every group keeps its quorum without these machines. */
  keepQuorumsWithout(hit: readonly string[]): boolean {
    return this.all.every(({ members, quorum }) => members.filter((node) => !hit.includes(node)).length >= quorum);
  }

  /**
   * Waits until every group that should have a leader has one, and focuses on the first. Resolves
   * to false if the deadline expires first.
   */
  async awaitFirstLeaders(deadline: Deadline): Promise<boolean> {
    const { clock, timeScale } = this.#cluster;
    const whole = this.view(wholeCluster);
    const areLed = async () => {
      // This also asks all serving nodes, and so learns their groups.
      const isWholeLed = !whole.hasStatus || (await whole.firstLeader()) !== null;
      const others = this.#reports.machines.filter((machine) => !this.#servingNodes.includes(machine));
      await Promise.all(others.map((machine) => this.#reports.fetch(machine, maxStatusAgeMs)));
      const led = this.all.filter(({ hasLeader }) => hasLeader);
      const isKnown = this.#isSharded ? led.some(({ isCoordinator }) => !isCoordinator) : isWholeLed;
      this.#focus = led[0]?.name ?? wholeCluster;
      return (isKnown && led.every(({ name }) => name === wholeCluster || this.#isClaimed(name))) || null;
    };
    return (await pollUntil(clock, firstLeadersPollMs * timeScale, deadline, areLed)) !== null;
  }

  /** Like `Reports.watch`. It also feeds the `triggers` of each group's view. */
  watch(listener: (poll: Poll) => void, roundMs?: number): () => Promise<void> {
    return this.#reports.watch((poll) => {
      listener(poll);
      for (const name of this.groupsOf(poll.node)) {
        this.view(name).triggers.observe(poll.node, statusIn(name, poll.report));
      }
    }, roundMs);
  }

  /** The names of the groups in a machine's latest report. */
  groupsOf(machine: string): string[] {
    const reported = this.#latest.get(machine)?.byGroup.keys();
    return reported?.toArray() ?? this.all.filter(({ members }) => members.includes(machine)).map(({ name }) => name);
  }

  #learn(report: Report): void {
    const { node } = report.outside;
    this.#isSharded ||= this.#servingNodes.includes(node) && !report.byGroup.has(wholeCluster);
    this.#latest.delete(node);
    this.#latest.set(node, report);
  }

  #isClaimed(name: string): boolean {
    return this.#latest.values().some(({ byGroup }) => byGroup.get(name)?.isLeader);
  }

  /** A member that is starting may not report its group yet, but the leader's `members` list it. */
  #membersOf(name: string, ranked: readonly ReportedStatus[]): readonly string[] {
    const listed = ranked.find(({ isLeader }) => isLeader)?.members ?? [];
    const isMember = (node: string) =>
      name === wholeCluster || ranked.some((state) => state.node === node) || listed.some(({ id }) => id === node);
    return this.#coordinators.get(name) ?? this.#servingNodes.filter(isMember);
  }
}
