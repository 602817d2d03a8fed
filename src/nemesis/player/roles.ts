// Knows who leads and votes in an episode's group, and so which nodes a step's target stands for.
// It answers from the last statuses that it has seen, because a strike cannot wait for a request.

import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { type ReportedStatus, wholeCluster } from '../../cluster/reports.ts';
import type { ClusterView } from '../../cluster/view.ts';
import type { Episode, RoleStep } from '../../history/episode.ts';
import { dependenciesOf, workersOf } from '../../system/dependencies.ts';
import { dispensable } from '../aim.ts';
import type { WriteMonitor } from '../ports.ts';
import { choose } from './fault-steps.ts';
import type { ActiveFaults } from './faults.ts';

export class Roles {
  focus = '';
  /** The node that has reached the episode's point, and the one that it was working with. */
  struck: string | undefined;
  peer: string | undefined;
  /** An absent leader keeps this role until a successor is seen. */
  leader: string | null = null;
  /** The voters that were last requested, or reported by a leader. They are ordered as `nodes`. */
  voters: readonly string[];
  readonly #cluster: Cluster;
  readonly #view: ClusterView;
  readonly #writes: WriteMonitor;
  readonly #faults: ActiveFaults;

  constructor(cluster: Cluster, view: ClusterView, writes: WriteMonitor, faults: ActiveFaults) {
    this.voters = view.members;
    this.#view = view;
    this.#cluster = cluster;
    this.#writes = writes;
    this.#faults = faults;
  }

  /** The group's members, which may change or vanish during the episode. */
  get nodes(): readonly string[] {
    return this.#view.members;
  }

  /** The nodes that are neither cut off nor stopped. */
  get present(): readonly string[] {
    const absent = this.#faults.nodesWith('cut', 'stop');
    return this.nodes.filter((node) => !absent.includes(node));
  }

  get isLeaderPresent(): boolean {
    return this.present.some((node) => node === this.leader);
  }

  get hasMajority(): boolean {
    if (this.#view.group !== wholeCluster) {
      return this.present.length >= this.#cluster.groups.get(this.#view.group).quorum;
    }
    return 2 * this.present.filter((node) => this.voters.includes(node)).length > this.voters.length;
  }

  /**
   * Whether each group's quorum is untouched by any fault, so that the checkers demand progress.
   */
  get owesProgress(): boolean {
    const faults = this.#faults.with('cut', 'stop', 'slow', 'members').map(({ fault }) => fault);
    const hit = new Set(faults.flatMap((fault) => fault.hit));
    // A slowed leader may send enough heartbeats to stay in office, although its appends time out.
    // Waiting for a write would prolong that until the run has no verdict.
    const isLeaderSlow = this.isLeaderPresent && this.#faults.nodesWith('slow').includes(this.leader!);
    if (isLeaderSlow && !capabilitiesOf(this.#cluster).hasVirtualTime) {
      return false;
    }
    return faults.every(({ leavesQuorum }) => leavesQuorum) && this.#cluster.groups.keepQuorumsWithout([...hit]);
  }

  chooseFocus({ role, choice }: NonNullable<Episode['focus']>): void {
    const followers = this.nodes.filter((node) => node !== this.leader);
    const candidates = {
      leader: this.leader === null ? followers : [this.leader],
      follower: followers,
      dependency: [...dependenciesOf(this.#cluster.system).keys()],
      instance: this.nodes,
    };
    this.focus = choose(candidates[role], choice) ?? this.leader ?? '';
  }

  resolve({ target, choice }: RoleStep): readonly string[] {
    const { focus, leader, nodes } = this;
    const candidates = this.present.filter((node) => node !== focus && node !== leader);
    const first = Math.floor(choice * candidates.length);
    const others = [...candidates.slice(first), ...candidates.slice(0, first)];
    const leaders = nodes.filter((node) => node === leader);
    const minority = (of: readonly string[]) =>
      dispensable(of, Math.floor((nodes.length - 1) / 2), this.#cluster.groups);
    return {
      focus: focus === '' ? [] : [focus],
      leader: leaders,
      other: others.slice(0, 1),
      followers: minority(others),
      'leader-side': minority([...leaders.filter((node) => node !== focus), ...others]),
      one: nodes.filter((node) => node === choose(this.present, choice)),
      absent: nodes.filter((node) => node !== focus && !this.present.includes(node)).slice(0, 1),
      all: this.present,
      workers: workersOf(this.#cluster.system),
      struck: nodes.filter((node) => node === this.struck),
      peer: nodes.filter((node) => node === this.peer),
    }[target];
  }

  /** Like `refresh`, but spares the other nodes a request if the known leader still leads. */
  async findLeader(): Promise<ReportedStatus | undefined> {
    const known = this.present.filter((node) => node === this.leader);
    return (
      (await this.refresh(known)).leader ??
      (await this.refresh(this.present.filter((node) => node !== known[0]))).leader
    );
  }

  /**
   * Asks the nodes for their status, and resolves to the responses, and to the leader's.
   * Without `status`, the node that has last acknowledged a write is taken for the leader.
   */
  async refresh(
    nodes = this.present,
  ): Promise<{ statuses: readonly ReportedStatus[]; leader: ReportedStatus | undefined }> {
    const view = this.#view;
    const statuses = (await Promise.all(nodes.map((node) => view.peek(node)))).filter((each) => each !== null);
    const [leader] = statuses.filter(({ isLeader }) => isLeader).sort((a, b) => b.term - a.term);
    this.leader = (view.hasStatus ? leader : this.#writes.acknowledged().at(-1))?.node ?? this.leader;

    const members = leader?.members;
    if (members !== undefined && this.#faults.with('members').length > 0) {
      this.voters = this.nodes.filter((node) => members.some(({ id, role }) => id === node && role !== 'learner'));
    }
    return { statuses, leader };
  }
}
