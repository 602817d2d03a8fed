// The conditions that the nodes' `status` decides. Clients alone would miss a stuck node that
// forwards or redirects its requests. Each is written for one group, and holds in all.

import { formatList } from '../../base/format.ts';
import { describeBehind } from '../../checker/health/liveness.ts';
import { formatIndexes } from '../../checker/health/replicas.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import type { ClusterView } from '../../cluster/view.ts';
import { disputeTimeoutMsOf } from '../monitors/member-monitor.ts';
import type { Run } from '../run-state.ts';
import { type GroupFilter, inEachGroup, membersAmong } from './each-group.ts';
import type { Condition, Poll } from './settle.ts';
import { replicationTimeoutMsOf } from './timeouts.ts';

/** What must hold among `nodes` after each of the final reads. Add a new condition here. */
export function replicaConditions(run: Run, nodes: readonly string[]): Condition[] {
  return [commitIndexesCatchUp(run, nodes), digestsAgree(run, nodes), membersAgree(run, nodes)];
}

/** Every node that reports a commit index reaches the highest index of the first poll. */
export function commitIndexesCatchUp(run: Run, nodes: readonly string[]): Condition {
  const timeoutMs = replicationTimeoutMsOf(run.options);
  const poll = inEachGroup(run, (view) => pollCatchUp(view, () => membersAmong(run, view, nodes), timeoutMs));
  return { name: 'commit-indexes', check: 'recovery', timeoutMs, poll };
}

function pollCatchUp(view: ClusterView, members: () => readonly string[], timeoutMs: number): Condition['poll'] {
  const behind = new Map<string, number>();
  let goal: number | undefined;
  let progress = 0;

  return async () => {
    const statuses = await view.statuses(goal === undefined ? members() : [...behind.keys()]);
    const stayed = withoutLeavers(members(), statuses);
    const indexes = commitIndexesOf(statuses.filter(({ node }) => stayed.includes(node)));
    for (const node of behind.keys().filter((each) => !stayed.includes(each))) {
      behind.delete(node);
    }
    const isAnySilent = indexes.size < behind.size;
    goal ??= Math.max(...indexes.values());
    for (const [node, index] of indexes) {
      progress += Math.max(0, index - (behind.get(node) ?? index));
      if (index < goal) {
        behind.set(node, index);
      } else {
        behind.delete(node);
      }
    }
    return { ...describeLag([...behind], goal, timeoutMs), progress, ...(isAnySilent && { excuse: 'unresponsive' }) };
  };
}

/**
 * Every node that is behind the leader at the first poll advances its commit index. That is enough
 * between faults, where waiting for a slow node to catch up would use up the run's time.
 */
export function commitIndexesAdvance(run: Run, includes?: GroupFilter): Condition {
  const timeoutMs = replicationTimeoutMsOf(run.options);
  const poll = inEachGroup(run, (view) => pollAdvance(view, timeoutMs), includes);
  return { name: 'commit-indexes', check: 'recovery', timeoutMs, poll };
}

function pollAdvance(view: ClusterView, timeoutMs: number): Condition['poll'] {
  let behind: (readonly [string, number])[] | undefined;
  let goal: number | undefined;

  return async () => {
    goal ??= (await view.leaderStatus())?.commitIndex ?? 0;
    const indexes = commitIndexesOf(await view.statuses(behind?.map(([node]) => node)));
    behind = (behind ?? [...indexes]).filter(
      ([node, index]) => index < goal! && indexes.get(node) === index && view.members.includes(node),
    );
    return describeLag(behind, goal, timeoutMs);
  };
}

/**
 * Without any write, the leader commits the entries that it has inherited. Until then, nodes may
 * not deliver what was acknowledged. Only a system with `noOpEntry` owes that, and others get one
 * warning. A coordinator cannot state `noOpEntry`, and is left out.
 */
export function leaderCommitsItsLog(run: Run, includes?: GroupFilter): Condition {
  const timeoutMs = replicationTimeoutMsOf(run.options);
  const isAsked = (name: string) => !run.cluster.groups.get(name).isCoordinator && includes?.(name) !== false;
  const poll = inEachGroup(run, (view) => pollLeaderCommits(run, view, timeoutMs), isAsked);
  return { name: 'leader-commits', check: 'recovery', timeoutMs, poll };
}

function pollLeaderCommits(run: Run, view: ClusterView, timeoutMs: number): Condition['poll'] {
  const isOwed = run.cluster.system.noOpEntry === true;
  let first: ReportedStatus | null = null;

  return async (deadline) => {
    const leader = run.needsWriteToCommit ? null : await view.leaderStatus();
    first ??= leader;
    // Other conditions are about a cluster without a lasting leader.
    if (leader === null || leader.node !== first?.node || leader.term !== first.term) {
      return { gaps: [] };
    }
    const goal = first.lastIndex ?? 0;
    const { node, commitIndex = goal } = leader;
    if (commitIndex >= goal) {
      return { gaps: [] };
    }

    if (!isOwed && deadline.isExpired()) {
      run.needsWriteToCommit = true;
      return { gaps: [], warnings: [lazyCommitWarning], untested: true };
    }
    const summary = `the leader ${node} did not commit its log without a write`;
    const sentence = `${node} led for ${timeoutMs / 1000} s without any fault or write, and its commit index stayed at ${commitIndex} of ${goal}, although the system states \`noOpEntry\`.`;
    const gaps = [{ kind: 'not-converged', sentence, nodes: [node] }];
    return { gaps, summary, progress: commitIndex, awaited: `${node} to commit its log` };
  };
}

const lazyCommitWarning =
  'a leader did not commit its whole log while no client wrote, so acknowledged writes may be invisible after an election; if each new leader should append a no-op entry, set `noOpEntry: true` to make this a failure';

/** A node that has left a group owes it nothing. A silent one may still be in it. */
function withoutLeavers(members: readonly string[], statuses: readonly ReportedStatus[]): string[] {
  return members.filter((member) => !statuses.some(({ node, isOutside }) => node === member && isOutside));
}

/** Omits the nodes that report no commit index. */
function commitIndexesOf(statuses: readonly ReportedStatus[]): Map<string, number> {
  return new Map(statuses.flatMap(({ node, commitIndex }) => (commitIndex == null ? [] : [[node, commitIndex]])));
}

function describeLag(behind: readonly (readonly [string, number])[], goal: number, timeoutMs: number): Poll {
  const nodes = behind.map(([node]) => node);
  const gaps = behind.map(([node, index]) => ({
    kind: 'not-converged',
    sentence: `${describeBehind([node])}: without any fault, its commit index stayed at ${index} of ${goal} for ${timeoutMs / 1000} s.`,
    nodes: [node],
  }));
  return gaps.length === 0
    ? { gaps }
    : { gaps, summary: describeBehind(nodes), awaited: `${formatList(nodes)} to reach commit index ${goal}` };
}

/**
 * Digests can be compared only at the same log index. Some systems keep applying entries without
 * any load, so the nodes are asked up to this many more times to catch them at the same index.
 */
const maxDigestRetries = 20;

/**
 * Every node that reports digests applies the log up to a goal: the highest applied index when all
 * have first responded. `ReplicaMonitor` compares the digests, and records it if two differ. A node
 * whose status has no digest at present is left out, with a warning.
 */
export function digestsAgree(run: Run, nodes: readonly string[]): Condition {
  const timeoutMs = replicationTimeoutMsOf(run.options);
  const poll = inEachGroup(run, (view) => pollDigests(run, view, membersAmong(run, view, nodes), timeoutMs));
  return { name: 'digests', check: 'replicas', timeoutMs, poll };
}

function pollDigests(run: Run, view: ClusterView, members: readonly string[], timeoutMs: number): Condition['poll'] {
  const { replicas } = run.groupMonitors.of(view.group);
  let reporting = members.filter((node) => replicas.nodes.has(node));
  let nodes = reporting;
  const indexes: Record<string, number> = {};
  const errors = new Map<string, string>();
  let goal = 0;

  const compare = async (node: string): Promise<void> => {
    const status = await view.status(node);
    const index = status && (await replicas.compare(status));
    const hasLeft = status?.isOutside === true || !view.members.includes(node);
    if (hasLeft || (status !== null && status.applied === undefined)) {
      reporting = reporting.filter((other) => other !== node || !hasLeft);
      nodes = nodes.filter((other) => other !== node);
      errors.delete(node);
      delete indexes[node];
    } else if (index === null) {
      errors.set(node, `${node} reported no digest: ${replicas.errors.get(node) ?? 'no response'}`);
    } else {
      errors.delete(node);
      indexes[node] = index;
    }
  };
  const describeErrors = () => (errors.size === 0 ? undefined : [...errors.values()].join('; '));
  const findUncompared = () =>
    nodes.filter((node) => nodes.length > 1 && (replicas.agreedIndexes.get(node) ?? -1) < goal);

  return async () => {
    const isGoalKnown = Object.keys(indexes).length === nodes.length;
    await Promise.all(nodes.map(compare));
    goal = isGoalKnown ? goal : Math.max(0, ...Object.values(indexes));
    const missing = Object.values(indexes).reduce((sum, index) => sum + Math.max(0, goal - index), errors.size);
    // Once two digests have differed at the same index, waiting cannot help.
    if (missing > 0 && !replicas.hasDiverged) {
      const behind = nodes.filter((node) => (indexes[node] ?? -1) < goal);
      const sentence = `${describeBehind(behind)}: without faults or load, the applied indexes still differed after ${timeoutMs / 1000} s: ${formatIndexes(indexes)}.`;
      return {
        gaps: [{ kind: 'not-converged', sentence, nodes: behind }],
        summary: ['the replicas have not applied up to the same index', formatIndexes(indexes)]
          .filter(Boolean)
          .join(', with '),
        doubt: describeErrors(),
        awaited: `every replica to apply index ${goal}`,
        progress: -missing,
        stats: { indexes },
      };
    }

    for (let retry = 0; retry < maxDigestRetries && !replicas.hasDiverged && findUncompared().length > 0; retry++) {
      await Promise.all(nodes.map(compare));
    }
    const doubt = describeErrors() ?? describeUncompared(findUncompared());
    const result = {
      gaps: [],
      summary: describeAgreement(nodes.length, replicas.hasDiverged),
      doubt,
      stats: { indexes },
    };
    // A member that never had a digest may be a witness, but then one digest has nothing to equal.
    const leftOut = (nodes.length === 1 ? view.members : reporting).filter((node) => !nodes.includes(node));
    return { ...result, ...describeLeftOut(leftOut, nodes.length) };
  };
}

function describeLeftOut(leftOut: readonly string[], comparedCount: number): Partial<Poll> {
  if (leftOut.length === 0) {
    return {};
  }
  const sentence = `the status of ${formatList(leftOut)} had no digest after the load, so not all final states were compared`;
  return {
    warnings: [{ sentence, topic: 'no-digest' }],
    ...(comparedCount < 2 && { summary: sentence, untested: true }),
  };
}

function describeUncompared(nodes: readonly string[]): string | undefined {
  return nodes.length === 0
    ? undefined
    : `${formatList(nodes)} kept applying entries after the load had stopped, and could not be compared with another node at the same index`;
}

function describeAgreement(nodeCount: number, hasDiverged: boolean): string | undefined {
  if (hasDiverged) {
    return 'two digests had already differed';
  }
  if (nodeCount === 1) {
    return 'there is only one node, and it never reported two different state digests for the same log index';
  }
  return nodeCount === 0
    ? undefined
    : `${nodeCount} nodes had equal digests at equal indexes, including after the load`;
}

/**
 * The nodes report the same members. This only gives `MemberMonitor` the time to decide a dispute,
 * which it records as a violation. While `isDisturbed`, nodes may rightly disagree.
 */
export function membersAgree(run: Run, nodes: readonly string[], isDisturbed = () => false): Condition {
  // If not all nodes have recovered, some may rightly be outdated too.
  const isAtRest = () => nodes.length === servingNodes(run.cluster).length && !isDisturbed();
  const poll = inEachGroup(run, (view) => pollMembers(run, view, nodes, isAtRest));
  return { name: 'members', check: null, timeoutMs: 2 * disputeTimeoutMsOf(run.options.system.convergenceMs), poll };
}

function pollMembers(
  run: Run,
  view: ClusterView,
  nodes: readonly string[],
  isAtRest: () => boolean,
): Condition['poll'] {
  const { members } = run.groupMonitors.of(view.group);
  const observe = async (node: string) => members.observe(node, await view.status(node), isAtRest());

  return async (deadline) => {
    const reporters = membersAmong(run, view, nodes).filter((node) => members.nodes.has(node));
    const mayWait = reporters.length > 1 && !deadline.isExpired();
    await Promise.all(reporters.length > 1 ? reporters.map(observe) : []);
    const isOpen = members.hasViolation || (mayWait && members.hasDispute && isAtRest());
    const gaps = isOpen ? [{ sentence: 'The nodes disagree on the members.' }] : [];
    return { gaps, isLast: members.hasViolation, awaited: 'the nodes to agree on the members' };
  };
}
