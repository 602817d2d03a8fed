// Explains a stall of a Raft cluster or of one of its nodes. The explanation does not affect the
// verdict.
//
// Progress takes five steps: a leader is elected, it appends entries, followers store them, the
// leader commits them, and every node applies them. The cause is the step that does not happen.
//
// `StallActivity` has the messages and election winners of the stall's second half. A `NodeView` is
// a node's state at the end of the stall, and `activity.before(node)` is its state at the middle.
// `last`, `durable` and `commit` are the indexes of its last, last synced and last committed entry.
// `stall.lagging` names the nodes that served clients but lacked data.

import { formatList } from '../../base/format.ts';
import type { StallCause } from '../../system/explanation.ts';
import type { NodeView } from './cluster-view.ts';
import type { StallActivity } from './stall-activity.ts';
import { describeElections } from './stalled-election.ts';

/** Returns the cause of a stall, or null if the traces show nothing wrong. */
export function findStallCause(activity: StallActivity): StallCause | null {
  const { winners, healthyNodes } = activity;
  if (healthyNodes.length === 0) {
    return null;
  }
  if (winners.length > 1) {
    const nodes = [...new Set(winners)].sort();
    return { nodes, text: `no leader lasts: ${winners.length} elections in a row go to ${formatList(nodes)}` };
  }
  const [leader] = healthyNodes.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term);
  if (leader === undefined) {
    return describeElections(activity);
  }
  // If the leader was elected only late in the stall, the slow election is the cause.
  if (winners.length > 0) {
    return { nodes: [leader.name], text: `it takes until term ${leader.term} to elect a leader, ${leader.name}` };
  }
  return describeCommitment(activity, leader) ?? describeLag(activity, leader) ?? describeUnserved(activity, leader);
}

/** Explains why the leader commits nothing. Null if it does commit, or had nothing to commit. */
function describeCommitment(activity: StallActivity, leader: NodeView): StallCause | null {
  const { last, commit } = activity.before(leader);
  if (leader.commit > commit || last <= commit) {
    return null;
  }
  const followers = activity.healthyNodes.filter((node) => node !== leader);
  const hasAcknowledged = (node: NodeView): boolean =>
    activity.messages('received', node, leader, 'append-accepted').some(({ index }) => (index ?? 0) >= last);
  const replicas = [leader, ...followers.filter(hasAcknowledged)].map(({ name }) => name).sort();
  const missing = followers.find(({ name }) => !replicas.includes(name) && leader.voters?.includes(name) !== false);

  // Blame a voter that has not acknowledged the entries if the quorum may depend on it, which is
  // assumed in a joint configuration. Otherwise blame the leader.
  if (missing !== undefined && (leader.isJoint || !activity.view.isMajority(replicas, leader))) {
    const text = `entry ${commit + 1} is not committed, because ${describeReplication(activity, leader, missing)}`;
    return { nodes: [missing.name], text };
  }
  const reason =
    leader.durable > commit ? `which is stored on ${formatList(replicas)}` : 'and does not sync it to disk';
  return { nodes: [leader.name], text: `the leader ${leader.name} does not commit entry ${commit + 1}, ${reason}` };
}

/** Explains why a follower's commit index is stuck behind the leader's. Null if none is. */
function describeLag(activity: StallActivity, leader: NodeView): StallCause | null {
  const stuck = activity.healthyNodes.filter(
    (node) => node.commit < activity.before(leader).commit && node.commit <= activity.before(node).commit,
  );
  const node = stuck.find(({ name }) => activity.stall.lagging.includes(name)) ?? stuck[0];
  return node === undefined ? null : { nodes: [node.name], text: describeReplication(activity, leader, node) };
}

/**
 * Explains why a follower does not advance. Follows the leader's messages to the follower and the
 * responses back, and describes the first point at which they fail.
 */
function describeReplication(activity: StallActivity, leader: NodeView, follower: NodeView): string {
  const { name, last } = follower;
  const theLeader = `the leader ${leader.name}`;
  if (activity.messages('sent', leader, follower).length === 0) {
    const detail = leader.voters?.includes(name) === false ? 'which is no voter' : `whose log ends at entry ${last}`;
    return `${theLeader} sends nothing to ${name}, ${detail}`;
  }
  if (activity.messages('received', leader, follower).length === 0) {
    return `${name} receives none of the messages that ${theLeader} sends it`;
  }

  const chunk = activity.messages('received', leader, follower, 'install-snapshot').at(-1);
  if (chunk !== undefined) {
    const outcome = follower.commit < (chunk.index ?? 0) ? 'never installs it' : 'already has it';
    return `${theLeader} keeps sending ${name} the snapshot up to entry ${chunk.index}, but ${name} ${outcome}`;
  }
  if (activity.messages('received', follower, leader).length === 0) {
    const isMute = activity.messages('sent', follower, leader).length === 0;
    return isMute ? `${name} does not respond to ${theLeader}` : `no response of ${name} reaches ${theLeader}`;
  }
  return describeAppends(activity, leader, follower);
}

/** Explains why a follower does not advance although messages arrive in both directions. */
function describeAppends(activity: StallActivity, leader: NodeView, follower: NodeView): string {
  const { name, last, commit, pendingSnapshot } = follower;
  const theLeader = `the leader ${leader.name}`;
  if (pendingSnapshot?.from === leader.name && pendingSnapshot.index > commit) {
    return `${theLeader} has stopped sending ${name} the snapshot up to entry ${pendingSnapshot.index}, before ${name} installed it`;
  }

  const getsEntries = activity.messages('received', leader, follower).some(({ entries = 0 }) => entries > 0);
  const rejection = activity.messages('sent', follower, leader, 'append-rejected').at(-1);
  if (rejection !== undefined) {
    const index = rejection.index ?? 0;
    const reason = describeMismatch(leader, follower, index);
    const reaction = getsEntries ? 'keeps resending them' : 'never sends it earlier ones or a snapshot';
    return `${name} rejects the entries after ${index}${reason}, and ${theLeader} ${reaction}`;
  }

  if (last >= activity.before(leader).last) {
    const omission = commit < leader.commit ? `commits none after ${commit}` : 'does not acknowledge them';
    return `${name} has the entries up to ${last} and hears from ${theLeader}, but ${omission}`;
  }
  return getsEntries
    ? `${name} gets entries from ${theLeader}, but its log still ends at entry ${last} of ${leader.last}`
    : `${theLeader} sends ${name} only heartbeats, although the log of ${name} ends at entry ${last} of ${leader.last}`;
}

function describeMismatch(leader: NodeView, follower: NodeView, index: number): string {
  if (follower.term > leader.term) {
    return ` (it is already in term ${follower.term})`;
  }
  if (index > follower.last) {
    return ` (its log ends at ${follower.last})`;
  }
  const own = follower.log.get(index)?.term;
  const expected = leader.log.get(index)?.term;
  if (own === undefined || expected === undefined) {
    return index <= follower.commit ? ' (although it has committed that entry)' : '';
  }
  return own === expected ? ' (although its log matches)' : ` (its entry ${index} has term ${own}, not ${expected})`;
}

/**
 * Explains a stall in which replication works: a node does not apply committed entries, or the
 * leader appends no new ones.
 */
function describeUnserved(activity: StallActivity, leader: NodeView): StallCause | null {
  const lagging = activity.healthyNodes.find(({ name }) => activity.stall.lagging.includes(name));
  if (lagging !== undefined) {
    const { name, commit } = lagging;
    const text = `${name} has committed all ${commit} entries, but does not apply or serve them all`;
    return commit >= leader.commit ? { nodes: [name], text } : null;
  }

  // Traces do not show clients, so only forwarded requests prove that the leader has work.
  const hasRequests = activity.healthyNodes.some(
    (node) => activity.messages('received', node, leader, 'forward').length > 0,
  );
  if (leader.last > activity.before(leader).last || !(hasRequests || leader.isJoint)) {
    return null;
  }
  const problem = leader.isJoint
    ? 'does not leave its joint configuration'
    : `appends none of the requests that it gets after entry ${leader.last}`;
  return { nodes: [leader.name], text: `the leader ${leader.name} has committed its whole log, but ${problem}` };
}
