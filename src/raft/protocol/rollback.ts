// Detects a follower that has gone back in time, for example to a snapshot of its disk or machine.
// Raft assumes that this never happens, so its leader would count the lost entries for ever.
//
// 1. A follower that rejects entries which it has acknowledged is *suspected*. That proves nothing,
//    because the acknowledgement may have overtaken the rejection.
// 2. If it does so again in a heartbeat round that began later, the rollback is *detected*. The
//    leader forgets its progress, and ignores its responses.
// 3. The follower may also have forgotten a later term. Once a majority without it has confirmed
//    the leader, no such term has had a leader, and the follower catches up like any other.

import { latestConfiguration } from './configuration.ts';
import type { MessageOf, NodeId } from './messages.ts';
import { confirmReads } from './reads.ts';
import { beginRound, broadcastHeartbeat, initialProgress, progressOf, setProgress } from './replication.ts';
import type { State } from './state.ts';
import type { StepContext } from './step-context.ts';

export function detectRollback(context: StepContext, from: NodeId, rejection: MessageOf<'append-rejected'>): void {
  const { match, rollback } = progressOf(context.state, from);
  if (rejection.hintIndex >= match || rejection.round < (rollback?.round ?? 0)) {
    return;
  }

  const round = context.leader.round + 1;
  if (rollback === null || rejection.hintIndex >= rollback.match) {
    // The next heartbeat begins that round.
    setProgress(context, from, { rollback: { stage: 'suspected', match, round } });
    return;
  }
  const unknown = initialProgress(context.state.log.last + 1);
  setProgress(context, from, { ...unknown, missedQuorumChecks: 2, rollback: { stage: 'detected', match, round } });
  beginRound(context);
  broadcastHeartbeat(context);
}

/** Counts a follower again if the others have confirmed `round`. Returns whether they have. */
export function tryReadmit(context: StepContext, follower: NodeId, round: number): boolean {
  // A leader that is the only voter gets no other response that would confirm the round.
  confirmReads(context);
  if (context.leader.confirmedRound < round) {
    return false;
  }
  setProgress(context, follower, { rollback: null });
  return true;
}

/** Returns the followers whose rollback was detected between two states of a node. */
export function detectedRollbacks({ role: earlier }: State, after: State): readonly NodeId[] {
  const { role } = after;
  if (role.name !== 'leader' || earlier.name !== 'leader' || role.round === earlier.round) {
    return nobody;
  }
  return latestConfiguration(after).flatMap(({ id }, index) => {
    const rollback = role.progress[index]?.rollback;
    return rollback?.stage === 'detected' && rollback.round > earlier.round ? [id] : nobody;
  });
}

const nobody: readonly NodeId[] = [];
