import { plural } from '../base/format.ts';
import type { Request } from './health/failed-requests.ts';
import { AnomalyCollector, type CheckerResult } from './verdict.ts';

/**
 * The error code of an operation whose result was malformed, although the client had returned
 * well-formed results before.
 */
export const corruptResultCode = 'corrupt-result';

/**
 * Reports each operation with a corrupt result as an anomaly, even if a fault was active at the
 * time. Returns null if there is no such operation.
 */
export function checkCorruptResults(requests: Iterable<Request>): CheckerResult | null {
  const anomalies = new AnomalyCollector();
  for (const { invocation, completion } of requests) {
    if (completion.error?.code === corruptResultCode) {
      const { index, node = '', error } = completion;
      anomalies.add(corruptResultCode, index, () => ({
        sentence: `${node} returned corrupt data (${error.message}), although earlier results were well-formed.`,
        operations: [invocation.index, index],
        nodes: [node],
      }));
    }
  }
  const reason = `${plural(anomalies.total, 'malformed result')}; if the system may respond like that, handle it in the client`;
  return anomalies.total === 0 ? null : { valid: false, reason, ...anomalies.result() };
}
