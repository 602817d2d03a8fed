// The verdict on a history whose end is missing. It is never valid, because what is missing was not
// checked. It is invalid only if what is missing cannot explain the anomalies.

import type { Cut } from '../history/history-builder.ts';
import { anomalyKind } from './anomaly-kinds.ts';
import type { CheckerResult, Results } from './verdict.ts';

const remedy =
  'Check the whole file. If its last line is whole, end it with a line break. To check only what is there, pass --partial.';

/** Corrects the results of checking what was read. Without a `cut`, they are unchanged. */
export function allowingForCut(results: Results, cut: Cut | undefined): Results {
  if (cut === undefined || (cut.isInOrder && Object.values(results.checkers).some(isCertain))) {
    return results;
  }
  const doubt = 'the missing part may explain what the rest suggests';
  const checkers = Object.entries(results.checkers).map(([name, result]): [string, CheckerResult] => [
    name,
    result.valid === false ? { valid: 'unknown', reason: `${doubt}: ${result.reason}`, anomalies: [] } : result,
  ]);
  const rest = results.valid === true ? 'No anomaly comes before it.' : `In the part before it: ${results.summary}`;
  return {
    ...results,
    valid: 'unknown',
    summary: `${cut.sentence}. ${rest} ${remedy}`,
    checkers: { file: { valid: 'unknown', reason: cut.sentence, anomalies: [] }, ...Object.fromEntries(checkers) },
    quotedCheckers: ['file'],
    anomalies: [],
    findings: [],
  };
}

/** Later reads may still find data that seems lost. No later operation undoes other anomalies. */
function isCertain({ valid, anomalies }: CheckerResult): boolean {
  const families = anomalies.map(({ kind }) => anomalyKind(kind).family);
  return valid === false && families.some((family) => family !== 'loss' && family !== 'non-convergence');
}
