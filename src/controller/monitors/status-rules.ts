import { checkDurableVote, checkElectionSafety, type RuleViolation } from '../../checker/protocol.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';

/**
 * How many consecutive responses prove that a node leads, or that its term or commit index fell. A
 * single response proves nothing, because a node may read its role and its term at different
 * moments.
 */
const minPolls = 3;
/**
 * The higher number of responses that is required where a lagging term could mislead. Some systems,
 * such as etcd, report the term of the last entry that they have applied. For a while, a restarted
 * node may then seem to have forgotten its term, and a new leader may seem to lead an old term.
 */
const lagPolls = 10;
/**
 * A node's claim to lead a term is *late* if it begins this long after any node first reported that
 * term. The reported term may then be lagging, so the claim needs `lagPolls` responses.
 */
const lateAfterNs = 1.5e9;

/** Consecutive status responses of one node, between which it cannot have restarted. */
interface Series {
  readonly incarnation: string;
  previous: ReportedStatus;
  readonly highest: { term: number; commitIndex: number };
  /** The number of consecutive responses below `highest`. */
  readonly lows: { term: number; commitIndex: number };
  /**
   * The number of consecutive responses with the role and term of `previous`, and the time of the
   * first.
   */
  repeats: number;
  sinceNs: number;
}

/**
 * Checks the Raft invariants that the nodes' responses to status requests can show. A term or
 * commit index of 0 means "not known yet".
 */
export class StatusRules {
  readonly #onViolation: (violation: RuleViolation) => void;
  readonly #keepsTerms: () => boolean;
  readonly #violated = new Set<string>();
  readonly #series = new Map<string, Series>();
  readonly #termSeenNs = new Map<number, number>();
  readonly #leaders = new Map<number, ReportedStatus>();
  /**
   * For each node, the last term in which it led or committed entries. A term that it has only
   * heard of need not be on its disk.
   */
  readonly #storedTerms = new Map<string, number>();

  /**
   * Calls `onViolation` at most once per rule. `keepsTerms` says whether a node that restarts must
   * still know its term.
   */
  constructor(onViolation: (violation: RuleViolation) => void, keepsTerms: () => boolean) {
    this.#onViolation = onViolation;
    this.#keepsTerms = keepsTerms;
  }

  /**
   * Adds a response. A node's requests must not overlap. `incarnation` must change whenever the
   * node may have restarted.
   */
  add(status: ReportedStatus, incarnation: string, timeNs: number): void {
    const { node, term, isLeader, commitIndex = 0 } = status;
    const series = this.#seriesOf(status, incarnation, timeNs);
    const { previous } = series;
    if (previous.term !== term || previous.isLeader !== isLeader) {
      series.repeats = 0;
      series.sinceNs = timeNs;
    }
    series.repeats++;
    series.previous = status;

    if (!(term > 0)) {
      return;
    }
    this.#termSeenNs.getOrInsert(term, timeNs);

    // Terms and commit indexes never fall, and a stored term survives a restart.
    this.#checkFall('term', status, series);
    this.#checkFall('commitIndex', status, series);
    const stored = this.#storedTerms.get(node) ?? 0;
    if (series.repeats >= lagPolls && series.highest.term < stored) {
      this.#report(checkDurableVote(node, { term: stored, votedFor: null }, { term, votedFor: null }));
    }

    // Believe a role only once it has been repeated. Then no other node may lead the same term.
    if (series.repeats < minPolls) {
      return;
    }
    if (isLeader || commitIndex > (previous.commitIndex ?? 0)) {
      this.#storedTerms.set(node, Math.max(stored, term));
    }
    const isLate = series.sinceNs - this.#termSeenNs.get(term)! > lateAfterNs;
    if (isLeader && (!isLate || series.repeats >= lagPolls)) {
      this.#checkLeader(status);
    }
  }

  /** A node that has left the group may return with an empty log. */
  forget(node: string): void {
    this.#series.delete(node);
    this.#storedTerms.delete(node);
  }

  /** Returns the node's current series, which is a new one if the node may have restarted. */
  #seriesOf(status: ReportedStatus, incarnation: string, timeNs: number): Series {
    const current = this.#series.get(status.node);
    if (current?.incarnation === incarnation) {
      return current;
    }

    // A node that lost its disk may vote again in an old term, so earlier facts prove nothing.
    if (current !== undefined && !this.#keepsTerms()) {
      this.#leaders.clear();
      this.#storedTerms.clear();
    }

    const series: Series = {
      incarnation,
      previous: status,
      highest: { term: 0, commitIndex: 0 },
      lows: { term: 0, commitIndex: 0 },
      repeats: 0,
      sinceNs: timeNs,
    };
    this.#series.set(status.node, series);
    return series;
  }

  #checkFall(field: 'term' | 'commitIndex', status: ReportedStatus, { highest, lows }: Series): void {
    const { node, term } = status;
    const value = status[field] ?? 0;
    if (value > highest[field]) {
      highest[field] = value;
    }
    const hasFallen = value > 0 && value < highest[field];
    lows[field] = hasFallen ? lows[field] + 1 : 0;
    if (lows[field] < minPolls) {
      return;
    }

    const subject = field === 'term' ? `the term of ${node}` : `in term ${term}, the commit index of ${node}`;
    const sentence = `${subject} falls from ${highest[field]} to ${value} without a restart`;
    this.#report({ rule: field === 'term' ? 'current-term' : 'state-machine-safety', nodes: [node], sentence, term });
  }

  #checkLeader(status: ReportedStatus): void {
    const { node, term, commitIndex } = status;
    const other = this.#leaders.get(term);
    if (other === undefined || other.node === node) {
      this.#leaders.set(term, status);
      return;
    }

    const violation = checkElectionSafety(node, term, other.node);
    const commits = commitIndex === undefined ? '' : `, with commit indexes ${commitIndex} and ${other.commitIndex}`;
    this.#report(violation && { ...violation, sentence: `${violation.sentence}${commits}` });
  }

  #report(violation: RuleViolation | null): void {
    if (violation === null || this.#violated.has(violation.rule)) {
      return;
    }
    this.#violated.add(violation.rule);
    this.#onViolation(violation);
  }
}
