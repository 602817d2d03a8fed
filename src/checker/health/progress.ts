// The rule of liveness (`liveness.ts`) during faults. Each healthy window is searched for a long
// gap between responses. A gap alone proves nothing, because clients may have been idle: several
// attempts must also have failed in it. `outage-search.ts` finds such gaps, also those of one key
// or group, and this file decides what they prove.

import { formatElapsed, formatList, plural } from '../../base/format.ts';
import { sumOf } from '../../base/numbers.ts';
import type { NodeRole } from '../../history/event-values.ts';
import { eventsOf } from '../../history/events.ts';
import { nodesWith } from '../../history/fault-events.ts';
import type { History } from '../../history/history.ts';
import { isServed } from '../../history/operation-traits.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';
import { type Attempt, Attempts, isSent } from './attempts.ts';
import { indexFaults, noticedFaults, type Period } from './excuses.ts';
import { describeRole } from './fault-coverage.ts';
import { electionsPerFailover, minFailures } from './liveness.ts';
import type { MachineLoad } from './machine.ts';
import { minFailedAttempts } from './min-successes.ts';
import { isFaulted, type Outage, outagesIn, type SearchedWindow } from './outage-search.ts';
import { needsEveryNode } from './quorums.ts';
import { describeSlowness, slownessTest } from './slow-operations.ts';
import { type HealthyWindow, healthyWindows, loadPauses, owedWindows, withoutPeriods } from './timeline.ts';
import { watchTest } from './watched-groups.ts';

/**
 * The default time, in milliseconds, that a cluster with a healthy majority may go without a
 * successful operation. The Raft library's maximum election timeout is 600 ms.
 */
export const defaultMaxOutageMs = electionsPerFailover * 600;

const maxCitedFailures = 10;

/**
 * Checks that the cluster makes progress whenever a majority of nodes are healthy. Reports
 * `no-progress` if one kind of operation goes unanswered for longer than `maxOutageMs`, on all
 * keys, on those of one group or on one key. Throughout that time, the set of active faults must
 * have been unchanged, the groups that those keys may need must have had their quorums, and clients
 * must have been sending requests to healthy nodes.
 *
 * Time lost to an overloaded machine or to the backoff from it is not counted, nor are unsent
 * operations. If an outage exceeds the limit only when they are counted, the verdict is `unknown`.
 * So it is if the leader had slow links, the operation may be slow by design, or a faulted node may
 * have left its key locked. A restarted node
 * may take `startMs` to respond before it counts as healthy. With `hasLinearizableReads`, reads are
 * owed even while clients send no writes.
 */
export function checkProgress(
  history: History,
  maxOutageMs = defaultMaxOutageMs,
  machine?: MachineLoad,
  { startMs = 0, hasLinearizableReads = false } = {},
): CheckerResult {
  const maxOutageNs = maxOutageMs * 1e6;
  const attempts = new Attempts(history, maxOutageNs);
  const healthy = owedWindows(history, maxOutageNs, startMs * 1e6);
  const pauses = loadPauses(history);
  const windows = withoutPeriods(healthy, pauses).filter(({ beginNs, endNs }) => endNs - beginNs >= maxOutageNs);
  // The answers of other shards say nothing about a fault in one that got no request.
  const wasAsked = watchTest(history);
  const isWatched = (window: HealthyWindow): boolean =>
    window.faults.length === 0 || window.faults.some(({ group }) => wasAsked(group, window));

  const searched: readonly SearchedWindow[] = [
    ...windows,
    ...(hasLinearizableReads ? pauses.flatMap((pause) => readOnlyWindows(pause, healthy, attempts.sentIn(pause))) : []),
  ];
  const found = searched.map((window) => {
    const all = attempts.allIn(window);
    const sent = all.filter(isSent);
    return {
      window,
      served: sent.filter((attempt) => isServedIn(window, attempt)).length,
      certain: outagesIn(window, sent, maxOutageNs, machine),
      withOverload: outagesIn(window, sent, maxOutageNs),
      withUnsent: outagesIn(window, all, maxOutageNs),
    };
  });
  const stats = progressStats(
    attempts,
    found.filter(({ window }) => !window.isReadOnly && window.lostShards.length === 0 && isWatched(window)),
  );
  const findOutages = (search: 'certain' | 'withOverload' | 'withUnsent', counts = (_: Outage) => true): Outage[] =>
    found.flatMap((ofWindow) => oneForEachGroup(ofWindow[search], counts));

  // Most histories have no outage, and need not be read once more.
  let mayBeSlow: ReturnType<typeof slownessTest> | undefined;
  const isOnlyLate = ({ f, beginNs, denied }: Outage): boolean => {
    mayBeSlow ??= slownessTest(history);
    const otherFailures = denied.filter(({ error }) => error !== undefined && error.code !== 'timeout');
    return mayBeSlow(f, beginNs) && otherFailures.length < minFailures;
  };
  let lockTest: ReturnType<typeof orphanedLockTest> | undefined;
  const mayBeLocked = (outage: Outage): boolean => {
    if (outage.part === undefined) {
      return false;
    }
    lockTest ??= orphanedLockTest(history, attempts);
    return lockTest(outage);
  };
  const isProven = (outage: Outage): boolean =>
    !isOnlyLate(outage) && !mayBeLocked(outage) && !hasSlowLeader(outage, history, maxOutageNs);

  const findings = new AnomalyCollector();
  const proven = findOutages('certain', isProven);
  for (const outage of proven) {
    findings.add('no-progress', outage.denied[0]!.invocation.index, () => toAnomaly(outage, history));
  }
  if (findings.total > 0) {
    const count = new Set(proven.map(({ window }) => window)).size;
    const reason = `no progress in ${count} of ${plural(searched.length, 'window')} with a healthy majority`;
    return { valid: false, reason, ...findings.result(), stats };
  }

  // Look for outages again, first of slow operations, locked keys or a slowed leader, then counting
  // the time lost to machine overload, and then also the operations that were never sent. An outage
  // that appears only now may be the fault of the harness or its machine, so the verdict is unknown
  // rather than false.
  const excused = ([outage]: readonly Outage[], excuse: string) => outage && `${describeOutage(outage)}, but ${excuse}`;
  const late = findOutages('certain', isOnlyLate);
  const doubt =
    excused(late, describeSlowness(late.map(({ f }) => f))) ??
    excused(findOutages('certain', mayBeLocked), 'a write that a fault caught may have left the key locked') ??
    excused(findOutages('certain'), 'the leader had slow links, and Raft need not replace such a leader') ??
    excused(findOutages('withOverload'), 'an overloaded host may be the cause') ??
    excused(findOutages('withUnsent'), 'some operations were never sent, since no client was connected') ??
    describeAlwaysFailing(attempts);
  if (doubt !== null) {
    return { valid: 'unknown', reason: doubt, ...findings.result(), stats };
  }

  return { ...verdictWithoutOutage(history, attempts, isWatched, stats), ...findings.result(), stats };
}

/**
 * Returns the first outage that counts if it is one of the whole cluster, and otherwise the first
 * of each group. Keys of unknown groups count as one group.
 */
function oneForEachGroup(outages: readonly Outage[], counts: (outage: Outage) => boolean): Outage[] {
  const whole = outages.find((outage) => outage.part === undefined && counts(outage));
  const ofParts = outages.filter(({ part }) => part !== undefined);
  return whole ? [whole] : [...Map.groupBy(ofParts, groupOf).values()].flatMap((alike) => alike.find(counts) ?? []);
}

/** The groups that all denied attempts are known to have needed. */
function groupsOf({ denied }: Outage): string[] {
  return denied[0]!.groups.filter((group) => denied.every(({ groups }) => groups.includes(group)));
}

function groupOf(outage: Outage): string | undefined {
  const groups = groupsOf(outage);
  return groups.length === 1 ? groups[0] : undefined;
}

/**
 * Returns a test of whether the outage of a key or group may be a wait for locks, as on a
 * database's rows. It must consist of timeouts at healthy nodes, on keys with a stuck write after
 * which no other was served. A write is stuck if a fault caught it in flight at its node, or if it
 * also needs a lost shard or another such key.
 */
function orphanedLockTest(history: History, attempts: Attempts): (outage: Outage) => boolean {
  const faults = indexFaults(noticedFaults(history));
  const writes = new Map<string, Attempt[]>();
  for (const attempt of attempts.sentIn({ beginNs: -Infinity, endNs: Infinity }).filter(({ isWrite }) => isWrite)) {
    for (const key of attempt.keys) {
      writes.getOrInsert(key, []).push(attempt);
    }
  }
  // A node that is merely slow goes on taking locks during the fault.
  const wasCaught = ({ invocation: { node = '' }, beginNs, endNs }: Attempt): boolean =>
    faults.overlapping(beginNs, endNs).some((fault) => {
      const isSlow = nodesWith(fault, 'degraded', 'slow-disk').includes(node);
      return isSlow || (fault.hit?.includes(node) && beginNs <= (fault.injectedTime ?? Infinity));
    });

  const unfinishedWrites = (key: string, timeNs: number): Attempt[] => {
    const earlier = (writes.get(key) ?? []).filter((write) => write.beginNs <= timeNs);
    const isDone = (write: Attempt) => isServed(write.outcome) && write.endNs <= timeNs;
    const lastWriteNs = earlier.findLast(isDone)?.beginNs ?? 0;
    return earlier.filter((write) => !isDone(write) && write.endNs >= lastWriteNs);
  };
  const mayBeLocked = (key: string, { window, beginNs }: Outage): boolean => {
    const isStuck = (write: Attempt) =>
      wasCaught(write) || write.groups.some((group) => window.lostShards.includes(group));
    // The loop also visits the keys that it adds.
    const awaited = new Set([key]);
    for (const each of awaited) {
      const unfinished = unfinishedWrites(each, beginNs);
      if (unfinished.some(isStuck)) {
        return true;
      }
      for (const other of unfinished.flatMap(({ keys }) => keys)) {
        awaited.add(other);
      }
    }
    return false;
  };

  return (outage) => {
    const { window, denied } = outage;
    const locked = new Set([...new Set(denied.flatMap(({ keys }) => keys))].filter((key) => mayBeLocked(key, outage)));
    const isWait = ({ error, hungAt, keys }: Attempt): boolean =>
      (!error || error.code === 'timeout') && !isFaulted(window, hungAt) && keys.some((key) => locked.has(key));
    return denied.filter((attempt) => !isWait(attempt)).length < minFailures;
  };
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

function progressStats(attempts: Attempts, windows: readonly { window: HealthyWindow; served: number }[]) {
  const underFault = windows.filter(({ window }) => window.faults.length > 0);
  const answered = sumOf(attempts.tallies.values(), ({ succeeded, declined }) => succeeded + declined);
  return {
    attempted: answered + sumOf(attempts.tallies.values(), ({ failed }) => failed),
    answered,
    healthyWindows: windows.length,
    healthyWindowsUnderFault: underFault.length,
    answeredInThese: sumOf(underFault, ({ served }) => served),
  };
}

/** Says what evidence there is that clients were served during faults. */
function verdictWithoutOutage(
  history: History,
  attempts: Attempts,
  isWatched: (window: HealthyWindow) => boolean,
  { healthyWindowsUnderFault, answeredInThese }: ReturnType<typeof progressStats>,
): Pick<CheckerResult, 'valid' | 'reason' | 'untested'> {
  // A declined operation, such as a failed compare-and-set, shows progress too. Avoid the word
  // "succeeded" then, because the run's other statistics do not count it as a success.
  const verb = attempts.tallies.values().some(({ declined }) => declined > 0) ? 'got a result' : 'succeeded';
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
  const windows = healthyWindows(history, 0);
  const served = windows
    .filter(isWatched)
    .map((window) => countServed(window, attempts.sentIn(window)))
    .filter((count) => count > 0);
  if (served.length === 0) {
    const withoutWindow = needsEveryNode(history)
      ? 'no shard can lose a member and keep its `quorum`'
      : 'no fault was both mild and long enough to require progress';
    const cause = windows.every(isWatched) ? withoutWindow : 'no request went to a shard during a mild fault in it';
    return { valid: true, reason: `availability was not tested, since ${cause}`, untested: true };
  }
  const total = served.reduce((sum, count) => sum + count, 0);
  return { valid: true, reason: describe(total, served.length) };
}

/**
 * Describes a kind of operation that never succeeded during the run. Returns null if there is none.
 * Kinds with only a few attempts are ignored.
 */
function describeAlwaysFailing({ tallies }: Attempts): string | null {
  for (const [f, { succeeded, declined, failed, lastError: error }] of tallies) {
    if (failed < minFailedAttempts || succeeded + declined > 0) {
      continue;
    }
    const lastError = error === undefined ? '' : `; the last error: ${error.message} (${error.code})`;
    return `no ${f} ever succeeded in ${failed} attempts${lastError}`;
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

function isServedIn(window: HealthyWindow, { outcome, beginNs, endNs }: Attempt): boolean {
  return isServed(outcome) && beginNs > window.beginNs && endNs < window.endNs;
}

/**
 * Whether an outage is too long only with the time in which a node with slow links led. Its
 * heartbeats and votes may arrive while its appends time out, so that it stays in office or returns
 * to it. Its time ends with its next change of status, or once any node reports a later term.
 */
function hasSlowLeader(outage: Outage, history: History, maxOutageNs: number): boolean {
  const effects = outage.window.faults.flatMap((fault) => fault.effects ?? []);
  const slowed = effects.flatMap((effect) => (effect.kind === 'degraded' && effect.isSlow ? effect.nodes : []));
  if (slowed.length === 0) {
    return false;
  }
  const reports = eventsOf(history, 'node-role');
  const group = groupOf(outage);
  const otherShards = eventsOf(history, 'group').flatMap(({ value }) =>
    group !== undefined && value.claimsKeys && value.name !== group ? value.name : [],
  );
  const elections = reports.filter(
    ({ value }) => value.role === 'leader' && slowed.includes(value.node) && !otherShards.includes(value.group ?? ''),
  );
  const leaderships = elections.map(({ index, time: beginNs = 0, value: leader }) => {
    const deposes = ({ node, role, term }: NodeRole) =>
      node === leader.node || (role === 'leader' && term === leader.term) || (term ?? 0) > (leader.term ?? 0);
    const end = reports.find(
      (report) => report.index > index && report.value.group === leader.group && deposes(report.value),
    );
    return { beginNs, endNs: end?.time ?? Number.POSITIVE_INFINITY };
  });
  return withoutPeriods([outage], leaderships).every(({ beginNs, endNs }) => endNs - beginNs <= maxOutageNs);
}

const withoutWrites =
  ' Clients sent no writes in that time. A new leader must serve linearizable reads without them, as by committing a no-op entry.';

const withoutHolder =
  ' If only some nodes hold this key, let `status` report them as one of its `groups`, with `holds`.';

function toAnomaly(outage: Outage, history: History) {
  const { window, f, part, beginNs, endNs, denied } = outage;
  const group = groupOf(outage);
  const key = part?.kind === 'keys' ? part.name : undefined;
  const notes = [
    window.isReadOnly && withoutWrites,
    key !== undefined && groupsOf(outage).length === 0 && withoutHolder,
    describeLastReports(history, endNs, group),
  ];
  return {
    sentence: `${describeOutage(outage)}.${notes.filter(Boolean).join('')}`,
    operations: denied.slice(0, maxCitedFailures).map(({ invocation }) => invocation.index),
    nodes: nodesOf(denied),
    details: { f, beginNs, endNs, denied: denied.length, ...(key && { key }), ...(group && { group }) },
  };
}

function nodesOf(attempts: readonly Attempt[]): string[] {
  return [...new Set(attempts.flatMap(({ invocation }) => invocation.node ?? []))].sort();
}

function describeOutage(outage: Outage): string {
  const { window, f, part, beginNs, endNs, denied } = outage;
  const { faults } = window;
  const groups = groupsOf(outage);
  const ofKey = part?.kind === 'keys' ? ` on the key ${part.name}` : '';
  const scope =
    ofKey + (groups.length === 0 ? '' : ` in the ${groups.length === 1 ? 'shard' : 'shards'} ${formatList(groups)}`);
  const spared = groups.length === 0 ? 'a majority healthy' : 'a quorum of its members healthy';
  const activeFaults = faults.map(({ nemesis, description }) => `${nemesis} (${description})`);
  const faultContext =
    faults.length === 0 ? 'while no fault was active' : `while ${formatList(activeFaults)} left ${spared}`;
  const period = `${formatElapsed(endNs - beginNs)}, from ${formatElapsed(beginNs)} to ${formatElapsed(endNs)}`;
  const failures = `${plural(denied.length, 'operation')} at ${formatList(nodesOf(denied))} ${describeFates(denied)}`;
  return `No ${f}${scope} succeeded for ${period}, ${faultContext}: ${failures}`;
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
 * Quotes the last change in each node's status in a group before `endNs`. Returns an empty string
 * for a system without terms.
 */
function describeLastReports(history: History, endNs: number, group: string | undefined): string {
  const reports = eventsOf(history, 'node-role').filter(
    ({ time = 0, value }) => time <= endNs && value.group === group,
  );
  // A later report of a node replaces its earlier one in the map.
  const last = [...new Map(reports.map((report) => [report.value.node, report])).values()];
  const parts = last
    .map(({ time = 0, value }) => `${value.node} at ${formatElapsed(time)}: ${describeRole(value)}`)
    .sort();
  return last.some(({ value }) => value.term !== null) ? ` Status of ${parts.join('; ')}.` : '';
}
