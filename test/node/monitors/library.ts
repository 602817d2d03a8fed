import type { RaftMetrics } from '../../../src/raft/metrics.ts';
import { leaderOf, type State } from '../../../src/raft/protocol/state.ts';
import type { Raft } from '../../../src/raft/raft.ts';
import { type RaftStatus, statusOf } from '../../../src/raft/status.ts';

/** What `status()` and `metrics()` return, where that differs from the truth. */
export interface Lies {
  readonly status?: Partial<RaftStatus>;
  readonly metrics?: Partial<RaftMetrics>;
  readonly disconnected?: string;
}

/** Stands in for the library on a node that stays in `state`, and has seen one leader. */
export function libraryIn(state: State, lies: Lies = {}): Pick<Raft, 'status' | 'metrics'> {
  const status = statusOf(state, {
    boot: 1,
    logId: null,
    isRemoved: false,
    stalledDiskCall: null,
    position: 0,
    isConnected: (id) => id !== lies.disconnected,
    clientAddressOf: () => null,
  });
  const { term, lastIndex, durableIndex, commitIndex, snapshotIndex } = status;
  const indexes = { term, lastIndex, durableIndex, commitIndex, snapshotIndex };
  const flags = { up: 1, isLeader: Number(state.role.name === 'leader'), hasLeader: Number(leaderOf(state) !== null) };
  const metrics = { ...indexes, ...flags, unappliedMessages: 0, electionsTotal: 0, leaderChangesTotal: 1 };
  return {
    status: () => ({ ...status, ...lies.status }),
    metrics: () => ({ ...metrics, ...lies.metrics }) as RaftMetrics,
  };
}
