import { plural, truncateText } from '../../base/format.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { isRead } from '../../system/explanation.ts';
import { isDeliveries, previewValue } from '../format.ts';
import { formatTransaction } from '../micro-operations.ts';
import { resultHighlights } from '../sections/cited-operations.ts';

export const maxValueLength = 80;

/** Describes a request, such as `Client 3 sends to n1: write x 5`. */
export function describeRequest({ process, node, f, key, value }: Operation): string {
  const name = key === undefined ? f : `${f} ${key}`;
  const argument = value === null || value === undefined ? '' : ` ${previewValue(value, maxValueLength)}`;
  const request = f === 'txn' ? formatTransaction(value) : `${name}${argument}`;
  return `Client ${process} sends to ${node ?? 'a node'}: ${truncateText(request, 2 * maxValueLength)}`;
}

/** Describes the response to a request, such as `n1 responds to client 3: ok`. For a read, also explains how the response relates to the anomaly. */
export function describeResponse({ invocation, completion }: Pair, anomaly: Anomaly): string {
  const { process, key } = invocation;
  const node = completion?.node ?? invocation.node ?? 'the node';
  const error = completion?.error?.code ?? 'no response';
  if (completion === null || completion.type === 'info')
    return `The outcome for client ${process} is unknown: ${error}`;
  if (completion.type === 'fail') return `${node} rejects the request of client ${process}: ${error}`;
  const result = formatResult({ invocation, completion });
  if (!isRead(invocation)) return `${node} responds to client ${process}: ${result}`;
  const subject = key === undefined ? '' : `, who reads ${key}`;
  return `${node} responds to client ${process}${subject}: ${[result, ...resultHighlights(completion.value, anomaly)].join('; ')}`;
}

function formatResult({ invocation, completion }: Pair): string {
  const value = completion?.value;
  if (isDeliveries(value)) {
    const first = truncateText(JSON.stringify(value.messages[0] ?? ''), maxValueLength);
    return `${plural(value.messages.length, 'message')} from position ${value.from} on, the first of them ${first}`;
  }
  if (isRecord(value) && typeof value['position'] === 'number') return `ok, at position ${value['position']}`;
  const hasResult = value !== undefined && JSON.stringify(value) !== JSON.stringify(invocation.value);
  if (!hasResult) return 'ok';
  return truncateText(
    invocation.f === 'txn' ? formatTransaction(value) : previewValue(value, maxValueLength),
    2 * maxValueLength,
  );
}
