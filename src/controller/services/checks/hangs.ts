import { binarySearch } from '../../../base/binary-search.ts';
import { formatDuration, formatElapsed, formatList, plural } from '../../../base/format.ts';
import { excusingFaults, type Period, withBackoff } from '../../../checker/health/excuses.ts';
import { isTimeoutExpected } from '../../../checker/health/failed-requests.ts';
import type { Checks } from '../../../checker/health/recorded-run.ts';
import { indexPeriods, withoutPeriods } from '../../../checker/health/timeline.ts';
import { AnomalyCollector, type CheckerResult } from '../../../checker/verdict.ts';
import { type HarnessEvent, lastEvent } from '../../../history/events.ts';
import type { History } from '../../../history/history.ts';
import { clientPairs, type Operation } from '../../../history/operation.ts';
import { traitsOf } from '../../../history/operation-traits.ts';
import type { ServiceSpec } from '../inputs.ts';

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
 * client's operation may block by design, or its timeout matches `expectedErrors`. If it may as
 * well belong to an operation that must not hang, the verdict is unknown.
 */
export function checkHangs(history: History, expectedErrors: ExpectedErrors): Checks {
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
    const call = unexpected.lastBefore(hang);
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
  const result = found.total > 0 ? { valid: false, reason, ...found.result() } : doubtAbout(hangs, unexpected);
  return { results: { hangs: result }, warnings: [...new Set(halfOpenWarnings(event))] };
}

/**
 * Returns the hangs that the expected timeouts cannot account for. The history does not say which
 * operation sent a request, so each expected timeout excuses one hang that it may have sent.
 * `hangs` are in the order of their start, and each takes the timeout that ends first. That excuses
 * as many as possible.
 */
function unexcusedHangs(hangs: readonly Hang[], expected: Timeouts, unexpected: Timeouts): Hang[] {
  const used = new Set<Timeout>();
  const unmatched: Hang[] = [];
  for (const hang of hangs) {
    const [sender] = expected
      .sendersOf(hang)
      .filter((timeout) => !used.has(timeout))
      .sort((a, b) => a.endNs - b.endNs);
    if (sender === undefined) {
      unmatched.push(hang);
    } else {
      used.add(sender);
    }
  }

  // If no other operation can have sent such a request, then an expected one sends several, as a
  // client that retries does. Counting proves nothing about those requests.
  const followsExpected = (hang: Hang) => expected.lastBefore(hang) !== undefined;
  const surplus = unmatched.filter((hang) => followsExpected(hang) && unexpected.sendersOf(hang).length === 0);
  const repeated = new Set(surplus.map(({ request }) => request));
  return unmatched.filter((hang) => !(repeated.has(hang.request) && followsExpected(hang)));
}

/** Returns the operations that timed out, divided by whether that is allowed. */
function splitTimeouts(history: History, expectedErrors: ExpectedErrors) {
  const faults = excusingFaults(history).map(({ startTime, endTime = Infinity }) =>
    withBackoff({ beginNs: startTime, endNs: endTime }),
  );
  const calm = withoutPeriods([{ beginNs: 0, endNs: Infinity }], faults);
  const timeouts = clientPairs(history)
    .filter(({ completion }) => completion?.error?.code === 'timeout')
    .map(({ invocation, completion }): Timeout => {
      const endNs = completion?.time ?? 0;
      // A fault, or a chain of them, can delay a request until after its operation has timed out.
      const next = calm[binarySearch(0, calm.length, (i) => calm[i]!.endNs > endNs)];
      return { invocation, beginNs: invocation.time ?? 0, endNs: Math.max(endNs, next?.beginNs ?? Infinity) };
    });

  const traits = traitsOf(history);
  const isExpected = ({ invocation }: Timeout) =>
    traits.mayBlock(invocation) || isTimeoutExpected(invocation.f, expectedErrors);
  return {
    expected: indexTimeouts(timeouts.filter(isExpected)),
    unexpected: indexTimeouts(timeouts.filter((timeout) => !isExpected(timeout))),
  };
}

type Timeouts = ReturnType<typeof indexTimeouts>;

function indexTimeouts(timeouts: readonly Timeout[]) {
  const groups = Map.groupBy(timeouts, ({ invocation }) => invocation.node);
  const byNode = new Map([...groups].map(([node, group]) => [node, indexPeriods(group)]));
  return {
    lastBefore: ({ node, startNs }: Hang) => byNode.get(node)?.findLast(-Infinity, startNs, () => true),
    /** The operations that may have sent the request. */
    sendersOf: ({ node, startNs }: Hang) => byNode.get(node)?.overlapping(startNs, startNs) ?? [],
  };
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
 * Returns an unknown verdict if a hang that an expected timeout has excused may belong to another
 * operation, and otherwise null. The history does not say which of the two sent the request.
 */
function doubtAbout(hangs: readonly Hang[], unexpected: Timeouts): CheckerResult | null {
  const names = new Set(hangs.flatMap((hang) => unexpected.sendersOf(hang)).map(({ invocation }) => invocation.f));
  if (names.size === 0) {
    return null;
  }
  const reason = `${formatList([...names].sort())} may hang: a request never ended, but it may also belong to an operation whose timeouts are in expectedErrors. To check, run without that operation, or without that entry`;
  return { valid: 'unknown', reason, anomalies: [] };
}
