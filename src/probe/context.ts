import type { Clock } from '../base/ports/clock.ts';
import type { ApiRequest, ApiResponse } from '../base/ports/network.ts';
import type { Configuration, NodeId } from '../raft/protocol/messages.ts';
import type { Raft } from '../raft/raft.ts';

/** The parts of a node that the probe's routes use. */
export interface ProbeContext<Result = unknown> {
  readonly clock: Clock;
  readonly raft: Raft<Result>;
  readonly adminTimeoutMs: number;
  readonly onMembershipCall?: MembershipListener | undefined;
}

export type ProbeRoute = (context: ProbeContext, request: ApiRequest) => Promise<ApiResponse>;

/** Returns a callback for the call's outcome, which is named as in a history. */
export type MembershipListener = (call: MembershipCall) => (outcome: 'ok' | 'fail' | 'info') => void;

/** A call of the library that changes the membership. */
export interface MembershipCall {
  /** The members that the caller has seen, and those that it wants. */
  readonly seen: Configuration;
  readonly target: Configuration;
  /** The only member that the call is about, or null if it replaces the whole set. */
  readonly member: NodeId | null;
}
