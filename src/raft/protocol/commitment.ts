// Commits log entries: decides on the leader when an entry is committed, and on every node delivers
// the committed entries. Section numbers refer to the Raft paper.

import { assert } from '../../base/assert.ts';
import { applyEntry } from './applied.ts';
import { latestConfiguration, quorumValue } from './configuration.ts';
import type { Delivery } from './events.ts';
import { advanceChange, stepDownIfRemoved } from './membership.ts';
import type { RequestReply } from './messages.ts';
import { advanceReads } from './reads.ts';
import { progressOf } from './replication.ts';
import { maybeSendTimeoutNow } from './requests.ts';
import type { State } from './state.ts';
import { replyToAll, type StepContext, serveWaitingReads, termAt } from './step-context.ts';

/**
 * Advances the leader's commit index to the last entry that is durable on a majority. That entry
 * must be from the leader's own term. Entries from earlier terms are committed along with it, never
 * by counting their own replicas (section 5.4.2, figure 8).
 *
 * The leader counts toward the majority only if it is a voter, and only for entries that are
 * durable on its own disk.
 */
export function advanceCommitIndex(context: StepContext): void {
  const { state } = context;
  if (state.role.name !== 'leader') {
    return;
  }

  const quorumIndex = quorumValue(latestConfiguration(state), (id) =>
    id === state.config.id ? state.durableIndex : progressOf(state, id).match,
  );
  if (quorumIndex <= state.commitIndex || termAt(state, quorumIndex) !== state.term) {
    return;
  }

  const replies = commitTo(context, quorumIndex);
  replyToCommitted(context, state.commitIndex + 1, replies);

  // Continue everything that may have been waiting for a commit.
  advanceChange(context);
  advanceReads(context);
  context.shouldReplicate = true;
  maybeSendTimeoutNow(context);
  stepDownIfRemoved(context);
}

/**
 * Advances the commit index and delivers the entries up to it. Returns the response for each entry.
 *
 * The entries are delivered in batches that end where a read is waiting. Suppose that a follower
 * catches up from index 10 to 90, and a read waits for 12. It delivers 11 and 12, serves the read,
 * and then delivers the rest. In one batch, the read would wait until all 80 had been applied.
 */
export function commitTo(context: StepContext, index: number): RequestReply[] {
  const { waitingReads, commitIndex } = context.state;
  const readIndexes = waitingReads.map((read) => read.index).filter((each) => commitIndex < each && each < index);
  if (readIndexes.length === 0) {
    return commitBatch(context, index);
  }
  const batchEnds = [...new Set(readIndexes), index].sort((a, b) => a - b);
  return batchEnds.flatMap((end) => commitBatch(context, end));
}

function commitBatch(context: StepContext, index: number): RequestReply[] {
  const { log, commitIndex } = context.state;
  assert(
    index > commitIndex && index <= log.last,
    () => `new commit index ${index} must be above ${commitIndex} and at most ${log.last}`,
  );

  let { applied } = context.state;
  const deliveries: Delivery[] = [];
  const replies: RequestReply[] = [];
  for (let entryIndex = commitIndex + 1; entryIndex <= index; entryIndex++) {
    const result = applyEntry(applied, entryIndex, log.get(entryIndex));
    applied = result.applied;
    if (result.delivery !== null) {
      deliveries.push(result.delivery);
    }
    replies.push(result.reply);
  }

  context.update({ commitIndex: index, applied, configurations: activeConfigurations(context.state, index) });
  if (deliveries.length > 0) {
    context.emit({ type: 'deliver', deliveries });
  }
  serveWaitingReads(context);
  return replies;
}

/**
 * Returns the configurations that may still be used: the last committed one and all later ones in
 * the log.
 */
function activeConfigurations({ configurations }: State, commitIndex: number): State['configurations'] {
  const committed = configurations.findLastIndex(({ index }) => index <= commitIndex);
  return committed <= 0 ? configurations : configurations.slice(committed);
}

/** Answers the requests whose entries are committed. `replies` begins at log index `first`. */
function replyToCommitted(context: StepContext, first: number, replies: readonly RequestReply[]): void {
  const { role, commitIndex } = context.state;
  if (role.name !== 'leader') {
    return;
  }

  const responses = [];
  let { pending } = role;
  while (pending.length > 0 && pending.get(pending.first).index <= commitIndex) {
    const { origin, requestId, index } = pending.get(pending.first);
    const reply = replies[index - first];
    assert(reply !== undefined, 'the entry of a pending request must be among the newly committed entries');
    responses.push({ origin, requestId, reply });
    pending = pending.dropBefore(pending.first + 1);
  }

  context.updateLeader({ pending });
  replyToAll(context, responses);
}
