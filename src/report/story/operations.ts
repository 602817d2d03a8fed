import { plural, shortened } from '../../base/figures.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { isRead } from '../../system/story.ts';
import { isDeliveries, previewValue } from '../format.ts';
import { transactionWords } from '../micro-operations.ts';
import { findings } from '../sections/cited-operations.ts';

export const longestValue = 80;

/** Describes a request, such as `Client 3 asks n1: write x 5`. */
export function askedInWords({ process, node, f, key, value }: Operation): string {
  const name = key === undefined ? f : `${f} ${key}`;
  const given = value === null || value === undefined ? '' : ` ${previewValue(value, longestValue)}`;
  const asked = f === 'txn' ? transactionWords(value) : `${name}${given}`;
  return `Client ${process} asks ${node ?? 'a node'}: ${shortened(asked, 2 * longestValue)}`;
}

/** Describes the response to a request, such as `n1 tells client 3: done`. For a read, also explains how the response relates to the anomaly. */
export function answerInWords({ invocation, completion }: Pair, anomaly: Anomaly): string {
  const { process, key } = invocation;
  const node = completion?.node ?? invocation.node ?? 'the node';
  const error = completion?.error?.code ?? 'no answer';
  if (completion === null || completion.type === 'info')
    return `Client ${process} does not learn the outcome: ${error}`;
  if (completion.type === 'fail') return `${node} tells client ${process} that it was not done: ${error}`;
  const result = resultOf({ invocation, completion });
  if (!isRead(invocation)) return `${node} tells client ${process}: ${result}`;
  const what = key === undefined ? '' : `, who reads ${key}`;
  return `${node} tells client ${process}${what}: ${[result, ...findings(completion.value, anomaly)].join('; ')}`;
}

function resultOf({ invocation, completion }: Pair): string {
  const value = completion?.value;
  if (isDeliveries(value)) {
    const first = shortened(JSON.stringify(value.messages[0] ?? ''), longestValue);
    return `${plural(value.messages.length, 'message')} from position ${value.from} on, the first of them ${first}`;
  }
  if (isRecord(value) && typeof value['position'] === 'number') return `done, at position ${value['position']}`;
  const isNew = value !== undefined && JSON.stringify(value) !== JSON.stringify(invocation.value);
  if (!isNew) return 'done';
  return shortened(
    invocation.f === 'txn' ? transactionWords(value) : previewValue(value, longestValue),
    2 * longestValue,
  );
}
