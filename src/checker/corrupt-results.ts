import { plural } from '../base/format.ts';
import { clientPairs, type Operation } from '../history/operation.ts';
import { AnomalyCollector, type CheckerResult } from './verdict.ts';

/** The error code of a malformed result, from a client that had returned well-formed data. */
export const corruptResultCode = 'corrupt-result';

/** No fault excuses a corrupt result. Returns null if there is none. */
export function checkCorruptResults(history: readonly Operation[]): CheckerResult | null {
  if (!history.some(({ error }) => error?.code === corruptResultCode)) {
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
