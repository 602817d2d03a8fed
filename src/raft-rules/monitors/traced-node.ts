import type { ProtocolHistory } from '../facts.ts';
import type { LogView, Verdict } from '../invariants.ts';
import type { RoleTrace, TracedEntry, TracedMember } from '../trace.ts';
import type { TraceFindings } from './trace-findings.ts';
import { TracedLog } from './traced-log.ts';

/**
 * The cluster-wide facts that the checks of all nodes' traces share. Once true, a fact stays true.
 */
export interface TracedCluster {
  readonly findings: TraceFindings;
  readonly history: ProtocolHistory<TracedEntry>;
  /** The members to assume if a trace does not list any: all nodes of the run, as voters. */
  readonly defaultMembers: readonly TracedMember[];
  /**
   * The terms of the entries in each leader's log. A key such as `n1 3` means n1 as leader of term
   * 3.
   */
  readonly leaderLogs: Map<string, LogView>;
  /**
   * The highest index that any node committed in each term, sorted by term. A term is left out if
   * an earlier one got as far.
   */
  readonly highestCommits: { readonly term: number; readonly index: number }[];
}

/** A node's state, reconstructed from its own trace. */
export class TracedNode {
  readonly name: string;
  readonly cluster: TracedCluster;
  role: RoleTrace['role'] = 'follower';
  term = 0;
  /** The highest term that the node has been in, or has seen in a message from a leader. */
  highestTerm = 0;
  /** The leader of `highestTerm`, or null if the node has received nothing from it. */
  leader: string | null = null;
  log = new TracedLog(0, 0);
  /** The start of the log when the node recovered it. */
  recoveredStart = 0;
  commitIndex = 0;
  /** The members in use. The list is empty while a new node waits to join. */
  members: readonly TracedMember[];
  /**
   * The members in the last configuration entry appended. They differ from `members` until the
   * trace's next `members` line.
   */
  newMembers: readonly TracedMember[];

  constructor(name: string, cluster: TracedCluster) {
    this.name = name;
    this.cluster = cluster;
    this.members = cluster.defaultMembers;
    this.newMembers = cluster.defaultMembers;
  }

  /**
   * The configurations that the node may be using. The trace does not show exactly when it switches
   * to `newMembers`, so the checks accept a majority of either configuration.
   */
  get configurations(): readonly (readonly TracedMember[])[] {
    return this.members === this.newMembers ? [this.members] : [this.members, this.newMembers];
  }

  /**
   * Whether the node is certainly in `term`. It is not certain once a message from a later leader
   * has arrived, because the node may have acted on it before tracing its new term.
   */
  isIn(term: number): boolean {
    return this.term === term && this.highestTerm === term;
  }

  /** Returns the node's leader and its log, if both are known for certain. */
  currentLeader(): { readonly name: string; readonly log: LogView } | null {
    const log = this.cluster.leaderLogs.get(`${this.leader} ${this.term}`);
    return this.leader !== null && log !== undefined && this.isIn(this.term) ? { name: this.leader, log } : null;
  }

  /**
   * If the trace lists no members, appends a note to the violation that all nodes were assumed to
   * be voters.
   */
  withAssumedMembers(violation: Verdict): Verdict {
    if (violation === null || this.members !== this.cluster.defaultMembers) {
      return violation;
    }
    return { ...violation, sentence: `${violation.sentence} (without a \`members\` event, all nodes are voters)` };
  }
}
