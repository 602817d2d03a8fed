import { plural } from '../base/format.ts';
import { addToList } from '../base/multimap.ts';
import { recordOf } from '../base/value-checks.ts';
import { indicesOf, type Operation, type Pair, RejectedOperationError } from '../history/operation.ts';
import { checkAcksDelivered, type DurabilityResult } from './total-order/acknowledged.ts';
import { checkLog, Log } from './total-order/log.ts';
import { type Observations, observe, totalOrderVocabulary } from './total-order/observations.ts';
import { checkPositionGaps, checkRealtimeOrder, PositionClaims } from './total-order/realtime.ts';
import { checkViews } from './total-order/views.ts';
import {
  type Anomaly,
  AnomalyCollector,
  abbreviate,
  type CheckerResult,
  formatList,
  sortedIndices,
} from './verdict.ts';
import { validatedCalls } from './vocabulary.ts';

/**
 * Checks total-order broadcast, based on the acknowledgements that clients received and the
 * messages that nodes delivered. The guarantees are listed below, each with the anomaly that is
 * reported if it is violated:
 * - Total order: no two nodes, or two boots of one node, deliver different messages at the same
 *   position (`split-brain`) or deliver two messages in different orders (`reordered`). Each node
 *   delivers a message at most once (`duplicated`) and leaves no gaps (`gap`).
 * - Integrity: nodes only deliver messages that were previously broadcast (`phantom`) and whose
 *   broadcast did not fail (`failed-but-delivered`). An acknowledgement names the correct message
 *   and the position at which it is delivered (`wrong-ack`).
 * - Durability: every node delivers every acknowledged message (`lost`).
 * - Real-time order: a message that was acknowledged or delivered before another broadcast began is
 *   ordered before that broadcast (`realtime`).
 *
 * Clients learn what a node has delivered by reading its log. A client marks a read as *final* to
 * guarantee that the node had time to catch up and that the response is complete. An acknowledged
 * message is lost on a node in two cases:
 * - The node delivered a different message at its position.
 * - A final read began after the acknowledgement, but the log that it returned ends before that
 *   position.
 *
 * If only non-final reads end before that position, the node may just be lagging. The message
 * cannot be checked, so the verdict is `unknown` unless there is an anomaly.
 *
 * Nodes are not required to deliver messages that they received in a snapshot, and nodes that have
 * left the cluster are not required to deliver anything (see `observe`). A message that clients
 * retry until it is acknowledged counts as a single broadcast (see `checkWithRetries`).
 *
 * Runs in linear time. Throws a `bad-history` UsageError if the operations are malformed for this
 * workload.
 */
export function checkTotalOrder(history: readonly Operation[]): CheckerResult {
  return history.some(({ f }) => f === 'send') ? checkWithRetries(history) : checkBroadcasts(history);
}

function checkBroadcasts(history: readonly Operation[]): CheckerResult {
  const observations = observe(history);
  const findings = new AnomalyCollector();
  const log = new Log(observations);
  const claims = new PositionClaims(observations, log);

  checkLog(observations, log, findings);
  checkViews(observations, log, findings);
  const acknowledged = checkAcksDelivered(observations, log, findings);
  checkRealtimeOrder(observations, log, claims, findings);
  checkPositionGaps(observations, claims, findings);

  const stats = computeStats(observations, acknowledged, log);
  return findings.verdict(stats, () => {
    const unknown = unknownReason(observations, acknowledged);
    return unknown === null ? [true, validReason(observations, acknowledged)] : ['unknown', unknown];
  });
}

function unknownReason(
  { acks, reads }: Observations,
  { unchecked, uncheckedNodes, example }: DurabilityResult,
): string | null {
  if (acks.length === 0) {
    return 'no broadcast was acknowledged, so there is nothing to check';
  }
  if (reads.length === 0) {
    return 'no read of deliveries succeeded, so the delivered messages are unknown';
  }
  if (example === null) {
    return null;
  }

  const nodeList = formatList(uncheckedNodes);
  const first = `"${example.message}" at position ${example.position}`;
  const count = `${unchecked} of ${plural(acks.length, 'acknowledged message')}`;
  const cause = `no read shows what ${nodeList} delivered at their positions`;
  return `${count} could not be checked: ${cause} (the first is ${first})`;
}

function validReason({ acks, reads, nodes }: Observations, { restored }: DurabilityResult): string {
  const boots = new Set(reads.map((read) => `${read.boot} ${read.node}`)).size;
  const order = `in one order over ${plural(nodes.length, 'node')} and ${plural(boots, 'boot')}`;
  const snapshotNote =
    restored === 0 ? '' : `; ${plural(restored, 'delivery', 'deliveries')} via snapshot could not be observed`;
  const subject =
    acks.length === 1 ? 'the one acknowledged message was' : `all ${acks.length} acknowledged messages were`;
  return `${subject} delivered everywhere, ${order}${snapshotNote}`;
}

function computeStats({ broadcasts, acks, reads, nodes }: Observations, acknowledged: DurabilityResult, log: Log) {
  return {
    broadcasts: broadcasts.length,
    acknowledged: acks.length,
    failed: broadcasts.filter((broadcast) => broadcast.outcome === 'fail').length,
    indeterminate: broadcasts.filter((broadcast) => broadcast.outcome === 'info').length,
    reads: reads.length,
    deliveries: reads.reduce((sum, read) => sum + read.ids.length, 0),
    positions: log.positions.length,
    nodes: nodes.length,
    unchecked: acknowledged.unchecked,
    restored: acknowledged.restored,
  };
}

/**
 * Checks a history in which clients retry each message until it is acknowledged. Each attempt is a
 * `send` operation with the value `{message}`. A message's attempts are merged into one broadcast
 * that lasts from the first attempt to the successful one. The merged history is then checked as
 * usual. An anomaly about a message cites all of its attempts.
 */
function checkWithRetries(history: readonly Operation[]): CheckerResult {
  const attempts = new Map<string, Pair[]>();
  for (const pair of validatedCalls(history, totalOrderVocabulary)) {
    if (pair.invocation.f === 'send') {
      addToList(attempts, messageOf(pair.invocation), pair);
    }
  }

  const result = checkBroadcasts(attempts.size === 0 ? history : mergeAttempts(history, attempts));
  return { ...result, anomalies: result.anomalies.map((anomaly) => withAttempts(anomaly, attempts)) };
}

function messageOf(invocation: Operation): string {
  const { message } = recordOf(invocation.value);
  if (typeof message === 'string') {
    return message;
  }
  throw new RejectedOperationError(
    invocation,
    'the message is missing',
    'The value of send must be {"message":"..."}.',
  );
}

/**
 * Replaces each message's `send` operations with one `broadcast`. It gets a process of its own, so
 * that its two ends are paired even if different processes made the attempts.
 */
function mergeAttempts(
  history: readonly Operation[],
  attempts: ReadonlyMap<string, readonly Pair[]>,
): readonly Operation[] {
  const replacements = new Map<Operation, Operation>();
  for (const [message, pairs] of attempts) {
    const merged = { f: 'broadcast', process: `the sender of ${message}` };
    const first = pairs[0]!;
    const end = outcomeOf(pairs);
    replacements.set(first.invocation, { ...first.invocation, ...merged, value: message });
    if (end !== null) {
      replacements.set(end, { ...end, ...merged });
    }
  }

  return history.flatMap((operation) => {
    if (operation.f !== 'send') {
      return [operation];
    }
    return replacements.get(operation) ?? [];
  });
}

/**
 * Returns a single completion that represents all attempts to send a message. It is a failure only
 * if every attempt definitely failed. Returns null if the outcome is unknown.
 */
function outcomeOf(attempts: readonly Pair[]): Operation | null {
  const ends = attempts.map(({ completion }) => completion);
  const success = ends.find((end) => end?.type === 'ok');
  if (success !== undefined) {
    return success;
  }
  return ends.every((end) => end?.type === 'fail') ? (ends.at(-1) ?? null) : null;
}

function withAttempts(anomaly: Anomaly, attempts: ReadonlyMap<string, readonly Pair[]>): Anomaly {
  const sent = attempts.get(String(anomaly.details?.['message'])) ?? [];
  if (sent.length === 0) {
    return anomaly;
  }
  const listed = abbreviate(sent, 5, ({ invocation }) => `operation #${invocation.index}`);
  return {
    ...anomaly,
    sentence: `${anomaly.sentence} It was sent by ${formatList(listed)}.`,
    operations: sortedIndices(...anomaly.operations, ...sent.flatMap(indicesOf)),
  };
}
