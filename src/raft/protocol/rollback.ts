// Detects a follower that has lost acknowledged entries, for example because its disk or virtual
// machine was restored from a snapshot. Raft assumes that this never happens, so the leader would
// otherwise count the lost entries as replicated forever.
//
// 1. A follower that rejects entries which it has acknowledged is *suspected*. This is no proof
//    yet, because the rejection may be an old message that the acknowledgement overtook.
// 2. If the follower rejects them again in a heartbeat round that began later, the rollback is
//    *detected*. The leader resets the follower's progress, and ignores its responses.
// 3. The follower may also have forgotten that it voted in a later term. So the leader waits until
//    a majority without this follower has confirmed its leadership, which proves that no later term
//    has had a leader. The follower is then *readmitted*, and catches up as usual.

import { latestConfiguration } from './configuration.ts';
import type { MessageOf, NodeId } from './messages.ts';
import { confirmReads } from './reads.ts';
import { beginRound, broadcastHeartbeat, initialProgress, progressOf, setProgress } from './replication.ts';
import type { State } from './state.ts';
import type { StepContext } from './step-context.ts';

/**
 * Performs steps 1 and 2 for a rejection. `hintIndex` is the highest index at which the follower's
 * log may still match, so a hint below `match` means that it lacks entries that it acknowledged. On
 * detection, `missedQuorumChecks: 2` marks the follower as unresponsive.
 */
export function detectRollback(context: StepContext, from: NodeId, rejection: MessageOf<'append-rejected'>): void {
  const { match, rollback } = progressOf(context.state, from);
  if (rejection.hintIndex >= match || rejection.round < (rollback?.round ?? 0)) {
    return;
  }

  const round = context.leader.round + 1;
  if (rollback === null || rejection.hintIndex >= rollback.match) {
    // The next heartbeat begins `round`, in which a second rejection would prove the rollback.
    setProgress(context, from, { rollback: { stage: 'suspected', match, round } });
    return;
  }
  const unknown = initialProgress(context.state.log.last + 1);
  setProgress(context, from, { ...unknown, missedQuorumChecks: 2, rollback: { stage: 'detected', match, round } });
  beginRound(context);
  broadcastHeartbeat(context);
}

/** Readmits a follower if a majority without it has confirmed `round`. Returns whether it did. */
export function tryReadmit(context: StepContext, follower: NodeId, round: number): boolean {
  // Update `confirmedRound` first. If the leader is the only voter, no other response would do so.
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
