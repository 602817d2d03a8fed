import { addToList } from '../base/multimap.ts';
import { type Operation, type Pair, RefusedOperation } from '../history/operation.ts';
import { type Acknowledged, judgeAcknowledged } from './total-order/acknowledged.ts';
import { judgeLog, Log } from './total-order/log.ts';
import { type Observations, observe, totalOrderVocabulary } from './total-order/observations.ts';
import { Claims, judgeDensity, judgeRealtime } from './total-order/realtime.ts';
import { judgeViews } from './total-order/views.ts';
import { type Anomaly, type CheckerResult, citing, counted, enumeration, Findings } from './verdict.ts';
import { callsOf } from './vocabulary.ts';

/**
 * Checks total-order broadcast, based on the acknowledgements that clients received and the messages that nodes delivered. The guarantees are listed
 * below, each with the anomaly that is reported if it is violated:
 * - Total order: no two nodes, or two boots of one node, deliver different messages at the same position (`split-brain`) or deliver two messages in
 *   different orders (`reordered`). Each node delivers a message at most once (`duplicated`) and leaves no gaps (`gap`).
 * - Integrity: nodes only deliver messages that were previously broadcast (`phantom`) and whose broadcast did not fail (`failed-but-delivered`). An
 *   acknowledgement names the correct message and the position at which it is delivered (`wrong-ack`).
 * - Durability: every node delivers every acknowledged message (`lost`).
 * - Real-time order: a message that was acknowledged or delivered before another broadcast began is ordered before that broadcast (`realtime`).
 *
 * Clients learn what a node has delivered by reading its log. A client marks a read as *final* to guarantee that the node had time to catch up and
 * that the response is complete. An acknowledged message is lost on a node in two cases:
 * - The node delivered a different message at its position.
 * - A final read began after the acknowledgement, but the log that it returned ends before that position.
 *
 * If only non-final reads end before that position, the node may just be lagging. The message cannot be checked, so the verdict is `unknown` unless
 * there is an anomaly.
 *
 * Nodes are not required to deliver messages that they received in a snapshot, and nodes that have left the cluster are not required to deliver
 * anything (see `observe`). A message that clients retry until it is acknowledged counts as a single broadcast (see `judgeAttempts`).
 *
 * Runs in linear time. Throws a `bad-history` UsageError if the operations are malformed for this workload.
 */
export function checkTotalOrder(history: readonly Operation[]): CheckerResult {
  return history.some(({ f }) => f === 'send') ? judgeAttempts(history, judgeOrder) : judgeOrder(history);
}

function judgeOrder(history: readonly Operation[]): CheckerResult {
  const observations = observe(history);
  const findings = new Findings();
  const log = new Log(observations);
  const claims = new Claims(observations, log);
  judgeLog(observations, log, findings);
  judgeViews(observations, log, findings);
  const acknowledged = judgeAcknowledged(observations, log, findings);
  judgeRealtime(observations, log, claims, findings);
  judgeDensity(observations, claims, findings);
  const stats = statsOf(observations, acknowledged, log.positions.length);
  return findings.verdict(stats, () => {
    const unknown = whyUnknown(observations, acknowledged);
    return unknown === null ? [true, established(observations, acknowledged)] : ['unknown', unknown];
  });
}

function whyUnknown({ acks, reads }: Observations, { unjudged, unjudgedNodes, example }: Acknowledged): string | null {
  if (acks.length === 0) return 'no broadcast was acknowledged, so nothing was promised that could be judged';
  if (reads.length === 0) return 'no read of deliveries succeeded, so nothing is known of what the nodes delivered';
  if (example === null) return null;
  const where = enumeration(unjudgedNodes);
  const first = `"${example.message}" at position ${example.position}`;
  return `${unjudged} of ${counted(acks.length, 'acknowledged message')} could not be judged: no read shows what ${where} delivered there (the first is ${first})`;
}

function established({ acks, reads, nodes }: Observations, { restored }: Acknowledged): string {
  const boots = new Set(reads.map((read) => `${read.boot} ${read.node}`)).size;
  const order = `in one order over ${counted(nodes.length, 'node')} and ${counted(boots, 'boot')}`;
  const trust = restored === 0 ? '' : `; ${counted(restored, 'delivery', 'deliveries')} by a snapshot were not seen`;
  return acks.length === 1
    ? `the one acknowledged message was delivered everywhere, ${order}${trust}`
    : `all ${acks.length} acknowledged messages were delivered everywhere, ${order}${trust}`;
}

function statsOf(observations: Observations, acknowledged: Acknowledged, positions: number): Record<string, number> {
  const { broadcasts, acks, reads, nodes } = observations;
  return {
    broadcasts: broadcasts.length,
    acknowledged: acks.length,
    failed: broadcasts.filter((broadcast) => broadcast.outcome === 'fail').length,
    indeterminate: broadcasts.filter((broadcast) => broadcast.outcome === 'info').length,
    reads: reads.length,
    deliveries: reads.reduce((sum, read) => sum + read.ids.length, 0),
    positions,
    nodes: nodes.length,
    unjudged: acknowledged.unjudged,
    restored: acknowledged.restored,
  };
}

/**
 * Checks a history in which clients retry each message until it is acknowledged. Each attempt is a `send` operation with the value `{message}`. A
 * message's attempts are merged into one broadcast that lasts from the first attempt to the successful one. The merged history is then passed to
 * `judge`. An anomaly about a message cites all of its attempts.
 */
function judgeAttempts(
  history: readonly Operation[],
  judge: (history: readonly Operation[]) => CheckerResult,
): CheckerResult {
  const attempts = new Map<string, Pair[]>();
  for (const pair of callsOf(history, totalOrderVocabulary)) {
    if (pair.invocation.f !== 'send') continue;
    const message = messageOf(pair.invocation);
    addToList(attempts, message, pair);
  }
  const result = judge(attempts.size === 0 ? history : withAttemptsAsOne(history, attempts));
  return { ...result, anomalies: result.anomalies.map((anomaly) => withAttempts(anomaly, attempts)) };
}

function messageOf(invocation: Operation): string {
  const message = (invocation.value as { readonly message?: unknown } | null | undefined)?.message;
  if (typeof message === 'string') return message;
  throw new RefusedOperation(invocation, 'it names no message', 'The value of send is {"message":"..."}.');
}

function withAttemptsAsOne(
  history: readonly Operation[],
  attempts: ReadonlyMap<string, readonly Pair[]>,
): readonly Operation[] {
  const kept = new Map<Operation, Operation>();
  for (const [message, pairs] of attempts) {
    const one = { f: 'broadcast', process: `the sender of ${message}` };
    const [first] = pairs;
    const end = outcomeOf(pairs);
    if (first !== undefined) kept.set(first.invocation, { ...first.invocation, ...one, value: message });
    if (end !== null) kept.set(end, { ...end, ...one });
  }
  return history.flatMap((operation) => {
    if (operation.f !== 'send') return [operation];
    return kept.get(operation) ?? [];
  });
}

/**
 * Returns a single completion that represents all attempts to send a message. It is a failure only if every attempt definitely failed. Returns null
 * if the outcome is unknown.
 */
function outcomeOf(attempts: readonly Pair[]): Operation | null {
  const ends = attempts.map(({ completion }) => completion);
  const success = ends.find((end) => end?.type === 'ok');
  if (success !== undefined) return success;
  return ends.every((end) => end?.type === 'fail') ? (ends.at(-1) ?? null) : null;
}

function withAttempts(anomaly: Anomaly, attempts: ReadonlyMap<string, readonly Pair[]>): Anomaly {
  const sent = attempts.get(String(anomaly.details?.['message'])) ?? [];
  if (sent.length === 0) return anomaly;
  const shown = sent.slice(0, 5).map(({ invocation }) => `operation ${invocation.index}`);
  const more = sent.length > shown.length ? [`${sent.length - shown.length} more`] : [];
  const operations = sent.flatMap(({ invocation, completion }) => [invocation.index, (completion ?? invocation).index]);
  return {
    ...anomaly,
    sentence: `${anomaly.sentence} It was sent by ${enumeration([...shown, ...more])}.`,
    operations: citing(...anomaly.operations, ...operations),
  };
}
