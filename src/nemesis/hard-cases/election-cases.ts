// The hard cases of leadership: who may be elected, and who may still act as the leader. Section
// numbers refer to the Raft paper.
// hard-case.ts describes the tools that they use.

import { present } from '../../base/assert.ts';
import { formatList, plural } from '../../base/format.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import { fewWrites } from '../player/watch.ts';
import { Campaign, unseenCampaign } from './campaign.ts';
import {
  type CaseContext,
  type CaseResult,
  faultVerbs,
  guessedLeader,
  type HardCase,
  missed,
  noSuccessor,
  noWrites,
  raced,
  reached,
  unobservable,
} from './hard-case.ts';

const backlogWrites = 100;

const needsFullRestart: CaseResult = {
  kind: 'unreachable',
  outcome: 'it kills all nodes, which needs --final-restart all',
};

/**
 * Lets a follower campaign whose log ends in the right term, but is too short (section 5.4.1).
 *
 * 1. Keep one follower, the candidate, away from the leader while the other nodes commit writes.
 * 2. Let the candidate ask the other followers, the voters, for their votes.
 *
 * This exposes voters that do not compare log lengths. Electing the candidate loses the writes.
 */
const laggingCandidate: HardCase = {
  name: 'lagging-candidate',
  nemeses: ['partition', 'kill'],
  title: 'a follower that lacks committed entries campaigns',
  play: async (context) => {
    const { nemesis, leader, followers, initial, watch } = context;
    const [candidate, ...voters] = followers;
    if (nemesis === 'kill' && !context.mayKillAll) {
      return needsFullRestart;
    }
    const lag = await (nemesis === 'partition' ? context.separate(candidate, leader) : context.disable(candidate));
    if (!(await watch.forWrites(1, watch.except(candidate)))) {
      return noWrites;
    }

    const campaign = new Campaign(context, candidate, initial);
    if (nemesis === 'partition') {
      const isEarly = (await watch.status(candidate))?.isLeader;
      return isEarly ? missed(`${candidate} was elected before it was seen to lag`) : campaign.play();
    }

    // Build a backlog that takes several messages to replicate. The next leader has to send it just
    // after a restart, when it may have forgotten its commit index.
    await watch.forWrites(backlogWrites, watch.except(candidate), watch.longFaultMs / 2);
    // Restart the voters too. They then know no leader, and wait a whole election timeout before
    // they campaign, which gives the candidate time to ask first.
    const [outage] = await Promise.all([context.disable(...voters), context.disable(leader)]);
    await lag.heal();
    return campaign.race(outage);
  },
};

/**
 * Lets a node campaign whose log is the longest, but ends in an older term (section 5.4.1).
 *
 * 1. Cut off the leader, and let clients fill its log with entries that it cannot commit.
 * 2. Let the other nodes elect a successor, but limit the load so that their logs stay shorter.
 * 3. Reconnect the old leader to all nodes but the successor, and let it ask for their votes.
 *
 * This exposes voters that compare the lengths of logs but not their last terms. Electing the old
 * leader loses the entries that the successor has committed.
 */
const outdatedCandidate: HardCase = {
  name: 'outdated-candidate',
  nemeses: ['partition'],
  title: 'an old leader campaigns with a log that is longer, but from an older term',
  play: async (context) => {
    const { leader, followers, initial, watch, load } = context;
    // If several nodes have acknowledged writes, followers evidently forward them. In that case,
    // stop the followers' clients. A follower could hold a write until the successor is elected,
    // and so lengthen the successor's log.
    const forwards = watch.soleWriter() === null;
    if (forwards) {
      // The leader's few clients wait for the cut too. A write that is replicated just before it
      // blocks its client, but gives the leader no lead.
      load.restrict({ nodes: [] });
      await watch.sleep(0.1);
    }
    const cutNs = watch.nowNs();
    const cut = context.disable(leader);
    // In containers, `disable` goes on to verify the cut, and the leader may step down meanwhile.
    await Promise.race([cut, watch.sleep(0.3)]);
    // Test a guess now: once the log is filled, the election may be over, and no write stalls.
    const isGuessed = !watch.knowsLeader;
    if (isGuessed && !(await doesWriteStall(context))) {
      return noSuccessor(watch);
    }
    load.restrict(forwards ? { nodes: [leader] } : null);
    const [isolation] = await Promise.all([cut, watch.sleep(0.3)]);
    // If followers do not forward writes, stop the old leader's clients, which may be redirected to
    // the successor. A system without `status` needs one write to reveal who the successor is.
    const writers = forwards ? [leader] : [];
    load.restrict(watch.hasStatus ? { nodes: writers } : { nodes: followers, maxWrites: 1 });
    const successor = await (isGuessed ? watch.forLeader(followers) : watch.forSuccessor(followers));
    if (successor === null) {
      return noSuccessor(watch);
    }

    // `lead` is how many more entries the old leader has than the successor. If the status has no
    // log indexes, estimate it as the old leader's unanswered writes, minus one for the empty entry
    // with which the successor probably began its term.
    await watch.sleep(0.05);
    let lead = (await indexLead(context, 'lastIndex', leader, successor.node)) ?? watch.openWrites(leader, cutNs) - 1;
    let hasWritten = !watch.hasStatus;
    if (hasWritten) {
      // The write that revealed the successor has added an entry to its log.
      lead--;
    } else if (lead > 1) {
      // Commit one write on the successor, so that clients would notice the loss of its entries.
      load.restrict({ nodes: [successor.node], maxWrites: 1 });
      hasWritten = await watch.forWrites(1, followers);
      lead = (await indexLead(context, 'lastIndex', leader, successor.node)) ?? lead - 1;
    }
    if (lead <= 0) {
      return initial.lastIndex === undefined
        ? missed(`${leader} left too few writes unanswered`)
        : missed(`the log of ${leader} was not longer than the new leader's`);
    }
    if (!hasWritten && ((await indexLead(context, 'commitIndex', successor.node, leader)) ?? 0) <= 0) {
      return missed(`${successor.node} was not seen to commit an entry of its term`);
    }

    await context.separate(leader, successor.node);
    await isolation.heal();
    const result = await new Campaign(context, leader, successor).play();
    const isEstimated = result.kind === 'reached' && initial.lastIndex === undefined;
    return isEstimated ? unobservable('lastIndex', 'the longer log') : result;
  },
};

/** Lets clients send one write to the followers, and tells whether it was seen to stall. */
async function doesWriteStall({ followers, watch, load }: CaseContext): Promise<boolean> {
  const sinceNs = watch.nowNs();
  const countWrites = watch.writeCounter(followers);
  const hasSucceeded = () => countWrites() > 0;
  const hasBegun = () => hasSucceeded() || followers.some((node) => watch.openWrites(node, sinceNs) > 0);
  load.restrict({ nodes: followers, maxWrites: 1 });
  const isSent = await watch.until(hasBegun, watch.timeoutMs('request'), 'fast');
  return isSent && !(await watch.until(hasSucceeded, watch.timeoutMs('injection'), 'fast'));
}

/** Returns how far `node` is ahead of `other`, or null if the status does not tell. */
async function indexLead({ watch }: CaseContext, field: 'lastIndex' | 'commitIndex', node: string, other: string) {
  const [own, others] = (await watch.statuses([node, other])).map((status) => status[field]);
  return own === undefined || others === undefined ? null : own - others;
}

/**
 * Sends requests to a leader that may not know that it has been replaced (section 8).
 *
 * 1. Disable the leader, possibly with some followers, but leave a majority.
 * 2. Wait for that majority to elect a successor and commit writes.
 * 3. Send reads and writes to the old leader.
 *
 * This exposes stale reads, and writes that are acknowledged without a majority.
 */
const deposedLeader: HardCase = {
  name: 'deposed-leader',
  nemeses: ['partition', 'pause'],
  title: 'clients send requests to a leader that has already been replaced',
  play: async (context) => {
    const { nemesis, leader, followers, watch, load, random } = context;
    // Hold back the leader's clients until step 3. Otherwise they would all be blocked in requests
    // that began before the successor's writes, and such requests may legally return old values.
    load.restrict({ nodes: followers });
    const loyal = followers.slice(0, random.integer(0, context.minorityCount - 1));
    const majority = watch.except(leader, ...loyal);
    await context.disable(leader, ...loyal);
    const successor = await watch.forSuccessor(majority);
    if (successor === null) {
      return noSuccessor(watch);
    }
    if (!(await watch.forWrites(fewWrites, majority))) {
      return noWrites;
    }

    const before = load.requestCount(leader);
    load.restrict({ nodes: [leader] });
    await watch.sleep(0.25);
    const count = load.requestCount(leader) - before;
    if (count === 0) {
      return missed(`all clients of ${leader} were still waiting for earlier requests`);
    }
    const outcome = `${leader} was ${faultVerbs[nemesis]}, and was sent ${plural(count, 'request')} after the new leader ${successor.node} had committed writes`;
    return watch.knowsLeader ? reached(outcome) : guessedLeader;
  },
};

/**
 * Makes two candidates ask the same voters for their votes in the same term (section 5.2).
 *
 * 1. Stop the load, so that all logs are complete.
 * 2. Cut the link between two followers, and pause all other nodes, the voters.
 * 3. When both followers have campaigned, resume the voters, which find both requests waiting.
 *
 * This exposes a node that votes twice in a term, which can produce two leaders.
 */
const rivalCandidates: HardCase = {
  name: 'rival-candidates',
  nemeses: ['pause'],
  needs: 'partition',
  title: 'two candidates ask the same voters for their votes at once',
  play: async (context) => {
    const { followers, initial, watch, load } = context;
    const candidates = followers.slice(0, 2);
    load.restrict({ nodes: [] });
    await watch.sleep(0.2);
    const [pause] = await Promise.all([
      context.disable(...watch.except(...candidates)),
      context.separate(...candidates),
    ]);

    // Wait until both candidates are in the same new term. If the system uses pre-votes or reports
    // no terms, no new term appears, and the wait just times out.
    const readTerms = async () => [...new Set((await watch.statuses(candidates)).map(({ term }) => term))];
    const haveCampaigned = async (): Promise<boolean> => {
      const [term = 0, ...others] = await readTerms();
      return term > initial.term && others.length === 0;
    };
    await watch.until(haveCampaigned, 1.5 * watch.electionMs);
    // Neither can hear from any node, so a new term must be from its own campaign.
    const statuses = await watch.statuses(candidates);
    const areSeen = statuses.filter((status) => showsCampaign(status, initial)).length === candidates.length;
    if (!areSeen && (initial.isCandidate !== undefined || statuses.some(({ leader }) => leader))) {
      return missed(`${formatList(candidates)} were not both seen to campaign`);
    }
    const terms = await readTerms();
    if (terms.length > 1) {
      return missed(`${formatList(candidates)} campaigned in different terms, ${terms.join(' and ')}`);
    }

    await pause.heal();
    load.restrict(null);
    await watch.sleep(1);
    if (!areSeen) {
      return watch.knowsLeader ? unseenCampaign : raced(guessedLeader);
    }
    return reached(`both ${formatList(candidates)} campaigned while the other nodes were paused`);
  },
};

/**
 * Stops a node in the middle of an election.
 *
 * 1. Disable the leader, and wait until a follower campaigns.
 * 2. A moment later, kill a voter or pause the candidate, depending on the nemesis.
 *
 * The kill exposes a voter that forgets its vote when it restarts. The pause exposes a candidate
 * that counts votes which arrive after another node has been elected.
 */
const interruptedElection: HardCase = {
  name: 'interrupted-election',
  nemeses: ['pause', 'kill'],
  title: 'a node stops in the middle of an election',
  play: async (context) => {
    const { nemesis, leader, followers, initial, watch, random } = context;
    // Polling is too slow to catch an election in progress. If the harness has to poll, it also
    // disables enough followers that the election cannot finish.
    const absent = watch.seesTriggers ? [leader] : [leader, ...followers.slice(0, context.minorityCount)];
    if (nemesis === 'kill' && !context.mayKillAll && absent.length + 1 === watch.nodes.length) {
      return needsFullRestart;
    }
    const candidacy = awaitCandidate(context, watch.except(...absent));
    const [candidate, outage] = await Promise.all([candidacy, context.disable(...absent)]);
    if (candidate === null) {
      return missed('no candidate was seen');
    }

    // Votes take a few round trips and disk writes.
    await watch.sleep(0.01 * random.fraction());
    const [voter = candidate] = random.shuffle(watch.except(...absent, candidate));
    const victim = nemesis === 'kill' ? voter : candidate;
    const statuses = await watch.statuses(watch.except(...absent));
    await context.disable(victim);
    if (nemesis === 'pause') {
      await outage.heal();
      await watch.forLeader(watch.except(leader, victim), 2 * watch.electionMs);
    }

    if (statuses.some((status) => status.isLeader || followers.includes(status.leader ?? leader))) {
      return missed(`the election was over before ${victim} was ${faultVerbs[nemesis]}`);
    }
    if (!statuses.some((status) => showsCampaign(status, initial))) {
      return initial.isCandidate === undefined ? unseenCampaign : missed(`${candidate} had given up its campaign`);
    }
    const hasNewTerm = statuses.some(({ node, term }) => node !== candidate && term > initial.term);
    return reached(
      `${victim} was ${faultVerbs[nemesis]} ${hasNewTerm ? 'during the vote' : 'before any vote was seen'}`,
    );
  },
};

/** Whether this node, or one that it hears from, has campaigned since the case began. */
function showsCampaign({ isCandidate, term }: ReportedStatus, initial: ReportedStatus): boolean {
  return isCandidate === true || term > initial.term;
}

/**
 * Resolves to one of `nodes` when it probably campaigns, or to null on timeout. Without
 * `isCandidate`, this looks for a node that has no leader, or else for a new term. Failing that, it
 * picks the first node once an election timeout has passed.
 */
async function awaitCandidate({ watch, initial }: CaseContext, nodes: readonly string[]): Promise<string | null> {
  if (initial.isCandidate !== undefined || initial.leader !== undefined) {
    return watch.forTrigger('candidacy', nodes, ({ isCandidate, leader }) => isCandidate ?? !leader);
  }
  const hasNewTerm = ({ term }: ReportedStatus): boolean => term > initial.term;
  const candidate = await watch.forStatus(nodes, hasNewTerm, 1.25 * watch.electionMs);
  return candidate?.node ?? present(nodes[0], 'a remaining node');
}

export const electionCases: readonly HardCase[] = [
  laggingCandidate,
  outdatedCandidate,
  deposedLeader,
  rivalCandidates,
  interruptedElection,
];
