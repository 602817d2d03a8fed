// Many bugs of replicated systems need an installed snapshot or a change of members. This file
// finds out whether many runs have seen them, and else says how to bring them about.

import { hasReplicas, servingRoles } from '../../checker/health/roles.ts';
import { eventsOf } from '../../history/events.ts';
import { evidenceOf, faultEventOf } from '../../history/fault-events.ts';
import type { Operation } from '../../history/operation.ts';
import { nemesisSpec, traitsOf } from '../../nemesis/spec.ts';
import type { SystemKind } from '../../system/kind.ts';

/**
 * `replicas` says that several nodes reported a role in one group, and `terms` that they have
 * terms, as in a consensus protocol. `availability` says that a fault was long and mild enough to
 * require service during it, and `determinism` that the run was repeated with the same history. The
 * first three are the values of the event `reached`.
 */
export type Milestone =
  | 'snapshotIndex'
  | 'snapshot'
  | 'catch-up'
  | 'replicas'
  | 'terms'
  | 'members-requested'
  | 'members-changed'
  | 'availability'
  | 'determinism';

export function milestonesOf(history: readonly Operation[]): Milestone[] {
  const events = history.filter(({ process }) => process === 'nemesis');
  const roles = servingRoles(events);
  const isChange = (event: Operation) => traitsOf(nemesisSpec(faultEventOf(event)?.nemesis ?? '')).changesMembers;
  const changes = events.filter(isChange).map(evidenceOf);
  const milestones = [
    ...eventsOf(events, 'reached').map(({ value }) => value),
    roles.some(hasReplicas) && 'replicas',
    roles.flat().some(({ value }) => value.term !== null) && 'terms',
    changes.length > 0 && 'members-requested',
    // A request that has failed may count as effective, although it changed nothing.
    changes.some(({ effective, observed }) => effective && observed?.error == null) && 'members-changed',
  ] as const;
  return milestones.filter((milestone) => milestone !== false);
}

/**
 * Says what no run has seen, with the remedy. The built-in node is not polled, so it has no
 * milestones for snapshots: its rare states cover them.
 */
export function describeUnseen(
  seen: ReadonlySet<Milestone>,
  { kind, canChangeMembers }: { readonly kind: SystemKind; readonly canChangeMembers: boolean },
): string[] {
  // The nodes of a service may elect a leader without replicating anything.
  const hasLog = seen.has('replicas') && (kind === 'replicated' || seen.has('terms') || seen.has('snapshotIndex'));
  const lacksChange = (hasLog || seen.has('members-requested')) && !seen.has('members-changed');
  return [
    ...(hasLog && !seen.has('catch-up') ? [`installing a snapshot: ${snapshotAdvice(seen)}`] : []),
    ...(lacksChange ? [`changing the members: ${membersAdvice(seen, canChangeMembers)}`] : []),
  ];
}

function snapshotAdvice(seen: ReadonlySet<Milestone>): string {
  if (!seen.has('snapshotIndex')) {
    return 'no run could see it; if the system takes snapshots, report snapshotIndex and lastIndex in `status`';
  }
  return seen.has('snapshot')
    ? 'no node was seen to catch up by one; take snapshots more often, and keep fewer log entries behind them'
    : 'no node took one; lower the snapshot threshold to about 20 entries, or define an action that takes one';
}

function membersAdvice(seen: ReadonlySet<Milestone>, canChangeMembers: boolean): string {
  if (seen.has('members-requested')) {
    return 'no request was seen to succeed; try more --seeds, or read the errors in the report of a run with --nemesis membership';
  }
  return !canChangeMembers
    ? 'if the system can do that, define actions.changeMembers or actions.removeMember'
    : 'no run asked for it; allow membership in `survives` and --nemesis, or try more --seeds';
}
