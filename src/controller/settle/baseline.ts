// Operations keep failing after the faults. Has the system not recovered, or could it never bear
// this load? The *baseline*, the same load before the first fault, tells which. Below, o is a
// served operation and x a failure:
//
//   baseline               after the faults
//   oooooooooooooooooooo   oxxoxxxoxxoxxxx   it has lost capacity
//   oxxoxxxoxxoxxxxoxxox   oxxoxxxoxxoxxxx   the load was too high all along
//   oooooooooo             oooooooooxxoxxx   so it may be here, where a queue takes time to fill
//   oo                     oxxoxxxoxxoxxxx   the baseline is too short to tell
//
// Failures that no load explains need no baseline.

import { formatCount, plural } from '../../base/format.ts';
import { addToList } from '../../base/multimap.ts';
import type { FailedRequest } from '../../checker/health/failed-requests.ts';
import { minLateFailures } from '../../checker/health/settle.ts';
import type { Call } from '../monitors/call-monitor.ts';
import { routesOf } from './streak.ts';

/** An operation that was either served or has failed. Tolerated errors are neither. */
export interface Attempt {
  readonly call: Call;
  readonly failure: FailedRequest | null;
}

/** What chance alone produces more often than this proves nothing. A swarm has many runs. */
const maxChance = 1e-5;
const tooManyRequests = 429;
const serviceUnavailable = 503;

const lowerLoad = 'lower --rate or --concurrency, or declare normal errors in `expectedErrors`';

/**
 * Says why the load may have caused the failures of the closing phase, and what to do. Returns
 * undefined if the system is to blame. Both lists are in the order of completion. Failures before
 * `lastingFromNs` prove nothing, since the system may still have been recovering.
 */
export function doubtAboutLoad(
  baseline: readonly Attempt[],
  closing: readonly Attempt[],
  lastingFromNs: number,
  mayComeFromLoad: (failure: FailedRequest) => boolean,
): string | undefined {
  const recent = closing.filter(({ call }) => call.beginNs > lastingFromNs);
  const failures = recent.flatMap(({ failure }) => failure ?? []);
  const unexplained = failures.filter((failure) => !mayComeFromLoad(failure) || hasFailedAlone(failure, closing));
  if (unexplained.length >= minLateFailures) {
    return undefined;
  }
  // A quota may last for longer than any baseline.
  if (failures.every(({ status }) => status === tooManyRequests)) {
    return `the system says that it gets too many requests: ${lowerLoad}`;
  }

  // A system may fail while it warms up, so only the end of the baseline must be clean.
  const cleanCount = streakSizes(baseline).at(-1)!;
  const chance = chanceOfSeries(1 - failures.length / recent.length, cleanCount);
  const longestSince = streakSizes(closing).reduce((a, b) => Math.max(a, b));
  if ((chance < maxChance && cleanCount > 2 * longestSince) || hasDeadRoute(baseline, closing)) {
    return undefined;
  }

  const failedCount = countFailures(baseline);
  return failedCount > 0
    ? `${formatCount(failedCount)} of ${plural(baseline.length, 'operation')} had failed even before any fault: ${lowerLoad}`
    : `with ${plural(cleanCount, 'operation')} before any fault, it is not known whether the system can bear this load: start the faults later (from=), ${lowerLoad}`;
}

/**
 * Whether no other operation was in flight, so that there was no conflict and no queue. A timeout,
 * a 503 or an unknown error may still come from a slow kind of request or a rate limit. But those
 * let some operations of the same kind through.
 */
function hasFailedAlone(failure: FailedRequest, attempts: readonly Attempt[]): boolean {
  const { kind, status, beginNs, endNs, invocation } = failure;
  const inFlight = attempts.filter(({ call }) => call.beginNs <= endNs && beginNs <= call.endNs);
  if (inFlight.length > 1 || status === tooManyRequests) {
    return false;
  }
  const alike = attempts.filter(({ call }) => call.f === invocation.f && call.node === invocation.node);
  const isPlainError = kind === 'connection' || (kind === 'status' && status !== serviceUnavailable);
  return isPlainError || countFailures(alike) === alike.length;
}

/**
 * Whether a route, or the whole system, had no failure in the baseline and has served nothing
 * since, far more often than the other routes' share of failures explains.
 */
function hasDeadRoute(baseline: readonly Attempt[], closing: readonly Attempt[]): boolean {
  const routesWithAll = ({ call }: Attempt) => ['all', `all on ${call.node}`, ...routesOf(call)];
  const failedBefore = new Set(baseline.filter(({ failure }) => failure !== null).flatMap(routesWithAll));
  const attemptsByRoute = new Map<string, Attempt[]>();
  for (const attempt of closing) {
    for (const route of new Set(routesWithAll(attempt))) {
      addToList(attemptsByRoute, route, attempt);
    }
  }

  const failedCount = countFailures(closing);
  return [...attemptsByRoute].some(([route, attempts]) => {
    const count = attempts.length;
    // Laplace's rule of succession, which gives one half if there are no other attempts.
    const shareElsewhere = (failedCount - count + 1) / (closing.length - count + 2);
    const isDead = countFailures(attempts) === count && !failedBefore.has(route);
    return isDead && chanceOfSeries(shareElsewhere, count) < maxChance;
  });
}

function countFailures(attempts: readonly Attempt[]): number {
  return attempts.filter(({ failure }) => failure !== null).length;
}

/** The number of served operations before, between and after the failures. */
function streakSizes(attempts: readonly Attempt[]): number[] {
  const sizes = [0];
  for (const { failure } of attempts) {
    sizes.push(failure === null ? sizes.pop()! + 1 : 0);
  }
  return sizes;
}

/** Multiplies, because a power may differ in its last bit between machines, and so break replay. */
function chanceOfSeries(chance: number, count: number): number {
  return new Array<number>(count).fill(chance).reduce((product, factor) => product * factor, 1);
}
