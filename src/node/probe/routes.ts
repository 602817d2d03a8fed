// Through these routes, the harness observes and operates any node of the Raft library. The
// built-in node serves them with its client API, and preload.ts serves them for other programs.

import { rejectionResponse } from '../../base/ports/network.ts';
import { recordOf } from '../../base/value-checks.ts';
import type { RaftStatus } from '../../raft/status.ts';
import type { ProbeRoute } from './context.ts';
import { changeMembers } from './members.ts';
import { okResponse } from './responses.ts';

export interface StatusResponse
  extends Pick<RaftStatus, 'boot' | 'role' | 'term' | 'leader' | 'lastIndex' | 'commitIndex' | 'snapshotIndex'> {
  readonly node: string;
  /**
   * On a leader, the index of the last entry acknowledged by each of the other members. Null on
   * other nodes.
   */
  readonly matchIndexes: Readonly<Record<string, number>> | null;
  /** The members in the node's latest configuration, which may not be committed yet. */
  readonly members: RaftStatus['members'];
  readonly membersCommitted: boolean;
  /**
   * The position of the last message that this node has applied. Unlike a log index, a position
   * counts only broadcast messages, and no other log entries.
   */
  readonly position: number;
  /**
   * The node's monotonic clock, in nanoseconds. Timestamps in the node's trace use the same clock.
   */
  readonly nowNs: number;
  /** The node's wall clock, in milliseconds since the Unix epoch. */
  readonly wallMs: number;
}

const status: ProbeRoute = async ({ raft, clock }) => {
  const { self, followers, ...current } = raft.status();
  // `splice` empties the array that `raft.status()` returned. This is on purpose: it tests that a
  // caller cannot corrupt the node by modifying the returned status.
  const members = (current.members as StatusResponse['members'][number][]).splice(0);
  return okResponse({
    node: self,
    boot: current.boot,
    role: current.role,
    term: current.term,
    leader: current.leader,
    lastIndex: current.lastIndex,
    commitIndex: current.commitIndex,
    matchIndexes: followers && Object.fromEntries(followers.map(({ id, match }) => [id, match])),
    snapshotIndex: current.snapshotIndex,
    members,
    membersCommitted: current.membersAreCommitted,
    position: current.position,
    nowNs: clock.nowNs(),
    wallMs: clock.wallMs(),
  } satisfies StatusResponse);
};

/** `POST /transfer` responds once this node is following the new leader. */
const transfer: ProbeRoute = async ({ raft, adminTimeoutMs }, { body }) => {
  const { to } = recordOf(body);
  if (typeof to !== 'string') {
    return rejectionResponse(400, 'bad-request', 'expected {"to":"n2"}');
  }
  await raft.transferLeadership(to, { timeoutMs: adminTimeoutMs });
  return okResponse({ to });
};

export const probeRoutes: Readonly<Record<string, ProbeRoute>> = {
  'POST /members': changeMembers,
  'POST /transfer': transfer,
  'GET /status': status,
};
