// Searches one window for outages: long gaps between the responses to one kind of operation, of the
// whole cluster or of a *part* of its data, which is a group or a key.
//
// Clients always use the cluster, but may rarely use a part, and a replicated system may fail some
// requests at random. So the outage of a part takes more proof:
// - It begins with a failed attempt, and ends if the part is not tried for `maxOutageNs`.
// - Some attempt must begin after the limit. Those that a fault caught may hang for longer.
// - Only an attempt that needs no other such part counts against it. Any response counts for it.
// - Chance must not explain the failures. If a tenth of the other attempts in that time fail, it
//   takes six failures in a row. If half of them do, or there are none, it takes twenty.

import { binarySearch } from '../../base/binary-search.ts';
import { nodesWith } from '../../history/fault-events.ts';
import { isServed } from '../../history/operation-traits.ts';
import type { Attempt } from './attempts.ts';
import type { Period } from './excuses.ts';
import { electionsPerFailover, minFailures } from './liveness.ts';
import type { MachineLoad } from './machine.ts';
import { type HealthyWindow, indexPeriods, withoutPeriods } from './timeline.ts';

/** A night has about a million chances for a run of failures. */
const maxChance = 1e-6;

export interface SearchedWindow extends HealthyWindow {
  /** Set if the harness held back all writes. */
  readonly isReadOnly?: true;
}

export interface Outage extends Period {
  readonly window: SearchedWindow;
  /** The name of the operation that kept failing. */
  readonly f: string;
  /** What was not served. Absent if it was the whole cluster. */
  readonly part?: { readonly kind: 'groups' | 'keys'; readonly name: string };
  /** The attempts that healthy nodes did not serve during the outage. */
  readonly denied: readonly Attempt[];
}

interface Search {
  readonly window: SearchedWindow;
  readonly maxOutageNs: number;
  isTooLong(gap: Period): boolean;
}

/**
 * Returns the periods in a window during which one kind of operation went unanswered for more than
 * `maxOutageNs`: those of the cluster, of groups and of keys, each the longest first. Omits those
 * in which too few operations were attempted.
 */
export function outagesIn(
  window: SearchedWindow,
  attempts: readonly Attempt[],
  maxOutageNs: number,
  machine?: MachineLoad,
): Outage[] {
  const { lostShards } = window;
  const isOwed = ({ groups }: Attempt): boolean =>
    lostShards.length === 0 || (groups.length > 0 && !groups.some((group) => lostShards.includes(group)));
  const within = attempts.filter((each) => each.beginNs < window.endNs && each.endNs > window.beginNs && isOwed(each));
  const usableNs = ({ beginNs, endNs }: Period) => endNs - beginNs - (machine?.stalledNs(beginNs, endNs) ?? 0);
  const isTooLong = (gap: Period): boolean =>
    usableNs(gap) > maxOutageNs &&
    withoutPeriods([gap], machine?.backoffs() ?? []).reduce((sum, part) => sum + usableNs(part), 0) > maxOutageNs;
  const search = { window, maxOutageNs, isTooLong };

  const byKind = [...Map.groupBy(within, ({ invocation }) => invocation.f)];
  const lengthNs = (outage: Outage): number => outage.endNs - outage.beginNs;
  return [
    // In a partial window, most of the load may go to the lost shards.
    lostShards.length > 0 ? [] : byKind.flatMap(([f, ofKind]) => clusterOutages(search, f, ofKind)),
    byKind.flatMap(([f, ofKind]) => partOutages(search, f, ofKind, 'groups')),
    byKind.flatMap(([f, ofKind]) => partOutages(search, f, ofKind, 'keys')),
  ].flatMap((outages) => outages.toSorted((a, b) => lengthNs(b) - lengthNs(a)));
}

function clusterOutages({ window, maxOutageNs, isTooLong }: Search, f: string, attempts: readonly Attempt[]): Outage[] {
  const reachedHealthyNode = ({ invocation, hungAt }: Attempt): boolean =>
    !isFaulted(window, invocation.node) && !isFaulted(window, hungAt);
  const byTime = indexPeriods(attempts);
  return gapsBetweenResponses(window, attempts)
    .filter(isTooLong)
    .flatMap((gap) => {
      const denied = byTime
        .overlapping(gap.beginNs, gap.endNs)
        .filter((attempt) => reachedHealthyNode(attempt) && isOutageEvidence(attempt, gap, maxOutageNs));
      return denied.length >= minFailures ? { window, f, ...gap, denied } : [];
    });
}

function partOutages(search: Search, f: string, attempts: readonly Attempt[], kind: 'groups' | 'keys'): Outage[] {
  const { window, maxOutageNs, isTooLong } = search;
  // A slow owner may keep its place. But a healthy node must stop sending clients to a lost one.
  const gone = window.faults.flatMap((fault) => nodesWith(fault, 'down', 'paused', 'cut'));
  const isFair = ({ invocation, hungAt }: Attempt): boolean =>
    !isFaulted(window, invocation.node) && (!isFaulted(window, hungAt) || gone.includes(hungAt!));
  const isInVain = ({ outcome, mayBlock, beginNs, endNs }: Attempt): boolean =>
    !isServed(outcome) || (!mayBlock && endNs - beginNs > maxOutageNs / electionsPerFailover);
  const countsAgainst = (attempt: Attempt) => attempt[kind].length === 1 && isInVain(attempt) && isFair(attempt);

  const failuresByPart = Map.groupBy(attempts.filter(countsAgainst), (attempt) => attempt[kind][0]!);
  const suspects = new Map<string, Attempt[]>();
  for (const attempt of attempts) {
    for (const name of attempt[kind].filter((each) => (failuresByPart.get(each)?.length ?? 0) >= minFailures)) {
      suspects.getOrInsert(name, []).push(attempt);
    }
  }
  const candidates = [...suspects].flatMap(([name, ofPart]) =>
    gapsBetweenResponses(window, ofPart)
      .filter(isTooLong)
      .flatMap((gap) => triedPeriods(gap, failuresByPart.get(name)!, maxOutageNs))
      .filter(({ beginNs, failures }) => isTooLong({ beginNs, endNs: failures.at(-1)!.beginNs }))
      .flatMap(({ failures, ...period }) => {
        const denied = failures.filter((attempt) => isOutageEvidence(attempt, period, maxOutageNs));
        const outage = { window, f, part: { kind, name }, ...period, denied };
        return denied.length >= minFailures ? { outage, name, count: failures.length } : [];
      }),
  );
  if (candidates.length === 0) {
    return [];
  }

  // Several parts may be out together, and must not excuse each other.
  const byName = Map.groupBy(candidates, ({ name }) => name);
  const outagesOf = new Map([...byName].map(([name, all]) => [name, indexPeriods(all.map(({ outage }) => outage))]));
  const isOut = (attempt: Attempt) =>
    attempt[kind].some((name) => outagesOf.get(name)?.has(attempt.beginNs, attempt.endNs));
  const others = attempts.filter((attempt) => isFair(attempt) && !isOut(attempt));
  const othersInVain = others.filter(isInVain);
  const countIn = (some: readonly Attempt[], { beginNs, endNs }: Period) =>
    firstFrom(some, endNs) - firstFrom(some, beginNs);
  return candidates.flatMap(({ outage, count }) => {
    // Laplace's rule of succession.
    const failureRate = (countIn(othersInVain, outage) + 1) / (countIn(others, outage) + 2);
    // A power may round differently on another machine, and a seed must give one verdict.
    const chance = new Array<number>(count).fill(failureRate).reduce((product, rate) => product * rate, 1);
    return chance <= maxChance ? outage : [];
  });
}

/**
 * Returns the parts of a gap that its failures cover, without a pause of `maxOutageNs` in any.
 * `failures` are in the order of their invocation.
 */
function triedPeriods(gap: Period, failures: readonly Attempt[], maxOutageNs: number) {
  const periods: { readonly beginNs: number; endNs: number; readonly failures: Attempt[] }[] = [];
  for (const failure of failures.slice(firstFrom(failures, gap.beginNs), firstFrom(failures, gap.endNs))) {
    const { beginNs, endNs } = failure;
    if (beginNs - (periods.at(-1)?.endNs ?? -Infinity) >= maxOutageNs) {
      periods.push({ beginNs, endNs: beginNs, failures: [] });
    }
    const period = periods.at(-1)!;
    period.endNs = Math.min(gap.endNs, Math.max(period.endNs, endNs));
    period.failures.push(failure);
  }
  return periods;
}

function firstFrom(attempts: readonly Attempt[], timeNs: number): number {
  return binarySearch(0, attempts.length, (i) => attempts[i]!.beginNs >= timeNs);
}

export function isFaulted({ hit }: HealthyWindow, node: string | undefined): boolean {
  return node !== undefined && hit.has(node);
}

/**
 * Returns the gaps between consecutive responses in a window. The first gap starts at the beginning
 * of the window, and the last gap extends to its end.
 */
function gapsBetweenResponses(window: HealthyWindow, attempts: readonly Attempt[]): Period[] {
  const responseTimes = attempts
    .filter(({ outcome, endNs }) => isServed(outcome) && endNs < window.endNs)
    .map(({ endNs }) => endNs)
    .sort((a, b) => a - b);
  const limits = [window.beginNs, ...responseTimes, window.endNs];
  return limits.slice(1).map((endNs, index) => ({ beginNs: limits[index]!, endNs }));
}

/**
 * Whether an operation is evidence of an outage. `gap` is a period in which no operation of this
 * kind was answered, and the operation must have been invoked during it. One of the following must
 * also hold:
 * - The operation failed within the gap, at least `maxOutageNs` after the gap began.
 * - The gap lasted at least `maxOutageNs`, and when it ended, the operation had been waiting for
 *   longer than one election timeout.
 */
function isOutageEvidence({ outcome, beginNs, endNs }: Attempt, gap: Period, maxOutageNs: number): boolean {
  if (beginNs < gap.beginNs || Math.min(endNs, gap.endNs) < gap.beginNs + maxOutageNs) {
    return false;
  }
  const outlastsGap = endNs > gap.endNs;
  const electionTimeoutNs = maxOutageNs / electionsPerFailover;
  return outlastsGap ? gap.endNs - beginNs > electionTimeoutNs : !isServed(outcome);
}
