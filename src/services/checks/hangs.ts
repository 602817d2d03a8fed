import { formatDuration, formatElapsed, plural } from '../../base/format.ts';
import type { Checks } from '../../checker/health/recorded-run.ts';
import { AnomalyCollector } from '../../checker/verdict.ts';
import type { PendingWork } from '../../cluster/inspector.ts';
import { type HarnessEvent, lastEvent } from '../../history/events.ts';
import { clientPairs, type Operation, type Pair } from '../../history/operation.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import type { ServiceSpec } from '../inputs.ts';

type ExpectedErrors = ServiceSpec['system']['expectedErrors'];
type Hang = Pick<PendingWork, 'node' | 'startNs'>;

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
  const { excused, unexcused } = splitTimeouts(history, expectedErrors);
  const hangs = event.value.hangs
    .filter(({ halfOpen }) => halfOpen === undefined)
    .map((hang) => ({ ...hang, startNs: Math.max(0, (event.time ?? 0) - hang.ageNs) }));
  const isExcused = (hang: Hang) => excused.some((pair) => mayHaveSent(pair, hang));

  const found = new AnomalyCollector();
  for (const hang of hangs.filter((each) => !isExcused(each)).sort((a, b) => b.ageNs - a.ageNs)) {
    const { node, request, startNs } = hang;
    // Cite the latest timed-out operation that may have sent the request.
    const call = unexcused.findLast((pair) => mayHaveSent(pair, hang));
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
  const reason = `${plural(found.total, 'request or job', 'requests or jobs')} never ended; if the nodes are replicas that may drop requests, set kind: 'replicated'`;
  const ambiguous = hangs.filter(isExcused).flatMap((hang) => ambiguousHangWarnings(hang, unexcused));
  return {
    results: { hangs: found.total === 0 ? null : { valid: false, reason, ...found.result() } },
    warnings: [...new Set([...halfOpenWarnings(event), ...ambiguous])],
  };
}

/** Returns the operations that timed out, divided by whether that is allowed. */
function splitTimeouts(history: readonly Operation[], expectedErrors: ExpectedErrors) {
  const traits = traitsOf(history);
  const isExcused = ({ invocation }: Pair) =>
    traits.mayBlock(invocation) || isTimeoutExpected(invocation, expectedErrors);
  const timedOut = clientPairs(history).filter(({ completion }) => completion?.error?.code === 'timeout');
  return { excused: timedOut.filter(isExcused), unexcused: timedOut.filter((pair) => !isExcused(pair)) };
}

function isTimeoutExpected({ f }: Operation, expectedErrors: ExpectedErrors): boolean {
  return expectedErrors.some(({ source, flags }) => new RegExp(source, flags).test(`${f}: timed out`));
}

/**
 * Whether an operation may have sent the request that reached `node` at `startNs`. Its completion
 * time is ignored, because a partition can delay a request until after the operation has timed out.
 */
function mayHaveSent({ invocation }: Pair, { node, startNs }: Hang): boolean {
  return invocation.node === node && (invocation.time ?? 0) <= startNs;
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
 * Warns if a hang was excused by an expected timeout, although it began during another operation
 * that must not hang. The history does not say which of the two sent the request.
 */
function ambiguousHangWarnings(hang: Hang, unexcused: readonly Pair[]): string[] {
  const pending = unexcused.filter((pair) => mayHaveSent(pair, hang) && hang.startNs <= (pair.completion?.time ?? 0));
  return pending.map(
    ({ invocation: { f } }) =>
      `${f} may hang: a request never ended, but it may also belong to an operation whose timeouts are in expectedErrors. To check, run without that operation`,
  );
}
