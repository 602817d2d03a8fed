// Says what a run did not test: nodes and leaders that no fault hit, and states that it never
// reached. None of this changes the verdict. It tells the user how much a valid verdict means.

import { formatList } from '../../base/format.ts';
import { IntervalIndex } from '../../base/interval-index.ts';
import type { NodeConnection, NodeRole } from '../../history/event-values.ts';
import { eventsOf, firstEvent, lastEvent } from '../../history/events.ts';
import { nodesWith } from '../../history/fault-events.ts';
import { findLastOperation, type History } from '../../history/history.ts';
import { type FaultRecord, toWarnings, type Warning } from '../verdict.ts';
import { actionWarnings } from './actions.ts';
import { finalRestartIndex } from './final-restart.ts';
import { affectedNodes } from './quorums.ts';
import {
  formatGroups,
  groupSuffix,
  hasReplicas,
  type Leadership,
  leadershipsIn,
  rolesByGroup,
  servingRoles,
  takeovers,
} from './roles.ts';
import { unwatchedGroups } from './watched-groups.ts';

/** The longest pause between two polls of a node's role, and how long a poll may take. */
export const rolePollMs = 500;
export const roleTimeoutMs = 1000;

/**
 * Describes a node's reported role, such as `leader of shard-1 in term 3, with commit index 55`.
 */
export function describeRole({ role, group, term, commitIndex }: NodeRole): string {
  const inTerm = term === null ? '' : ` in term ${term}`;
  const committed = commitIndex == null ? '' : `, with commit index ${commitIndex}`;
  // A node that does not respond is silent in all of its groups.
  return `${role}${role === 'silent' ? '' : groupSuffix('of', group)}${inTerm}${committed}`;
}

/** Returns the network connections that the nodes were seen to open. */
export function recordedConnections(history: History): readonly NodeConnection[] {
  return lastEvent(history, 'connections')?.value ?? [];
}

/**
 * Describes the gaps in a run's fault coverage: fault kinds that never took effect, leaders and
 * nodes that were never hit by an effective fault of a given kind, and links that no fault could
 * cut. `nemeses` lists the requested fault kinds. `kinds` has the words for what some of them do
 * to a node, such as `paused`.
 */
export function coverageWarnings(
  nemeses: readonly string[],
  nodes: readonly string[],
  faults: readonly FaultRecord[],
  history: History,
  kinds: readonly { readonly name: string; readonly participle?: string }[],
): Warning[] {
  const ledGroups = findLedGroups(history, faults);
  // A fault's `leader` is undefined if the nemesis did not look for one, and null if it found none.
  const wasLeaderQueried = faults.some(({ leader }) => leader !== undefined);
  const byKind = [...new Set(nemeses)].flatMap((nemesis) => {
    const injected = faults.filter((fault) => fault.nemesis === nemesis);
    const effective = injected.filter((fault) => fault.effective);
    const participle = kinds.find(({ name }) => name === nemesis)?.participle ?? `hit by ${nemesis}`;
    return effective.length > 0
      ? toWarnings('missed-target', missedTargets(nodes, effective, ledGroups, participle))
      : toWarnings('coverage', [`no ${nemesis} fault ${injected.length > 0 ? 'took effect' : 'was injected'}`]);
  });

  const others = nemeses.length > 0 ? uncuttableLinks(history) : [];
  if (nodes.length > 1 && wasLeaderQueried && ledGroups.size === 0) {
    others.unshift('no node reported being leader, so it is unknown whether a fault hit the leader');
  }
  return [...toWarnings('coverage', actionWarnings(faults)), ...byKind, ...toWarnings('coverage', others)];
}

/** Returns a sentence if these faults, all of one kind, never hit some nodes or leaders. */
function missedTargets(
  nodes: readonly string[],
  ofKind: readonly FaultRecord[],
  ledGroups: LedGroups,
  participle: string,
): string[] {
  // `hub` is set for a partial partition, such as a bridge or a ring. It cuts off no group
  // completely, so every node that lost a link counts as hit.
  const faults = ofKind.map((fault) => (fault.hub === undefined ? fault : { ...fault, hit: nodesWith(fault, 'cut') }));
  const hit = affectedNodes(faults);
  const spared = [...ledGroups.keys()].filter((group) => !hitsLeader(faults, group, ledGroups.get(group)!));
  const named = spared.filter((group) => group !== undefined);
  const missed = [...(spared.includes(undefined) ? ['the leader'] : []), ...nodes.filter((node) => !hit.has(node))];
  // Some faults, such as a leadership transfer, do not target particular nodes, and so miss none.
  if (hit.size === 0) {
    return [];
  }
  const ofNodes = `${formatList(missed)} ${missed.length === 1 ? 'was' : 'were'} never ${participle}`;
  const [noun, verb] = named.length === 1 ? ['leader', 'was'] : ['leaders', 'were'];
  const ofGroups = `the ${noun} of ${formatGroups(named)} ${verb} never ${participle}`;
  return [...(named.length > 0 ? [ofGroups] : []), ...(missed.length > 0 ? [ofNodes] : [])];
}

/** The leaderships of each group that is known to have had a leader. */
type LedGroups = ReadonlyMap<string | undefined, readonly Leadership[]>;

/** A group has no leaderships if only a nemesis has seen its leader. */
function findLedGroups(history: History, faults: readonly FaultRecord[]): LedGroups {
  const noted = faults.filter(({ leader }) => typeof leader === 'string').map(({ group }) => [group, []] as const);
  const reported = [...rolesByGroup(history)].map(([group, reports]) => [group, leadershipsIn(reports)] as const);
  return new Map<string | undefined, readonly Leadership[]>([
    ...noted,
    ...reported.filter(([, all]) => all.length > 0),
  ]);
}

/**
 * Whether any fault hit a node while that node led the group, according to the roles that the nodes
 * reported. If no node ever reported being leader, falls back to the leader that the nemesis noted
 * for the fault, which may be missing or stale.
 */
function hitsLeader(faults: readonly FaultRecord[], group: string | undefined, leaderships: readonly Leadership[]) {
  if (leaderships.length === 0) {
    return faults.some((fault) => fault.group === group && fault.leader != null && fault.hit?.includes(fault.leader));
  }
  const byTime = new IntervalIndex(leaderships, ({ fromNs, toNs }) => [fromNs, toNs]);
  return faults.some(({ hit, startTime, endTime = Infinity }) =>
    byTime.overlapping(startTime, endTime).some(({ node }) => hit?.includes(node)),
  );
}

function uncuttableLinks(history: History): string[] {
  const outside = recordedConnections(history).filter(({ isOutside }) => isOutside);
  return [...Map.groupBy(outside, ({ to, port }) => `${to}:${port}`)].map(([to, links]) => {
    const nodes = formatList([...new Set(links.map(({ from }) => from))].sort());
    return `no fault can cut ${nodes} off from ${to}, which is outside the cluster`;
  });
}

/** The subjects of `notTried` about snapshots. A summary of many runs has its own advice. */
export const snapshotSubjects = { unseen: 'snapshots', untaken: 'snapshot', uninstalled: 'catch-up by snapshot' };

/**
 * Lists the situations that a run did not reach, such as a leader change, each with advice on how
 * to reach it. Most apply only if the harness polled the nodes' roles. `finalRestart` is the value
 * of `--final-restart`, where `all` asks to restart all nodes at the end of the run.
 */
export function notTried(history: History, finalRestart = 'none'): { subject: string; line: string }[] {
  const serving = servingRoles(history);
  const isPolled = serving.length > 0;
  const isReplicated = serving.some(hasReplicas);

  // `reached` events record milestones: a node's status has the field `snapshotIndex`, a node has a
  // snapshot (`snapshot`), or a node has caught up by installing one (`catch-up`).
  const reached = new Set(eventsOf(history, 'reached').map(({ value }) => value));
  const reportsSnapshots = reached.has('snapshotIndex');

  const restartIndex = finalRestartIndex(history);
  const beforeRestart = restartIndex < 0 ? history : history.slice(0, restartIndex);
  const unchanged = unchangedGroups(beforeRestart);
  const named = unchanged.filter((group) => group !== undefined);
  const afterFaults = beforeRestart.slice(firstEvent(history, 'recovery')?.index ?? 0);
  const lastDequeue = findLastOperation(afterFaults, ({ type, f }) => type === 'ok' && f === 'dequeue');
  const unwatched = unwatchedGroups(history);

  const gaps = [
    {
      applies: unwatched.length > 0,
      subject: `${formatGroups(unwatched)}, which got no request during ${unwatched.length === 1 ? 'its' : 'their'} faults`,
      advice: ': use more keys, or a higher --rate',
    },
    {
      applies: unchanged.includes(undefined),
      subject: 'leader change',
      advice: ': --nemesis partition:shape=isolate-leader',
    },
    {
      applies: named.length > 0,
      subject: `leader change in ${formatGroups(named)}`,
      advice: ': --nemesis partition:shape=isolate-leader',
    },
    {
      applies: isReplicated && !reportsSnapshots,
      subject: snapshotSubjects.unseen,
      advice: ', as far as is known: report snapshotIndex and lastIndex in `status`',
    },
    {
      applies: reportsSnapshots && !reached.has('snapshot'),
      subject: snapshotSubjects.untaken,
      advice: ': lower the snapshot threshold',
    },
    {
      applies: isReplicated && reportsSnapshots && !reached.has('catch-up'),
      subject: snapshotSubjects.uninstalled,
      advice: ': keep fewer log entries, and pad messages',
    },
    {
      // A dequeue that returns null found the queue empty, so the restart had nothing to lose.
      applies: restartIndex >= 0 && lastDequeue?.value === null,
      subject: 'loss of elements in the final restart',
      advice: ' (queue drained first): --nemesis kill:target=all',
    },
    {
      applies: restartIndex < 0 && finalRestart === 'all',
      subject: 'a final restart of all nodes',
      advice: ': it needs a complete run in which no disk was damaged',
    },
    {
      applies: isPolled && finalRestart !== 'all',
      subject: 'a final restart of all nodes',
      advice: ': --final-restart all',
    },
  ];
  return gaps.filter(({ applies }) => applies).map(({ subject, advice }) => ({ subject, line: subject + advice }));
}

/** The groups of several machines in which no other node took over, except leaderless shards. */
function unchangedGroups(history: History): (string | undefined)[] {
  return [...rolesByGroup(history)].flatMap(([group, reports]) => {
    const leaderships = leadershipsIn(reports);
    const canChange = hasReplicas(reports) && (group === undefined || leaderships.length > 0);
    return canChange && takeovers(leaderships).length === 0 ? [group] : [];
  });
}
