// Follows the nodes during a run, and records their roles and snapshots in the history. It also
// feeds the `ReactionMonitor`, which records *reactions*: how the cluster responds to faults, for
// example that a node has fallen behind.

import { rolePollMs } from '../../checker/health/fault-coverage.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { minPollMs, type Poll, type ReportedStatus, statusIn, wholeCluster } from '../../cluster/reports.ts';
import type { NodeRole } from '../../history/event-values.ts';
import { type EventValue, recordEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import type { NodeStatus } from '../../system/node-status.ts';
import type { Run } from '../run-state.ts';
import { hasStepwiseEpisodes } from '../spec/run-spec.ts';
import { ReactionMonitor } from './reaction-monitor.ts';

/**
 * A commit index is recorded once it has stood still for this long. Recording each change
 * would inflate the history.
 */
const stalledMs = 4 * rolePollMs;
/**
 * Random episodes poll for their own events. So this monitor asks the nodes less often, but
 * together, which takes less CPU time and finds their digests at equal indexes. Two rounds are just
 * over `rolePollMs`, so `StatusRules` gets every other one.
 */
const episodeRoundMs = 260;

/**
 * Records reactions from the triggers of simulated nodes, which then need not be polled. Returns a
 * function that stops the recording.
 */
export function watchTriggers(cluster: Cluster, record: RecordOperation): () => Promise<void> {
  const reactions = new ReactionMonitor(cluster.clock, record, minPollMs);
  const unsubscribe = cluster.inspector?.onTrigger((trigger) => reactions.observeTrigger(trigger));
  return async () => unsubscribe?.();
}

/**
 * Follows the polls of each node, to see whether it leads. Role changes are recorded as
 * `node-role` operations for the report. This is not needed for simulated nodes that write traces,
 * because their roles can be read from the traces.
 *
 * Each response also goes to the monitors of all groups that the node is in. Returns a function
 * that stops the polling.
 */
export function watchRoles(run: Run): () => Promise<void> {
  const { groups } = run.cluster;
  const roundMs = hasStepwiseEpisodes(run.options) ? episodeRoundMs : undefined;
  const windowMs = Math.max(groups.minPauseMs, roundMs ?? 0) + minPollMs;
  const reached = new Set<string>();
  const watchers = new Map<string, GroupWatcher>();
  const watcherOf = (name: string) =>
    watchers.getOrInsertComputed(name, () => watchGroup(run, name, windowMs, reached));
  const groupsByNode = new Map<string, ReadonlySet<string>>();

  run.groupRecorder.update();
  return groups.watch((poll) => {
    run.groupRecorder.update();
    const names = new Set(groups.groupsOf(poll.node));
    const left = groupsByNode.get(poll.node)?.difference(names) ?? [];
    groupsByNode.set(poll.node, names);
    for (const name of names) {
      watcherOf(name).observe(poll);
    }
    for (const name of left) {
      watchers.get(name)?.leave(poll);
      // A later group of this name may begin again with term 1 and index 1.
      if (groups.get(name).members.length === 0) {
        watchers.delete(name);
        run.groupMonitors.forget(name);
      }
    }
  }, roundMs);
}

interface GroupWatcher {
  observe(poll: Poll): void;
  /** Takes the first poll of a node that is no longer in the group. */
  leave(poll: Poll): void;
}

function watchGroup(run: Run, name: string, windowMs: number, reached: Set<string>): GroupWatcher {
  const { cluster, record, groupMonitors } = run;
  const { rules, replicas, members, isRaft } = groupMonitors.of(name);
  const group = name === wholeCluster ? undefined : name;
  const reactions = new ReactionMonitor(cluster.clock, record, windowMs, group);
  const observeRole = roleRecorder(record, { recordsCommits: rules !== null, group, isRaft });
  const observeSnapshots = watchSnapshots(record, reached);
  const rulesDueNs = new Map<string, number>();

  const observe = ({ node, report, incarnation, sentNs, pauseMs }: Poll): void => {
    const status = statusIn(name, report);
    if (status !== null && incarnation !== null) {
      // `StatusRules` measures its grace periods in polls, so feed it at a fixed, slower rate.
      if (sentNs >= (rulesDueNs.get(node) ?? 0)) {
        rulesDueNs.set(node, sentNs + rolePollMs * 1e6);
        rules?.add(status, incarnation, cluster.clock.nowNs());
      }
      reactions.observeStatus(status);
      replicas.observe(status, groupMonitors.isDigestDue(name));
    }
    observeRole(node, status, pauseMs);
    members.observe(node, cluster.groups.get(name).members.includes(node) ? status : null);
    observeSnapshots(node, status);
  };
  const leave = ({ node, report, pauseMs }: Poll): void => {
    rules?.forget(node);
    reactions.forget(node);
    members.observe(node, null);
    // This ends its claim to lead.
    observeRole(node, statusIn(name, report), pauseMs);
  };
  return { observe, leave };
}

interface RoleOptions {
  readonly recordsCommits: boolean;
  readonly group: string | undefined;
  readonly isRaft: boolean;
}

/** Returns a function that turns polls into `node-role` events, unless they say nothing new. */
function roleRecorder(record: RecordOperation, { recordsCommits, group, isRaft }: RoleOptions) {
  const recorded = new Map<string, NodeRole>();
  // Each node's latest commit index, and the sum of the pauses of the polls that have repeated it.
  const commits = new Map<string, { readonly commitIndex: number | null; readonly unchangedMs: number }>();

  return (node: string, status: ReportedStatus | null, pauseMs: number): void => {
    const role = roleOf(status);
    // A term of 0 means that the node reports none.
    const term = status?.term || null;
    const commitIndex = status?.commitIndex ?? null;
    const previous = commits.get(node);
    const unchangedMs = previous?.commitIndex === commitIndex ? previous.unchangedMs + pauseMs : 0;
    commits.set(node, { commitIndex, unchangedMs });

    const last = recorded.get(node);
    const hasChanged = role !== last?.role || term !== last.term;
    const hasStalled = unchangedMs >= stalledMs && commitIndex !== last?.commitIndex;
    if (hasChanged || (recordsCommits && hasStalled)) {
      const value = { node, group, role, term, isRaft: isRaft ? undefined : (false as const) };
      recorded.set(node, { ...value, commitIndex });
      recordEvent(record, 'node-role', recordsCommits && term !== null ? { ...value, commitIndex } : value, { node });
    }
  };
}

function roleOf(status: ReportedStatus | null): NodeRole['role'] {
  if (status === null) {
    return 'silent';
  }
  return status.isLeader ? 'leader' : 'follower';
}

/**
 * Returns a function that takes each poll's result. It records a `reached` event the first time
 * that any node reports a snapshot index at all (`snapshotIndex`), has a snapshot (`snapshot`), or
 * has caught up by installing one (`catch-up`).
 *
 * A catch-up is inferred if a node's log ended before another node's snapshot index, and its own
 * snapshot index is now past that end. The groups of a run share `reached`.
 */
export function watchSnapshots(
  record: RecordOperation,
  reached = new Set<string>(),
): (node: string, status: Partial<NodeStatus> | null) => void {
  const behind = new Set<string>();
  const logEnds = new Map<string, number>();
  let maxSnapshotIndex = 0;

  const reach = (what: EventValue<'reached'>): void => {
    if (!reached.has(what)) {
      recordEvent(record, 'reached', what, null);
    }
    reached.add(what);
  };

  return (node, status) => {
    const snapshotIndex = status?.snapshotIndex;
    // Without `lastIndex`, the commit index is the best estimate of where the log ends.
    const lastIndex = status?.lastIndex === undefined ? status?.commitIndex : status.lastIndex;
    if (snapshotIndex !== undefined && lastIndex !== undefined) {
      reach('snapshotIndex');
      if (snapshotIndex > 0) {
        reach('snapshot');
      }
      const wasBehind = behind.delete(node);
      if (wasBehind && snapshotIndex > logEnds.get(node)!) {
        reach('catch-up');
      }
      maxSnapshotIndex = Math.max(maxSnapshotIndex, snapshotIndex);
      logEnds.set(node, Math.max(lastIndex, snapshotIndex));
    }

    // A silent node falls behind too, as the others take snapshots.
    const logEnd = logEnds.get(node);
    if (logEnd !== undefined && logEnd < maxSnapshotIndex) {
      behind.add(node);
    }
  };
}
