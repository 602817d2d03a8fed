import type { ProtocolHistory } from '../facts.ts';
import type { LogView, Verdict } from '../invariants.ts';
import type { RoleTrace, TracedEntry, TracedMember } from '../trace.ts';
import type { TraceFindings } from './trace-findings.ts';
import { TracedLog } from './traced-log.ts';

/** The rules of all nodes share these facts. Once true, each of them stays true. */
export interface TracedCluster {
  readonly findings: TraceFindings;
  readonly history: ProtocolHistory<TracedEntry>;
  /** These are the members of a node that traces none: all nodes of the run, as voters. */
  readonly defaultMembers: readonly TracedMember[];
  /** The terms in each leader's log, keyed by its name and term. */
  readonly leaderLogs: Map<string, LogView>;
  /** By term, the highest index that any node has committed in it. */
  readonly commitIndexes: Map<number, number>;
}

/** A node's state, reconstructed from its own trace. */
export class TracedNode {
  readonly name: string;
  readonly cluster: TracedCluster;
  role: RoleTrace['role'] = 'follower';
  term = 0;
  /** The highest term in the node's roles, and in the messages from its leaders. */
  highestTerm = 0;
  /** The sender of the entries of `highestTerm`, if any have arrived. */
  leader: string | null = null;
  log = new TracedLog(0, 0);
  commitIndex = 0;
  /** The members in use. The list is empty while a new node waits to join. */
  members: readonly TracedMember[];
  /** The members of a configuration entry that the next `members` line is about to confirm. */
  newMembers: readonly TracedMember[];

  constructor(name: string, cluster: TracedCluster) {
    this.name = name;
    this.cluster = cluster;
    this.members = cluster.defaultMembers;
    this.newMembers = cluster.defaultMembers;
  }

  /** A majority in any of these configurations is enough. */
  get configurations(): readonly (readonly TracedMember[])[] {
    return this.members === this.newMembers ? [this.members] : [this.members, this.newMembers];
  }

  /** Whether the node is surely in `term`. It may have acted on any message that has arrived. */
  isIn(term: number): boolean {
    return this.term === term && this.highestTerm === term;
  }

  /** Returns the node's leader and its log, if both are known for certain. */
  currentLeader(): { readonly name: string; readonly log: LogView } | null {
    const log = this.cluster.leaderLogs.get(`${this.leader} ${this.term}`);
    return this.leader !== null && log !== undefined && this.isIn(this.term) ? { name: this.leader, log } : null;
  }

  /** Adds to a violation about a majority that its members are assumed, if they are. */
  withAssumedMembers(violation: Verdict): Verdict {
    if (violation === null || this.members !== this.cluster.defaultMembers) {
      return violation;
    }
    return { ...violation, sentence: `${violation.sentence} (without a \`members\` event, all nodes are voters)` };
  }
}
