// The Raft library's guarantees to its callers. Monitors observe the nodes, and pass the relevant
// facts to these functions, which return a violation or null. Where the fact is a boolean, the
// monitor has already made the decision, and the function only describes the violation. `rule` is a
// broad category, which several checks share.

import { formatList } from '../base/format.ts';
import { missingMajority, type Verdict } from './invariants.ts';
import type { TracedMember } from './trace.ts';

/**
 * Checks that a read sees every message that had been committed on any node when the read was
 * requested. `committed` is the position of the last such message.
 */
export function checkReadFreshness(node: string, position: number, committed: number): Verdict {
  if (position >= committed) {
    return null;
  }
  const problem = `${node} serves a read at position ${position}`;
  const sentence = `${problem}, although position ${committed} was committed before the read began`;
  return { rule: 'fresh-read', nodes: [node], sentence };
}

/**
 * Checks that a node answers a read only after it has applied everything that the read must see.
 */
export function checkReadApplied(node: string, position: number, applied: number): Verdict {
  if (applied >= position) {
    return null;
  }
  const problem = `${node} serves a read that must see position ${position}`;
  const sentence = `${problem}, but has applied only up to position ${applied}`;
  return { rule: 'fresh-read', nodes: [node], sentence };
}

/**
 * Checks that a leader without a lease serves a read only after hearing from a majority since the
 * read was requested. `responders` lists the leader and the nodes it has heard from.
 *
 * The step that served the read may have changed the membership. `configurations` therefore holds
 * the membership before and after that step, and a majority in either one is enough.
 */
export function checkReadQuorum(
  node: string,
  term: number,
  responders: readonly string[],
  configurations: readonly (readonly TracedMember[])[],
): Verdict {
  const missing = missingMajority(configurations, responders);
  if (missing === null) {
    return null;
  }
  const others = responders.filter((other) => other !== node);
  const verb = others.length > 1 ? 'have' : 'has';
  const subject = others.length === 0 ? 'no node has' : `only ${formatList(others.sort())} ${verb}`;
  const problem = `${node} serves a read in term ${term}`;
  const sentence = `${problem}, but ${subject} confirmed its leadership since the read began: no majority of ${missing}`;
  return { rule: 'current-leader', nodes: [node], sentence, term };
}

/**
 * Checks that the log index at which a leader serves a read is at least `committed.index`, the
 * commit index that was reached in an earlier term.
 */
export function checkReadIndex(
  node: string,
  term: number,
  index: number,
  committed: { readonly term: number; readonly index: number },
): Verdict {
  if (index >= committed.index) {
    return null;
  }
  const problem = `${node}, the leader of term ${term}, serves a read at entry ${index}`;
  const sentence = `${problem}, but entry ${committed.index} was committed in term ${committed.term}`;
  return { rule: 'fresh-read', nodes: [node], sentence, entry: committed.index, term };
}

/** Reports a leader that still holds a lease while another node is leader of a later term. */
export function overlappingLeaseViolation(node: string, term: number, next: string, nextTerm: number): Verdict {
  const problem = `${node} may still serve reads under its lease for term ${term}`;
  const sentence = `${problem}, while ${next} is leader of term ${nextTerm}`;
  return { rule: 'current-leader', nodes: [next, node], sentence, term: nextTerm };
}

/**
 * Checks that a session message is delivered only once, no matter how many times it is sent.
 * `earlier` is the position of its previous delivery, if any.
 */
export function checkDeliveredOnce(node: string, position: number, earlier: number | undefined): Verdict {
  if (earlier === undefined) {
    return null;
  }
  const problem = `${node} delivers a session message at position ${position}`;
  const sentence = `${problem} that was already delivered at position ${earlier}`;
  return { rule: 'delivered-once', nodes: [node], sentence };
}

/**
 * Checks a session's message that must be delivered in order. `highest` is the highest sequence
 * number of that session that has been delivered so far.
 */
export function checkSessionOrder(node: string, session: number, sequence: number, highest: number): Verdict {
  const sentence = `${node} delivers message ${sequence} of session ${session} after its message ${highest}`;
  return sequence < highest ? { rule: 'delivered-once', nodes: [node], sentence } : null;
}

/**
 * Checks that a session's highest acknowledged sequence number never decreases, even if an old
 * message is resent. Messages up to that number are rejected as duplicates, so lowering it could
 * let one be delivered twice. `before` and `after` are its values before and after a step.
 */
export function checkSessionAckMonotonic(node: string, session: number, before: number, after: number): Verdict {
  if (after >= before) {
    return null;
  }
  const sentence = `${node} lowers the acknowledged sequence number of session ${session} from ${before} to ${after}`;
  return { rule: 'delivered-once', nodes: [node], sentence };
}

/**
 * Checks that a node keeps the `maxSessions` most recently used sessions. `evicted` is one of them
 * that the node has dropped, if there is any.
 */
export function checkSessionEviction(node: string, evicted: number | undefined, maxSessions: number): Verdict {
  if (evicted === undefined) {
    return null;
  }
  const sentence = `${node} evicted session ${evicted}, although it is among the ${maxSessions} most recently used`;
  return { rule: 'spurious-error', nodes: [node], sentence };
}

/** Checks that an acknowledged message is delivered at the position reported to its caller. */
export function checkAckDelivered(node: string, position: number, isDelivered: boolean): Verdict {
  if (isDelivered) {
    return null;
  }
  const sentence = `${node} acknowledges a message at position ${position}, but no node has applied it there`;
  return { rule: 'premature-ack', nodes: [node], sentence };
}

/**
 * Checks that a broadcast that failed definitely is never delivered. Several broadcasts may have
 * the same content, so the monitor counts them. `isExcess` says that a message has more deliveries
 * than broadcasts that did not fail definitely.
 */
export function checkRejectedNotDelivered(node: string, isExcess: boolean): Verdict {
  if (!isExcess) {
    return null;
  }
  const sentence = `a message is delivered more often than it was broadcast, not counting broadcasts that failed definitely (noticed on ${node})`;
  return { rule: 'premature-ack', nodes: [node], sentence };
}

/**
 * Checks that a node forgets the requests whose callers have given up. A response may never arrive,
 * so keeping them would leak memory.
 */
export function checkAbandonedForgotten(
  node: string,
  abandoned: readonly number[],
  tracked: ReadonlySet<number>,
): Verdict {
  if (!abandoned.some((requestId) => tracked.has(requestId))) {
    return null;
  }
  return { rule: 'stuck-request', nodes: [node], sentence: `${node} keeps a request whose caller has given up` };
}

/**
 * Checks that a node reports a definite failure (the message will never be delivered) only if no
 * attempt to send that message can still take effect.
 */
export function checkDefiniteFailure(node: string, hasUncertainAttempt: boolean): Verdict {
  if (!hasUncertainAttempt) {
    return null;
  }
  const sentence = `${node} reports a definite failure for a message, although an earlier attempt may take effect`;
  return { rule: 'premature-ack', nodes: [node], sentence };
}

/** Checks that a node discards messages only once it has a complete snapshot of them. */
export function checkCompaction(node: string, position: number, persisted: number): Verdict {
  if (position <= persisted) {
    return null;
  }
  const problem = `${node} compacts log entries that its application has not persisted`;
  const sentence = `${problem}: compacted up to position ${position}, persisted up to ${persisted}`;
  return { rule: 'application', nodes: [node], sentence };
}

/**
 * Checks that a leader has no lease once it has sent TimeoutNow to another node. The others vote
 * for that node without waiting for the lease.
 */
export function checkNoLeaseAfterTransfer(node: string, term: number, hasLease: boolean): Verdict {
  if (!hasLease) {
    return null;
  }
  const sentence = `${node} has a lease in term ${term}, although it has started a leadership transfer`;
  return { rule: 'current-leader', nodes: [node], sentence, term };
}

/**
 * Checks that a node does not vote while a lease that it may have granted is still running.
 * `leaseMs` is null if the cluster has no leases.
 */
export function checkLeaseExpired(node: string, term: number, waitedMs: number, leaseMs: number | null): Verdict {
  if (leaseMs === null || waitedMs >= leaseMs) {
    return null;
  }
  const subject = `${Math.round(waitedMs)} ms after it started or heard from a leader`;
  const sentence = `${node} votes in term ${term}, ${subject}, although a lease lasts ${Math.round(leaseMs)} ms`;
  return { rule: 'current-leader', nodes: [node], sentence, term };
}

/**
 * Checks that a restarted node does not reuse the ID of a request. A late response to the old
 * request would be mistaken for the response to the new one.
 */
export function checkRequestIdUnique(node: string, requestId: number, highestBefore: number): Verdict {
  if (requestId > highestBefore) {
    return null;
  }
  const sentence = `${node} reuses request ID ${requestId}: its IDs had reached ${highestBefore} before the restart`;
  return { rule: 'premature-ack', nodes: [node], sentence };
}

/**
 * Checks that a node neither applies a message nor takes a step after its state machine has failed.
 */
export function checkStopsAfterFailure(node: string, hasFailed: boolean): Verdict {
  if (!hasFailed) {
    return null;
  }
  const sentence = `${node} keeps running, although its state machine has failed to apply a message`;
  return { rule: 'application', nodes: [node], sentence };
}

/** Reports a caller that is waiting for a response that will never arrive. */
export function stuckRequestViolation(node: string, reason: string): Verdict {
  return {
    rule: 'stuck-request',
    nodes: [node],
    sentence: `a request to ${node} will never get a response: ${reason}`,
  };
}
