// Checks that a service returns no unexplained errors. A 5xx response, a lost connection or a
// timeout during the workload is an anomaly, unless it matches the system's `expectedErrors` or has
// an *excuse*, such as a fault at that time or an overloaded host.
//
// A mere timeout is an anomaly only while an optional dependency is away, since the service must
// not wait for that. At other times the operation may be slow by design, so the verdict is unknown.
//
// Excuses can be generous, because the recovery check finds whatever still fails after the faults.

import { binarySearch } from '../../../base/binary-search.ts';
import { abbreviate, formatCount, formatElapsed, formatList, plural } from '../../../base/format.ts';
import { withBackoff } from '../../../checker/health/excuses.ts';
import {
  describeError,
  type FailedRequest,
  messagePattern,
  type Request,
} from '../../../checker/health/failed-requests.ts';
import type { MachineLoad } from '../../../checker/health/machine.ts';
import { describeSlowness, slownessTest } from '../../../checker/health/slow-operations.ts';
import { indexPeriods, overlap } from '../../../checker/health/timeline.ts';
import { type Anomaly, AnomalyCollector, type CheckerResult } from '../../../checker/verdict.ts';
import { isEvent, lastEvent } from '../../../history/events.ts';
import type { Operation } from '../../../history/operation.ts';
import { type Disruption, excuseFinder } from './disruptions.ts';

/** A run of a service, as the checks of its errors and shutdowns see it. */
export interface ServiceRun {
  readonly history: readonly Operation[];
  readonly successes: readonly Request[];
  /** The failed requests, except those that match the system's `expectedErrors`. */
  readonly failures: readonly FailedRequest[];
  /** The faults and crashes. Those of the kind `delay` only make writes late, and break nothing. */
  readonly disruptions: readonly Disruption[];
  readonly machine: MachineLoad;
  readonly opTimeoutNs: number;
  /** How long the service may take to start, or to recover from a fault. */
  readonly recoveryNs: number;
}

/**
 * A service counts as overloaded if a successful request took this fraction of the operation
 * timeout although no fault disrupted it. Queues grow gradually, so an overload slows requests down
 * before it makes them time out.
 */
const slowRatio = 0.25;

/** A request that failed after at least this long may have hit a timeout inside the service. */
const minInnerTimeoutNs = 100e6;
/** The interval at which the host's load is measured. */
const loadSampleNs = 1e9;

/**
 * The SQLSTATE classes of a race or a bug, which slowness alone does not cause: bad data, violated
 * constraints, deadlocks and serialization failures, and invalid statements.
 */
const logicError = /^(21|22|23|40|42)/;
/** The SQLSTATEs of the timeouts for statements, locks and idle transactions. */
const databaseTimeouts = ['57014', '55P03', '25P03'];

const overloadWarning =
  'requests timed out without a fault while others were slow, so the load may be too high: lower --rate, or raise --op-timeout';

const overloadExcuse = 'overload';

export function checkErrors(run: ServiceRun): { readonly result: CheckerResult; readonly warnings: string[] } {
  const underLoad = failuresUnderLoad(run);
  // The kind `other` is anything but a 5xx or malformed response, a lost connection or a timeout.
  const failures = underLoad.filter(({ kind }) => kind !== 'other');
  const excuseFor = createExcuser(run);
  const anomalies = new AnomalyCollector();
  const excused: Record<string, number> = {};
  const isOnlyLate = latenessTest(run);
  const late: FailedRequest[] = [];
  for (const failure of failures) {
    const excuse = excuseFor(failure);
    if (excuse === null && isOnlyLate(failure)) {
      late.push(failure);
    } else if (excuse === null) {
      const kind = failure.kind === 'timeout' ? 'unexplained-timeout' : 'unexplained-error';
      anomalies.add(kind, failure.completion.index, () => toAnomaly(failure, run));
    } else {
      excused[excuse] = (excused[excuse] ?? 0) + 1;
    }
  }

  const stats = { errors: failures.length, excused, notChecked: underLoad.length - failures.length };
  return {
    result: { ...verdictOf(anomalies, late, stats), ...anomalies.result(), stats },
    warnings: overloadExcuse in excused ? [overloadWarning] : [],
  };
}

/** Tests whether a failure is a timeout that proves no more than that the operation was slow. */
function latenessTest({ history, disruptions }: ServiceRun): (failure: FailedRequest) => boolean {
  const outages = indexPeriods(disruptions.filter(({ kind }) => kind === 'optional-outage'));
  const mayBeSlow = slownessTest(history);
  return ({ kind, invocation, beginNs, endNs }) =>
    kind === 'timeout' && (!outages.has(beginNs, endNs) || mayBeSlow(invocation.f, beginNs));
}

function verdictOf(
  anomalies: AnomalyCollector,
  late: readonly FailedRequest[],
  { errors, excused, notChecked }: { errors: number; notChecked: number; excused: Record<string, number> },
): Pick<CheckerResult, 'valid' | 'reason' | 'untested'> {
  if (anomalies.total > 0) {
    const remedy = anomalies.count('unexplained-error') > 0 ? 'set expectedErrors' : 'raise --op-timeout';
    const reason = `no fault excuses ${plural(anomalies.total, 'error')}; if that is intended, ${remedy} (or kind: 'replicated', if this is no service)`;
    return { valid: false, reason };
  }
  if (late.length > 0) {
    const slowness = describeSlowness(late.map(({ invocation }) => invocation.f));
    return { valid: 'unknown', reason: `no fault excuses ${plural(late.length, 'timeout')}, but ${slowness}` };
  }
  if (errors + notChecked === 0) {
    return { valid: true, reason: 'no request failed unexpectedly under load' };
  }
  const counts = Object.entries(excused).sort(([, a], [, b]) => b - a);
  const shares = abbreviate(counts, 3, ([excuse, count]) => `${formatCount(count)} by ${excuse}`);
  const reasons = [
    errors > 0 && `${plural(errors, 'error')}, all excused: ${formatList(shares)}`,
    notChecked > 0 &&
      `${plural(notChecked, 'error')} not checked, because the harness cannot classify errors such as those thrown by a driver or by fetch`,
  ];
  return { valid: true, untested: true, reason: reasons.filter(Boolean).join('; ') };
}

/**
 * Returns the requests that failed during the workload, before the recovery phase. Omits requests
 * that the service refused, as with a 4xx status, and timeouts of operations that may wait for
 * another client, because both are normal.
 */
function failuresUnderLoad({ history, failures }: ServiceRun): FailedRequest[] {
  const firstIndex = lastEvent(history, 'first-operations')?.index ?? -1;
  const lastIndex = history.find((operation) => isEvent(operation, 'recovery'))?.index ?? Infinity;
  return failures.filter(({ kind, mayBlock, invocation, completion }) => {
    const isRefusal = kind === 'other' && (completion.type === 'fail' || completion.error?.refused);
    const isWaiting = kind === 'timeout' && mayBlock;
    return !isRefusal && !isWaiting && firstIndex < invocation.index && invocation.index < lastIndex;
  });
}

/** Returns a function that names the excuse for a failure, or returns null if there is none. */
function createExcuser(run: ServiceRun): (failure: FailedRequest) => string | null {
  const { history, successes, disruptions, machine, recoveryNs } = run;
  // Failures are excused while a node is starting. Track the first success per node and operation
  // name, because a node may serve one kind of operation while it is still connecting for another.
  const firstServedNs = new Map(successes.toReversed().map((success) => [routeOf(success), success.endNs]));
  const lastServedNs = new Map(successes.map(({ node, endNs }) => [node, endNs]));
  const maxStartNs = (lastEvent(history, 'first-operations')?.time ?? 0) + recoveryNs;
  const isOverloaded = overloadTest(run);
  const findExcuse = excuseFinder(disruptions);
  const firstTimeout = run.failures.find((failure) => failure.kind !== 'other' && mayBeTimeout(failure));

  return (failure) => {
    const { node, completion, beginNs, endNs } = failure;
    const disruption = findExcuse(failure, { allowsDelay: mayComeFromDelay(failure, firstTimeout) });
    if (disruption !== undefined) {
      return disruption.name;
    }
    // The node never served a request again. The recovery check reports that.
    if (beginNs >= (lastServedNs.get(node) ?? 0)) {
      return `the lasting outage of ${node}`;
    }
    // If this kind of operation never succeeded on the node, assume that the node was starting
    // until `maxStartNs`. That does not excuse a logic error, which a slow start cannot cause.
    const startedNs = firstServedNs.get(routeOf(failure)) ?? (isLogicError(failure) ? 0 : Infinity);
    if (beginNs < Math.min(startedNs, maxStartNs)) {
      return `the start of ${node}`;
    }
    // A correct server may close an idle keep-alive connection just as a request is on its way.
    if (completion.error?.idleConnection) {
      return 'idle connections';
    }
    if (mayBeTimeout(failure) && machine.stalledNs(beginNs - loadSampleNs, endNs + loadSampleNs) > 0) {
      return 'a busy host';
    }
    return mayBeTimeout(failure) && !isLogicError(failure) && isOverloaded(failure) ? overloadExcuse : null;
  };
}

function routeOf({ node, invocation }: Request): string {
  return `${node} ${invocation.f}`;
}

function isLogicError({ sqlState = '' }: FailedRequest): boolean {
  return logicError.test(sqlState);
}

/** Whether the client, the database or the service may have given up waiting. */
export function mayBeTimeout({ kind, status, sqlState, beginNs, endNs }: FailedRequest): boolean {
  const isTimeout = sqlState === undefined ? kind === 'timeout' || status === 504 : databaseTimeouts.includes(sqlState);
  return isTimeout || endNs - beginNs >= minInnerTimeoutNs;
}

/**
 * Whether a fault that only adds delay can explain a failure. A slow service may shed load with a
 * 503. And once any request may have timed out, a circuit breaker may fail later requests at once.
 */
function mayComeFromDelay(failure: FailedRequest, firstTimeout: FailedRequest | undefined): boolean {
  return !isLogicError(failure) && (failure.status === 503 || (firstTimeout?.endNs ?? Infinity) <= failure.endNs);
}

/**
 * Returns the successful requests that were slow (see `slowRatio`) outside all faults. Each fault's
 * period is extended by the time for which retries may still be backing off.
 */
function slowSuccesses({ successes, disruptions, opTimeoutNs }: ServiceRun): Request[] {
  const faulty = indexPeriods(disruptions.filter(({ kind }) => kind !== 'delay').map((fault) => withBackoff(fault)));
  return successes
    .filter(({ beginNs, endNs }) => endNs - beginNs >= slowRatio * opTimeoutNs)
    .filter(({ beginNs, endNs }) => !faulty.has(beginNs, endNs));
}

/**
 * Tests whether a slow success shows an overload at the time of a failure. It must be within the
 * recovery timeout of it, or be the node's last success, of any kind or of the failed kind: once a
 * queue is too long, nothing in it succeeds.
 */
function overloadTest(run: ServiceRun): (failure: FailedRequest) => boolean {
  const { successes, recoveryNs } = run;
  const slow = new Set(slowSuccesses(run));
  const byTime = indexPeriods([...slow]);
  const byNode = Map.groupBy(successes, ({ node }) => node);
  const byRoute = Map.groupBy(successes, routeOf);
  return (failure) =>
    byTime.has(failure.beginNs - recoveryNs, failure.endNs + recoveryNs) ||
    [byNode.get(failure.node), byRoute.get(routeOf(failure))]
      .flatMap((alike) => lastEndedBy(failure.endNs, alike) ?? [])
      .some((last) => slow.has(last));
}

/** The requests must be in the order of their completion. */
export function lastEndedBy(timeNs: number, requests: readonly Request[] = []): Request | undefined {
  return requests[binarySearch(0, requests.length, (i) => requests[i]!.endNs > timeNs) - 1];
}

function toAnomaly(failure: FailedRequest, { disruptions }: ServiceRun): Omit<Anomaly, 'kind'> {
  const { invocation, completion, node, endNs, source } = failure;
  const circumstance = describeCircumstance(failure, disruptions);
  return {
    sentence: `${invocation.f} failed on ${node} at ${formatElapsed(endNs)}, ${circumstance}: ${describeError(failure)}.`,
    operations: [invocation.index, completion.index],
    nodes: [node],
    details: { error: messagePattern(failure), source },
  };
}

function describeCircumstance(failure: FailedRequest, disruptions: readonly Disruption[]): string {
  const earlier = disruptions.filter(({ beginNs }) => beginNs <= failure.endNs);
  const last = earlier
    .filter(({ kind }) => kind !== 'delay')
    .sort((a, b) => a.endNs - b.endNs)
    .at(-1);
  if (last === undefined) {
    return earlier.length === 0 ? 'without any fault' : 'although the only faults so far were delayed writes';
  }
  // The failure has no excuse, so a fault at the same time can only be the outage of an optional
  // dependency, which the service must tolerate.
  return overlap(last, failure)
    ? `although only an optional dependency was away (${last.description})`
    : `${formatElapsed(failure.beginNs - last.endNs)} after the last fault (${last.description})`;
}
