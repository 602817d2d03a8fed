import type { BrokenRule } from '../../checker/protocol.ts';
import { enumeration } from '../../checker/verdict.ts';
import type { TracedMember } from '../trace.ts';
import { missingMajority } from './rules.ts';

/*
 * The promises of a node to the callers of the Raft library. As in rules.ts, each function gets what a node did and what is known of the past, and
 * returns the broken rule, or null. Positions number the delivered messages, from 1.
 */

type Verdict = BrokenRule | null;

/**
 * Checks that a read sees every message that had been committed on any node when the read was requested. `committed` is the position of the last such
 * message.
 */
export function freshRead(node: string, position: number, committed: number): Verdict {
  if (position >= committed) return null;
  const sentence = `${node} answers a read from the state after message ${position}, though message ${committed} was committed when it was asked for`;
  return { rule: 'fresh-read', nodes: [node], sentence };
}

/** Checks that a node answers a read only after it has applied everything that the read must see. */
export function appliedRead(node: string, position: number, applied: number): Verdict {
  if (applied >= position) return null;
  const sentence = `${node} answers a read that must see message ${position}, and has applied only ${applied}`;
  return { rule: 'fresh-read', nodes: [node], sentence };
}

/**
 * Checks that a leader without a lease serves a read only after hearing from a majority since the read was requested. `answered` lists the leader and
 * the nodes it has heard from.
 *
 * The step that served the read may have changed the membership. `configurations` therefore holds the membership before and after that step, and a
 * majority in either one is enough.
 */
export function confirmedRead(
  node: string,
  term: number,
  answered: readonly string[],
  configurations: readonly (readonly TracedMember[])[],
): Verdict {
  const missing = missingMajority(configurations, answered);
  if (missing === null) return null;
  const others = answered.filter((other) => other !== node);
  const since =
    others.length === 0 ? 'nobody has' : `only ${enumeration(others.sort())} ${others.length > 1 ? 'have' : 'has'}`;
  const sentence = `${node} serves a read in term ${term}, but ${since} answered it since it was asked: no majority of ${missing}`;
  return { rule: 'current-leader', nodes: [node], sentence, term };
}

/** Reports a leader that still holds a lease while another node is leader of a later term. */
export function oneLease(node: string, term: number, next: string, later: number): Verdict {
  const sentence = `${node} may still serve reads under its lease of term ${term}, and ${next} leads term ${later}`;
  return { rule: 'current-leader', nodes: [next, node], sentence, term: later };
}

/**
 * Checks that a session message is delivered only once, no matter how many times it is sent. `earlier` is the position of its previous delivery, if
 * any.
 */
export function deliveredOnce(node: string, position: number, earlier: number | undefined): Verdict {
  if (earlier === undefined || earlier === position) return null;
  const sentence = `${node} delivers a message of a session at position ${position}, which was delivered at position ${earlier}`;
  return { rule: 'delivered-once', nodes: [node], sentence };
}

/**
 * Checks that a session's highest acknowledged sequence number never decreases, even if an old message is resent. Messages up to that number are
 * rejected as duplicates, so lowering it could let one be delivered twice. `before` and `after` are its values before and after a step.
 */
export function keepsAcknowledgements(node: string, session: number, before: number, after: number): Verdict {
  if (after >= before) return null;
  const sentence = `${node} forgets that message ${before} of session ${session} was acknowledged, and knows it only of message ${after}`;
  return { rule: 'delivered-once', nodes: [node], sentence };
}

/** Reports a session that has expired, though it is among the `maxSessions` most recently used ones. */
export function keepsSessions(node: string, lost: number | undefined, maxSessions: number): Verdict {
  if (lost === undefined) return null;
  const sentence = `${node} has dropped session ${lost}, though it is among the ${maxSessions} most recently used ones`;
  return { rule: 'needless-error', nodes: [node], sentence };
}

/** Checks that an acknowledged message is delivered at the position reported to its caller. */
export function acknowledgedMessage(node: string, position: number, isThere: boolean): Verdict {
  if (isThere) return null;
  const sentence = `${node} acknowledges a message at position ${position}, where no node has delivered it`;
  return { rule: 'true-answer', nodes: [node], sentence };
}

/**
 * Checks that a message is delivered no more often than it was broadcast. A broadcast that was reported to its caller as a definite failure must
 * never be delivered.
 */
export function refusedMessage(node: string, isRefused: boolean): Verdict {
  if (!isRefused) return null;
  const sentence = `${node} tells a caller that a message is certainly not delivered, but it is`;
  return { rule: 'true-answer', nodes: [node], sentence };
}

/** Checks that a node discards messages only after its application has saved them, either in a complete snapshot or in its own database. */
export function keptMessages(node: string, position: number, kept: number): Verdict {
  if (position <= kept) return null;
  const sentence = `${node} drops its log up to message ${position}, and its application has kept only ${kept}`;
  return { rule: 'application', nodes: [node], sentence };
}

/** Checks that a leader has no lease once it has told another node to take over. The others vote for that node without waiting for the lease. */
export function noLeaseAfterTransfer(node: string, term: number, hasLease: boolean): Verdict {
  if (!hasLease) return null;
  const sentence = `${node} has a lease in term ${term}, though it has told another node to take over`;
  return { rule: 'current-leader', nodes: [node], sentence, term };
}

/** Checks that a node does not vote while a lease that it may have granted is still running. `leaseMs` is null if the cluster has no leases. */
export function waitsOutLease(node: string, term: number, waitedMs: number, leaseMs: number | null): Verdict {
  if (leaseMs === null || waitedMs >= leaseMs) return null;
  const since = `${Math.round(waitedMs)} ms after it started or heard from a leader`;
  const sentence = `${node} votes in term ${term}, ${since}, though a lease lasts ${Math.round(leaseMs)} ms`;
  return { rule: 'current-leader', nodes: [node], sentence, term };
}

/** Checks that a restarted node does not reuse the ID of a request. A late answer to the old request would be taken for that of the new one. */
export function newRequestId(node: string, requestId: number, highestBefore: number): Verdict {
  if (requestId > highestBefore) return null;
  const sentence = `${node} gives a request the ID ${requestId}, though its IDs had reached ${highestBefore} before its restart`;
  return { rule: 'true-answer', nodes: [node], sentence };
}

/** Checks that a node neither applies a message nor takes a step after its state machine has failed. */
export function stopsAfterFailure(node: string, hasFailed: boolean): Verdict {
  if (!hasFailed) return null;
  const sentence = `${node} keeps running, though its state machine has failed to apply a message`;
  return { rule: 'application', nodes: [node], sentence };
}

/** Reports a caller that is waiting for a response that will never arrive. `why` gives the reason. */
export function waitsInVain(node: string, why: string): Verdict {
  return {
    rule: 'waiting-callers',
    nodes: [node],
    sentence: `a caller waits in vain for an answer of ${node}: ${why}`,
  };
}
