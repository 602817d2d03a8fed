// The hard cases of leadership: who may be elected, and who may still act as the leader. Sections
// are those of the Raft paper.

import { present } from '../../base/assert.ts';
import { plural } from '../../base/format.ts';
import { formatList } from '../../checker/verdict.ts';
import type { ReportedStatus } from '../../cluster/status.ts';
import { fewWrites } from './cluster-watch.ts';
import {
  type CaseContext,
  type CaseFault,
  type CaseResult,
  faultVerbs,
  type HardCase,
  missed,
  noSuccessor,
  noWrites,
  reached,
} from './hard-case.ts';

const backlogWrites = 100;

const needsFullRestart: CaseResult = {
  kind: 'unreachable',
  outcome: 'it kills all nodes, which needs --final-restart all',
};

/** A candidate has the voters' last term, but lacks committed entries (section 5.4.1). */
const laggingCandidate: HardCase = {
  name: 'lagging-candidate',
  nemeses: ['partition', 'kill'],
  title: 'a follower that lacks committed entries campaigns',
  play: async (context) => {
    const { nemesis, leader, followers, watch } = context;
    const [candidate, ...voters] = followers;
    if (nemesis === 'kill' && !context.mayKillAll) {
      return needsFullRestart;
    }
    const formsStar = nemesis === 'partition' && voters.length > 1;
    const lag = await (formsStar ? context.separate(candidate, leader) : context.disable(candidate));
    if (!(await watch.forWrites(fewWrites, watch.except(candidate)))) {
      return noWrites;
    }

    if (formsStar) {
      await context.separate(leader, ...voters);
      return awaitSoleCandidate(context, candidate, voters);
    }
    if (nemesis === 'partition') {
      // The candidate's timer gets a head start.
      await watch.sleep(0.5);
      await context.disable(leader);
      return raceVoters(context, candidate, voters, lag);
    }

    // The winner will have forgotten its commit index, and need several messages for the backlog.
    await watch.forWrites(backlogWrites, watch.except(candidate), watch.longFaultMs / 2);
    // A voter that has just started knows no leader, and waits a whole timeout before it campaigns.
    const [outage] = await Promise.all([context.disable(...voters), context.disable(leader)]);
    await lag.heal();
    return raceVoters(context, candidate, voters, outage);
  },
};

/** A candidate has the longest log, but an older last term (section 5.4.1). */
const outdatedCandidate: HardCase = {
  name: 'outdated-candidate',
  nemeses: ['partition'],
  title: 'an old leader campaigns with a log that is longer, but from an older term',
  play: async (context) => {
    const { leader, followers, watch, load } = context;
    // A write that a follower keeps for the successor would lengthen the wrong log.
    const forwards = watch.soleWriter() === null;
    if (forwards) {
      load.restrict({ nodes: [leader] });
      await watch.sleep(0.05);
    }
    const cutNs = watch.nowNs();
    const isolation = await context.disable(leader);
    await watch.sleep(0.3);
    // The old leader's clients may be redirected to the successor, and lengthen its log instead.
    // Without a status, one write is needed to show the successor.
    const writers = forwards ? [leader] : [];
    load.restrict(watch.hasStatus ? { nodes: writers } : { nodes: followers, maxWrites: 1 });
    const successor = await watch.forSuccessor(followers);
    if (successor === null) {
      return noSuccessor;
    }

    // The successor commits one write, whose loss clients would see, unless that evens the logs.
    // Without indexes, assume that it has begun its term with an empty entry.
    await watch.sleep(0.05);
    let lead = (await logLead(context, leader, successor.node)) ?? watch.openWrites(leader, cutNs) - 1;
    if (!watch.hasStatus) {
      lead--;
    } else if (lead > 1) {
      load.restrict({ nodes: [successor.node], maxWrites: 1 });
      await watch.forWrites(1, followers);
      lead = (await logLead(context, leader, successor.node)) ?? lead - 1;
    }
    if (lead <= 0) {
      return missed(`the log of ${leader} was not longer than the new leader's`);
    }

    const voters = watch.except(leader, successor.node);
    if (voters.length === 1) {
      await context.disable(successor.node);
      return raceVoters(context, leader, voters, isolation);
    }

    // Its connections need a while to recover. It has reached a voter once it knows the new term.
    await Promise.all([context.separate(leader, successor.node), context.separate(...followers)]);
    await isolation.heal();
    if (successor.term === 0) {
      await watch.sleep(2);
    } else if ((await watch.forStatus([leader], ({ term }) => term >= successor.term)) === null) {
      return missed(`${leader} reached no voter`);
    }
    return awaitSoleCandidate(context, leader, voters);
  },
};

/** Returns how many entries more `node` has than `other`, or null if the status does not tell. */
async function logLead({ watch }: CaseContext, node: string, other: string): Promise<number | null> {
  const [own, others] = await Promise.all([watch.status(node), watch.status(other)]);
  return own?.lastIndex === undefined || others?.lastIndex === undefined ? null : own.lastIndex - others.lastIndex;
}

/**
 * Only the candidate reaches a majority, so it is the one on which the voters decide. Waits for
 * them to give up on their leader, and then for the candidate's timeout.
 */
async function awaitSoleCandidate(
  { watch, load }: CaseContext,
  candidate: string,
  voters: readonly string[],
): Promise<CaseResult> {
  if ((await watch.forLeader([candidate], 1.6 * watch.electionMs)) !== null) {
    load.restrict(null);
    await watch.forWrites(fewWrites, [candidate]);
    // Without a status, this write may as well have been forwarded to a leader that was missed.
    return watch.knowsLeader ? reached(`${candidate} was elected`) : missed('the leader was not found');
  }
  const status = await watch.status(candidate);
  if (status === null && watch.hasStatus) {
    return missed(`${candidate} did not respond`);
  }
  const leader = status?.leader;
  if (!leader) {
    return reached(`only ${candidate} could reach a majority, and it was not elected`);
  }
  return missed(voters.includes(leader) ? `${leader} was elected first` : `${candidate} did not campaign`);
}

/**
 * With three nodes, the voter reaches a majority whenever the candidate does. Many voters ignore
 * candidates until they time out themselves, and so would always ask first. Therefore the two are
 * kept apart until neither has a leader, which gives the candidate about an even chance.
 */
async function raceVoters(
  { watch, load }: CaseContext,
  candidate: string,
  voters: readonly string[],
  separation: CaseFault,
): Promise<CaseResult> {
  await watch.sleep(1);
  await separation.heal();
  load.restrict(null);

  const rivals = [candidate, ...voters];
  const winner = await watch.forLeaderThatCommits(rivals);
  if (winner === null) {
    return noSuccessor;
  }
  if (!watch.knowsLeader) {
    return { kind: 'raced', outcome: `${candidate} or a rival was elected, and committed new writes` };
  }
  return winner.node === candidate
    ? reached(`${candidate} was elected`)
    : {
        kind: 'raced',
        outcome: `${winner.node} was elected instead of ${candidate}, perhaps before ${candidate} asked for votes`,
      };
}

/** A leader gets reads and writes after its successor has committed (section 8). */
const deposedLeader: HardCase = {
  name: 'deposed-leader',
  nemeses: ['partition', 'pause'],
  title: 'clients send requests to a leader that has already been replaced',
  play: async (context) => {
    const { nemesis, leader, followers, watch, load, random } = context;
    // Its clients are held back, or all would hang in requests that began too early to be stale.
    load.restrict({ nodes: followers });
    const loyal = followers.slice(0, random.integer(0, context.minorityCount - 1));
    const majority = watch.except(leader, ...loyal);
    await context.disable(leader, ...loyal);
    const successor = await watch.forSuccessor(majority);
    if (successor === null) {
      return noSuccessor;
    }
    if (!(await watch.forWrites(fewWrites, majority))) {
      return noWrites;
    }

    const before = load.requestCount(leader);
    load.restrict({ nodes: [leader] });
    await watch.sleep(0.25);
    const count = load.requestCount(leader) - before;
    return count === 0
      ? missed(`all clients of ${leader} were still waiting for earlier requests`)
      : reached(
          `${leader} was ${faultVerbs[nemesis]}, and was sent ${plural(count, 'request')} after the new leader ${successor.node} had committed writes`,
        );
  },
};

/**
 * Two candidates with complete logs, which cannot reach each other, ask the same voters in the same
 * term (section 5.2). The voters are paused, so that both requests are waiting when they resume.
 */
const rivalCandidates: HardCase = {
  name: 'rival-candidates',
  nemeses: ['pause'],
  needs: ['partition'],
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

    // With pre-votes, or without terms in the status, the terms stay equal until the timeout.
    const readTerms = async () => [...new Set((await watch.statuses(candidates)).map(({ term }) => term))];
    const haveCampaigned = async (): Promise<boolean> => {
      const [term = 0, ...others] = await readTerms();
      return term > initial.term && others.length === 0;
    };
    await watch.until(haveCampaigned, 1.5 * watch.electionMs);
    const leaderless = (await watch.statuses(candidates)).filter(({ leader }) => !leader);
    if (watch.hasStatus && leaderless.length < candidates.length) {
      return missed(`${formatList(candidates)} were not both seen to campaign`);
    }
    const terms = await readTerms();
    if (terms.length > 1) {
      return missed(`${formatList(candidates)} campaigned in different terms, ${terms.join(' and ')}`);
    }

    await pause.heal();
    load.restrict(null);
    await watch.sleep(1);
    const outcome = `the other nodes were paused long enough for both ${formatList(candidates)} to campaign`;
    return { kind: watch.knowsLeader ? 'reached' : 'raced', outcome };
  },
};

/** A voter restarts, and must remember its vote; or a candidate stalls, and gets its votes late. */
const interruptedElection: HardCase = {
  name: 'interrupted-election',
  nemeses: ['pause', 'kill'],
  title: 'a node stops in the middle of an election',
  play: async (context) => {
    const { nemesis, leader, followers, watch, random } = context;
    // An election is over before a poll can show it, unless it lacks a majority.
    const absent = watch.seesSteps ? [leader] : [leader, ...followers.slice(0, context.minorityCount)];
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
    const [, statuses] = await Promise.all([context.disable(victim), watch.statuses(watch.except(...absent, victim))]);
    if (nemesis === 'pause') {
      await outage.heal();
      await watch.forLeader(watch.except(leader, victim), 2 * watch.electionMs);
    }

    if (statuses.some((status) => status.isLeader || followers.includes(status.leader ?? leader))) {
      return missed(`the election was over before ${victim} was ${faultVerbs[nemesis]}`);
    }
    const hasNewTerm = statuses.some(({ term }) => term > context.initial.term);
    const role = victim === candidate ? 'candidate' : 'voter';
    return reached(
      `the ${role} ${victim} was ${faultVerbs[nemesis]} ${hasNewTerm ? 'during the vote' : 'before any vote was seen'}`,
    );
  },
};

/** If the status names no leader, a node counts as a candidate once it must have timed out. */
async function awaitCandidate({ watch, initial }: CaseContext, nodes: readonly string[]): Promise<string | null> {
  if (watch.seesSteps || initial.leader !== undefined) {
    return watch.forStep('candidacy', nodes, ({ leader }) => !leader);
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
