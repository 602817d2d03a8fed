// Applies the rules about votes and elections to traces (sections 5.2 and 5.4.1 of the Raft paper).

import { checkDurableVote } from '../../checker/protocol.ts';
import { checkElectionRestriction, checkSingleVote, checkVoteQuorum, type LogView } from '../invariants.ts';
import type { MessageTrace, RecoveredTrace } from '../trace.ts';
import type { TraceFindings } from './trace-findings.ts';
import { logEndingAt } from './traced-log.ts';
import type { TracedNode } from './traced-node.ts';

interface Vote {
  readonly request: MessageTrace;
  /**
   * The last index and term of the voter's log at two moments: when the request arrived, and when
   * the vote was sent.
   */
  readonly voterLogs: readonly LogView[];
  readonly timeNs: number;
}

/**
 * Collects all votes, and checks that each candidate's log was at least as up to date as its
 * voter's. A vote is checked only after its candidate's campaign, because clock skew may put a vote
 * before the lines of the candidate's trace that show its log.
 */
export class Ballots {
  readonly votes: Vote[] = [];
  /**
   * The last index and term of a candidate's log at each of its vote requests, keyed by its name
   * and term.
   */
  readonly candidateLogs = new Map<string, LogView[]>();

  check(findings: TraceFindings, isCampaignOver: (candidate: string, term: number) => boolean): void {
    for (const vote of this.votes.splice(0)) {
      const { request, voterLogs, timeNs } = vote;
      const { from, to, term, index, lastTerm } = request;
      if (!isCampaignOver(from, term)) {
        this.votes.push(vote);
        continue;
      }
      // Prefer the log in the candidate's own trace, because its request may misstate the log.
      const claimed = index === null || lastTerm === undefined ? [] : [logEndingAt(index, lastTerm)];
      const verdicts = (this.candidateLogs.get(`${from} ${term}`) ?? claimed).flatMap((candidateLog) =>
        voterLogs.map((voterLog) => checkElectionRestriction(to, voterLog, from, candidateLog, term)),
      );
      // The traces do not show at which of these moments the logs were compared. So report the vote
      // only if it is wrong for every combination. A null verdict means no violation.
      const [first] = verdicts;
      if (first && !verdicts.includes(null)) {
        findings.report({ ...first, timeNs });
      }
    }
  }
}

/** Checks the votes that one node casts and counts. */
export class ElectionRules {
  readonly #node: TracedNode;
  readonly #ballots: Ballots;
  /**
   * The first vote request from each candidate in each term, with the last index and term of this
   * node's log at that time.
   */
  readonly #requests = new Map<string, { readonly request: MessageTrace; readonly log: LogView }>();
  /** For each term, the nodes whose votes this node has received. */
  readonly #supporters = new Map<number, Set<string>>();
  /** The latest term and vote on which other nodes rely. They must survive a restart. */
  #promised: { readonly term: number; readonly votedFor: string | null } = { term: 0, votedFor: null };
  /**
   * The term in which this node last requested votes, and so voted for itself. This is not part of
   * `#promised`: no other node relies on that vote until this node leads, so a crash may undo it.
   */
  #candidacyTerm: number | null = null;
  readonly #ledTerms = new Set<number>();
  /** The term in which this node has become leader, until `checkElection` has checked that win. */
  #uncheckedTerm: number | null = null;

  constructor(node: TracedNode, ballots: Ballots) {
    this.#node = node;
    this.#ballots = ballots;
  }

  onRestart({ term, votedFor }: RecoveredTrace): void {
    const { name, leader, highestTerm, cluster } = this.#node;
    // Accept a recovered vote for the term's leader, even if the node had voted for someone else.
    // Some implementations overwrite their vote once they learn who won.
    const isForLeader = votedFor !== null && votedFor === leader && highestTerm === term;
    const recovered = { term, votedFor: isForLeader ? this.#promised.votedFor : votedFor };
    cluster.findings.report(checkDurableVote(name, this.#promised, recovered));
    this.#candidacyTerm = null;
    this.#uncheckedTerm = null;
    this.#requests.clear();
  }

  /** Notes that the node acts as the leader of `term`, by its role or by sending entries. */
  onLeading(term: number): void {
    if (!this.#ledTerms.has(term)) {
      this.#ledTerms.add(term);
      this.#uncheckedTerm = term;
      this.#node.cluster.history.recordLeader(this.#node.name, term);
    }
  }

  /**
   * Checks the votes and the log of a new leader when it first appends or sends entries. Its `role`
   * line would be too early, because changes to the log and the members from the same step may be
   * traced after that line.
   */
  checkElection(): void {
    const node = this.#node;
    const term = this.#uncheckedTerm;
    if (term === null) {
      return;
    }
    this.#uncheckedTerm = null;
    const { name, log, cluster } = node;
    const voters = [...new Set([name, ...(this.#supporters.get(term) ?? [])])];
    if (node.term <= term) {
      const violation = checkVoteQuorum(name, term, voters, node.configurations, 'received');
      // If the trace lists no members, the report adds that all nodes were assumed to be voters.
      cluster.findings.report(node.withAssumedMembers(violation));
    }
    if (node.role === 'leader' && node.term === term) {
      cluster.history.checkLeaderLog(name, term, log);
      // For later checks, store the log that this leader can have during its term: its current
      // entries, followed by any number of entries of this term.
      cluster.leaderLogs.set(`${name} ${term}`, log.continuedIn(term));
    }
  }

  onReceive(message: MessageTrace): void {
    const { kind, from, term, granted } = message;
    if (kind === 'request-vote') {
      this.#requests.getOrInsertComputed(`${from} ${term}`, () => ({ request: message, log: this.#node.log.end() }));
    } else if (kind === 'vote' && granted === true) {
      this.#supporters.getOrInsertComputed(term, () => new Set()).add(from);
    }
  }

  onSend({ kind, to, term, index, granted }: MessageTrace): void {
    if (kind === 'request-vote') {
      this.#onCandidacy(term);
    } else if (kind === 'vote' && granted === true) {
      this.#onVote(to, term);
    } else if (kind === 'append-entries') {
      this.onLeading(term);
      this.checkElection();
      this.#promise(term, this.#isVoter() ? this.#node.name : null);
    } else if (kind === 'append-accepted' && (index ?? 0) > this.#node.commitIndex) {
      // The leader may count this acknowledgement to commit entries, so the node must not return to
      // an earlier term.
      this.#promise(term, null);
    }
  }

  #onCandidacy(term: number): void {
    const node = this.#node;
    if (node.role === 'candidate' && node.term === term) {
      this.#ballots.candidateLogs.getOrInsertComputed(`${node.name} ${term}`, () => []).push(node.log.end());
    }
    if (this.#isVoter()) {
      this.#candidacyTerm = term;
      const earlier = this.#promised.term === term ? this.#promised.votedFor : null;
      node.cluster.findings.report(checkSingleVote(node.name, term, node.name, earlier));
    }
  }

  #onVote(candidate: string, term: number): void {
    const { name, log, cluster } = this.#node;
    if (this.#candidacyTerm === term) {
      // The node has voted both for itself and for `candidate`. The last argument makes that a
      // violation only if the traces have `recovered` lines, which show restarts. Otherwise an
      // unseen restart may have undone the node's vote for itself.
      cluster.findings.report(checkSingleVote(name, term, candidate, name), 'recovered');
    }
    cluster.history.recordVote(name, candidate, term);
    this.#promise(term, candidate);

    // Do not compare the logs if the voter already had entries of this term. It is then only
    // repeating its vote for a candidate that has won.
    const asked = this.#requests.get(`${candidate} ${term}`);
    if (asked !== undefined && (asked.log.termAt(asked.log.last) ?? 0) < term) {
      const voterLogs = [asked.log, log.end()];
      this.#ballots.votes.push({ request: asked.request, voterLogs, timeNs: cluster.findings.timeNs });
    }
  }

  #promise(term: number, votedFor: string | null): void {
    if (term > this.#promised.term || (term === this.#promised.term && this.#promised.votedFor === null)) {
      this.#promised = { term, votedFor };
    }
  }

  #isVoter(): boolean {
    return this.#node.members.some(({ id, role }) => id === this.#node.name && role !== 'learner');
  }
}
