import type { DriverTrace } from '../../../src/raft/driver/driver-ports.ts';
import type { Step } from '../../../src/raft/protocol/events.ts';
import type { Configuration, Entry, MemberRole, NodeId } from '../../../src/raft/protocol/messages.ts';
import type { ProtocolConfig, State } from '../../../src/raft/protocol/state.ts';

export interface ClusterOptions {
  readonly config?: Partial<ProtocolConfig>;
  /** These start without knowing any member. */
  readonly joining?: readonly NodeId[];
  /**
   * The log of a member as it starts, by the terms of its entries: they are messages like `3.2`,
   * the third, of term 2.
   */
  readonly logs?: Readonly<Record<NodeId, readonly number[]>>;
  readonly step?: Step;
  readonly seed?: number;
  /** Continue after an invariant violation instead of throwing. */
  readonly goesOn?: boolean;
  /** Called at each start of a node. Returns the observer for that incarnation. */
  readonly traceOf?: (name: NodeId) => DriverTrace;
}

/** Small, so that everything has to be done in several chunks. */
export const smallConfig = {
  newLogId: null,
  maxEntriesPerMessage: 4,
  maxBytesPerMessage: 1000,
  maxInflightMessages: 3,
  maxUncommittedBytes: 1_000_000,
  chunkBytes: 25,
  keptEntries: 0,
  readsLogFromDisk: false,
  keptBytes: 1_000_000,
  preVote: false,
  checkQuorum: false,
  minElectionTimeoutMs: 100,
  leaseMs: null,
};

/** The combinations of pre-vote and check-quorum. */
export const cautious: Partial<ProtocolConfig> = { preVote: true, checkQuorum: true };

export function entriesOf(state: State): Entry[] {
  return state.log.slice(state.log.first, state.log.last);
}

export function messageOf(term: number, at: number): Entry {
  return { kind: 'message', term, payload: new TextEncoder().encode(`${at + 1}.${term}`), stamp: null };
}

/** A configuration of voters, and optionally other roles: `members('a', 'b', ['c', 'learner'])`. */
export function members(...listed: readonly (NodeId | readonly [NodeId, MemberRole])[]): Configuration {
  return listed
    .map((item) => (typeof item === 'string' ? ([item, 'voter'] as const) : item))
    .map(([id, role]) => ({ id, address: `${id}:1`, role }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** A membership change without a precondition or a roll call, as in the paper. */
export function forcedChange(target: Configuration) {
  return { type: 'change-membership', members: target, readIndex: null, force: true } as const;
}
