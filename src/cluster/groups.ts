// The groups of a cluster. A *group* is a set of machines that holds one part of the data, and has
// at most one leader: a shard, a coordinator, or all serving nodes if their status names no groups.
// Groups are learnt from the machines' reports, so they may appear, change and vanish during a run.

import { messageOf, type UsageError } from '../base/errors.ts';
import { type Deadline, pollUntil } from '../base/ports/clock.ts';
import { foundText } from '../base/value-checks.ts';
import { coordinatorsOf } from '../system/dependencies.ts';
import { holdsRemedy, malformedStatus } from './malformed-status.ts';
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

/**
 * A report costs time in proportion to its own groups. `all` and `get` are cached until the next.
 */
export class Groups {
  /** Gets each mistake in a status. */
  onMalformed: (error: UsageError) => void = () => {};

  readonly #cluster: ViewedCluster;
  readonly #servingNodes: readonly string[];
  readonly #coordinators: ReadonlyMap<string, readonly string[]>;
  readonly #reports: Reports;
  /** Each machine's latest report. */
  readonly #latest = new Map<string, Report>();
  /** The states in those reports, by group and machine, the most recent last. */
  readonly #states = new Map<string, Map<string, ReportedStatus>>();
  readonly #described = new Map<string, Group>();
  #names: readonly string[] | undefined;
  #all: readonly Group[] | undefined;
  readonly #views = new Map<string, ClusterView>();
  #isSharded = false;
  #focus = wholeCluster;
  #isAimed = false;

  constructor(cluster: ViewedCluster, servingNodes: readonly string[]) {
    this.#cluster = cluster;
    this.#servingNodes = servingNodes;
    this.#coordinators = coordinatorsOf(cluster.system);
    this.#reports = new Reports(cluster, servingNodes, {
      onReport: (report) => this.#learn(report),
      onMalformed: (error) => this.onMalformed(error),
    });
  }

  /** Whether the serving nodes report `groups`. `wholeCluster` is then none of `all`. */
  get isSharded(): boolean {
    return this.#isSharded;
  }

  /** Whether there are shards or coordinators, and not only `wholeCluster`. */
  get hasNamed(): boolean {
    return this.#isSharded || this.#coordinators.size > 0;
  }

  /** The shortest pause of `watch` between two polls of a machine. */
  get minPauseMs(): number {
    return this.#reports.minPauseMs;
  }

  /** The groups as last reported: those of the serving nodes by name, and then the coordinators. */
  get all(): readonly Group[] {
    this.#names ??= [...this.#servingGroupNames(), ...this.#coordinators.keys()];
    this.#all ??= this.#names.map((name) => this.get(name));
    return this.#all;
  }

  /** A group that no machine reports has no members. */
  get(name: string): Group {
    return this.#described.getOrInsertComputed(name, () => this.#describe(name));
  }

  /** The groups that lack their leader, or if they need none, their quorum, as last reported. */
  get unformed(): Group[] {
    return this.all.filter(({ name, hasLeader, quorum }) => {
      const states = [...(this.#states.get(name)?.values() ?? [])];
      const isFormed = hasLeader ? states.some(({ isLeader }) => isLeader) : states.length >= quorum;
      return !isFormed && this.view(name).hasStatus;
    });
  }

  /** The machines that claimed to lead the group in their latest reports. */
  claimantsOf(name: string): string[] {
    return this.get(name).members.filter((member) => this.#states.get(name)?.get(member)?.isLeader === true);
  }

  /** The view of the group that faults are aimed at now. `Cluster.view` returns it. */
  get focused(): ClusterView {
    return this.view(this.#focus);
  }

  /** The view of all serving nodes, wherever the focus is. */
  get whole(): ClusterView {
    return this.view(wholeCluster);
  }

  /** The group in focus, from the first episode until `resetFocus`. */
  get aimed(): Group | undefined {
    return this.#isAimed ? this.get(this.#focus) : undefined;
  }

  focus(name: string): void {
    this.#isAimed = true;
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
   * Waits until no group is `unformed`, and focuses on the first. Resolves to false if the deadline
   * expires first.
   */
  async awaitFirstLeaders(deadline: Deadline): Promise<boolean> {
    const { clock, timeScale } = this.#cluster;
    const whole = this.view(wholeCluster);
    const areLed = async () => {
      // This also asks all serving nodes, and so learns their groups.
      const isWholeLed = !whole.hasStatus || (await whole.firstLeader()) !== null;
      const others = this.#reports.machines.filter((machine) => !this.#servingNodes.includes(machine));
      await Promise.all(others.map((machine) => this.#reports.fetch(machine, maxStatusAgeMs)));
      this.resetFocus();
      const isKnown = this.#isSharded ? this.all.some(({ isCoordinator }) => !isCoordinator) : isWholeLed;
      return (isKnown && this.unformed.every(({ name }) => name === wholeCluster)) || null;
    };
    return (await pollUntil(clock, firstLeadersPollMs * timeScale, deadline, areLed)) !== null;
  }

  /** Focuses on the first group of the serving nodes, if possible on one with a leader. */
  resetFocus(): void {
    this.#isAimed = false;
    const serving = this.all.filter(({ isCoordinator }) => !isCoordinator);
    this.#focus = (serving.find(({ hasLeader }) => hasLeader) ?? serving[0])?.name ?? wholeCluster;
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
    return (
      reported?.filter((name) => name !== wholeCluster || !this.#isSharded).toArray() ??
      this.all.filter(({ members }) => members.includes(machine)).map(({ name }) => name)
    );
  }

  #learn(report: Report): void {
    const { node } = report.outside;
    const before = [...(this.#latest.get(node)?.byGroup.keys() ?? [])];
    this.#latest.set(node, report);
    this.#all = undefined;
    if (!this.#isSharded && this.#servingNodes.includes(node) && !report.byGroup.has(wholeCluster)) {
      this.#isSharded = true;
      this.#described.delete(wholeCluster);
      this.#names = undefined;
    }

    for (const name of new Set([...before, ...report.byGroup.keys()])) {
      const states = this.#states.getOrInsertComputed(name, () => new Map());
      const state = report.byGroup.get(name);
      const isNew = states.size === 0;
      states.delete(node);
      if (state !== undefined) {
        states.set(node, state);
      } else if (states.size === 0) {
        this.#states.delete(name);
      }
      this.#described.delete(name);
      if (isNew || states.size === 0) {
        this.#names = undefined;
      }
    }
  }

  #servingGroupNames(): string[] {
    const isShard = (name: string) => name !== wholeCluster && !this.#coordinators.has(name);
    return this.#isSharded ? [...this.#states.keys()].filter(isShard).sort() : [wholeCluster];
  }

  #describe(name: string): Group {
    const states = [...(this.#states.get(name)?.values() ?? [])].reverse();
    // A follower may be out of date, so the leader's word counts first.
    const ranked = states.sort((a, b) => Number(b.isLeader) - Number(a.isLeader) || b.term - a.term);
    const members = this.#coordinators.get(name) ?? this.#membersOf(name, ranked);
    const isAllShards = this.#isSharded && name === wholeCluster;
    const holder = ranked.find(({ holds }) => holds !== undefined);
    return {
      name,
      members,
      quorum: ranked.find(({ quorum }) => quorum !== undefined)?.quorum ?? Math.floor(members.length / 2) + 1,
      hasLeader: !isAllShards && (states.length === 0 || states.some(({ isLeaderless }) => !isLeaderless)),
      isCoordinator: this.#coordinators.has(name),
      holds: holder && ((key) => this.#callHolds(name, holder, key)),
    };
  }

  /**
   * The leader's `members` decide, if they use the nodes' names. A member that is starting may not
   * report its group yet, and one that was removed may still do so.
   */
  #membersOf(name: string, ranked: readonly ReportedStatus[]): readonly string[] {
    if (name === wholeCluster) {
      return this.#servingNodes;
    }
    const leader = ranked.find(({ isLeader }) => isLeader);
    const listed = Array.isArray(leader?.members) ? leader.members.map((member) => member?.id) : [];
    const named = new Set(listed.includes(leader?.node) ? listed : ranked.map(({ node }) => node));
    return this.#servingNodes.filter((node) => named.has(node));
  }

  #callHolds(name: string, { node, holds }: ReportedStatus, key: string): boolean {
    try {
      const result: unknown = holds?.(key);
      if (typeof result === 'boolean') {
        return result;
      }
      // An async function may also reject, which must not end the process.
      Promise.resolve(result).catch(() => {});
      throw new Error(`it returned ${foundText(result)}`);
    } catch (error) {
      const problem = `has a \`holds\` for the group ${name} that failed on the key ${key}: ${messageOf(error)}`;
      this.onMalformed(malformedStatus(this.#cluster.system, node, [problem, holdsRemedy]));
      return false;
    }
  }
}
