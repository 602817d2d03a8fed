// Checks graceful shutdowns. A program that handles SIGTERM must exit within the grace period. If
// it closes its server, it must also answer the requests that it has accepted.
//
// A shutdown during the workload is checked only if no other kind of fault came before it, because
// that fault's effects may not be over. The shutdown at the end of the run is checked unless a
// fault has left one of the node's connections *stalled*, that is, half-open or retransmitting.

import { formatElapsed, plural } from '../../../base/format.ts';
import type { IntervalIndex } from '../../../base/interval-index.ts';
import { describeError, type FailedRequest, messagePattern } from '../../../checker/health/failed-requests.ts';
import { indexPeriods } from '../../../checker/health/timeline.ts';
import { AnomalyCollector, type CheckerResult } from '../../../checker/verdict.ts';
import { eventsOf, type HarnessEvent, isEvent, lastEvent } from '../../../history/events.ts';
import { lastEndedBy, type ServiceRun } from './errors.ts';

type Shutdown = ReturnType<typeof toShutdown>;

function toShutdown({ index, time: endNs = 0, value }: HarnessEvent<'shutdown'>) {
  return { ...value, index, beginNs: endNs - value.durationNs, endNs };
}

/**
 * Returns the shutdowns during the workload that no crash or fault preceded, other than SIGTERMs.
 */
function undisturbedShutdowns({ history, disruptions }: ServiceRun): Shutdown[] {
  const all = indexPeriods(disruptions);
  const others = indexPeriods(disruptions.filter(({ kind }) => kind !== 'sigterm'));
  return (
    eventsOf(history, 'shutdown')
      .map(toShutdown)
      .filter(({ endNs }) => !others.has(-Infinity, endNs))
      // Skip a shutdown that overlaps a second SIGTERM, on which many programs exit at once.
      .filter(({ beginNs, endNs }) => all.overlapping(beginNs, endNs).length === 1)
  );
}

function finalShutdowns({ history }: ServiceRun) {
  const end = lastEvent(history, 'final-shutdown');
  const startIndex = history.find((operation) => isEvent(operation, 'final-shutdown'))?.index ?? Infinity;
  return eventsOf(history, 'shutdown')
    .filter(({ index }) => index > startIndex)
    .map((event) => ({ ...toShutdown(event), isStalled: end?.value.withStalledConnection.includes(event.value.node) }));
}

/** Returns null if the run had no graceful shutdown to check. */
export function checkShutdowns(run: ServiceRun): CheckerResult | null {
  const underLoad = undisturbedShutdowns(run).filter(({ closedServer, wasKilled }) => closedServer || wasKilled);
  const shutdowns = [...underLoad, ...finalShutdowns(run).filter(({ isStalled }) => !isStalled)];
  if (shutdowns.length === 0) {
    return null;
  }

  const anomalies = new AnomalyCollector();
  const failures = indexPeriods(run.failures);
  const failedBy = failureFinder(run, failures);
  const timeouts = Map.groupBy(
    run.history.filter(({ error }) => error?.code === 'timeout'),
    ({ node }) => node,
  );
  for (const [position, shutdown] of shutdowns.entries()) {
    const { node, index, beginNs, durationNs, wasKilled, closedServer } = shutdown;
    const subject = `${node} got SIGTERM at ${formatElapsed(beginNs)}${closedServer ? ' and closed its server' : ''}`;
    for (const failure of closedServer ? [...droppedBy(shutdown, failures), ...failedBy(shutdown)] : []) {
      const { invocation, completion, kind, endNs } = failure;
      const outcome = `${kind === 'status' ? 'failed' : 'cut off'} a request that it had accepted`;
      anomalies.add('dropped-request', completion.index, () => ({
        sentence: `${subject}, but at ${formatElapsed(endNs)} it ${outcome}: ${describeError(failure)}.`,
        operations: [invocation.index, completion.index],
        nodes: [node],
      }));
    }

    // A late exit is excused if requests to the node had timed out before the signal, because it
    // may still be working through a backlog.
    const hasBacklog = position < underLoad.length && (timeouts.get(node)?.[0]?.time ?? Infinity) < beginNs;
    if (wasKilled && !hasBacklog) {
      anomalies.add('shutdown-timeout', index, () => ({
        sentence: `${subject}, but had to be killed ${formatElapsed(durationNs)} later${describeHandles(shutdown)}.`,
        operations: [index],
        nodes: [node],
      }));
    }
  }
  const result = anomalies.verdict({ shutdowns: shutdowns.length }, () => [true, describeValid(shutdowns, underLoad)]);
  return { ...result, hasCaveat: shutdowns.some(({ wasKilled }) => wasKilled) || undefined };
}

/** Only a shutdown under load has requests to drop. */
function describeValid(all: readonly Shutdown[], underLoad: readonly Shutdown[]): string {
  const late = all.filter(({ wasKilled }) => wasKilled).length;
  const drained = underLoad.filter(({ closedServer }) => closedServer).length;
  const parts = [
    `${plural(all.length - late, 'graceful shutdown')} ended in time`,
    drained > 0 && `${drained} under load dropped no request`,
    late > 0 && `${late} took too long, which a backlog of requests may explain`,
  ];
  return parts.filter(Boolean).join('; ');
}

function describeHandles({ handles }: Shutdown): string {
  return handles.length === 0 ? '' : `: it was kept alive by ${handles.join(', ')}`;
}

/**
 * Returns the requests that the server had accepted, but dropped during the shutdown. Other lost
 * connections do not count: a request may be in flight while the server closes an idle connection,
 * and no program can prevent that.
 */
function droppedBy(shutdown: Shutdown, failures: IntervalIndex<FailedRequest>): FailedRequest[] {
  const lost = failures
    .overlapping(shutdown.beginNs, shutdown.endNs)
    .filter((failure) => failure.node === shutdown.node && isLost(failure));
  // `unansweredNs` says when the server accepted each request that it never answered, relative to
  // the SIGTERM. Match each of these times with a different lost request that was then in flight.
  return shutdown.unansweredNs.flatMap((offsetNs) => {
    const acceptedNs = shutdown.beginNs + offsetNs;
    const index = lost.findIndex(({ beginNs, endNs }) => beginNs <= acceptedNs && acceptedNs <= endNs);
    return index < 0 ? [] : lost.splice(index, 1);
  });
}

function isLost({ completion }: FailedRequest): boolean {
  return completion.error?.code === 'connection-lost';
}

/**
 * Finds the requests that were in progress at a SIGTERM and then got an error response, as
 * happens if a program closes its database pool before its server. These cases do not count:
 * - The status is 503, which is the proper way to reject a request.
 * - The node was already failing, or the same error also occurs without a fault.
 * - The nodes may call each other, so that another node may have caused the error.
 */
function failureFinder(
  { history, successes, failures, disruptions }: ServiceRun,
  byTime: IntervalIndex<FailedRequest>,
) {
  const served = Map.groupBy(successes, ({ node }) => node);
  const failed = Map.groupBy(failures, ({ node }) => node);
  const callsPeers = lastEvent(history, 'connections')?.value.some(({ to }) => served.has(to));
  const faulty = indexPeriods(disruptions);
  const usualMessages = new Set(
    failures.filter(({ beginNs, endNs }) => !faulty.has(beginNs, endNs)).map(messagePattern),
  );

  return ({ node, beginNs }: Shutdown): FailedRequest[] => {
    const lastEndNs = (byNode: typeof served): number => lastEndedBy(beginNs - 1, byNode.get(node))?.endNs ?? 0;
    if (callsPeers !== false || lastEndNs(served) <= lastEndNs(failed)) {
      return [];
    }
    return byTime
      .overlapping(beginNs, beginNs)
      .filter((failure) => failure.node === node && failure.kind === 'status' && failure.status !== 503)
      .filter((failure) => failure.beginNs < beginNs && beginNs < failure.endNs)
      .filter((failure) => !usualMessages.has(messagePattern(failure)));
  };
}

export const abruptExitWarning =
  'a deployment drops requests, because the program does not close its server on SIGTERM';

const stalledExitWarning =
  'a node did not exit after the final SIGTERM, while a fault had left one of its connections half-open or retransmitting: give the shutdown a timeout';

/** Warns of dropped requests and late exits that `checkShutdowns` does not count as anomalies. */
export function shutdownWarnings(run: ServiceRun, { isSimulated }: { readonly isSimulated: boolean }): string[] {
  const lost = indexPeriods(run.failures.filter(isLost));
  if (isSimulated) {
    const abrupt = undisturbedShutdowns(run).filter(({ closedServer }) => !closedServer);
    return [
      ...(abrupt.some((shutdown) => droppedBy(shutdown, lost).length > 0) ? [abruptExitWarning] : []),
      ...(finalShutdowns(run).some(({ isStalled }) => isStalled) ? [stalledExitWarning] : []),
    ];
  }
  const signals = run.disruptions.filter(({ kind }) => kind === 'sigterm');
  return signals.some(({ beginNs, endNs }) => lost.has(beginNs, endNs))
    ? ['requests were cut off after SIGTERM; only a simulation can tell whether the program had accepted them']
    : [];
}
