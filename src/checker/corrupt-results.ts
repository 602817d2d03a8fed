import { plural } from '../base/format.ts';
import { clientPairs, type Operation } from '../history/operation.ts';
import { AnomalyCollector, type CheckerResult } from './verdict.ts';

/**
 * The error code of an operation whose result was malformed, although the client had returned
 * well-formed results before.
 */
export const corruptResultCode = 'corrupt-result';

/**
 * Reports each operation with a corrupt result as an anomaly, even if a fault was active at the
 * time. Returns null if the history has no such operation.
 */
export function checkCorruptResults(history: Iterable<Operation>): CheckerResult | null {
  if (!Iterator.from(history).some(({ error }) => error?.code === corruptResultCode)) {
    return null;
  }
  const anomalies = new AnomalyCollector();
  for (const { invocation, completion } of clientPairs(history)) {
    if (completion?.error?.code === corruptResultCode) {
      const { index, node = '', error } = completion;
      anomalies.add(corruptResultCode, index, () => ({
        sentence: `${node} returned corrupt data (${error.message}), although earlier results were well-formed.`,
        operations: [invocation.index, index],
        nodes: [node],
      }));
    }
  }
  const reason = `${plural(anomalies.total, 'malformed result')}; if the system may respond like that, handle it in the client`;
  return { valid: false, reason, ...anomalies.result() };
}
