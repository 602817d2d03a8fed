// Makes a node whose log is unfit ask for votes, and looks for evidence that a voter heard it.
//
// A new term does not show who campaigned, and a node that knows no leader may never ask for a
// vote. So only these observations count:
//
// - The candidate is elected, unless the logs' lengths have only shown it to be fit.
// - It alone reports `isCandidate` in a new term, and a voter has adopted that term.
// - Pre-votes change no term. For them, it reports `isCandidate` for a whole election timeout, in
//   which it must ask again, while it reaches voters that have all given up on their leader.

import type { ReportedStatus } from '../../cluster/reports.ts';
import { fewWrites } from '../player/watch.ts';
import {
  type CaseContext,
  type CaseFault,
  type CaseResult,
  guessedLeader,
  missed,
  noWrites,
  raced,
  reached,
  unobservable,
} from './hard-case.ts';

/** A node campaigns within this many election timeouts, even if those are underestimated. */
const campaignElections = 1.6;

export const unseenCampaign = unobservable('isCandidate', 'a campaign');

/** `heard`: a voter got the candidate's request. `overtaken`: a voter was elected first. */
type Sighting = 'elected' | 'heard' | 'overtaken';

export class Campaign {
  readonly #context: CaseContext;
  readonly #candidate: string;
  /** The leader whose committed entries the candidate lacks. */
  readonly #leader: ReportedStatus;
  readonly #voters: readonly string[];
  readonly #showsCandidates: boolean;
  /** An old leader's log should be longer than the voters' logs, and a follower's shorter. */
  readonly #isOldLeader: boolean;
  /** Whether the candidate has yet to be seen to step down. */
  #claimsOldTerm: boolean;
  #votersHaveLeader = true;
  /** Undefined until its log has been compared with a voter's, which must precede its election. */
  #wasUnfit: boolean | undefined;

  constructor(context: CaseContext, candidate: string, leader: ReportedStatus) {
    this.#context = context;
    this.#candidate = candidate;
    this.#leader = leader;
    this.#voters = context.watch.except(candidate, leader.node);
    this.#showsCandidates = leader.isCandidate !== undefined;
    this.#isOldLeader = candidate === context.leader;
    this.#claimsOldTerm = this.#isOldLeader;
  }

  /**
   * The candidate must be cut off from the leader, and from no voter. Its election timer is then
   * the only one that expires. But many systems ignore candidates while they have a leader, so if
   * nothing happens, the voters lose theirs.
   */
  async play(): Promise<CaseResult> {
    const context = this.#context;
    const { watch } = context;
    const sighting = await this.#askBesideLeader();
    if (sighting !== null) {
      return this.#resultOf(sighting);
    }
    if (this.#voters.length > 1) {
      return this.#resultOf(await this.#askInStar());
    }
    if (watch.hasStatus && this.#claimsOldTerm) {
      // Only the voter's campaign would depose it, and the voter would win.
      const outcome = `${this.#candidate} does not step down; use --nodes 5, or add the nemesis kill to restart it`;
      return { kind: 'unreachable', outcome };
    }
    const [separation] = await Promise.all([context.disable(this.#candidate), context.disable(this.#leader.node)]);
    return this.race(separation);
  }

  /**
   * Heals the `separation` between the candidate and voters that can win too. It first lasts one
   * more timeout, until neither side has a leader, which gives the candidate about an even chance.
   */
  async race(separation: CaseFault): Promise<CaseResult> {
    const { watch, load, nemesis } = this.#context;
    this.#votersHaveLeader = false;
    await watch.sleep(1);
    await separation.heal();
    load.restrict(null);

    const sighting = await this.#observe(watch.hasStatus ? watch.reactionTimeoutMs : 0);
    const winner = await watch.forLeaderThatCommits([this.#candidate, ...this.#voters]);
    if (sighting === 'elected' || sighting === 'heard') {
      return this.#resultOf(sighting);
    }
    if (winner === null) {
      return noWrites;
    }
    if (!this.#showsCandidates) {
      return raced(unseenCampaign);
    }
    const remedy = nemesis === 'partition' ? 'use --nodes 5' : 'partitions of 5 nodes prevent that';
    return raced({ kind: 'tried', outcome: `a voter may have won before the candidate asked it; ${remedy}` });
  }

  async #askBesideLeader(): Promise<Sighting | null> {
    const { watch, mayKill } = this.#context;
    const campaignMs = campaignElections * watch.electionMs;
    if (this.#claimsOldTerm) {
      // Once its connections have recovered, most voters tell an old leader of the new term.
      const sighting = await this.#observe(Math.max(2 * campaignMs, watch.longFaultMs / 2), (own) => !own.isLeader);
      if (sighting !== null || !watch.hasStatus) {
        return sighting;
      }
    }
    if (!this.#claimsOldTerm) {
      const asksForPreVotes = (own: ReportedStatus) => own.isCandidate === true && own.term <= this.#leader.term;
      return this.#observe(campaignMs, asksForPreVotes);
    }
    if (!mayKill) {
      return null;
    }
    // After the restart, its first campaign is for the term that the leader already has.
    await (await this.#context.kill(this.#candidate)).heal();
    await watch.forStatus([this.#candidate], () => true);
    return this.#observe(2 * campaignMs);
  }

  /** Leaves only the links between the candidate and the voters, so that no other node can win. */
  async #askInStar(): Promise<Sighting | null> {
    const { watch } = this.#context;
    this.#votersHaveLeader = false;
    await this.#context.separate(this.#leader.node, ...this.#voters);

    // An old leader's connections have recovered when it has learnt the new term.
    const isConnected = (own: ReportedStatus): boolean => !own.isLeader && own.term >= this.#leader.term;
    const early = await this.#observe(watch.hasStatus ? watch.reactionTimeoutMs : 0, isConnected);
    if (early !== null) {
      return early;
    }

    const showsConnection = !this.#isOldLeader || this.#leader.term > 0;
    let sinceNs: number | undefined;
    let hasAskedAgain = false;
    const elections = campaignElections * (this.#showsCandidates || !showsConnection ? 3 : 1);
    const sighting = await this.#observe(elections * watch.electionMs, (own, voters) => {
      const listens = (voter: ReportedStatus): boolean =>
        (voter.isCandidate || voter.leader === null) && voter.term === own.term && this.#isUnfit(own, voter);
      const isAsking = showsConnection && own.isCandidate && own.term === this.#leader.term;
      const isHeard = isAsking && voters.filter(listens).length === this.#voters.length;
      sinceNs = isHeard ? (sinceNs ?? watch.nowNs()) : undefined;
      hasAskedAgain = sinceNs !== undefined && watch.nowNs() - sinceNs > watch.electionMs * 1e6;
      return hasAskedAgain;
    });
    return hasAskedAgain ? 'heard' : sighting;
  }

  /** Polls the candidate and the voters. Resolves to null on timeout, or as soon as `isDone`. */
  async #observe(
    timeoutMs: number,
    isDone?: (own: ReportedStatus, voters: readonly ReportedStatus[]) => boolean,
  ): Promise<Sighting | null> {
    const { watch } = this.#context;
    let sighting: Sighting | null = null;
    let previousTerm = Number.POSITIVE_INFINITY;
    await watch.until(async () => {
      const [own, voters] = await Promise.all([watch.status(this.#candidate), watch.statuses(this.#voters)]);
      if (own === null) {
        return false;
      }
      this.#claimsOldTerm &&= own.isLeader && own.term <= this.#leader.term;
      if (!own.isLeader && voters.length > 0) {
        this.#wasUnfit ||= voters.some((voter) => this.#isUnfit(own, voter));
      }
      // A voter without a leader campaigns too, and may learn the term of an earlier, unheard
      // campaign from the candidate's refusal. Then only a term that has just begun counts.
      sighting = this.#interpret(own, voters, this.#votersHaveLeader ? this.#leader.term : previousTerm);
      previousTerm = Math.max(own.term, this.#leader.term);
      return sighting !== null || isDone?.(own, voters) === true;
    }, timeoutMs);
    return sighting;
  }

  #interpret(own: ReportedStatus, voters: readonly ReportedStatus[], afterTerm: number): Sighting | null {
    if (voters.some(({ isLeader }) => isLeader)) {
      return 'overtaken';
    }
    if (own.isLeader) {
      return this.#claimsOldTerm ? null : 'elected';
    }
    const inTerm = voters.filter(({ term }) => term === own.term);
    const isOnlyCandidate = own.isCandidate && own.term > afterTerm && !inTerm.some(({ isCandidate }) => isCandidate);
    return isOnlyCandidate && inTerm.some((voter) => this.#isUnfit(own, voter)) ? 'heard' : null;
  }

  /** False if the logs' lengths show that the situation has passed. */
  #isUnfit({ lastIndex: own }: ReportedStatus, { lastIndex: voters }: ReportedStatus): boolean {
    return own === undefined || voters === undefined || (this.#isOldLeader ? own > voters : own < voters);
  }

  async #resultOf(sighting: Sighting | null): Promise<CaseResult> {
    const { watch, load } = this.#context;
    const candidate = this.#candidate;
    if (sighting === 'heard' && (await watch.forLeader([candidate], watch.electionMs / 4)) === null) {
      return reached(`${candidate} asked for votes, and was not elected`);
    }
    if (sighting === 'heard' || sighting === 'elected') {
      // Let it overwrite the entries that it lacks, so that clients notice. The previous leader
      // must not win the voters back before that.
      if (this.#votersHaveLeader) {
        await this.#context.disable(this.#leader.node);
      }
      load.restrict(null);
      await watch.forWrites(fewWrites, [candidate], 3 * watch.electionMs);
      return this.#wasUnfit === false
        ? missed(`the log of ${candidate} was not ${this.#isOldLeader ? 'longer' : 'shorter'} than a voter's`)
        : reached(`${candidate} was elected`);
    }
    if (this.#showsCandidates) {
      return missed(`${candidate} was not seen to ask for votes`);
    }
    return watch.knowsLeader ? unseenCampaign : raced(guessedLeader);
  }
}
