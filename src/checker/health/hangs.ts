import { formatDuration, formatElapsed, plural } from '../../base/format.ts';
import { eventsOf, isEventStart, lastEvent } from '../../history/events.ts';
import { clientPairs, type Operation, type Pair } from '../../history/operation.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';

/**
 * Reports a `hang` for each request or cron job that a simulated service never finished. The
 * harness lists them in a `hangs` event at the end of the run. A hang is excused if it may be due
 * to a half-open connection, whose peer vanished without closing it. It is also excused if the
 * client's operation may block by design, or its timeout matches `expectedErrors`. Returns null if
 * there is nothing to report.
 */
export function checkHangs(history: readonly Operation[], expectedErrors: readonly RegExp[]): CheckerResult | null {
  const event = lastEvent(history, 'hangs');
  const hangs = event?.value.hangs.filter(({ halfOpen }) => halfOpen === undefined) ?? [];
  if (event === undefined || hangs.length === 0) {
    return null;
  }

  const wait = formatDuration(event.value.waitedMs * 1e6);
  const { excused, unexcused } = splitTimeouts(history, expectedErrors);
  const found = new AnomalyCollector();
  for (const { node, request, ageNs } of hangs.sort((a, b) => b.ageNs - a.ageNs)) {
    const startNs = Math.max(0, (event.time ?? 0) - ageNs);
    if (excused.some((pair) => mayHaveSent(pair, node, startNs))) {
      continue;
    }
    // Cite the latest timed-out operation that may have sent the request.
    const call = unexcused.findLast((pair) => mayHaveSent(pair, node, startNs));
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
  return found.total === 0 ? null : { valid: false, reason, ...found.result() };
}

/** Returns the operations that timed out, divided by whether that is allowed. */
function splitTimeouts(history: readonly Operation[], expectedErrors: readonly RegExp[]) {
  const traits = traitsOf(history);
  const isExcused = ({ invocation }: Pair) =>
    traits.mayBlock(invocation) || isTimeoutExpected(invocation, expectedErrors);
  const timedOut = clientPairs(history).filter(({ completion }) => completion?.error?.code === 'timeout');
  return { excused: timedOut.filter(isExcused), unexcused: timedOut.filter((pair) => !isExcused(pair)) };
}

function isTimeoutExpected({ f }: Operation, expectedErrors: readonly RegExp[]): boolean {
  return expectedErrors.some((pattern) => `${f}: timed out`.search(pattern) >= 0);
}

/**
 * Whether an operation may have sent the request that reached `node` at `arrivedNs`. Its completion
 * time is ignored, because a partition can delay a request until after the operation has timed out.
 */
function mayHaveSent({ invocation }: Pair, node: string, arrivedNs: number): boolean {
  return invocation.node === node && (invocation.time ?? 0) <= arrivedNs;
}

const slowConvergenceNs = 120e9;
const slowConvergenceWarning =
  'the final state was right only after more than two minutes, as when a job or a stale cache entry expires: if that is too late, set convergenceMs';

/**
 * Warns if the final state took over two minutes to become correct, and about hangs that were
 * excused although they may be bugs.
 */
export function waitWarnings(history: readonly Operation[], expectedErrors: readonly RegExp[]): string[] {
  const tookLong = (name: 'convergence' | 'final-checks', { index, time = 0 }: Operation): boolean => {
    const start = history.findLast((operation) => operation.index < index && isEventStart(operation, name));
    return time - (start?.time ?? time) > slowConvergenceNs;
  };
  const reads = eventsOf(history, 'convergence').filter(({ value }) => value === 'converged');
  const checks = eventsOf(history, 'final-checks').filter(({ value }) => value.every((each) => each.violations === 0));
  const isSlow =
    reads.some((end) => tookLong('convergence', end)) || checks.some((end) => tookLong('final-checks', end));
  return [
    ...halfOpenWarnings(history),
    ...ambiguousHangWarnings(history, expectedErrors),
    ...(isSlow ? [slowConvergenceWarning] : []),
  ];
}

/**
 * Warns about hangs during which a connection was half-open. The warnings omit counts and the node
 * that handled the request, so that a swarm can group equal warnings across runs.
 */
function halfOpenWarnings(history: readonly Operation[]): string[] {
  const warnings = (lastEvent(history, 'hangs')?.value.hangs ?? [])
    .filter(({ halfOpen }) => halfOpen !== undefined)
    .map(({ node, request, halfOpen }) => {
      const subject = request === undefined ? `the cron job ${node}` : 'a handler';
      return `${subject} hung for over a minute while ${halfOpen} was half-open: the peer had vanished, and no timeout or TCP keep-alive noticed`;
    });
  return [...new Set(warnings)];
}

/**
 * Warns if a hang was excused by an expected timeout, although it began during another operation
 * that must not hang. The history does not say which of the two sent the request.
 */
function ambiguousHangWarnings(history: readonly Operation[], expectedErrors: readonly RegExp[]): string[] {
  const event = lastEvent(history, 'hangs');
  if (event === undefined) {
    return [];
  }
  const { excused, unexcused } = splitTimeouts(history, expectedErrors);
  const suspects = event.value.hangs.flatMap(({ node, ageNs, halfOpen }) => {
    const startNs = (event.time ?? 0) - ageNs;
    const wasPending = (pair: Pair) => mayHaveSent(pair, node, startNs) && startNs <= (pair.completion?.time ?? 0);
    const isExcused = halfOpen === undefined && excused.some((pair) => mayHaveSent(pair, node, startNs));
    return isExcused ? unexcused.filter(wasPending).map(({ invocation }) => invocation.f) : [];
  });
  return [...new Set(suspects)].map(
    (f) =>
      `${f} may hang: a request never ended, but it may also belong to an operation whose timeouts are in expectedErrors. To check, run without that operation`,
  );
}
