import { formatDuration, formatElapsed, plural } from '../../base/format.ts';
import { lastEvent } from '../../history/events.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';

/**
 * Reports each request or cron job that never ended as a `hang`, unless a half-open connection may
 * be the reason. Returns null if there is none.
 */
export function checkHangs(history: readonly Operation[]): CheckerResult | null {
  const event = lastEvent(history, 'hangs');
  const hangs = event?.value.hangs.filter(({ halfOpen }) => halfOpen === undefined) ?? [];
  if (event === undefined || hangs.length === 0) {
    return null;
  }

  const wait = formatDuration(event.value.waitedMs * 1e6);
  const timedOut = clientPairs(history).filter(({ completion }) => completion?.error?.code === 'timeout');
  const found = new AnomalyCollector();
  for (const { node, request, ageNs } of hangs.sort((a, b) => b.ageNs - a.ageNs)) {
    const startNs = Math.max(0, (event.time ?? 0) - ageNs);
    const call = timedOut.findLast(({ invocation }) => invocation.node === node && (invocation.time ?? 0) <= startNs);
    const { index } = call?.invocation ?? event;
    const start = formatElapsed(startNs);
    const problem =
      request === undefined
        ? `The cron job ${node} started at ${start}, and had not exited`
        : `${node} received ${request} at ${start}, and had not responded`;
    const sentence = `${problem} after ${wait} without faults.`;
    found.add('hang', index, () => ({ sentence, operations: [index], nodes: [node], details: { startNs } }));
  }
  const reason = `${plural(hangs.length, 'request or job', 'requests or jobs')} never ended`;
  return { valid: false, reason, ...found.result() };
}

/** The sentences name no serving node and no count, so that a swarm can group them. */
export function halfOpenWarnings(history: readonly Operation[]): string[] {
  const warnings = (lastEvent(history, 'hangs')?.value.hangs ?? [])
    .filter(({ halfOpen }) => halfOpen !== undefined)
    .map(({ node, request, halfOpen }) => {
      const subject = request === undefined ? `the cron job ${node}` : 'a handler';
      return `${subject} hung for over a minute while ${halfOpen} was half-open: the peer had vanished, and no timeout or TCP keep-alive noticed`;
    });
  return [...new Set(warnings)];
}
