import { shortenError } from '../base/error-text.ts';
import { capitalize } from '../base/format.ts';
import { describeRelated } from '../checker/findings.ts';
import { nameFaults } from '../checker/health/outages.ts';
import { leadUpFacts } from '../checker/lead-up.ts';
import type { Finding } from '../checker/verdict.ts';
import type { Explanation } from '../system/explanation.ts';
import { accountOf, describeCause, describeFaults } from './account.ts';
import { formatTime } from './format.ts';
import type { AnalyzedHistory } from './input.ts';
import { anomalyId } from './timeline/timeline.ts';

const maxExamples = 3;
const maxSentenceLength = 600;

export type Fact = readonly [label: string, text: string];

/**
 * Returns a finding's account as the labeled lines that `summary.md`, `junit.xml` and `inspect`
 * show below its title. `explanation` is what the nodes' traces reveal about the cause.
 */
export function findingFacts(
  { results, operations }: AnalyzedHistory,
  finding: Finding,
  explanation?: Explanation,
): Fact[] {
  const { examples, violation, faults } = accountOf(results, finding);

  // A fact without a text is left out.
  const facts = [
    ['Cause', describeCause(explanation)],
    ['Violation', violation?.sentence],
    ...examples.slice(0, maxExamples).map(([index, { sentence }]) => [anomalyId(index), sentence] as const),
    ['When', describePeriod(finding.operations.flatMap((index) => operations[index]?.time ?? []))],
    ['Faults then', faults && describeFaults(faults, nameFaults(results.faults, faults.indices))],
    ...leadUpFacts(finding).map(([label, text]) => [capitalize(label), text] as const),
    ['Related', describeRelated(finding)],
  ] as const;
  return facts.flatMap(([label, text]) => (text == null ? [] : [[label, shortenError(text, maxSentenceLength)]]));
}

function describePeriod(times: readonly number[]): string | null {
  if (times.length === 0) {
    return null;
  }
  const sorted = Float64Array.from(times).sort();
  const first = formatTime(sorted[0]);
  const last = formatTime(sorted.at(-1));
  return first === last ? first : `${first} to ${last}`;
}
