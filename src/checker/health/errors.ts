// Every error of a service needs an explanation. A 5xx, a lost connection or a timeout under load
// is an anomaly, unless it is expected or one of these accounts for it:
//
// - the start of its node;
// - a fault or crash, until the service has had time to recover;
// - a pooled connection that an earlier fault has broken;
// - late writes, if they may have made something time out;
// - for timeouts only: a busy machine, or more load than the service can take.
//
// A node that never serves again is left to the check of recovery.

import { formatElapsed, plural } from '../../base/format.ts';
import { idleConnectionNote } from '../../base/ports/network.ts';
import { isEvent, lastEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { type Anomaly, AnomalyCollector, type CheckerResult } from '../verdict.ts';
import { type Disruption, overlap } from './disruptions.ts';
import { describeError, type FailedRequest, messagePattern, type Request } from './failed-requests.ts';
import type { MachineLoad } from './machine.ts';

/** A run of a service, as the checks of its errors and shutdowns see it. */
export interface ServiceRun {
  readonly history: readonly Operation[];
  readonly successes: readonly Request[];
  /** Without those that the system expects. */
  readonly failures: readonly FailedRequest[];
  readonly disruptions: readonly Disruption[];
  readonly machine: MachineLoad;
  readonly opTimeoutNs: number;
  readonly recoveryNs: number;
  /** How long the service may take to notice that an optional dependency has left or returned. */
  readonly failoverNs: number;
}

/** The default of `failoverNs`, in milliseconds. */
export const optionalFailoverMs = 3000;

/**
 * A broken connection fails when it is next used, which may be long after its fault. Most pools
 * have up to this many.
 */
const maxStaleConnections = 10;

/** Queues grow gradually, so successes take this share of the timeout before any exceeds it. */
const slowRatio = 0.25;

/** A quicker error is not the result of a timeout inside the service. */
const minInnerTimeoutNs = 100e6;
const loadSampleNs = 1e9;

/**
 * The SQLSTATE classes of a race or a bug, which slowness alone does not cause: bad data, violated
 * constraints, deadlocks and serialization failures, and invalid statements.
 */
const logicError = /^(21|22|23|40|42)/;
/** The SQLSTATEs of the timeouts for statements, locks and idle transactions. */
const databaseTimeouts = ['57014', '55P03', '25P03'];

export const overloadWarning =
  'requests timed out without a fault while others were slow, so the load may be too high: lower --rate, or raise --op-timeout';

export function checkErrors(run: ServiceRun): { readonly result: CheckerResult; readonly warnings: string[] } {
  const suspects = withoutStaleConnections(
    duringService(run).filter((failure) => !isExplained(failure, run)),
    run,
  );
  const isSlow = suspects.length > 0 && isOverloaded(run);
  const unexplained = suspects.filter((failure) => !(isSlow && isTimeout(failure)));

  const anomalies = new AnomalyCollector();
  for (const failure of unexplained) {
    const kind = failure.kind === 'timeout' ? 'unexplained-timeout' : 'unexplained-error';
    anomalies.add(kind, failure.completion.index, () => toAnomaly(failure, run));
  }
  const remedy = anomalies.count('unexplained-error') > 0 ? 'set expectedErrors' : 'raise --op-timeout';
  const reason =
    anomalies.total === 0
      ? 'no error was unexplained'
      : `no fault explains ${plural(anomalies.total, 'error')}; if that is intended, ${remedy} (or kind: 'replicated', if this is no service)`;
  return {
    result: { valid: anomalies.total === 0, reason, ...anomalies.result() },
    warnings: unexplained.length < suspects.length ? [overloadWarning] : [],
  };
}

/** The failures under load, after their node had started and before it last served a client. */
function duringService({ history, successes, failures, recoveryNs }: ServiceRun): FailedRequest[] {
  const firstIndex = lastEvent(history, 'first-operations')?.index ?? -1;
  const lastIndex = history.find((operation) => isEvent(operation, 'recovery'))?.index ?? Infinity;
  // A node may be ready for one kind of operation, and still be connecting for another.
  const routeOf = ({ node, invocation }: Request): string => `${node} ${invocation.f}`;
  const firstServedNs = new Map(successes.toReversed().map((success) => [routeOf(success), success.endNs]));
  const lastServedNs = new Map(successes.map(({ node, endNs }) => [node, endNs]));

  return failures.filter((failure) => {
    const { invocation, node, beginNs } = failure;
    const isUnderLoad = firstIndex < invocation.index && invocation.index < lastIndex;
    const startedNs = firstServedNs.get(routeOf(failure)) ?? maxStartNs(failure, recoveryNs);
    return isUnderLoad && startedNs <= beginNs && beginNs < (lastServedNs.get(node) ?? 0);
  });
}

/** For how long a start explains the failure of an operation that its node never served. */
function maxStartNs({ kind, sqlState = '' }: FailedRequest, recoveryNs: number): number {
  if (kind === 'timeout') {
    return Infinity;
  }
  return logicError.test(sqlState) ? 0 : recoveryNs;
}

function isExplained(failure: FailedRequest, run: ServiceRun): boolean {
  const { kind, message, mayBlock, beginNs, endNs } = failure;
  const isWaiting = kind === 'timeout' && mayBlock;
  if (kind === 'other' || isWaiting || message.includes(idleConnectionNote)) {
    return true;
  }
  if (mayBeTimeout(failure) && run.machine.stalledNs(beginNs - loadSampleNs, endNs + loadSampleNs) > 0) {
    return true;
  }
  return run.disruptions.some((disruption) => explains(disruption, failure, run));
}

function explains(disruption: Disruption, failure: FailedRequest, run: ServiceRun): boolean {
  const { kind, beginNs, injectedNs = Infinity, endNs } = disruption;
  switch (kind) {
    case 'delay':
      return overlap(failure, withBackoff(disruption, run.recoveryNs)) && mayComeFromDelay(failure, run);
    case 'optional-outage':
      return (
        overlap(failure, { beginNs, endNs: injectedNs + run.failoverNs }) ||
        overlap(failure, { beginNs: endNs, endNs: endNs + run.failoverNs })
      );
    default:
      return overlap(failure, withBackoff(disruption, run.recoveryNs));
  }
}

/** A client that triples its delay after each attempt may sleep twice as long as the fault. */
function withBackoff({ beginNs, endNs }: Disruption, extraNs: number) {
  return { beginNs, endNs: endNs + 2 * (endNs - beginNs) + extraNs };
}

/** Whether the client, the database or the service gave up waiting. */
function isTimeout({ kind, status, sqlState, beginNs, endNs }: FailedRequest): boolean {
  if (sqlState !== undefined) {
    return databaseTimeouts.includes(sqlState);
  }
  return kind === 'timeout' || status === 504 || (status === 503 && endNs - beginNs >= minInnerTimeoutNs);
}

function mayBeTimeout(failure: FailedRequest): boolean {
  return isTimeout(failure) || failure.endNs - failure.beginNs >= minInnerTimeoutNs;
}

/** A slow service may shed load, or hide a timeout, after which its circuit breaker fails fast. */
function mayComeFromDelay(failure: FailedRequest, { failures }: ServiceRun): boolean {
  if (logicError.test(failure.sqlState ?? '')) {
    return false;
  }
  const soFar = failures.filter(({ kind, endNs }) => kind !== 'other' && endNs <= failure.endNs);
  return failure.status === 503 || soFar.some(mayBeTimeout);
}

/** Whether a node's errors after the time to recover are too many, or have never let up. */
function arePersistent(late: readonly FailedRequest[], { failures, recoveryNs }: ServiceRun): boolean {
  const first = late[0]!;
  const alike = failures
    .filter(({ node, beginNs }) => node === first.node && beginNs >= first.beginNs - recoveryNs / 2)
    .filter((failure) => messagePattern(failure) === messagePattern(first));
  return late.length > maxStaleConnections || (late.length > 2 && alike.length > maxStaleConnections);
}

function withoutStaleConnections(failures: readonly FailedRequest[], run: ServiceRun): FailedRequest[] {
  const faults = run.disruptions.filter(({ kind }) => kind !== 'delay');
  const late = failures.filter(
    (failure) =>
      faults.some(({ endNs }) => endNs < failure.beginNs) && !faults.some((fault) => overlap(fault, failure)),
  );
  const stale = [...new Set(late.map(({ node }) => node))]
    .map((node) => late.filter((failure) => failure.node === node))
    .filter((ofNode) => !arePersistent(ofNode, run))
    .flat();
  return failures.filter((failure) => !stale.includes(failure));
}

function isOverloaded({ successes, disruptions, opTimeoutNs }: ServiceRun): boolean {
  const faulty = disruptions.filter(({ kind }) => kind !== 'delay').map((fault) => withBackoff(fault, 0));
  return successes
    .filter(({ beginNs, endNs }) => endNs - beginNs >= slowRatio * opTimeoutNs)
    .some((success) => !faulty.some((period) => overlap(success, period)));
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
    return earlier.length === 0 ? 'without any fault' : 'although writes were only delayed';
  }
  return overlap(last, failure)
    ? `although only an optional dependency was away (${last.description})`
    : `${formatElapsed(failure.beginNs - last.endNs)} after the last fault (${last.description})`;
}
