// Checks that the library's `onLeaderChange` and `whileLeading` agree with a node's protocol state.
// A *job* is one call of the function passed to `whileLeading`, and its term is its fencing token.
// Each start of a node gets a new monitor.
//
// The library notifies the application only after a protocol step has finished. So the monitor
// checks the notifications for a step when the next step runs, using that step's `before` state.

import type { ProtocolRule, RuleViolation } from '../../checker/protocol.ts';
import type { LeaderChange } from '../../raft/config.ts';
import type { Leadership } from '../../raft/driver/leadership.ts';
import type { NodeId } from '../../raft/protocol/messages.ts';
import { leaderOf, type State } from '../../raft/protocol/state.ts';
import { isElectionTimeout, type ObservedStep } from '../../raft-rules/monitors/observed-step.ts';
import type { LeadershipObserver } from '../program/node-observer.ts';

type Job = Pick<Leadership, 'term' | 'signal'>;

export class LeadershipMonitor implements LeadershipObserver {
  readonly #node: NodeId;
  readonly #onViolation: (violation: RuleViolation) => void;
  #state: State | null = null;
  /** Whether the application listens to leader changes, and is waiting in `whileLeading`. */
  #isInterested = false;
  /** The last change that the library passed to `onLeaderChange`. */
  #announced: LeaderChange = { term: 0, leader: null };
  #job: Job | null = null;
  /** The fencing token of the latest job, or 0 before the first. */
  #lastToken = 0;
  /**
   * The number of committed messages that this node knew of just before it became leader. The
   * application must have applied them before a job starts.
   */
  #inheritedPosition = 0;
  /**
   * The number of reads that are pending or have failed. The library starts a job only after a
   * successful read, so a missing job is reported only while this number is 0.
   */
  #unsuccessfulReads = 0;
  #backoffFactor = 1;
  /**
   * If the latest job has failed, the time that is left to hand over or to run it again. It is
   * counted down at quorum checks, so that a long pause of the process counts only once.
   */
  #retryWithinMs: number | null = null;
  #hasStopped = false;

  constructor(node: NodeId, onViolation: (violation: RuleViolation) => void) {
    this.#node = node;
    this.#onViolation = onViolation;
  }

  stepped(step: ObservedStep): void {
    const { before, after } = step;
    this.#state = after;
    if (after.role.name !== 'leader') {
      this.#inheritedPosition = after.applied.position;
    }
    if (!this.#isInterested) {
      return;
    }

    const { term } = before;
    const leader = leaderOf(before);
    if (leader !== this.#announced.leader || (leader !== null && term !== this.#announced.term)) {
      this.#report('application', `has not told its application that ${leader ?? 'no known node'} leads term ${term}`);
    }

    const job = this.#job;
    if (job !== null && !job.signal.aborted && !leads(before, job.term)) {
      this.#report('current-leader', `has not aborted its job of term ${job.term}, which it no longer leads`);
    }
    if (job === null && leads(before, term) && this.#lastToken < term && this.#unsuccessfulReads === 0) {
      this.#report('stalled', `leads term ${term}, but does not start its leader-only job`);
    }
    this.#checkHandover(step);
  }

  /**
   * Checks that a stop hands over only after the job, and that a failed job is not left at that.
   */
  #checkHandover({ before, events }: ObservedStep): void {
    for (const event of events) {
      // Only a graceful stop sets `acceptsLag`.
      const handsOver =
        event.type === 'request' &&
        event.requests.some(({ request }) => request.type === 'transfer-leadership' && request.acceptsLag);
      if (handsOver && this.#job !== null) {
        this.#report('handover', `stops and hands over, although its job of term ${this.#job.term} has not ended`);
      }
      if (isElectionTimeout(event) && this.#retryWithinMs !== null) {
        this.#retryWithinMs -= before.config.minElectionTimeoutMs;
      }
    }
    if ((this.#retryWithinMs ?? 0) < 0 && leads(before, this.#lastToken) && this.#unsuccessfulReads === 0) {
      this.#report('handover', `keeps leading term ${before.term}, but does not run its failed job again`);
    }
  }

  /** Records the start of a read. Returns the function to call if it succeeds. */
  onRead(): () => void {
    this.#unsuccessfulReads++;
    return () => {
      this.#unsuccessfulReads--;
    };
  }

  onInterest(isInterested: boolean): void {
    this.#isInterested = isInterested;
  }

  onLeaderChange(change: LeaderChange): void {
    const { term, leader } = this.#announced;
    if (change.term < term || (change.term === term && change.leader === leader)) {
      this.#report('application', `announces a leader change in term ${change.term} that is not new`);
    }
    this.#announced = change;
    this.#checkStopped('`onLeaderChange`');
  }

  /** `position` is the number of messages that the application has applied. */
  onJobStart(job: Job, position: number): void {
    const state = this.#state;
    const start = `starts a leader-only job with the fencing token ${job.term}`;
    if (state?.role.name !== 'leader' || state.term !== job.term) {
      this.#report('current-leader', `${start}, but does not lead that term`);
    } else if (state.commitIndex < state.role.termStart || position < this.#inheritedPosition) {
      this.#report('fresh-read', `${start} before it has applied the messages of earlier leaders`);
    }
    if (this.#job !== null || (job.term <= this.#lastToken && this.#retryWithinMs === null)) {
      this.#report('current-leader', `${start}, which overlaps or repeats its job of term ${this.#lastToken}`);
    }
    this.#job = job;
    this.#lastToken = job.term;
    this.#retryWithinMs = null;
    this.#checkStopped('a leader-only job');
  }

  onJobEnd(): void {
    this.#job = null;
  }

  onJobFailure(maxElectionTimeoutMs: number): void {
    this.#job = null;
    // The delay doubles. A failed transfer takes one more timeout, and another is the margin.
    this.#retryWithinMs = (this.#backoffFactor + 2) * maxElectionTimeoutMs;
    this.#backoffFactor *= 2;
  }

  onStopped(): void {
    this.#hasStopped = true;
    if (this.#job !== null) {
      this.#checkStopped('a leader-only job');
    }
  }

  #checkStopped(code: string): void {
    if (this.#hasStopped) {
      this.#report('application', `runs ${code} after \`stop\` has resolved`);
    }
  }

  #report(rule: ProtocolRule, problem: string): void {
    this.#onViolation({ rule, nodes: [this.#node], sentence: `${this.#node} ${problem}` });
  }
}

function leads(state: State, term: number): boolean {
  return state.role.name === 'leader' && state.term === term;
}
