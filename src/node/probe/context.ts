import type { Clock } from '../../base/ports/clock.ts';
import type { ApiRequest, ApiResponse } from '../../base/ports/network.ts';
import type { Configuration, NodeId } from '../../raft/protocol/messages.ts';
import type { Raft } from '../../raft/raft.ts';

/** The parts of a node that the probe's routes use. */
export interface ProbeContext<Result = unknown> {
  readonly clock: Clock;
  readonly raft: Raft<Result>;
  /** The time limit for a membership change or a leadership transfer. */
  readonly adminTimeoutMs: number;
  readonly onMembershipCall?: MembershipListener | undefined;
}

export type ProbeRoute = (context: ProbeContext, request: ApiRequest) => Promise<ApiResponse>;

/** Called when a membership change begins. Returns a callback that receives its outcome. */
export type MembershipListener = (call: MembershipCall) => (outcome: 'ok' | 'fail' | 'info') => void;

/** A call of the library that changes the membership. */
export interface MembershipCall {
  /** The configuration that the caller has seen, and the configuration that it requests. */
  readonly seen: Configuration;
  readonly target: Configuration;
  /** The only member that the call is about, or null if it replaces the whole set. */
  readonly member: NodeId | null;
}
