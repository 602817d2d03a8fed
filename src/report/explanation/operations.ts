// Turns a client's operation into rows of the report's sequence diagram: one for its request, one
// for its response.

import { plural, truncateText } from '../../base/format.ts';
import { isRecord } from '../../base/value-checks.ts';
import { nodeOf, type Operation, type Pair } from '../../history/operation.ts';
import type { AnomalyFocus, DiagramRow } from '../../system/explanation.ts';
import { isDeliveries, previewValue } from '../format.ts';
import { describeLogRequest, describeLogResult } from '../log/log-text.ts';
import { formatTransaction } from '../micro-operations.ts';
import { resultHighlights } from '../sections/cited-operations.ts';

type Focus = Pick<AnomalyFocus, 'anomaly' | 'traits'>;

export const maxValueLength = 80;

/**
 * The threshold for a slow read, in nanoseconds. A faster read has no row for its request, because
 * its response already describes it.
 */
const slowReadNs = 200e6;

/** Returns the row in which a client sends its request, or null for a fast read. */
export function requestRow(pair: Pair, { traits }: Focus): DiagramRow | null {
  const { invocation, completion } = pair;
  const { index, node, time = 0 } = invocation;
  const isFast = completion?.type === 'ok' && (completion.time ?? 0) - time < slowReadNs;
  // A read without a result, such as one that moves a cursor, needs the row to say what it was.
  if (traits.isRead(invocation) && isFast && hasResult(pair, true)) {
    return null;
  }
  return { ...operationRow(index, time, node), client: 'request', text: describeRequest(invocation) };
}

/**
 * Returns the row in which an operation completes. It is marked as a response to the client only
 * if the operation succeeded, because an error need not have come from a node.
 */
export function responseRow(pair: Pair, focus: Focus, { showsPosition = true } = {}): DiagramRow {
  const { invocation, completion } = pair;
  const row = operationRow((completion ?? invocation).index, completion?.time ?? 0, responderOf(pair));
  const text = describeResponse(pair, focus, showsPosition);
  return completion?.type === 'ok' ? { ...row, client: 'response', text } : { ...row, text };
}

/** `operation` is a history index. The priority is low, because 1 is the most important. */
function operationRow(operation: number, timeNs: number, node: string | undefined): Omit<DiagramRow, 'text'> {
  return { timeNs, kind: 'event', nodes: node === undefined ? [] : [node], priority: 5, operation };
}

/** The node that answered, if the response names it, and otherwise the node that was asked. */
function responderOf(pair: Pair): string | undefined {
  const value = pair.completion?.value;
  return isDeliveries(value) ? value.node : nodeOf(pair);
}

/** Describes a request, such as `Client 3 sends to n1: write x 5`. */
function describeRequest(invocation: Operation): string {
  return `Client ${invocation.process} sends to ${invocation.node ?? 'a node'}: ${formatRequest(invocation)}`;
}

/** Formats an operation with its arguments, such as `write x 5`. */
export function formatRequest(invocation: Operation): string {
  const { f, key, value } = invocation;
  const name = key === undefined ? f : `${f} ${key}`;
  const argument = previewValue(describeLogRequest(invocation) ?? value ?? undefined, maxValueLength);
  const request = f === 'txn' ? formatTransaction(value) : `${name} ${argument}`.trimEnd();
  return truncateText(request, 2 * maxValueLength);
}

/**
 * Describes the response to a request, such as `n1 responds to client 3: ok`. For a read, also
 * explains how the response relates to the anomaly.
 */
function describeResponse(pair: Pair, { anomaly, traits }: Focus, showsPosition: boolean): string {
  const { invocation, completion } = pair;
  const { process, key, node: asked } = invocation;
  const responder = responderOf(pair) ?? 'the node';
  const node = asked === undefined || asked === responder ? responder : `${responder}, in place of ${asked},`;

  const error = completion?.error?.code ?? 'no response';
  if (completion === null || completion.type === 'info') {
    return `The outcome for client ${process} is unknown: ${error}`;
  }
  if (completion.type === 'fail') {
    return `The request of client ${process} fails: ${error}`;
  }

  const result = formatResult(pair, traits.isRead(invocation), showsPosition);
  if (!traits.isRead(invocation)) {
    return `${node} responds to client ${process}: ${result}`;
  }
  const subject = key === undefined ? ':' : `'s read of ${key} with`;
  const details = [result, ...resultHighlights(pair, anomaly)].join('; ');
  return `${node} responds to client ${process}${subject} ${details}`;
}

/**
 * Whether a completion's value says more than the request's. A read's request has the value null,
 * so its result of null only seems to repeat it.
 */
function hasResult({ invocation, completion }: Pair, isRead: boolean): boolean {
  const value = completion?.value;
  const isEcho = JSON.stringify(value) === JSON.stringify(invocation.value);
  return value !== undefined && (!isEcho || (isRead && value === null));
}

function formatResult({ invocation, completion }: Pair, isRead: boolean, showsPosition: boolean): string {
  const value = completion?.value;
  if (isDeliveries(value)) {
    if (value.messages.length === 0) {
      return `no messages from position ${value.from} on`;
    }
    const first = truncateText(JSON.stringify(value.messages[0] ?? ''), maxValueLength);
    return `${plural(value.messages.length, 'message')} from position ${value.from} on, the first of them ${first}`;
  }
  if (isRecord(value) && typeof value['position'] === 'number') {
    return showsPosition ? `ok, at position ${value['position']}` : 'ok';
  }
  const logResult = describeLogResult({ invocation, completion });
  if (logResult !== null) {
    return isRead ? logResult : `ok, ${logResult}`;
  }

  if (!hasResult({ invocation, completion }, isRead)) {
    return 'ok';
  }
  return truncateText(
    invocation.f === 'txn' ? formatTransaction(value) : previewValue(value, maxValueLength),
    2 * maxValueLength,
  );
}
