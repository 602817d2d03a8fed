// The verdict on a history whose end is missing. It is never valid, because what is missing was not
// checked. It is invalid only if what is missing cannot explain the anomalies.

import type { Cut } from '../history/history-builder.ts';
import { anomalyKind } from './anomaly-kinds.ts';
import type { CheckerResult, Results } from './verdict.ts';

const remedy = 'If the last line is whole, end it with a line break. To check only what is there, pass --partial.';

/** Corrects the results of checking what was read. Without a `cut`, they are unchanged. */
export function allowingForCut(results: Results, cut: Cut | undefined): Results {
  if (cut === undefined || (cut.isInOrder && Object.values(results.checkers).some(isCertain))) {
    return results;
  }
  const rest = results.valid === true ? 'What was read has no anomaly.' : `In what was read: ${results.summary}`;
  return asUnknown(results, cut, `${rest} ${remedy}`);
}

/** The checkers of a run know which of its phases ended, so only a valid verdict is corrected. */
export function allowingForCutRun(results: Results, cut: Cut | undefined): Results {
  return cut !== undefined && results.valid === true ? asUnknown(results, cut, 'No anomaly was recorded.') : results;
}

function asUnknown(results: Results, { sentence }: Cut, explanation: string): Results {
  const doubt = 'the missing part may explain what the rest suggests';
  const checkers = Object.entries(results.checkers).map(([name, result]): [string, CheckerResult] => [
    name,
    result.valid === false ? { valid: 'unknown', reason: `${doubt}: ${result.reason}`, anomalies: [] } : result,
  ]);
  return {
    ...results,
    valid: 'unknown',
    summary: `${sentence}. ${explanation}`,
    checkers: { file: { valid: 'unknown', reason: sentence, anomalies: [] }, ...Object.fromEntries(checkers) },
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
