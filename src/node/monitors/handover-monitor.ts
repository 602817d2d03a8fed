import { busyEntries } from '../../raft/driver/batch-delay.ts';
import type { NodeId } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import type { ObservedStep } from '../../raft-rules/monitors/step-monitor.ts';
import { followersOf } from './followers.ts';

/**
 * Checks one incarnation's leadership transfers and its graceful stop. It relies on the leader's
 * view of its followers, which `StatusMonitor` checks.
 */
export class HandoverMonitor {
  readonly #report: (problem: string) => void;
  #state: State | null = null;
  #phase: 'running' | 'stopping' | 'stopped' = 'running';
  /** The transfers that operators are waiting for. Their targets are not the library's choice. */
  #operatorTransfers = 0;
  /** Whether the stopping node has had a successor all along, and has not tried to hand over. */
  #owesHandover = false;

  constructor(report: (problem: string) => void) {
    this.#report = report;
  }

  /** Counts an operator's transfer until the returned function gets its outcome. */
  trackTransfer<Outcome>(onOutcome: (outcome: Outcome) => void): (outcome: Outcome) => void {
    this.#operatorTransfers++;
    return (outcome) => {
      this.#operatorTransfers--;
      onOutcome(outcome);
    };
  }

  onStop(): void {
    if (this.#phase === 'running') {
      this.#phase = 'stopping';
      this.#owesHandover = this.#operatorTransfers === 0 && this.#state !== null && canHandOverAtOnce(this.#state);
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
    if (!this.#owesHandover) {
      return;
    }

    this.#owesHandover = canHandOverAtOnce(after);
    for (const { request } of events.flatMap((event) => (event.type === 'request' ? event.requests : []))) {
      if (request.type === 'transfer-leadership') {
        this.#owesHandover = false;
        this.#checkSuccessor(request.to, before);
      }
    }
  }

  #checkSuccessor(target: NodeId, state: State): void {
    const ready = successorsOf(state).filter(
      ({ progress }) => progress.match === state.log.last && progress.applyLag === null,
    );
    if (ready.length > 0 && !ready.some(({ id }) => id === target)) {
      this.#report(`stops and hands over to ${target}, which is behind, although ${ready[0]!.id} has caught up`);
    }
  }

  /** Only a step with one event shows what the leader knew when it decided. */
  #checkTimeoutNow({ after, events, effects }: ObservedStep): void {
    const transfer = after.role.name === 'leader' && events.length === 1 ? after.role.transfer : null;
    if (
      transfer === null ||
      !effects.some((effect) => effect.type === 'send' && effect.message.kind === 'timeout-now')
    ) {
      return;
    }
    const applyLag = followersOf(after).find(({ id }) => id === transfer.to)?.progress.applyLag;
    if (applyLag) {
      this.#report(`hands over to ${transfer.to}, which has yet to apply ${applyLag.messages} messages`);
    }
  }
}

/** A busy leader delays requests, so the state in which it chose its successor would be unknown. */
function canHandOverAtOnce(state: State): boolean {
  return state.log.last - state.commitIndex < busyEntries && successorsOf(state).length > 0;
}

function successorsOf(state: State): ReturnType<typeof followersOf> {
  return followersOf(state).filter(
    ({ role, progress }) => (role === 'voter' || role === 'incoming') && progress.missedQuorumChecks < 2,
  );
}
