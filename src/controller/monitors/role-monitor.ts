// Follows the nodes during a run, and records their roles and snapshots in the history. It also
// feeds the `ReactionMonitor`, which records *reactions*: how the cluster responds to faults, for
// example that a node has fallen behind.

import { cancellableSleep } from '../../base/ports/clock.ts';
import { rolePollMs } from '../../checker/health/fault-coverage.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import type { ReportedStatus } from '../../cluster/view.ts';
import type { NodeRole } from '../../history/event-values.ts';
import { type EventValue, recordEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import type { NodeStatus } from '../../system/node-status.ts';
import type { Run } from '../run-state.ts';
import { ReactionMonitor } from './reaction-monitor.ts';
import type { StatusRules } from './status-rules.ts';

/**
 * A commit index is recorded once it has stood still for this long. Recording each change
 * would inflate the history.
 */
const stalledMs = 4 * rolePollMs;
/** Real nodes are polled this often if they respond quickly, so that brief leaderships are seen. */
const minPollMs = 100;
/** The pause after a poll is this many times its duration, so a slow `status` adds little load. */
const pausePerLatency = 5;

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
 * Polls each node 2 to 10 times a second to see whether it leads. Role changes are recorded as
 * `node-role` operations for the report. This is not needed for simulated nodes that write traces,
 * because their roles can be read from the traces.
 *
 * The responses also go to `rules`, which checks Raft's invariants on them, and to the parts of the
 * run that infer triggers (`triggers`), compare the replicas (`replicas`) and follow the membership
 * (`members`). Returns a function that stops the polling.
 */
export function watchRoles(run: Run, rules: StatusRules | null): () => Promise<void> {
  const { cluster, record, triggers, replicas, members } = run;
  const sleeper = cancellableSleep(cluster.clock);
  const observeSnapshots = watchSnapshots(record);
  const minPauseMs = cluster.backend === 'sim' ? rolePollMs : minPollMs;
  const reactions = new ReactionMonitor(cluster.clock, record, minPauseMs + minPollMs);

  const poll = async (node: string): Promise<void> => {
    const roles = new RoleRecorder(node, record, { recordsCommits: rules !== null });
    let silences = 0;
    let rulesDueNs = 0;
    while (!sleeper.isCancelled) {
      const starts = cluster.startCount(node);
      const sentNs = cluster.clock.nowNs();
      const status = await cluster.view.status(node, 'normal');
      if (sleeper.isCancelled) {
        return;
      }

      // `incarnation` must change whenever the node may have restarted. `starts` counts only the
      // starts that the harness knows of, but a program may also restart inside its container. The
      // status's `boot` counter shows that. Without it, treat every unanswered poll as a restart.
      if (status === null) {
        silences++;
      } else if (starts === cluster.startCount(node)) {
        const incarnation = `${starts} ${status.boot ?? silences}`;
        // `StatusRules` measures its grace periods in polls, so feed it at a fixed, slower rate.
        if (sentNs >= rulesDueNs) {
          rulesDueNs = sentNs + rolePollMs * 1e6;
          rules?.add(status, incarnation, cluster.clock.nowNs());
        }
        reactions.observeStatus(status);
        replicas.observe(status);
      }

      const latencyMs = (cluster.clock.nowNs() - sentNs) / 1e6;
      const pauseMs = Math.min(rolePollMs, Math.max(minPauseMs, pausePerLatency * latencyMs));
      roles.observe(status, pauseMs);
      triggers.observe(node, status);
      members.observe(node, status);
      observeSnapshots(node, status);
      await sleeper.sleep(pauseMs);
    }
  };

  const pollers = Promise.all(servingNodes(cluster).map(poll));
  return async () => {
    sleeper.cancel();
    await pollers;
  };
}

/** Turns the polls of one node into `node-role` events, leaving out those that say nothing new. */
class RoleRecorder {
  readonly #node: string;
  readonly #record: RecordOperation;
  readonly #recordsCommits: boolean;
  #recorded: NodeRole | undefined;
  #lastCommitIndex: number | null | undefined;
  /** The sum of the pauses of the consecutive polls that have repeated `#lastCommitIndex`. */
  #unchangedMs = 0;

  constructor(node: string, record: RecordOperation, { recordsCommits }: { readonly recordsCommits: boolean }) {
    this.#node = node;
    this.#record = record;
    this.#recordsCommits = recordsCommits;
  }

  /** `status` is null if the node did not respond. */
  observe(status: ReportedStatus | null, pauseMs: number): void {
    const node = this.#node;
    const role = roleOf(status);
    // A term of 0 means that the node reports none.
    const term = status?.term || null;
    const commitIndex = status?.commitIndex ?? null;
    this.#unchangedMs = commitIndex === this.#lastCommitIndex ? this.#unchangedMs + pauseMs : 0;
    this.#lastCommitIndex = commitIndex;

    const hasChanged = role !== this.#recorded?.role || term !== this.#recorded.term;
    const hasStalled = this.#unchangedMs >= stalledMs && commitIndex !== this.#recorded?.commitIndex;
    if (hasChanged || (this.#recordsCommits && hasStalled)) {
      this.#recorded = { node, role, term, commitIndex };
      const value = this.#recordsCommits && term !== null ? this.#recorded : { node, role, term };
      recordEvent(this.#record, 'node-role', value, { node });
    }
  }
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
 * snapshot index is now past that end.
 */
export function watchSnapshots(record: RecordOperation): (node: string, status: Partial<NodeStatus> | null) => void {
  const reached = new Set<string>();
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
