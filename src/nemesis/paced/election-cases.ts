// The hard cases of leadership: who may be elected, and who may still act as the leader. Section
// numbers refer to the Raft paper.
//
// Each case's `play` builds a situation, and returns `reached` if it arose, `missed` if it did not,
// `raced` if chance decided which node acted first, or `unreachable` if a retry cannot help.
// Whether the system behaved correctly is left to the checkers. The cases use these tools:
//
// - `disable` cuts nodes off, pauses them or kills them, depending on the nemesis.
// - `separate` cuts only the links among the given nodes.
// - `watch.forWrites`, `watch.forStatus` and the like wait for something, and return false or null
//   on timeout. `watch.sleep(n)` waits for n election timeouts.
// - `watch.seesTriggers` is true if the harness sees events inside the nodes as they happen.
//   Otherwise it polls the system's `status` function, if there is one.
// - `watch.knowsLeader` is false if the harness can only guess which node leads.

import { present } from '../../base/assert.ts';
import { plural } from '../../base/format.ts';
import { formatList } from '../../checker/verdict.ts';
import type { ReportedStatus } from '../../cluster/view.ts';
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

/**
 * Lets a follower campaign whose log ends in the right term, but is too short (section 5.4.1).
 *
 * 1. Keep one follower, the candidate, away from the leader while the other nodes commit writes.
 * 2. Take the leader away from the other followers, the voters.
 * 3. Let the candidate ask for votes. With more than three nodes, a partition forms a star around
 *    the candidate, so that no other node reaches a majority. Otherwise it races the voters.
 *
 * This exposes voters that do not compare log lengths. Electing the candidate loses the writes.
 */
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
      // Give the candidate's election timer a head start over the voter's.
      await watch.sleep(0.5);
      await context.disable(leader);
      return raceVoters(context, candidate, voters, lag);
    }

    // Build a backlog that takes several messages to replicate. The next leader has to send it just
    // after a restart, when it may have forgotten its commit index.
    await watch.forWrites(backlogWrites, watch.except(candidate), watch.longFaultMs / 2);
    // Restart the voters too. They then know no leader, and wait a whole election timeout before
    // they campaign, which gives the candidate time to ask first.
    const [outage] = await Promise.all([context.disable(...voters), context.disable(leader)]);
    await lag.heal();
    return raceVoters(context, candidate, voters, outage);
  },
};

/**
 * Lets a node campaign whose log is the longest, but ends in an older term (section 5.4.1).
 *
 * 1. Cut off the leader, and let clients fill its log with entries that it cannot commit.
 * 2. Let the other nodes elect a successor, but limit the load so that their logs stay shorter.
 * 3. Take the successor away, and reconnect the old leader to the remaining nodes, the voters.
 *
 * This exposes voters that compare the lengths of logs but not their last terms. Electing the old
 * leader loses the entries that the successor has committed.
 */
const outdatedCandidate: HardCase = {
  name: 'outdated-candidate',
  nemeses: ['partition'],
  title: 'an old leader campaigns with a log that is longer, but from an older term',
  play: async (context) => {
    const { leader, followers, watch, load } = context;
    // If several nodes have acknowledged writes, followers evidently forward them. In that case,
    // stop the followers' clients. A follower could hold a write until the successor is elected,
    // and so lengthen the successor's log.
    const forwards = watch.soleWriter() === null;
    if (forwards) {
      load.restrict({ nodes: [leader] });
      await watch.sleep(0.05);
    }
    const cutNs = watch.nowNs();
    const isolation = await context.disable(leader);
    await watch.sleep(0.3);
    // If followers do not forward writes, stop the old leader's clients, which may be redirected to
    // the successor. A system without `status` needs one write to reveal who the successor is.
    const writers = forwards ? [leader] : [];
    load.restrict(watch.hasStatus ? { nodes: writers } : { nodes: followers, maxWrites: 1 });
    const successor = await watch.forSuccessor(followers);
    if (successor === null) {
      return noSuccessor;
    }

    // `lead` is how many more entries the old leader has than the successor. If the status has no
    // log indexes, estimate it as the old leader's unanswered writes, minus one for the empty entry
    // with which the successor probably began its term.
    await watch.sleep(0.05);
    let lead = (await logLead(context, leader, successor.node)) ?? watch.openWrites(leader, cutNs) - 1;
    if (!watch.hasStatus) {
      // The write that revealed the successor has added an entry to its log.
      lead--;
    } else if (lead > 1) {
      // Commit one write on the successor, so that clients would notice the loss of its entries.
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

    // Reconnect the old leader to the voters only. Its connections need a while to recover, so wait
    // until it learns the new term. If the system reports no terms (term 0), wait a fixed time.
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
 * Waits to see whether `candidate`, the only node that can reach a majority, is elected. The wait
 * allows for the voters to give up on their leader, and for the candidate's election timeout.
 */
async function awaitSoleCandidate(
  { watch, load }: CaseContext,
  candidate: string,
  voters: readonly string[],
): Promise<CaseResult> {
  if ((await watch.forLeader([candidate], 1.6 * watch.electionMs)) !== null) {
    load.restrict(null);
    await watch.forWrites(fewWrites, [candidate]);
    // A guess is no proof of an election: the candidate may only appear to lead, because it
    // forwards writes to the real leader.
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
 * Heals the `separation` between the candidate and the voters, and reports who is elected. This is
 * used when a voter can win too, as is always so with three nodes.
 *
 * In many systems, a voter ignores candidates until its own election timeout, and so would always
 * campaign first. The separation therefore lasts one more timeout, until neither side has a leader.
 * That gives the candidate about an even chance.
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

    // Wait until both candidates are in the same new term. If the system uses pre-votes or reports
    // no terms, no new term appears, and the wait just times out.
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
    const { nemesis, leader, followers, watch, random } = context;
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

/**
 * Resolves to one of `nodes` when it campaigns, or to null on timeout. If the system's status does
 * not say which leader a node follows, this looks for a new term instead. Failing that, it assumes
 * that the first node is campaigning once an election timeout has passed.
 */
async function awaitCandidate({ watch, initial }: CaseContext, nodes: readonly string[]): Promise<string | null> {
  if (watch.seesTriggers || initial.leader !== undefined) {
    return watch.forTrigger('candidacy', nodes, ({ leader }) => !leader);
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
