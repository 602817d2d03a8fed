import { busyEntries } from '../../raft/driver/batch-delay.ts';
import type { NodeId } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import type { Raft } from '../../raft/raft.ts';
import { isElectionTimeout, type ObservedStep } from '../../raft-rules/monitors/observed-step.ts';
import { followersOf } from './followers.ts';

/** A disk call counts as hung after this long, as `Raft.stop` documents. */
const hungDiskMs = 5000;

/**
 * Checks a node's leadership transfers (*handovers*) and its graceful stop. A *successor* is a
 * responsive voter that could take over. The checks rely on the leader's view of its followers,
 * which `StatusMonitor` verifies. Each start of a node gets a new monitor.
 */
export class HandoverMonitor {
  readonly #report: (problem: string) => void;
  #state: State | null = null;
  #phase: 'running' | 'stopping' | 'stopped' = 'running';
  /**
   * Whether the stopping leader still has to request a transfer. It must do so only if
   * `canHandOverAtOnce` has been true ever since `stop` was called.
   */
  #owesHandover = false;
  #raft: Pick<Raft, 'status' | 'metrics'> | null = null;
  /** The followers that have been without a connection at some time during the stop. */
  readonly #disconnected = new Set<NodeId>();
  /**
   * The number of consecutive quorum checks (one per election timeout) at which the leader's disk
   * had stored nothing new and a successor was available.
   */
  #hungChecks = 0;

  constructor(report: (problem: string) => void) {
    this.#report = report;
  }

  onStarted(raft: Pick<Raft, 'status' | 'metrics'>): void {
    this.#raft = raft;
  }

  onStop(): void {
    if (this.#phase === 'running') {
      this.#phase = 'stopping';
      this.#trackConnections();
      this.#owesHandover = this.#state !== null && canHandOverAtOnce(this.#state);
    }
  }

  onStopped(): void {
    this.#phase = 'stopped';
    if (this.#owesHandover) {
      this.#report('stops as leader without a leadership transfer, although a voter responds');
    }
  }

  stepped(step: ObservedStep): void {
    const { before, after, events } = step;
    this.#state = after;
    if (this.#phase === 'stopped') {
      this.#report('keeps running after `stop` has resolved');
    }
    this.#checkTimeoutNow(step);
    this.#checkHungDisk(step);
    if (!this.#owesHandover) {
      return;
    }

    this.#trackConnections();
    this.#owesHandover = canHandOverAtOnce(after);
    for (const { request } of events.flatMap((event) => (event.type === 'request' ? event.requests : []))) {
      // `acceptsLag` lets a transfer proceed although the target has messages left to apply. Only a
      // graceful stop sets it. Seeing the request is enough here, because `LivenessMonitor` checks
      // that the transfer proceeds.
      if (request.type === 'transfer-leadership' && request.acceptsLag) {
        this.#owesHandover = false;
        this.#checkSuccessor(request.to, before);
      }
    }
  }

  /**
   * Reports a leader that keeps leading although its disk hangs. The duration is measured in quorum
   * checks instead of time, so that a long pause of the process counts only once.
   */
  #checkHungDisk({ before, after, events }: ObservedStep): void {
    // No write completed in this step, and entries were committed that the node has not stored.
    const isBypassed = after.durableWrite === before.durableWrite && after.durableIndex < after.commitIndex;
    if (after.role.name !== 'leader' || !isBypassed) {
      this.#hungChecks = 0;
    } else if (events.some(isElectionTimeout)) {
      const hasSuccessor = successorsOf(after).some(({ progress }) => progress.applyLag === null);
      this.#hungChecks = hasSuccessor ? this.#hungChecks + 1 : 0;
      if (this.#hungChecks > hungDiskMs / after.config.minElectionTimeoutMs + 3) {
        this.#report(`still leads, although its disk has hung for ${this.#hungChecks} election timeouts`);
      }
    }
  }

  #trackConnections(): void {
    // `status` throws on a node that has failed, so check first that the node is up.
    const followers = this.#raft?.metrics().up ? this.#raft.status().followers : null;
    for (const { id, isConnected } of followers ?? []) {
      if (!isConnected) {
        this.#disconnected.add(id);
      }
    }
  }

  /** Checks that no connected successor has applied more of the log than the chosen one. */
  #checkSuccessor(to: NodeId, state: State): void {
    const voters = successorsOf(state).map(({ id, progress }) => ({
      id,
      applied: progress.match - (progress.applyLag?.messages ?? 0),
    }));
    const chosen = voters.find(({ id }) => id === to)?.applied ?? Number.NEGATIVE_INFINITY;
    const better = voters.find(({ id, applied }) => applied > chosen && !this.#disconnected.has(id));
    if (better !== undefined) {
      this.#report(`stops and hands over to ${to}, although ${better.id} is less far behind`);
    }
  }

  /**
   * Checks that a leader does not send `timeout-now` to a follower whose application lags. Steps
   * with several events are skipped, because a later event may have changed the known lag.
   */
  #checkTimeoutNow({ after, events, effects }: ObservedStep): void {
    const transfer = after.role.name === 'leader' && events.length === 1 ? after.role.transfer : null;
    if (
      transfer === null ||
      !effects.some((effect) => effect.type === 'send' && effect.message.kind === 'timeout-now')
    ) {
      return;
    }
    const applyLag = followersOf(after).find(({ id }) => id === transfer.to)?.progress.applyLag;
    if (applyLag && !transfer.acceptsLag) {
      this.#report(`hands over to ${transfer.to}, which has yet to apply ${applyLag.messages} messages`);
    }
  }
}

/**
 * Whether the leader has a successor and would handle a transfer request immediately. A busy leader
 * batches requests, so the monitor could not tell from which state it chose the successor.
 */
function canHandOverAtOnce(state: State): boolean {
  return state.log.last - state.commitIndex < busyEntries && successorsOf(state).length > 0;
}

function successorsOf(state: State): ReturnType<typeof followersOf> {
  return followersOf(state).filter(
    ({ role, progress }) => (role === 'voter' || role === 'incoming') && progress.missedQuorumChecks < 2,
  );
}
