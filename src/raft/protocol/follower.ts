// The follower's side of log replication (section 5.3). A follower accepts entries only if its log
// has the entry before them, so by induction its log matches the leader's up to the last one
// accepted. It acknowledges only durable entries, and never truncates committed ones.
//
// Responses echo the heartbeat round, so that the leader can tell how recent they are.

import { assert } from '../../base/assert.ts';
import { commitTo } from './commitment.ts';
import type { ApplyLag, MessageOf, NodeId } from './messages.ts';
import type { State } from './state.ts';
import { lastPossibleMatch, type StepContext, termAt } from './step-context.ts';
import { becomeFollower } from './step-down.ts';

/**
 * Handles entries or a heartbeat from the leader (section 5.3 and the AppendEntries receiver rules
 * in figure 2).
 */
export function onAppendEntries(context: StepContext, from: NodeId, append: MessageOf<'append-entries'>): void {
  if (append.term < context.state.term) {
    rejectStaleTerm(context, from);
    return;
  }
  followLeader(context, from);

  if (!logMatchesAt(context.state, append.prevLogIndex, append.prevLogTerm)) {
    const { prevLogIndex, prevLogTerm } = append;
    const { state } = context;
    reject(context, from, append, lastPossibleMatch(state, prevLogIndex - 1, prevLogTerm, state.commitIndex));
    return;
  }

  storeEntries(context, append);
  const matchIndex = append.prevLogIndex + append.entries.length;
  accept(context, from, append, matchIndex);

  // Entries after matchIndex may differ from the leader's, so do not commit them yet.
  const commitIndex = Math.min(append.leaderCommit, matchIndex);
  if (commitIndex > context.state.commitIndex) {
    commitTo(context, commitIndex);
  }
}

/**
 * Handles a new commit index from the leader. The leader sends it only if it knows that this node
 * has the committed entries.
 */
export function onCommit(context: StepContext, from: NodeId, { term, commitIndex }: MessageOf<'commit'>): void {
  if (term < context.state.term) {
    return;
  }
  followLeader(context, from);

  // Check that this node really has the entries. If its disk was rolled back (rollback.ts), they
  // may be missing or outdated. A log that ends with an entry of the leader's term is a prefix of
  // the leader's log, so it is safe to commit.
  const { last } = context.state.log;
  const hasEntries = commitIndex <= last && termAt(context.state, last) === term;
  if (hasEntries && commitIndex > context.state.commitIndex) {
    commitTo(context, commitIndex);
  }
}

/**
 * Follows the leader and resets the election timer. Called for every message from the current
 * term's leader.
 */
export function followLeader(context: StepContext, from: NodeId): void {
  const { role, term } = context.state;
  assert(role.name !== 'leader', () => `election safety: ${from} is also the leader of term ${term}`);
  becomeFollower(context, from);
  context.update({ lastContactMs: context.nowMs });
  context.emit({ type: 'set-timer', timer: 'election' });
}

/**
 * Whether this log contains the entry that precedes the new entries. Compacted entries are
 * committed, so they always match.
 */
function logMatchesAt(state: State, prevLogIndex: number, prevLogTerm: number): boolean {
  if (prevLogIndex > state.log.last) {
    return false;
  }
  if (prevLogIndex < state.logStart.index) {
    return true;
  }
  const matches = termAt(state, prevLogIndex) === prevLogTerm;
  assert(
    matches || prevLogIndex > state.commitIndex,
    () => `leader completeness: the committed entry ${prevLogIndex} differs from the leader's`,
  );
  return matches;
}

/**
 * Appends the missing entries. Truncates only on a conflict, because a delayed message must not
 * remove later entries.
 */
function storeEntries(context: StepContext, { prevLogIndex, entries }: MessageOf<'append-entries'>): void {
  const { log, logStart } = context.state;

  // Count the leading entries that this node already has, in its snapshot or in its log.
  let matched = Math.min(entries.length, Math.max(0, logStart.index - prevLogIndex));
  while (matched < entries.length && prevLogIndex + matched + 1 <= log.last) {
    if (log.get(prevLogIndex + matched + 1).term !== entries[matched]?.term) {
      break;
    }
    matched++;
  }
  if (matched === entries.length) {
    return;
  }

  const firstNew = prevLogIndex + matched + 1;
  context.persistLog(firstNew <= log.last ? firstNew : null, entries.slice(matched));
}

/**
 * Acknowledges entries once they are durable.
 *
 * A heartbeat is answered without waiting for pending entry writes, provided that the current term
 * is already on disk. That response acknowledges only the entries that are durable so far. If
 * heartbeat responses waited for the disk, slow followers would look unreachable and the leader
 * would step down.
 */
function accept(context: StepContext, to: NodeId, { entries, round }: MessageOf<'append-entries'>, matchIndex: number) {
  const { termWrite, durableWrite, durableIndex } = context.state;
  const isHeartbeat = entries.length === 0 && termWrite <= durableWrite;
  if (isHeartbeat) {
    context.send(to, acceptance(context.state, Math.min(matchIndex, durableIndex), round));
  } else {
    context.sendWhenDurable(to, acceptance(context.state, matchIndex, round));
  }
}

export function acceptance({ term, applyLag }: State, matchIndex: number, round: number): MessageOf<'append-accepted'> {
  return { kind: 'append-accepted', term, matchIndex, round, applyLag };
}

/**
 * Records how far the application is behind the commit index. Every acknowledgement reports this
 * lag to the leader. If the lag appears or disappears, or `isFull` (this node wants no more
 * entries) changes, the leader must know at once. So an extra acknowledgement is sent, whose index
 * and round are 0 because it only carries the lag.
 */
export function onApplyLag(context: StepContext, applyLag: ApplyLag | null): void {
  const { role, applyLag: previous } = context.state;
  context.update({ applyLag });
  if (role.name === 'follower' && role.leader !== null && applyLag?.isFull !== previous?.isFull) {
    context.sendWhenDurable(role.leader, acceptance(context.state, 0, 0));
  }
}

/**
 * Responds to a message from the leader of an earlier term, so that it steps down. The response
 * carries this node's term and echoes nothing from the request. The request may be a delayed one
 * whose sender has since been elected again, and would mistake an echoed round or index for one of
 * the current term.
 */
export function rejectStaleTerm(context: StepContext, to: NodeId): void {
  const { term } = context.state;
  context.sendWhenDurable(to, { kind: 'append-rejected', term, prevLogIndex: 0, hintIndex: 0, hintTerm: 0, round: 0 });
}

/** Rejects entries. `hintIndex` is the last index at which the two logs might match. */
function reject(context: StepContext, to: NodeId, append: MessageOf<'append-entries'>, hintIndex: number): void {
  const { prevLogIndex, round } = append;
  const { state } = context;
  const isKnown = hintIndex >= state.logStart.index && hintIndex <= state.log.last;
  const hintTerm = isKnown ? termAt(state, hintIndex) : 0;
  context.sendWhenDurable(to, { kind: 'append-rejected', term: state.term, prevLogIndex, hintIndex, hintTerm, round });
}
