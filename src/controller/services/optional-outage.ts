// Blames the outage of an optional dependency for a request that failed or timed out. An unrelated
// bug may strike during an outage too, so the history must show that such failures come and go with
// the outage. The explanation then uses traces to name the request's handler, its call to the
// dependency, and the source line of that call.
//
// A dependency is *optional* if the service must keep working without it, as with a cache.

import { formatCount, formatList, plural } from '../../base/format.ts';
import { withBackoff } from '../../checker/health/excuses.ts';
import {
  type FailedRequest,
  failedRequests,
  messagePattern,
  type Request,
  requestsOf,
} from '../../checker/health/failed-requests.ts';
import { indexPeriods, overlap, timeUnderLoad } from '../../checker/health/timeline.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import { isEvent } from '../../history/events.ts';
import { nodesWith } from '../../history/fault-events.ts';
import type { Operation } from '../../history/operation.ts';
import type { DiagramRow } from '../../system/explanation.ts';
import type { TraceExplainer } from '../../system/observer.ts';
import { type Disruption, disruptionsOf, excuseFinder } from './checks/disruptions.ts';
import type { ServiceRun } from './checks/errors.ts';
import type { ServiceSpec } from './inputs.ts';

/**
 * The significance level: an outage is blamed only if the probability that the failures coincide
 * with it by chance is at most this.
 */
const maxChance = 0.01;

/** The effects of a fault that make a dependency unavailable, each with its word in the report. */
const outageStates = [
  ['down', 'down'],
  ['paused', 'paused'],
  ['cut', 'unreachable'],
] as const;

/**
 * Returns an entry for the anomaly's explanation that blames the failed request on the outage of an
 * optional dependency, or null if the evidence is insufficient.
 */
export function optionalOutageRow(
  { kind, operations }: Anomaly,
  history: readonly Operation[],
  spec: ServiceSpec,
  traces: Required<Pick<TraceExplainer, 'describeCall'>>,
): DiagramRow | null {
  if (kind !== 'unexplained-timeout' && kind !== 'unexplained-error') {
    return null;
  }
  const requests = requestsOf(history).toArray();
  const failures = failedRequests(requests, undefined, (text) => text).toArray();
  const failure = failures.find(({ completion }) => operations.includes(completion.index));
  const disruptions = disruptionsOf(history, spec);
  const outages = disruptions.filter(
    (disruption) => disruption.kind === 'optional-outage' && failure !== undefined && overlap(disruption, failure),
  );
  if (failure === undefined || outages.length === 0) {
    return null;
  }

  const { node, invocation, endNs } = failure;
  const isComparable = (request: Request) => request.node === node && request.invocation.f === invocation.f;
  const alike = failures.filter((other) => isComparable(other) && messagePattern(other) === messagePattern(failure));
  const share = describeCorrelation(requests.filter(isComparable), alike, outages, { history, disruptions });
  if (share === null) {
    return null;
  }

  const missing = outages.flatMap(({ fault = {}, name }) =>
    outageStates.flatMap(([effect, state]) =>
      nodesWith(fault, effect)
        .filter((dependency) => spec.system.optionalDependencies.includes(dependency))
        .map((dependency) => ({ dependency, clause: `${dependency} is ${state} in fault ${name}` })),
    ),
  );
  const dependencies = [...new Set(missing.map(({ dependency }) => dependency))];
  const call = traces.describeCall(dependencies);
  const [verb, outcome] = failure.kind === 'timeout' ? ['waits for', 'time out'] : ['fails without', 'fail this way'];
  const hasExcused = alike.some((request) => outages.some((outage) => outage.excuses(request)));
  const text = [
    `The request \`${invocation.f}\` on ${node} ${verb} the optional dependency \`${(call?.nodes ?? dependencies).join('` or `')}\``,
    `While ${formatList(missing.map(({ clause }) => clause))}, ${share} ${outcome}, and none does without a fault`,
    ...(hasExcused
      ? ['The verdict counts the failures on all nodes, but not those at the start or end of the outage']
      : []),
    ...(call === null ? [] : [call.text]),
  ].join('. ');
  const row = { kind: 'event', priority: 1, isCited: true, isViolation: true } as const;
  return { ...row, timeNs: endNs, nodes: [node], text, source: call?.source };
}

/**
 * Says how many of the requests during the outages failed. Returns null unless three conditions
 * hold: both the first and the last third of those requests have a failure, such failures occur
 * only around faults, and there are too many of them for a coincidence.
 */
function describeCorrelation(
  requests: readonly Request[],
  failures: readonly FailedRequest[],
  outages: readonly Disruption[],
  { history, disruptions }: Pick<ServiceRun, 'history' | 'disruptions'>,
): string | null {
  const failed = new Set(failures.map(({ completion }) => completion));
  const hasFailed = ({ completion }: Request): boolean => failed.has(completion);
  // Leave out requests that succeeded only after healing began, because they may have waited for
  // the dependency to return.
  const healingNs = Math.min(...outages.map(({ fault }) => fault?.stopTime ?? Infinity));
  const during = requests
    .filter((request) => hasFailed(request) || request.endNs < healingNs)
    .filter((request) => outages.every((outage) => overlap(outage, request)))
    .sort((a, b) => a.beginNs - b.beginNs);
  const third = Math.ceil(during.length / 3);
  const spansOutage = during.slice(0, third).some(hasFailed) && during.slice(-third).some(hasFailed);

  // Requests may rightly fail while the nodes start, and once the harness stops them at the end.
  const { beginNs } = timeUnderLoad(history);
  const stop = history.find((operation) => isEvent(operation, 'final-shutdown') || isEvent(operation, 'final-restart'));
  const findExcuse = excuseFinder(disruptions);
  const faulty = indexPeriods(disruptions.map((fault) => withBackoff(fault)));
  const failsOnlyAroundFaults = failures
    .filter((failure) => failure.beginNs >= beginNs && failure.endNs < (stop?.time ?? Infinity))
    .every((failure) => faulty.has(failure.beginNs, failure.endNs) || findExcuse(failure) !== undefined);

  // Fisher's exact test: if the failures were spread at random over the requests during the outage
  // and the successful ones outside it, how likely would all of them fall into the outage?
  const successCount = (list: readonly Request[]) => list.filter(({ completion }) => completion.type === 'ok').length;
  const total = during.length + successCount(requests) - successCount(during);
  const failedDuring = during.filter(hasFailed);
  const chance = failedDuring.reduce((product, _, drawn) => (product * (during.length - drawn)) / (total - drawn), 1);

  return spansOutage && failsOnlyAroundFaults && chance <= maxChance
    ? `${formatCount(failedDuring.length)} of ${plural(during.length, 'such request')}`
    : null;
}
