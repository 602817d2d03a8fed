// Checks that the system works again at the end of a run, when all faults are healed. The
// controller records the outcome of three steps as events in the history:
//
// - `unread`: the final reads did not all succeed.
// - `closing`: the ordinary workload ran again, in search of a *window*, a period in which no
//   operation fails. The event has that window, or the operations that kept failing.
// - `closing-actions`: the operator's actions, such as snapshots, were repeated.
//
// The last two steps are the *closing phase*. This file turns the events into verdicts and
// warnings.

import { formatCount, formatDuration, formatElapsed, plural } from '../../base/format.ts';
import { quantile } from '../../base/quantile.ts';
import type { FailingOperation } from '../../history/event-values.ts';
import { eventsOf, type HarnessEvent, lastEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { isServed, traitsOf } from '../../history/operation-traits.ts';
import { abbreviate, type CheckerResult, formatList } from '../verdict.ts';
import { type Request, requestsOf } from './failed-requests.ts';
import { finalRestartIndex } from './final-restart.ts';
import type { MachineLoad } from './machine.ts';
import { noticedFaults } from './timeline.ts';

/**
 * Reports operations that kept failing during the final reads or the closing phase. Returns null if
 * all final reads succeeded and the closing phase, if there was one, had a window. `machine` tells
 * when the test's host *stalled*: it was so overloaded that failures may not be the system's fault.
 */
export function checkClosing(history: readonly Operation[], machine?: MachineLoad): CheckerResult | null {
  const unread = lastEvent(history, 'unread');
  const closing = lastEvent(history, 'closing');
  const failed = [closing, unread].find((event) => event !== undefined && event.value.failing.length > 0);
  if (failed !== undefined) {
    return reportFailures(failed, history, machine);
  }
  if (unread !== undefined || closing?.value.window === null) {
    const reason = unread === undefined ? 'the closing phase was cut short' : 'the final reads did not all succeed';
    return { valid: 'unknown', reason, anomalies: [] };
  }
  return null;
}

/**
 * Reports an operator's action that worked earlier in the run but kept failing in the closing
 * phase. Returns null if there is none.
 */
export function checkClosingActions(history: readonly Operation[], machine?: MachineLoad): CheckerResult | null {
  const event = lastEvent(history, 'closing-actions');
  const failed = event?.value.find(({ outcome }) => outcome === 'failed' || outcome === 'cut-short');
  if (event === undefined || failed === undefined) {
    return null;
  }
  const { name, outcome, attempts, durationNs, error } = failed;
  const { index, time: endNs = 0 } = event;
  const reason = `the action ${name} still failed after ${plural(attempts, 'attempt')} in ${formatElapsed(durationNs)} without faults`;
  if (outcome === 'cut-short') {
    return { valid: 'unknown', reason: `${reason}, when the closing phase was cut short`, anomalies: [] };
  }
  // An overloaded host excuses the failures only if it stalled for over a quarter of the time,
  // because a brief stall cannot explain why every attempt failed.
  if ((machine?.stalledNs(endNs - durationNs, endNs) ?? 0) > durationNs / 4) {
    return { valid: 'unknown', reason: `${reason}, but an overloaded host may be the cause`, anomalies: [] };
  }
  const sentence = `Although it had worked earlier, ${reason}. The last error: ${error}.`;
  const anomaly = { kind: 'no-recovery', sentence, operations: [index], details: { action: name } };
  return { valid: false, reason, anomalies: [anomaly] };
}

/**
 * How many operations must fail after the recovery timeout to show that the system has not
 * recovered. A single failure may come from a connection that a fault broke, and that was still in
 * a client's pool.
 */
export const minLateFailures = 3;

/**
 * How long after a stall of the host a failure may still be due to that stall. For example, a stall
 * can cause an election, during which later requests time out.
 */
const stallAftermathNs = 5e9;

function reportFailures(
  { f: phase, index, value }: HarnessEvent<'closing' | 'unread'>,
  history: readonly Operation[],
  machine: MachineLoad | undefined,
): CheckerResult {
  const failing = value.failing.toSorted((a, b) => b.failed - a.failed);
  const worst = failing[0]!;
  const nodes = [...new Set(failing.map(({ node }) => node))].sort();
  const kinds = formatList([...new Set(failing.map(({ f }) => f))]);
  const during = phase === 'closing' ? 'load without faults' : 'final reads';
  const reason = `${kinds} still failed on ${formatList(nodes)} after ${formatElapsed(value.durationNs)} of ${during}`;

  const failures = lastFailures(worst, history.slice(0, index));
  // The verdict rests on the last few failures, so it is unknown if a stall may have caused any.
  const decisive = requestsOf(history.slice(0, index))
    .filter(({ outcome }) => outcome === 'failed')
    .slice(-minLateFailures);
  if (decisive.some(({ beginNs, endNs }) => machine?.stalledNs(beginNs - stallAftermathNs, endNs))) {
    return { valid: 'unknown', reason: `${reason}, but an overloaded host may be the cause`, anomalies: [] };
  }

  const last = failures.at(-1)?.completion;
  const isRefusal = last?.type === 'fail' && worst.code === 'refused';
  const sentences = [
    `${reason}: ${formatList(abbreviate(failing, 3, describeShare))}.`,
    ...describeOnset(failures[0], history),
    `The last error: ${worst.message}.`,
    ...(isRefusal ? [declinedAdvice] : []),
  ];
  const operations = last === undefined ? [index] : [last.index, index];
  return {
    valid: false,
    reason,
    anomalies: [{ kind: 'no-recovery', sentence: sentences.join(' '), operations, nodes }],
  };
}

/**
 * Advice for users whose client threw `Refused` without an error code. The checker cannot tell
 * whether such a refusal is an outage or a normal response.
 */
export const declinedAdvice = "If this is a normal response, have the client throw `new Refused(reason, 'declined')`.";

function describeShare({ f, node, key, failed, attempted }: FailingOperation): string {
  return `${formatCount(failed)} of ${plural(attempted, 'call')} of ${f}${key === undefined ? '' : ` for ${key}`} on ${node}`;
}

/**
 * Returns the last streak of failures with this operation name, node, key and error code, oldest
 * first. Successes may be mixed in. The search goes backwards, and stops at a run of successes that
 * is over ten times the average distance between failures. For example, if one call in 4 fails, it
 * stops after more than 40 successes in a row.
 */
function lastFailures({ node, f, key, code, failed, attempted }: FailingOperation, history: readonly Operation[]) {
  const traits = traitsOf(history);
  const calls = requestsOf(history)
    .filter(({ invocation }) => invocation.node === node && invocation.f === f)
    .filter(({ invocation }) => key === undefined || traits.keysOf(invocation).includes(key));

  const failures: Request[] = [];
  let servedCount = 0;
  for (const call of calls.reverse()) {
    if (call.completion.error?.code === code) {
      failures.push(call);
      servedCount = 0;
    } else if (isServed(call.outcome) && failures.length > 0) {
      servedCount++;
    }
    if (servedCount > (10 * attempted) / failed) {
      break;
    }
  }
  return failures.reverse();
}

/** Says when the failures began, and which fault was the last to start before that. */
function describeOnset(first: Request | undefined, history: readonly Operation[]): string[] {
  // Say nothing if the run has reached its final restart of all nodes. The failures are then
  // attributed to that restart, not to a fault.
  if (first === undefined || finalRestartIndex(history) >= 0) {
    return [];
  }
  const fault = noticedFaults(history).findLast((each) => each.startTime <= first.endNs);
  const cause = fault && `after ${fault.nemesis} ${fault.description} at ${formatElapsed(fault.startTime)}`;
  return [`That began at ${formatElapsed(first.endNs)}, ${cause ?? 'before any fault'}.`];
}

/**
 * Warns about what a successful closing phase did not test, and about operations that stayed slow.
 * The warnings contain no counts, so that a swarm can group equal warnings across runs.
 */
export function closingWarnings(history: readonly Operation[]): string[] {
  // Use the first closing phase. A later one follows the restart of all nodes, so it tests new
  // processes that no fault has hit.
  const [closing] = eventsOf(history, 'closing');
  if (closing?.value.window == null) {
    return [];
  }
  const { isReduced, untestedNodes, untestedKinds } = closing.value.window;
  return [
    ...(isReduced ? [reducedLoadWarning] : []),
    ...untestedNodes.map((node) => `${node} served only probes and final reads after the faults`),
    ...untestedKinds.map((f) => `no ${f} succeeded in the closing phase, so its recovery was not tested`),
    ...(lastEvent(history, 'closing-actions')?.value ?? [])
      .filter(({ outcome }) => outcome === 'excused')
      .map(({ name, error }) => `the action ${name} did not work in the closing phase, which may be normal: ${error}`),
    ...slowKinds(closing, history).map(
      (f) => `${f} stayed ${slowdown} times slower after the faults, at over ${formatDuration(slowNs)}`,
    ),
  ];
}

const reducedLoadWarning =
  "operations kept failing after the faults, so recovery was shown only under a reduced load of one operation at a time: the system is slow to recover or has lost capacity, --rate is too high, or a conflict needs `new Refused(reason, 'conflict')`";

/** An operation has stayed slow if its latency has grown by this factor and exceeds `slowNs`. */
const slowdown = 10;
const slowNs = 250e6;

/**
 * Returns the names of the operations whose median latency is far higher in the closing phase than
 * before the first fault.
 */
function slowKinds({ time = 0, value }: HarnessEvent<'closing'>, history: readonly Operation[]): string[] {
  const traits = traitsOf(history);
  const successes = requestsOf(history).filter(
    ({ completion }) => completion.type === 'ok' && !traits.mayBlock(completion),
  );
  const firstFaultNs = noticedFaults(history)[0]?.startTime ?? 0;
  const medianNs = (f: string, fromNs: number, toNs: number) => {
    const calls = successes.filter(
      ({ invocation, beginNs, endNs }) => invocation.f === f && fromNs <= beginNs && endNs <= toNs,
    );
    return quantile(Float64Array.from(calls, ({ beginNs, endNs }) => endNs - beginNs).sort(), 0.5) ?? Number.NaN;
  };
  return [...new Set(successes.map(({ invocation }) => invocation.f))].filter(
    (f) => medianNs(f, time - value.durationNs, time) > Math.max(slowNs, slowdown * medianNs(f, 0, firstFaultNs)),
  );
}
