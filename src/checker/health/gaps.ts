// Turns a gap of a stuck cluster into an anomaly. The run knew what was missing at the end of its
// wait. The history adds since when, and after which fault.

import { formatElapsed } from '../../base/format.ts';
import { eventsOf, type HarnessEvent } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import { isServed, traitsOf } from '../../history/operation-traits.ts';
import type { FailingOperation, Gap } from '../../history/settlement.ts';
import { mask } from '../mask.ts';
import type { Anomaly, FaultRecord } from '../verdict.ts';
import { crashMessage } from './crashes.ts';
import { noticedFaults } from './excuses.ts';
import { type Request, requestsOf } from './failed-requests.ts';
import { extractFaults, mayHaveEffect } from './faults.ts';
import { finalRestartIndex } from './final-restart.ts';

/**
 * Advice for users whose client threw `Refused` without an error code. The checker cannot tell
 * whether such a refusal is an outage or a normal response.
 */
export const declinedAdvice = "If this is a normal response, have the client throw `new Refused(reason, 'declined')`.";

/** `event` is the `settle` event that has the gap. */
export function toAnomaly(gap: Gap, event: HarnessEvent<'settle'>, history: History): Anomaly {
  const { kind = 'no-recovery', nodes, details, failing, silentMs } = gap;
  const sentences = [gap.sentence];
  const operations = [event.index];

  if (silentMs !== undefined) {
    sentences.push(describeSilence((event.time ?? 0) - silentMs * 1e6, extractFaults(history).filter(mayHaveEffect)));
  }
  if (failing !== undefined) {
    const failures = lastFailures(failing, history.slice(0, event.index));
    const last = failures.at(-1)?.completion;
    const advice = last?.type === 'fail' && failing.code === 'refused' ? [declinedAdvice] : [];
    sentences.push(...describeOnset(failures[0], history), `The last error: ${failing.message}.`, ...advice);
    operations.unshift(...(last === undefined ? [] : [last.index]));
  }
  const anomaly = { kind, sentence: sentences.join(' '), operations, nodes, ...(details && { details }) };
  if (gap.kind !== undefined) {
    return anomaly;
  }
  const error = lastCrash(gap, event, history) ?? commonestError(gap, event, history);
  return { ...anomaly, details: { condition: event.value.condition, ...(error && { error }), ...details } };
}

/** Clients get the same errors from every node that keeps crashing, whatever the reason is. */
function lastCrash(
  { nodes = [] }: Gap,
  { index, value: { condition, evidence } }: HarnessEvent<'settle'>,
  history: History,
): string | undefined {
  if (condition !== 'nodes-serve' || evidence !== 'certain') {
    return undefined;
  }
  const crash = eventsOf(history.slice(0, index), 'node-crash').findLast(({ value }) => nodes.includes(value.node));
  return crash && crashMessage(crash.value.output, crash.value.cause);
}

/** The messages of these errors vary with the backend, the timeout or the nodes that were tried. */
const selfExplainingCodes = ['timeout', 'connection-lost', 'connection-refused', 'no-leader'];

/**
 * Returns the error that the gap's nodes gave most often during the wait. It identifies the failure
 * across runs, whereas the last error, and the request that got it, depend on the seed. Errors
 * that ceased in the first half of the wait are the passing effects of a fault.
 */
function commonestError(
  { nodes = [], failing }: Gap,
  { index, time = 0, value }: HarnessEvent<'settle'>,
  history: History,
): string | undefined {
  const failed = requestsOf(history.slice(0, index))
    .filter(({ outcome, beginNs }) => !isServed(outcome) && beginNs >= time - value.durationNs)
    .filter(({ invocation, node }) => nodes.includes(node) || nodes.includes(invocation.node ?? node))
    .filter(({ invocation }) => failing === undefined || invocation.f === failing.f)
    .toArray();
  const late = failed.filter(({ endNs }) => endNs >= time - value.durationNs / 2);
  const errors = (late.length > 0 ? late : failed)
    .flatMap(({ completion }) => completion.error ?? [])
    .map(({ code, message, request = '' }) =>
      selfExplainingCodes.includes(code) ? code : message.replace(request, '').replace(/^[:\s]+/, ''),
    );
  const groups = [...Map.groupBy(errors, mask).values()];
  return groups.sort((a, b) => b.length - a.length)[0]?.[0];
}

/**
 * Returns the last series of failures with this operation name, node, key and error code, oldest
 * first. Successes may be mixed in. The search goes backwards, and stops at a run of successes that
 * is over ten times the average distance between failures. For example, if one call in 4 fails, it
 * stops after more than 40 successes in a row.
 */
function lastFailures({ node, f, key, code, failed, attempted }: FailingOperation, history: History) {
  const traits = traitsOf(history);
  const calls = requestsOf(history)
    .filter(({ invocation }) => invocation.node === node && invocation.f === f)
    .filter(({ invocation }) => key === undefined || traits.keysOf(invocation).includes(key))
    .toArray();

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
function describeOnset(first: Request | undefined, history: History): string[] {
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
 * Says since when a subscription has delivered nothing, and names the first fault in that period,
 * or else the last fault before it.
 */
function describeSilence(sinceNs: number, faults: readonly FaultRecord[]): string {
  const silence = `It has been silent since ${formatElapsed(sinceNs)}`;
  const fault = faults.find(({ endTime = sinceNs }) => endTime >= sinceNs) ?? faults.at(-1);
  if (fault === undefined) {
    return `${silence}.`;
  }
  const order = fault.startTime > sinceNs ? 'next' : 'previous';
  return `${silence}; the ${order} fault was ${fault.nemesis} ${fault.description} at ${formatElapsed(fault.startTime)}.`;
}
