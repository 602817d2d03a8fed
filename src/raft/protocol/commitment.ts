import { assert } from '../../base/assert.ts';
import { applyEntry } from './applied.ts';
import { heldByQuorum, latestConfiguration } from './configuration.ts';
import type { Delivery } from './events.ts';
import { goOnWithChange, leaveIfRemoved } from './membership.ts';
import { type Answer, bytesOf } from './messages.ts';
import { goOnWithReads } from './reads.ts';
import { progressOf } from './replication.ts';
import { tellWhenCaughtUp } from './requests.ts';
import type { State } from './state.ts';
import { answerTogether, type StepContext, serveWaitingReads, termAt } from './step-context.ts';

/**
 * Advances the leader's commit index to the last entry that is durable on a majority. That entry must be from the leader's own term. Entries from
 * earlier terms are committed along with it, never by counting their own replicas (section 5.4.2, figure 8).
 *
 * The leader counts toward the majority only if it is a voter, and only for entries that are durable on its own disk.
 */
export function advanceCommitIndex(context: StepContext): void {
  const { state } = context;
  if (state.role.name !== 'leader') return;
  const held = heldByQuorum(latestConfiguration(state), (id) =>
    id === state.config.id ? state.durableIndex : progressOf(state, id).match,
  );
  if (held <= state.commitIndex || termAt(state, held) !== state.term) return;
  const answers = commitTo(context, held);
  answerCommitted(context, state.commitIndex + 1, answers);
  countUncommitted(context, state);
  goOnWithChange(context);
  goOnWithReads(context);
  context.replicates = true;
  tellWhenCaughtUp(context);
  leaveIfRemoved(context);
}

/** Subtracts the size of the entries committed since `before` from the leader's `uncommittedBytes`. */
function countUncommitted(context: StepContext, before: State): void {
  const { role, commitIndex, log } = context.state;
  if (role.name !== 'leader') return;
  const committed = log.slice(before.commitIndex + 1, commitIndex).reduce((bytes, entry) => bytes + bytesOf(entry), 0);
  context.updateLeader({ uncommittedBytes: role.uncommittedBytes - committed });
}

/** Advances the commit index and delivers the entries up to it. Returns the response for each entry. */
export function commitTo(context: StepContext, index: number): Answer[] {
  const { log, commitIndex, config } = context.state;
  assert(index > commitIndex && index <= log.last, () => `commit index ${commitIndex} to ${index} of ${log.last}`);
  let { applied } = context.state;
  const deliveries: Delivery[] = [];
  const answers: Answer[] = [];
  for (let at = commitIndex + 1; at <= index; at++) {
    const application = applyEntry(applied, at, log.get(at), config.maxSessions);
    applied = application.applied;
    if (application.delivery !== null) deliveries.push(application.delivery);
    answers.push(application.answer);
  }
  context.update({ commitIndex: index, applied, configurations: stillCounting(context.state, index) });
  if (deliveries.length > 0) context.effect({ type: 'deliver', deliveries });
  serveWaitingReads(context);
  return answers;
}

/** Returns the configurations that may still be used: the last committed one and all later ones in the log. */
function stillCounting({ configurations }: State, commitIndex: number): State['configurations'] {
  const committed = configurations.findLastIndex(({ index }) => index <= commitIndex);
  return committed <= 0 ? configurations : configurations.slice(committed);
}

function answerCommitted(context: StepContext, first: number, answers: readonly Answer[]): void {
  const { role, commitIndex } = context.state;
  if (role.name !== 'leader') return;
  const answered = [];
  let { pending } = role;
  while (pending.length > 0 && pending.get(pending.first).index <= commitIndex) {
    const { origin, requestId, index } = pending.get(pending.first);
    const answer = answers[index - first];
    assert(answer !== undefined, 'a pending request has an entry that was not committed before');
    answered.push({ origin, requestId, answer });
    pending = pending.dropBefore(pending.first + 1);
  }
  context.updateLeader({ pending });
  answerTogether(context, answered);
}
