// Ends the faults of one episode, and waits until the cluster is whole again. If that fails, the
// cluster is stuck, and stays as it is for the checkers.

import { nowMs } from '../../base/ports/clock.ts';
import { hasMembers } from '../../cluster/membership.ts';
import type { Episode } from '../../history/episode.ts';
import { recordEvent } from '../../history/events.ts';
import type { ActiveFaults } from './active-faults.ts';
import type { Injector, Stage } from './injector.ts';
import type { Pace, PlayerDeps } from './pace.ts';
import type { Roles } from './roles.ts';

export class Settler {
  readonly #episode: Episode;
  readonly #deps: PlayerDeps;
  readonly #pace: Pace;
  readonly #faults: ActiveFaults;
  readonly #roles: Roles;
  readonly #injector: Injector;

  constructor({ episode, deps, pace, faults, roles }: Stage, injector: Injector) {
    this.#episode = episode;
    this.#deps = deps;
    this.#pace = pace;
    this.#faults = faults;
    this.#roles = roles;
    this.#injector = injector;
  }

  /**
   * Writes would cure a stuck node, for example by bringing another snapshot. So there are none.
   */
  async settle(): Promise<void> {
    const faults = this.#faults;
    this.#pace.setSilent(true);
    const healing = this.#injector.healNodes().then(() => faults.awaitTasks());
    await (this.#episode.steps.some(({ kind }) => kind === 'replace') ? this.#awaitChange(healing) : healing);
    if (faults.with('members').length > 0 && this.#deps.cluster.view.hasStatus) {
      await this.#pace.until(
        async () => (await this.#roles.findLeader()) !== undefined,
        this.#pace.timeoutMs('progress'),
      );
    }
    await this.#restoreMembers();

    if (this.#episode.focus === 'dependency' || this.#episode.focus === 'instance') {
      return this.#awaitReconnection();
    }
    const isCaughtUp = !this.#pace.isOver && (await this.#awaitCatchUp());
    this.#pace.isStuck ||= !this.#pace.isOver && (await this.#deps.staysStuck?.(isCaughtUp)) === true;
    this.#pace.setSilent(false);
  }

  /** Changes of members that were undone, or have failed, must not excuse the next outage. */
  async endUndoneChanges(): Promise<void> {
    const faults = this.#faults;
    const roles = this.#roles;
    // A slowed majority may lose its leader, and a failure to restore would end all episodes.
    const isStable = roles.hasMajority && !faults.nodesWith('slow').some((node) => roles.present.includes(node));
    if (faults.with('members').length > 0 && roles.voters.length === roles.nodes.length && isStable) {
      const areAnswered = await this.#pace.until(() => !faults.isBusy, this.#pace.timeoutMs('event'));
      const leader = await roles.findLeader();
      const isUndone = leader !== undefined && hasMembers(leader, { voters: roles.nodes, learners: [] });
      if (areAnswered && isUndone && !faults.hasUnansweredChange) {
        await this.#restoreMembers();
      }
    }
  }

  /**
   * A correct driver that triples its delay after each attempt may sleep for twice as long as the
   * outage has lasted. Clients stay silent for that long, even beyond the end of the load, so that
   * no timeout of a check runs meanwhile. Then every node must acknowledge a write.
   */
  async #awaitReconnection(): Promise<void> {
    const { cluster, wait, grace = wait, writes } = this.#deps;
    const { firstFaultMs } = this.#injector;
    await grace.sleep(firstFaultMs === null ? 0 : Math.ceil(2 * (nowMs(cluster.clock) - firstFaultMs)));
    this.#pace.setSilent(false);
    if (!(await this.#pace.until(() => writes.haveAllWritten(), writes.timeoutMs)) && !this.#pace.isOver) {
      this.#giveUp('a node acknowledged no write');
    }
  }

  async #restoreMembers(): Promise<void> {
    // Only a newer entry ensures that an old leader's change cannot be committed later.
    if (this.#faults.hasIndeterminateChange || (await this.#mayHaveHiddenChange())) {
      const wasSilent = this.#pace.isSilent;
      await this.#pace.awaitWrite();
      this.#pace.setSilent(wasSilent);
      this.#faults.hasIndeterminateChange = false;
    }
    for (const fault of this.#faults.with('members')) {
      await this.#awaitChange(this.#faults.heal(fault));
    }
    this.#roles.voters = this.#roles.nodes;
    if (this.#faults.hasFailedToHeal) {
      this.#giveUp('the members could not be restored');
    }
  }

  /**
   * Whether the leader shows no change, although another node may still hold one. A system may
   * acknowledge a change before it commits. Any later write either commits or overrules it.
   */
  async #mayHaveHiddenChange(): Promise<boolean> {
    const faults = this.#faults;
    const roles = this.#roles;
    const hasWritten = this.#deps.writes.acknowledged().some(({ beginNs }) => beginNs >= faults.lastChangeNs);
    if (faults.with('members').length === 0 || hasWritten) {
      return false;
    }
    // The known leader may not have noticed its successor yet.
    await roles.refresh();
    return roles.voters.length === roles.nodes.length;
  }

  async #awaitChange(healing: Promise<void>): Promise<void> {
    const wasSilent = this.#pace.isSilent;
    await this.#deps.wait.forHealing(healing, () => this.#pace.setSilent(false));
    this.#pace.setSilent(wasSilent);
  }

  /**
   * The final phases may cure the cluster, so a valid verdict must say why episodes are missing.
   */
  #giveUp(reason: string): void {
    if (!this.#pace.isStuck) {
      this.#pace.isStuck = true;
      recordEvent(this.#deps.record, 'not-tried', [`the episodes ended, because ${reason} after one`]);
    }
  }

  /** Resolves to whether all nodes were seen to reach the leader's commit index. */
  async #awaitCatchUp(): Promise<boolean> {
    if (!this.#deps.cluster.view.hasStatus) {
      await this.#pace.sleep(this.#pace.timeoutMs('event'));
      return false;
    }
    let logEnd: number | undefined;
    return this.#pace.until(async () => {
      const { statuses, leader } = await this.#roles.refresh();
      logEnd ??= leader?.lastIndex ?? leader?.commitIndex;
      const goal = Math.min(logEnd ?? 0, leader?.commitIndex ?? 0);
      const caughtUp = statuses.filter(({ commitIndex }) => (commitIndex ?? goal) >= goal);
      return leader !== undefined && caughtUp.length === this.#roles.nodes.length;
    }, this.#pace.livenessTimeoutMs());
  }
}
