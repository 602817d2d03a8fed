// Names the cause of a stall. It uses the best evidence that a run has: an operator action that
// failed in the closing phase, then a conclusive cause from the traces, then a crash. If there is
// none of these, it reports what the traces or else the nodes' statuses suggest, together with the
// clients' most common error.

import { shortenError } from '../../base/error-text.ts';
import { formatList } from '../../base/format.ts';
import { describeCrash, externalCauses } from '../../checker/health/crashes.ts';
import { describeRole } from '../../checker/health/fault-coverage.ts';
import { groupSuffix, type RoleReport, rolesByGroup } from '../../checker/health/roles.ts';
import { mask } from '../../checker/mask.ts';
import { eventsOf, waitsFor } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import type { DiagramRow, Stall, StallCause } from '../../system/explanation.ts';

/**
 * Returns the cause of a stall as a row. Returns null if no cause is known. `traced` is the cause
 * that the nodes' traces show, if any.
 */
export function stallRow(stall: Stall, history: readonly Operation[], traced: StallCause | null): DiagramRow | null {
  const past = history.filter(({ time = 0 }) => time <= stall.untilNs);
  const direct = describeFailedAction(past) ?? (traced?.isConclusive ? traced : describeLastCrash(stall, past));
  const causes = direct === null ? [traced ?? describeStatuses(stall, past), describeErrors(stall, past)] : [direct];
  const known = causes.filter((cause) => cause !== null);
  if (known[0] === undefined) {
    return null;
  }
  const text = known.map((cause) => cause.text).join('; ');
  // Priority 1 is the highest. `isCited` marks the row that the anomaly is about.
  return { timeNs: stall.untilNs, kind: 'event', nodes: known[0].nodes, text, priority: 1, isCited: true };
}

function describeFailedAction(history: readonly Operation[]): StallCause | null {
  const failed = waitsFor(history, 'action').find(({ value }) => value.outcome === 'stuck')?.value;
  if (failed === undefined) {
    return null;
  }
  const error = shortenError(String(failed.gaps[0]?.details?.['error']));
  return { nodes: [], text: `the cluster served clients again, but ${failed.subject} keeps failing with "${error}"` };
}

/**
 * Describes the last crash that can explain a stall. If the node was restarted, its crash counts
 * only in the second half of the stall, because it otherwise had time to recover. If it was not
 * restarted, its crash counts if it happened during the stall, or if the node was still down in
 * the recovery phase.
 */
function describeLastCrash({ fromNs, untilNs }: Stall, history: readonly Operation[]): StallCause | null {
  const exited = waitsFor(history, 'nodes-serve').at(-1)?.value.stats?.['exited'];
  const isStillDown = (node: string) => Array.isArray(exited) && exited.includes(node);
  const crashes = eventsOf(history, 'node-crash').filter(({ time = 0, value }) =>
    value.restart === undefined ? time >= fromNs || isStillDown(value.node) : time >= (fromNs + untilNs) / 2,
  );
  const last = crashes.at(-1)?.value;
  if (last === undefined) {
    return null;
  }
  const others = [...new Set(crashes.map(({ value }) => value.node))].filter((node) => node !== last.node).sort();
  const also = others.length === 0 ? '' : `; ${formatList(others)} exited too`;
  // Null if the process exited by itself. `slice` below removes the sentence's full stop.
  const external = externalCauses[last.cause ?? 'itself'];
  const exit = external === null ? describeCrash(last).slice(0, -1) : `${last.node} is down: ${external}`;
  return { nodes: [last.node], text: `${exit}${also}` };
}

/**
 * Describes what is wrong according to the latest statuses of the nodes that no fault affects: no
 * response, no leader, a node that stays behind, several leaders, or repeated elections. If the
 * stall is about several groups or names none, it describes the first in which something is wrong.
 */
function describeStatuses(stall: Stall, history: readonly Operation[]): StallCause | null {
  const { groups = [] } = stall;
  const members = new Map<string | undefined, readonly string[]>(
    eventsOf(history, 'group').map(({ value }) => [value.name, value.members]),
  );
  const causes = rolesByGroup(history)
    .entries()
    .filter(([group]) => groups.length === 0 || groups.some((name) => name === group))
    .map(([group, reports]) => {
      const ofMembers = reports.filter(({ value }) => members.get(group)?.includes(value.node) ?? true);
      // Nothing says in which group a node lacks data, unless the stall does.
      const lagging = group === undefined || groups.length > 0 ? stall.lagging : [];
      return describeGroup(group, ofMembers, { ...stall, lagging }, history);
    });
  return causes.find((cause) => cause !== null) ?? null;
}

function describeGroup(
  group: string | undefined,
  all: readonly RoleReport[],
  stall: Stall,
  history: readonly Operation[],
): StallCause | null {
  const { fromNs, faulted, lagging } = stall;
  const reports = all.filter(({ value }) => !faulted.includes(value.node));
  const latest = [...new Map(reports.map(({ value }) => [value.node, value])).values()];
  const nodesWith = (role: string) => latest.flatMap((report) => (report.role === role ? [report.node] : [])).sort();
  if (latest.length === 0) {
    return null;
  }

  const silent = nodesWith('silent');
  if (silent.length > 0) {
    return { nodes: silent, text: `status requests to ${formatList(silent)} get no response` };
  }
  const leaders = nodesWith('leader');
  const terms = new Set(reports.flatMap(({ time = 0, value }) => (time < fromNs ? [] : (value.term ?? []))));
  const sorted = [...terms].sort((a, b) => a - b);
  const elections = terms.size > 2 ? `, and the term rises from ${sorted[0]} to ${sorted.at(-1)}` : '';
  if (leaders.length === 0) {
    const nodes = nodesWith('follower');
    // A shard that has never had a leader may need none.
    const needsLeader = group === undefined || all.some(({ value }) => value.role === 'leader');
    const text = `there is no leader${groupSuffix('of', group)} among ${formatList(nodes)}${elections}`;
    return needsLeader ? { nodes, text } : null;
  }

  const led = group === undefined ? '' : ` ${group}`;
  const leadership = `${formatList(leaders)} ${leaders.length > 1 ? 'each claim to lead' : 'leads'}${led}${elections}`;
  const gaps = waitsFor(history, 'commit-indexes').at(-1)?.value.gaps ?? [];
  const ofGroup = gaps.filter(({ details }) => details?.['group'] === group);
  const behind = lagging.length > 0 ? lagging : ofGroup.flatMap(({ nodes = [] }) => nodes);
  const stuck = latest.find(({ node }) => behind.includes(node) && concerns(stall, node));
  if (leaders.length === 1 && behind.includes(leaders[0]!) && concerns(stall, leaders[0]!)) {
    return { nodes: leaders, text: `${leadership}, but another node is ahead of it` };
  }
  if (stuck !== undefined) {
    return { nodes: [stuck.node], text: `${stuck.node} stays behind as ${describeRole(stuck)}, while ${leadership}` };
  }
  return leaders.length > 1 || elections !== '' ? { nodes: leaders, text: leadership } : null;
}

/**
 * Describes the clients' most common error in the second half of a stall. Earlier errors may come
 * from operations that began during a fault.
 */
function describeErrors(stall: Stall, history: readonly Operation[]): StallCause | null {
  const { fromNs, untilNs, faulted } = stall;
  // The errors of faulted nodes are expected, so they count only if there are no other nodes.
  const ofHealthyNodes = history.filter(({ node }) => node !== undefined && !faulted.includes(node));
  const traits = traitsOf(history);
  const failuresByError = new Map<string, Operation[]>();
  for (const operation of ofHealthyNodes.length > 0 ? ofHealthyNodes : history) {
    const { process, time = 0, error, node = '' } = operation;
    const isRelevant = time >= (fromNs + untilNs) / 2 && process !== 'nemesis' && concerns(stall, node);
    if (isRelevant && error !== undefined && traits.outcomeOf(operation) !== 'declined') {
      failuresByError.getOrInsert(`${error.code} ${mask(error.message)}`, []).push(operation);
    }
  }

  const [failures = []] = [...failuresByError.values()].sort((a, b) => b.length - a.length);
  const error = failures.at(-1)?.error;
  if (error === undefined) {
    return null;
  }
  const nodes = [...new Set(failures.flatMap(({ node }) => node ?? []))].sort();
  return { nodes, text: `clients of ${formatList(nodes)} get "${shortenError(error.message)}"` };
}

/** A node's lag or errors explain a stall only if the anomaly names that node, or names none. */
function concerns({ stuck = [] }: Stall, node: string): boolean {
  return stuck.length === 0 || stuck.includes(node);
}
