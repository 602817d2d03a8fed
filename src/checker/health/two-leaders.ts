import { formatElapsed, plural } from '../../base/format.ts';
import { IntervalIndex } from '../../base/interval-index.ts';
import { findLastOperation, type History } from '../../history/history.ts';
import { rolePollMs, roleTimeoutMs } from './fault-coverage.ts';
import { groupSuffix, type RoleReport, rolesByGroup } from './roles.ts';

/** A period in which a node answered every poll by saying that it was the leader. */
interface Claim {
  readonly node: string;
  readonly term: number | null;
  readonly fromNs: number;
  readonly toNs: number;
}

/**
 * Roles are polled, so a node may have lost its role up to this long before the history records the
 * change.
 */
const pollingDelayNs = (rolePollMs + roleTimeoutMs) * 1e6;

/** The topic of the warning that a flat status had several leaders before any fault. */
export const severalLeadersTopic = 'several-leaders';

/**
 * Warns if two nodes of a group claimed at the same time to be the leader of the same term, or both
 * claimed to lead without reporting a term. Leaders of different terms are normal, because a
 * deposed leader learns of its successor only later.
 *
 * An overlap is only a warning, and does not fail the run. Raft forbids two leaders in one term,
 * but the system under test may use another protocol, in which they do no harm.
 */
export function twoLeaderWarnings(history: History): string[] {
  // A claim that never changes lasts until the last client operation, because nodes are polled at
  // least until then.
  const endNs = findLastOperation(history, ({ process }) => process !== 'nemesis')?.time ?? 0;
  const overlaps = [...rolesByGroup(history)]
    .flatMap(([group, reports]) => findOverlaps(findClaims(reports, endNs)).map((each) => ({ ...each, group })))
    .sort((a, b) => a.first.fromNs - b.first.fromNs);
  const [overlap] = overlaps;
  if (overlap === undefined) {
    return [];
  }

  const { first, second, toNs, group } = overlap;
  const role =
    first.term === null
      ? `the leader${groupSuffix('of', group)}`
      : `the leader of term ${first.term}${groupSuffix('in', group)}`;
  const period = `from ${formatElapsed(second.fromNs)} until at least ${formatElapsed(toNs)}`;
  const more = overlaps.length === 1 ? '' : ` (and ${plural(overlaps.length - 1, 'more such overlap')})`;
  const caveat = first.term === null ? '; they report no terms, so one may have been deposed without knowing it' : '';
  return [`${first.node} and ${second.node} both reported being ${role} ${period}${more}${caveat}`];
}

function findOverlaps(claims: readonly Claim[]) {
  const byStart = new IntervalIndex(claims, ({ fromNs }) => [fromNs, fromNs]);
  return claims.flatMap((first, index) =>
    byStart.indices(first.fromNs, first.toNs).flatMap((other) => {
      const second = claims[other]!;
      const toNs = Math.min(first.toNs, second.toNs);
      const isConflict = first.node !== second.node && first.term === second.term && toNs > second.fromNs;
      return other > index && isConflict ? [{ first, second, toNs }] : [];
    }),
  );
}

function findClaims(reports: readonly RoleReport[], endNs: number): Claim[] {
  const nextReportNs = new Map<string, number>();
  const claims: Claim[] = [];
  for (const { time = 0, value } of reports.toReversed()) {
    const { node, role, term } = value;
    if (role === 'leader') {
      claims.push({ node, term, fromNs: time, toNs: (nextReportNs.get(node) ?? endNs) - pollingDelayNs });
    }
    nextReportNs.set(node, time);
  }
  return claims.reverse();
}
