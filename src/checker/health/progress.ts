// The rule of liveness (`liveness.ts`) during faults. Each healthy window is searched for a long
// gap between responses. A gap alone proves nothing, because clients may have been idle: several
// attempts must also have failed in it.

import { formatElapsed, formatList, plural } from '../../base/format.ts';
import type { NodeRole } from '../../history/event-values.ts';
import { eventsOf, isEvent } from '../../history/events.ts';
import { clientPairs, type Operation, type Pair } from '../../history/operation.ts';
import { type CallOutcome, isServed, type TraitTable, traitsOf } from '../../history/operation-traits.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';
import type { Period } from './excuses.ts';
import { describeRole } from './fault-coverage.ts';
import { electionsPerFailover, minFailures } from './liveness.ts';
import type { MachineLoad } from './machine.ts';
import { minFailedAttempts } from './min-successes.ts';
import { describeSlowness, slownessTest } from './slow-operations.ts';
import { type HealthyWindow, healthyWindows, indexPeriods, loadPauses, withoutPeriods } from './timeline.ts';

/**
 * The default time, in milliseconds, that a cluster with a healthy majority may go without a
 * successful operation. The Raft library's maximum election timeout is 600 ms.
 */
export const defaultMaxOutageMs = electionsPerFailover * 600;

const maxCitedFailures = 10;

/**
 * A client operation that counts as evidence for or against progress. Operations that a node can
 * serve without contacting other nodes do not count.
 */
interface Attempt {
  readonly invocation: Operation;
  readonly isWrite: boolean;
  readonly beginNs: number;
  /** The completion time, or Infinity if the operation never completed. */
  readonly endNs: number;
  /**
   * `declined` is a normal refusal, such as a failed compare-and-set. `failed` covers other errors
   * and timeouts, and `unsent` means that the harness could not send the operation.
   */
  readonly outcome: CallOutcome;
  readonly error: Operation['error'];
  /**
   * The last node that the client contacted, if the operation completed with `info`. A healthy node
   * may have redirected the client to a faulted one, and a timeout there is no evidence of an
   * outage.
   */
  readonly hungAt: string | undefined;
}

/** Returns the attempts that overlap a period. */
type AttemptsIn = (period: Period) => Attempt[];

/**
 * Checks that the cluster makes progress whenever a majority of nodes are healthy. Reports
 * `no-progress` if one kind of operation goes unanswered for longer than `maxOutageMs`. Throughout
 * that time, the set of active faults must have been unchanged, a majority must have been healthy,
 * and clients must have been sending requests to that majority.
 *
 * Time lost to an overloaded machine or to the backoff from it is not counted, nor are unsent
 * operations. If an outage exceeds the limit only when they are counted, the verdict is `unknown`.
 * So it is if the leader had slow links, or the operation may be slow by design. A restarted node
 * may take `startMs` to respond before it counts as healthy. With `hasLinearizableReads`, reads are
 * owed even while clients send no writes.
 */
export function checkProgress(
  history: readonly Operation[],
  maxOutageMs = defaultMaxOutageMs,
  machine?: MachineLoad,
  { startMs = 0, hasLinearizableReads = false } = {},
): CheckerResult {
  const maxOutageNs = maxOutageMs * 1e6;
  const withUnsent = attemptsUnderLoad(history, maxOutageNs);
  const attempts = withUnsent.filter(({ outcome }) => outcome !== 'unsent');
  const healthy = healthyWindows(history, maxOutageNs, startMs * 1e6);
  const pauses = loadPauses(history);
  const windows = withoutPeriods(healthy, pauses).filter(({ beginNs, endNs }) => endNs - beginNs >= maxOutageNs);
  const byTime = indexPeriods(withUnsent);
  const allIn: AttemptsIn = ({ beginNs, endNs }) => byTime.overlapping(beginNs, endNs);
  const sentIn: AttemptsIn = (period) => allIn(period).filter(({ outcome }) => outcome !== 'unsent');
  const stats = progressStats(attempts, windows, sentIn);

  const searched: readonly SearchedWindow[] = [
    ...windows,
    ...(hasLinearizableReads ? pauses.flatMap((pause) => readOnlyWindows(pause, healthy, sentIn(pause))) : []),
  ];
  const findOutages = (countedIn: AttemptsIn, load?: MachineLoad, counts = (_: Outage) => true): Outage[] =>
    searched.flatMap((window) => outagesIn(window, countedIn(window), maxOutageNs, load).find(counts) ?? []);

  // Most histories have no outage, and need not be read once more.
  let mayBeSlow: ReturnType<typeof slownessTest> | undefined;
  const isOnlyLate = ({ f, beginNs, denied }: Outage): boolean => {
    mayBeSlow ??= slownessTest(history);
    const otherFailures = denied.filter(({ error }) => error !== undefined && error.code !== 'timeout');
    return mayBeSlow(f, beginNs) && otherFailures.length < minFailures;
  };
  const isProven = (outage: Outage): boolean => !isOnlyLate(outage) && !hasSlowLeader(outage, history, maxOutageNs);

  const findings = new AnomalyCollector();
  for (const outage of findOutages(sentIn, machine, isProven)) {
    findings.add('no-progress', outage.denied[0]!.invocation.index, () => toAnomaly(outage, history));
  }
  if (findings.total > 0) {
    const reason = `no progress in ${findings.total} of ${plural(searched.length, 'window')} with a healthy majority`;
    return { valid: false, reason, ...findings.result(), stats };
  }

  // Look for outages again, first of slow operations or under a slowed leader, then counting the
  // time lost to machine overload, and then also the operations that were never sent. An outage
  // that appears only now may be the fault of the harness or its machine, so the verdict is unknown
  // rather than false.
  const excused = ([outage]: readonly Outage[], excuse: string) => outage && `${describeOutage(outage)}, but ${excuse}`;
  const late = findOutages(sentIn, machine, isOnlyLate);
  const doubt =
    excused(late, describeSlowness(late.map(({ f }) => f))) ??
    excused(findOutages(sentIn, machine), 'the leader had slow links, and Raft need not replace such a leader') ??
    excused(findOutages(sentIn), 'an overloaded host may be the cause') ??
    excused(findOutages(allIn), 'some operations were never sent, since no client was connected') ??
    describeAlwaysFailing(attempts);
  if (doubt !== null) {
    return { valid: 'unknown', reason: doubt, ...findings.result(), stats };
  }

  return { ...verdictWithoutOutage(history, attempts, sentIn, stats), ...findings.result(), stats };
}

interface SearchedWindow extends HealthyWindow {
  /** Set if the harness held back all writes. */
  readonly isReadOnly?: true;
}

/** Returns the healthy parts of the time for which clients went on reading during a pause. */
function readOnlyWindows(pause: Period, healthy: readonly HealthyWindow[], attempts: readonly Attempt[]) {
  const begun = attempts.filter(({ beginNs }) => beginNs >= pause.beginNs && beginNs < pause.endNs);
  // A pause under a limit on writes begins with its last write.
  const reads = begun.slice(begun.findLastIndex(({ isWrite }) => isWrite) + 1);
  const beginNs = reads[0]?.beginNs ?? pause.endNs;
  const endNs = Math.min(
    pause.endNs,
    reads.reduce((max, read) => Math.max(max, read.endNs), -Infinity),
  );
  return healthy.flatMap((window): SearchedWindow[] => {
    const part = { beginNs: Math.max(beginNs, window.beginNs), endNs: Math.min(endNs, window.endNs) };
    return part.beginNs < part.endNs ? [{ ...window, ...part, isReadOnly: true }] : [];
  });
}

function progressStats(attempts: readonly Attempt[], windows: readonly HealthyWindow[], sentIn: AttemptsIn) {
  const underFault = windows.filter((window) => window.faults.length > 0);
  return {
    attempted: attempts.length,
    answered: attempts.filter(({ outcome }) => outcome !== 'failed').length,
    healthyWindows: windows.length,
    healthyWindowsUnderFault: underFault.length,
    answeredInThese: underFault.flatMap((window) => sentIn(window).filter((attempt) => isServedIn(window, attempt)))
      .length,
  };
}

/** Says what evidence there is that clients were served during faults. */
function verdictWithoutOutage(
  history: readonly Operation[],
  attempts: readonly Attempt[],
  sentIn: AttemptsIn,
  { healthyWindowsUnderFault, answeredInThese }: ReturnType<typeof progressStats>,
): Pick<CheckerResult, 'valid' | 'reason' | 'untested'> {
  // A declined operation, such as a failed compare-and-set, shows progress too. Avoid the word
  // "succeeded" then, because the run's other statistics do not count it as a success.
  const verb = attempts.some(({ outcome }) => outcome === 'declined') ? 'got a result' : 'succeeded';
  const inWindows = (count: number) => `in ${plural(count, 'window')} in which faults left a majority healthy`;
  const describe = (count: number, windows: number) => `${plural(count, 'operation')} ${verb} ${inWindows(windows)}`;

  if (answeredInThese > 0) {
    return { valid: true, reason: describe(answeredInThese, healthyWindowsUnderFault) };
  }
  if (healthyWindowsUnderFault > 0) {
    return { valid: 'unknown', reason: `no operation succeeded ${inWindows(healthyWindowsUnderFault)}` };
  }

  // No fault left a majority healthy for long enough to detect an outage. Fall back to shorter
  // periods, which can still show that clients were served during a fault.
  const served = healthyWindows(history, 0)
    .map((window) => countServed(window, sentIn(window)))
    .filter((count) => count > 0);
  if (served.length === 0) {
    const reason = 'availability was not tested, since no fault was both mild and long enough to require progress';
    return { valid: true, reason, untested: true };
  }
  const total = served.reduce((sum, count) => sum + count, 0);
  return { valid: true, reason: describe(total, served.length) };
}

/**
 * Describes a kind of operation that never succeeded during the run. Returns null if there is none.
 * Kinds with only a few attempts are ignored.
 */
function describeAlwaysFailing(attempts: readonly Attempt[]): string | null {
  for (const [f, ofKind] of Map.groupBy(attempts, ({ invocation }) => invocation.f)) {
    if (ofKind.length < minFailedAttempts || ofKind.some(({ outcome }) => outcome !== 'failed')) {
      continue;
    }
    const error = ofKind.findLast((attempt) => attempt.error !== undefined)?.error;
    const lastError = error === undefined ? '' : `; the last error: ${error.message} (${error.code})`;
    return `no ${f} ever succeeded in ${ofKind.length} attempts${lastError}`;
  }
  return null;
}

/**
 * Counts the operations that healthy nodes answered during a window in which other nodes were
 * faulted. Returns 0 if any kind of operation went entirely unanswered.
 */
function countServed(window: HealthyWindow, attempts: readonly Attempt[]): number {
  if (window.hit.size === 0) {
    return 0;
  }
  const requests = attempts.filter(
    ({ invocation, beginNs }) =>
      beginNs > window.beginNs && beginNs < window.endNs && !isFaulted(window, invocation.node),
  );
  const answered = requests.filter((attempt) => isServedIn(window, attempt));
  const kinds = new Set(answered.map(({ invocation }) => invocation.f));
  return requests.every(({ invocation }) => kinds.has(invocation.f)) ? answered.length : 0;
}

function isFaulted({ hit }: HealthyWindow, node: string | undefined): boolean {
  return node !== undefined && hit.has(node);
}

/** Returns the attempts that clients made before the run's recovery phase began. */
function attemptsUnderLoad(history: readonly Operation[], maxOutageNs: number): Attempt[] {
  const recovery = history.find((operation) => isEvent(operation, 'recovery'));
  const traits = traitsOf(history);
  const attempts = clientPairs(recovery === undefined ? history : history.slice(0, recovery.index))
    .filter(({ invocation }) => !traits.isLocal(invocation))
    .map((pair) => toAttempt(pair, traits));
  return withoutWaits(attempts, traits, maxOutageNs);
}

/**
 * Removes the attempts that may have been waiting for another client, since they do not show an
 * outage:
 * - failed attempts to acquire a lock that was held;
 * - timeouts of other blocking operations, if that kind of operation was served at least once.
 *
 * A failed acquire or release leaves it unknown whether the lock is held, so it is assumed to be
 * held for another `maxOutageNs`. `traits` describes the workload's operations: one that acquires a
 * lock has `releasedBy`, the name of the operation that releases the lock.
 */
function withoutWaits(attempts: readonly Attempt[], traits: TraitTable, maxOutageNs: number): Attempt[] {
  const served = new Set(attempts.filter(({ outcome }) => isServed(outcome)).map(({ invocation }) => invocation.f));
  const releases = new Set(attempts.map(({ invocation }) => traits.of(invocation).releasedBy));
  const holders = new Map<Operation['key'], { readonly owner: unknown; readonly untilNs: number }>();
  return attempts.filter(({ invocation, beginNs, endNs, outcome, error }) => {
    const { f, key, value } = invocation;
    const isAcquire = traits.of(invocation).releasedBy !== undefined;
    if (!isAcquire && !releases.has(f)) {
      return !(traits.mayBlock(invocation) && error?.code === 'timeout' && served.has(f));
    }

    const holder = holders.get(key);
    if (isAcquire && outcome === 'failed' && beginNs < (holder?.untilNs ?? 0)) {
      return false;
    }
    if (outcome === 'failed' || (!isAcquire && outcome === 'unsent')) {
      holders.set(key, { owner: value, untilNs: endNs + maxOutageNs });
    } else if (isAcquire && outcome === 'succeeded') {
      holders.set(key, { owner: value, untilNs: Number.POSITIVE_INFINITY });
    } else if (!isAcquire && holder?.owner === value) {
      holders.delete(key);
    }
    return true;
  });
}

function toAttempt({ invocation, completion }: Pair, traits: TraitTable): Attempt {
  const outcome = completion === null ? 'failed' : traits.outcomeOf(completion);
  const beginNs = invocation.time ?? 0;
  const endNs = completion?.time ?? Number.POSITIVE_INFINITY;
  const hungAt = completion?.type === 'info' ? completion.node : undefined;
  const isWrite = traits.isClusterWrite(invocation);
  return { invocation, isWrite, beginNs, endNs, outcome, error: completion?.error, hungAt };
}

function isServedIn(window: HealthyWindow, { outcome, beginNs, endNs }: Attempt): boolean {
  return isServed(outcome) && beginNs > window.beginNs && endNs < window.endNs;
}

interface Outage extends Period {
  readonly window: SearchedWindow;
  /** The name of the operation that kept failing. */
  readonly f: string;
  /** The attempts that healthy nodes did not serve during the outage. */
  readonly denied: readonly Attempt[];
}

/**
 * Returns the periods in a window during which one kind of operation went unanswered for more than
 * `maxOutageNs`, the longest first. Omits those in which too few operations were attempted.
 */
function outagesIn(
  window: SearchedWindow,
  attempts: readonly Attempt[],
  maxOutageNs: number,
  machine?: MachineLoad,
): Outage[] {
  const within = attempts.filter(({ beginNs, endNs }) => beginNs < window.endNs && endNs > window.beginNs);
  const reachedHealthyNode = ({ invocation, hungAt }: Attempt): boolean =>
    !isFaulted(window, invocation.node) && !isFaulted(window, hungAt);
  const usableNs = ({ beginNs, endNs }: Period) => endNs - beginNs - (machine?.stalledNs(beginNs, endNs) ?? 0);
  const isTooLong = (gap: Period): boolean =>
    usableNs(gap) > maxOutageNs &&
    withoutPeriods([gap], machine?.backoffs() ?? []).reduce((sum, part) => sum + usableNs(part), 0) > maxOutageNs;

  const outages: Outage[] = [];
  for (const [f, ofKind] of Map.groupBy(within, ({ invocation }) => invocation.f)) {
    const byTime = indexPeriods(ofKind);
    for (const gap of gapsBetweenResponses(window, ofKind).filter(isTooLong)) {
      const denied = byTime
        .overlapping(gap.beginNs, gap.endNs)
        .filter((attempt) => reachedHealthyNode(attempt) && isOutageEvidence(attempt, gap, maxOutageNs));
      if (denied.length >= minFailures) {
        outages.push({ window, f, ...gap, denied });
      }
    }
  }

  const lengthNs = (outage: Outage): number => outage.endNs - outage.beginNs;
  return outages.toSorted((a, b) => lengthNs(b) - lengthNs(a));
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

/**
 * Whether an outage is too long only with the time in which a node with slow links led. Its
 * heartbeats and votes may arrive while its appends time out, so that it stays in office or returns
 * to it. Its time ends with its next change of status, or once any node reports a later term.
 */
function hasSlowLeader(outage: Outage, history: readonly Operation[], maxOutageNs: number): boolean {
  const reports = eventsOf(history, 'node-role');
  const effects = outage.window.faults.flatMap((fault) => fault.effects ?? []);
  const slowed = effects.flatMap((effect) => (effect.kind === 'degraded' && effect.isSlow ? effect.nodes : []));
  const elections = reports.filter(({ value }) => value.role === 'leader' && slowed.includes(value.node));
  const leaderships = elections.map(({ index, time: beginNs = 0, value: leader }) => {
    const deposes = ({ node, role, term }: NodeRole) =>
      node === leader.node || (role === 'leader' && term === leader.term) || (term ?? 0) > (leader.term ?? 0);
    const end = reports.find((report) => report.index > index && deposes(report.value));
    return { beginNs, endNs: end?.time ?? Number.POSITIVE_INFINITY };
  });
  return withoutPeriods([outage], leaderships).every(({ beginNs, endNs }) => endNs - beginNs <= maxOutageNs);
}

const withoutWrites =
  ' Clients sent no writes in that time. A new leader must serve linearizable reads without them, as by committing a no-op entry.';

function toAnomaly(outage: Outage, history: readonly Operation[]) {
  const { f, beginNs, endNs, denied } = outage;
  return {
    sentence: `${describeOutage(outage)}.${outage.window.isReadOnly ? withoutWrites : ''}${describeLastReports(history, endNs)}`,
    operations: denied.slice(0, maxCitedFailures).map(({ invocation }) => invocation.index),
    nodes: nodesOf(denied),
    details: { f, beginNs, endNs, denied: denied.length },
  };
}

function nodesOf(attempts: readonly Attempt[]): string[] {
  return [...new Set(attempts.flatMap(({ invocation }) => invocation.node ?? []))].sort();
}

function describeOutage({ window: { faults }, f, beginNs, endNs, denied }: Outage): string {
  const activeFaults = faults.map(({ nemesis, description }) => `${nemesis} (${description})`);
  const faultContext =
    faults.length === 0 ? 'while no fault was active' : `while ${formatList(activeFaults)} left a majority healthy`;
  const period = `${formatElapsed(endNs - beginNs)}, from ${formatElapsed(beginNs)} to ${formatElapsed(endNs)}`;
  const failures = `${plural(denied.length, 'operation')} at ${formatList(nodesOf(denied))} ${describeFates(denied)}`;
  return `No ${f} succeeded for ${period}, ${faultContext}: ${failures}`;
}

/** Says how the operations of an outage ended. Some may have got a response after the outage. */
function describeFates(attempts: readonly Attempt[]): string {
  const lateCount = attempts.filter(({ outcome }) => isServed(outcome)).length;
  if (lateCount === 0) {
    return 'failed or got no response';
  }
  return lateCount === attempts.length ? 'got a response only afterwards' : 'failed or got no response in that time';
}

/**
 * Quotes the last change in each node's status before `endNs`. Returns an empty string for a system
 * without terms.
 */
function describeLastReports(history: readonly Operation[], endNs: number): string {
  const reports = eventsOf(history, 'node-role').filter(({ time = 0 }) => time <= endNs);
  // A later report of a node replaces its earlier one in the map.
  const last = [...new Map(reports.map((report) => [report.value.node, report])).values()];
  const parts = last
    .map(({ time = 0, value }) => `${value.node} at ${formatElapsed(time)}: ${describeRole(value)}`)
    .sort();
  return last.some(({ value }) => value.term !== null) ? ` Status of ${parts.join('; ')}.` : '';
}
