import { shortenError } from '../base/error-text.ts';
import { capitalize } from '../base/format.ts';
import { describeRelated } from '../checker/findings.ts';
import { describeNoFault, nameFaults } from '../checker/health/outages.ts';
import { leadUpFacts } from '../checker/lead-up.ts';
import { isProtocolRule } from '../checker/protocol.ts';
import type { Finding, Results } from '../checker/verdict.ts';
import type { Explanation } from '../system/explanation.ts';
import { formatTime } from './format.ts';
import type { AnalyzedHistory } from './input.ts';
import { anomalyId } from './timeline/timeline.ts';

const maxExamples = 3;
const maxSentenceLength = 600;

/**
 * Returns the labeled lines that `summary.md` and `junit.xml` show below a finding's title. A
 * finding's `kind` is that of the anomaly that users notice, such as `lost`. `explanation` is what
 * the nodes' traces reveal about the cause.
 */
export function findingFacts(
  { results, operations }: AnalyzedHistory,
  finding: Finding,
  explanation?: Explanation,
): (readonly [label: string, text: string])[] {
  const anomalies = finding.anomalies.flatMap((index) => {
    const anomaly = results.anomalies[index];
    return anomaly === undefined ? [] : [{ ...anomaly, id: anomalyId(index) }];
  });
  const examples = anomalies.filter(({ kind }) => kind === finding.kind).slice(0, maxExamples);
  // The finding may also include the violation of a Raft invariant that led to the anomalies.
  const violation = anomalies.find(({ kind }) => kind !== finding.kind && isProtocolRule(kind));

  // A fact without a text is left out.
  const facts = [
    ['Cause', describeCause(explanation)],
    ['Violation', violation?.sentence],
    ...examples.map(({ id, sentence }) => [id, sentence] as const),
    ['When', describePeriod(finding.operations.flatMap((index) => operations[index]?.time ?? []))],
    ['Faults then', describeFaults(results, finding)],
    ...leadUpFacts(finding).map(([label, text]) => [capitalize(label), text] as const),
    ['Related', describeRelated(finding)],
  ] as const;
  return facts.flatMap(([label, text]) => (text == null ? [] : [[label, shortenError(text, maxSentenceLength)]]));
}

/** Describes the event that caused a finding, with its location in the user's code if known. */
export function describeCause(explanation: Explanation | undefined): string | undefined {
  const { text, source } = explanation?.cause ?? {};
  return source === undefined ? text : `${text} (at ${source})`;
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

function describeFaults(results: Results, finding: Finding): string | null {
  const { faults } = results;
  if (faults.length === 0 || finding.operations.length === 0) {
    return null;
  }
  const names = nameFaults(faults, finding.faults);
  if (names === '') {
    return describeNoFault(results, finding);
  }
  return finding.precedesFaults ? `${names}; also seen without a fault` : names;
}
