import { formatList } from '../../base/format.ts';
import type { StallCause } from '../../system/explanation.ts';
import type { NodeView } from './cluster-view.ts';
import type { StallActivity } from './stall-activity.ts';

type Ballot = 'vote' | 'prevote';

/**
 * Explains why no healthy node became leader while the cluster was stalled. Picks the candidate
 * with the most up-to-date log, and describes how each other node responded to it.
 */
export function describeElections(activity: StallActivity): StallCause {
  const { view, healthyNodes } = activity;
  const candidates = healthyNodes.filter((node) => ballotOf(activity, node) !== null);
  const [candidate] = candidates.sort((a, b) => compareLogs(b, a));
  if (candidate === undefined) {
    const nodes = healthyNodes.map(({ name }) => name);
    const leader = healthyNodes.map((node) => heardLeader(activity, node)).find((name) => name !== undefined);
    const situation = leader === undefined ? 'there is no leader' : `the leader ${leader} is hit by a fault`;
    return { nodes, text: `${situation}, and no election is started by ${formatList(nodes)}` };
  }

  const ballot = ballotOf(activity, candidate)!;
  const votersByResponse = new Map<string, string[]>();
  for (const voter of view.nodes.filter((node) => node !== candidate)) {
    votersByResponse.getOrInsert(describeResponse(activity, candidate, voter, ballot), []).push(voter.name);
  }
  const responses = [...votersByResponse].map(([response, voters]) => `${formatList(voters)}: ${response}`);
  const supporters = [candidate.name, ...(votersByResponse.get('granted') ?? [])];
  const tally = view.isMajority(supporters, candidate) ? 'gets a majority, but never leads' : 'gets no majority';
  // A joint configuration needs two majorities, which the view does not count separately.
  const outcome = candidate.isJoint ? 'is not elected by its joint configuration' : tally;
  const request = `${candidate.name} keeps asking for ${ballot === 'vote' ? 'votes' : 'pre-votes'}`;
  return { nodes: [candidate.name], text: `${request} and ${outcome} (${responses.join('; ')})` };
}

/**
 * Returns `vote` if the node requested votes during the stall, `prevote` if it requested only
 * prevotes, and null if it requested neither.
 */
function ballotOf(activity: StallActivity, node: NodeView): Ballot | null {
  const asksFor = (ballot: Ballot): boolean =>
    activity.view.nodes.some((peer) => activity.messages('sent', node, peer, `request-${ballot}`).length > 0);
  return (['vote', 'prevote'] as const).find(asksFor) ?? null;
}

function describeResponse(activity: StallActivity, candidate: NodeView, voter: NodeView, ballot: Ballot): string {
  if (activity.messages('sent', candidate, voter, `request-${ballot}`).length === 0) {
    return 'not asked';
  }
  const responses = activity.messages('received', voter, candidate, ballot);
  if (responses.length === 0) {
    return activity.messages('received', candidate, voter).length === 0 ? 'not reached' : 'no response';
  }
  const refusal = responses.findLast(({ granted }) => granted !== true);
  if (refusal === undefined) {
    return 'granted';
  }

  const leader = heardLeader(activity, voter);
  if (leader !== undefined) {
    return `refused, still following ${leader}`;
  }
  if (compareLogs(voter, candidate) > 0) {
    return 'refused, having a newer log but not campaigning';
  }
  if (refusal.term > candidate.term) {
    return `refused, being in term ${refusal.term} while ${candidate.name} stays in term ${candidate.term}`;
  }
  const choice = voter.votes.get(refusal.term) ?? candidate.name;
  return ballot === 'vote' && choice !== candidate.name
    ? 'refused, having voted for another'
    : `refused, although the log of ${candidate.name} is up to date`;
}

/** Returns a peer from which the node received AppendEntries during the stall, if any. */
function heardLeader(activity: StallActivity, node: NodeView): string | undefined {
  return activity.view.nodes.find((peer) => activity.messages('received', peer, node, 'append-entries').length > 0)
    ?.name;
}

/**
 * Returns a positive number if the log of `a` is more up to date than that of `b`. Compares only
 * the lengths if a last term is unknown, as when the entry is in a snapshot.
 */
function compareLogs(a: NodeView, b: NodeView): number {
  const [termA, termB] = [a, b].map(({ log, last }) => log.get(last)?.term);
  return termA === undefined || termB === undefined || termA === termB ? a.last - b.last : termA - termB;
}
