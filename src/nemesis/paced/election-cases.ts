// The hard cases of leadership: who may be elected, and who may still act as the leader. Sections
// are those of the Raft paper.

import { plural } from '../../base/format.ts';
import type { ReportedStatus } from '../../cluster/status.ts';
import { logEndOf } from './cluster-watch.ts';
import {
  type CaseContext,
  type CaseResult,
  faultVerbs,
  fewWrites,
  type HardCase,
  missed,
  noIndexes,
  noSuccessor,
  noWrites,
  reached,
} from './hard-case.ts';

/** A candidate has the voters' last term, but lacks committed entries (section 5.4.1). */
const laggingCandidate: HardCase = {
  name: 'lagging-candidate',
  nemeses: ['partition'],
  title: ({ followers }) => `${followers[0]} lags, then campaigns`,
  play: async (context) => {
    const { leader, followers, watch } = context;
    const [candidate, ...voters] = followers;
    await context.separate(candidate, leader);
    if (!(await watch.forWrites(fewWrites))) {
      return noWrites;
    }

    // Only the candidate still reaches a majority, so it is the one on which the voters decide.
    await context.separate(leader, ...voters);
    const ownEnd = logEndOf(await watch.status(candidate));
    if (ownEnd === undefined) {
      await awaitCampaign(context, candidate, voters);
      return noIndexes;
    }
    const ahead = (await watch.statuses(voters)).filter((voter) => (logEndOf(voter) ?? 0) > ownEnd);
    return ahead.length === 0 ? missed(`${candidate} did not lag`) : awaitCampaign(context, candidate, voters);
  },
};

/** A candidate has the longest log, but an older last term (section 5.4.1). */
const outdatedCandidate: HardCase = {
  name: 'outdated-candidate',
  nemeses: ['partition'],
  needs: 'lastIndex',
  title: ({ leader }) => `${leader} campaigns with a long, old log`,
  play: async (context) => {
    const { leader, followers, watch, load } = context;
    // Only the old leader gets writes, or its successor would overtake it at once.
    load.restrict({ node: leader, count: Number.POSITIVE_INFINITY });
    await watch.sleep(0.05);
    const isolation = await context.disable(leader);
    const successor = await watch.forLeader(followers, 3 * watch.electionMs);
    if (successor === null) {
      return noSuccessor;
    }
    await watch.sleep(0.05);

    const voters = watch.except(leader, successor.node);
    await Promise.all([context.separate(leader, successor.node), context.separate(...followers)]);
    const ownEnd = logEndOf(await watch.status(leader)) ?? 0;
    if ((await watch.statuses(voters)).every(({ lastIndex = 0 }) => lastIndex >= ownEnd)) {
      return missed(`the log of ${leader} was not longer`);
    }

    // Its connections need a while to recover. It has reached a voter once it knows the new term.
    await isolation.heal();
    const rejoined = await watch.forStatus([leader], ({ term, isLeader }) => term >= successor.term && !isLeader);
    return rejoined === null ? missed(`${leader} reached no voter`) : awaitCampaign(context, leader, voters);
  },
};

/** Waits for the voters to give up on their leader, and then for the candidate's timeout. */
async function awaitCampaign(
  { watch, initial }: CaseContext,
  candidate: string,
  voters: readonly string[],
): Promise<CaseResult> {
  const hasTimedOut = ({ leader, term }: ReportedStatus): boolean =>
    leader === null || leader === '' || term > initial.term;
  const winner = await watch.forStatus(
    [candidate, ...voters],
    ({ isLeader, node }) => isLeader && (node === candidate || voters.length === 1),
    1.6 * watch.electionMs,
  );
  if (winner !== null) {
    return winner.node === candidate ? reached('elected') : missed(`${winner.node} was elected first`);
  }
  const status = await watch.status(candidate);
  if (status?.leader && voters.includes(status.leader)) {
    return missed(`${status.leader} was elected first`);
  }
  return status !== null && hasTimedOut(status) ? reached('rejected') : missed(`${candidate} was not seen to campaign`);
}

/** A leader gets reads and writes after its successor has committed (section 8). */
const deposedLeader: HardCase = {
  name: 'deposed-leader',
  nemeses: ['partition', 'pause'],
  title: ({ leader, nemesis }) => `${leader} is ${faultVerbs[nemesis]}, deposed, then asked`,
  play: async (context) => {
    const { leader, followers, watch, load, random } = context;
    // Its clients are held back, or all would hang in requests that began too early to be stale.
    load.holdBack(leader);
    const loyal = followers.slice(0, random.integer(0, context.minorityCount - 1));
    await context.disable(leader, ...loyal);
    const successor = await watch.forLeader(watch.except(leader, ...loyal));
    if (successor === null) {
      return noSuccessor;
    }
    if (!(await watch.forWrites(1))) {
      return noWrites;
    }

    const before = load.requestCount(leader);
    load.holdBack(null);
    load.restrict({ node: leader, count: Number.POSITIVE_INFINITY });
    await watch.sleep(0.25);
    const count = load.requestCount(leader) - before;
    return count === 0
      ? missed(`no client of ${leader} was idle`)
      : reached(`${plural(count, 'request')} after ${successor.node} had committed`);
  },
};

/** A voter restarts, and must remember its vote; or a candidate stalls, and gets its votes late. */
const interruptedElection: HardCase = {
  name: 'interrupted-election',
  nemeses: ['pause', 'kill'],
  needs: 'leader',
  title: ({ nemesis }) => (nemesis === 'kill' ? 'a node restarts in an election' : 'a candidate is paused'),
  play: async (context) => {
    const { nemesis, leader, followers, watch, random } = context;
    // An election is over before a poll can show it, unless it lacks a majority.
    const absent = watch.seesSteps ? [leader] : [leader, ...followers.slice(0, context.minorityCount)];
    const candidacy = watch.forStep('candidacy', watch.except(...absent), (status) => !status.leader);
    const [candidate, outage] = await Promise.all([candidacy, context.disable(...absent)]);
    if (candidate === null) {
      return missed('no candidate was seen');
    }

    // Votes take a few round trips and disk writes.
    await watch.sleep(0.01 * random.fraction());
    const [voter = candidate] = random.shuffle(watch.except(...absent, candidate));
    const victim = nemesis === 'kill' ? voter : candidate;
    const [, statuses] = await Promise.all([context.disable(victim), watch.statuses(watch.except(...absent, victim))]);
    if (nemesis === 'pause') {
      await outage.heal();
      await watch.forLeader(watch.except(leader, victim), 2 * watch.electionMs);
    }

    if (statuses.some((status) => status.isLeader || followers.includes(status.leader ?? leader))) {
      return missed(`the election was over before ${victim} was ${faultVerbs[nemesis]}`);
    }
    const hasNewTerm = statuses.some(({ term }) => term > context.initial.term);
    return reached(`${victim} ${faultVerbs[nemesis]} ${hasNewTerm ? 'during the vote' : 'before any vote was seen'}`);
  },
};

export const electionCases: readonly HardCase[] = [
  laggingCandidate,
  outdatedCandidate,
  deposedLeader,
  interruptedElection,
];
