import type { Results } from './checker/verdict.ts';
import { type ChaosOptions, type ReportedRun, runFromOptions } from './run-from-options.ts';

/** The result of `runChaos` as plain data, which can be sent between processes. `explanation` has the lines that describe a verdict other than valid. */
export interface ChaosOutcome extends Pick<Results, 'valid' | 'summary' | 'anomalies'> {
  readonly warnings: readonly string[];
  readonly report: string;
  readonly seed: number;
  readonly explanation: readonly string[];
}

export default async function runToOutcome(options: ChaosOptions, say: (line: string) => void): Promise<ChaosOutcome> {
  const run = await runFromOptions({ ...options, say });
  const { valid, summary, anomalies, neverHit: warnings = [] } = run.results;
  const explanation = valid === false ? brokenPromise(run) : [`The verdict is unknown. ${summary}`];
  return { valid, summary, anomalies, warnings, report: run.report, seed: run.test.options.seed, explanation };
}

/** Returns a failed run's summary with the anomaly on its own line, followed by the faults active at the time. */
function brokenPromise({ results, operations }: ReportedRun): string[] {
  const { summary, anomalies, faults } = results;
  const anomaly = anomalies.find(({ sentence }) => summary.includes(sentence));
  if (anomaly === undefined) return [summary];
  const times = operations.filter(({ index }) => anomaly.operations.includes(index)).map(({ time }) => time);
  const [from = 0, to = 0] = [times[0], times.at(-1)];
  const meanwhile = faults
    .filter(({ startTime, endTime = Infinity, effective }) => effective && startTime <= to && endTime >= from)
    .map(({ nemesis, description }) => `${nemesis} ${description}`);
  const [before = '', after = ''] = summary.split(anomaly.sentence);
  const faultsInWords = meanwhile.length === 0 ? '' : `Faults meanwhile: ${[...new Set(meanwhile)].join('; ')}`;
  return [before.trim(), anomaly.sentence, after.trim(), faultsInWords].filter((line) => line !== '');
}
