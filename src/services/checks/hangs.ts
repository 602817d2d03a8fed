import { formatDuration, formatElapsed, plural } from '../../base/format.ts';
import type { Checks } from '../../checker/health/recorded-run.ts';
import { excusingFaults, overlap, type Period } from '../../checker/health/timeline.ts';
import { AnomalyCollector } from '../../checker/verdict.ts';
import { type HarnessEvent, lastEvent } from '../../history/events.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import type { ServiceSpec } from '../inputs.ts';
import { withBackoff } from './disruptions.ts';

type ExpectedErrors = ServiceSpec['system']['expectedErrors'];
type Hang = HarnessEvent<'hangs'>['value']['hangs'][number] & { readonly startNs: number };

/** An operation that timed out, with the period in which its request may have reached the node. */
interface Timeout extends Period {
  readonly invocation: Operation;
}

/**
 * Reports a `hang` for each request or cron job that a simulated service never finished. The
 * harness lists them in a `hangs` event at the end of the run. A hang is excused if it may be due
 * to a half-open connection, whose peer vanished without closing it. It is also excused if the
 * client's operation may block by design, or its timeout matches `expectedErrors`. An excused hang
 * that may be a bug causes a warning.
 */
export function checkHangs(history: readonly Operation[], expectedErrors: ExpectedErrors): Checks {
  const event = lastEvent(history, 'hangs');
  if (event === undefined) {
    return { results: {}, warnings: [] };
  }

  const wait = formatDuration(event.value.waitedMs * 1e6);
  const { expected, unexpected } = splitTimeouts(history, expectedErrors);
  const hangs = event.value.hangs
    .filter(({ halfOpen }) => halfOpen === undefined)
    .map((hang) => ({ ...hang, startNs: Math.max(0, (event.time ?? 0) - hang.ageNs) }))
    .sort((a, b) => b.ageNs - a.ageNs);
  const unexcused = unexcusedHangs(hangs, expected, unexpected);

  const found = new AnomalyCollector();
  for (const hang of unexcused) {
    const { node, request, startNs } = hang;
    // Cite the latest timed-out operation that may have sent the request.
    const call = unexpected.findLast((timeout) => precedes(timeout, hang));
    const { index } = call?.invocation ?? event;
    const start = formatElapsed(startNs);
    const problem =
      request === undefined
        ? `The cron job ${node} started at ${start}, and had not exited`
        : `${node} received ${request} at ${start}, and had not responded`;
    const sentence = `${problem} after ${wait} without faults.`;
    found.add('hang', index, () => ({
      sentence,
      operations: [index],
      nodes: [node],
      details: { startNs, work: request ?? node },
    }));
  }
  const excused = hangs.length - found.total;
  const note = excused === 0 ? '' : `, besides ${excused} that expected timeouts may explain`;
  const reason = `${plural(found.total, 'request or job', 'requests or jobs')} never ended${note}; if the nodes are replicas that may drop requests, set kind: 'replicated'`;
  const ambiguous = found.total > 0 ? [] : hangs.flatMap((hang) => ambiguousHangWarnings(hang, unexpected));
  return {
    results: { hangs: found.total === 0 ? null : { valid: false, reason, ...found.result() } },
    warnings: [...new Set([...halfOpenWarnings(event), ...ambiguous])],
  };
}

/**
 * Returns the hangs that the expected timeouts cannot account for. The history does not say which
 * operation sent a request, so each expected timeout excuses one hang that it may have sent.
 * `hangs` are in the order of their start, and each takes the timeout that ends first. That excuses
 * as many as possible.
 */
function unexcusedHangs(hangs: readonly Hang[], expected: readonly Timeout[], unexpected: readonly Timeout[]): Hang[] {
  const unused = expected.toSorted((a, b) => a.endNs - b.endNs);
  const unmatched: Hang[] = [];
  for (const hang of hangs) {
    const index = unused.findIndex((timeout) => mayHaveSent(timeout, hang));
    if (index < 0) {
      unmatched.push(hang);
    } else {
      unused.splice(index, 1);
    }
  }

  // If no other operation can have sent such a request, then an expected one sends several, as a
  // client that retries does. Counting proves nothing about those requests.
  const followsExpected = (hang: Hang) => expected.some((timeout) => precedes(timeout, hang));
  const surplus = unmatched.filter(
    (hang) => followsExpected(hang) && !unexpected.some((timeout) => mayHaveSent(timeout, hang)),
  );
  const repeated = new Set(surplus.map(({ request }) => request));
  return unmatched.filter((hang) => !(repeated.has(hang.request) && followsExpected(hang)));
}

/** Returns the operations that timed out, divided by whether that is allowed. */
function splitTimeouts(history: readonly Operation[], expectedErrors: ExpectedErrors) {
  const faults = excusingFaults(history).map(({ startTime, endTime = Infinity }) =>
    withBackoff({ beginNs: startTime, endNs: endTime }),
  );
  const timeouts = clientPairs(history)
    .filter(({ completion }) => completion?.error?.code === 'timeout')
    .map(({ invocation, completion }): Timeout => {
      const timeout = { invocation, beginNs: invocation.time ?? 0, endNs: completion?.time ?? 0 };
      // A fault, or a chain of them, can delay a request until after its operation has timed out.
      for (const fault of faults) {
        if (overlap(fault, timeout)) {
          timeout.endNs = Math.max(timeout.endNs, fault.endNs);
        }
      }
      return timeout;
    });

  const traits = traitsOf(history);
  const isExpected = ({ invocation }: Timeout) =>
    traits.mayBlock(invocation) || isTimeoutExpected(invocation, expectedErrors);
  return { expected: timeouts.filter(isExpected), unexpected: timeouts.filter((timeout) => !isExpected(timeout)) };
}

function isTimeoutExpected({ f }: Operation, expectedErrors: ExpectedErrors): boolean {
  return expectedErrors.some(({ source, flags }) => new RegExp(source, flags).test(`${f}: timed out`));
}

function precedes({ invocation, beginNs }: Timeout, { node, startNs }: Hang): boolean {
  return invocation.node === node && beginNs <= startNs;
}

function mayHaveSent(timeout: Timeout, hang: Hang): boolean {
  return precedes(timeout, hang) && hang.startNs <= timeout.endNs;
}

/**
 * Warns about hangs during which a connection was half-open. The warnings omit counts and the node
 * that handled the request, so that a swarm can group equal warnings across runs.
 */
function halfOpenWarnings({ value }: HarnessEvent<'hangs'>): string[] {
  return value.hangs
    .filter(({ halfOpen }) => halfOpen !== undefined)
    .map(({ node, request, halfOpen }) => {
      const subject = request === undefined ? `the cron job ${node}` : 'a handler';
      return `${subject} hung for over a minute while ${halfOpen} was half-open: the peer had vanished, and no timeout or TCP keep-alive noticed`;
    });
}

/**
 * Warns if a hang was excused by an expected timeout, although it may belong to another operation
 * that must not hang. The history does not say which of the two sent the request.
 */
function ambiguousHangWarnings(hang: Hang, unexpected: readonly Timeout[]): string[] {
  const pending = unexpected.filter((timeout) => mayHaveSent(timeout, hang));
  return pending.map(
    ({ invocation: { f } }) =>
      `${f} may hang: a request never ended, but it may also belong to an operation whose timeouts are in expectedErrors. To check, run without that operation`,
  );
}
