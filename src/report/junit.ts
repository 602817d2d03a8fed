import type { Anomaly, CheckerResult } from '../checker/verdict.ts';
import { formatNemesis } from '../nemesis/spec.ts';
import { formatCounts } from './format.ts';
import type { RunData } from './input.ts';
import { type JunitCase, junitDocument } from './junit-document.ts';
import { maxListedAnomalies } from './timeline/timeline.ts';

/** The verdict as JUnit XML, with one test case for the run and one for each checker. */
export function renderJunit({ test, results, operations }: RunData): string {
  const { seed, system, workload, backend, nodes, nemeses, bug } = test.options;
  const runCase: JunitCase = {
    group: test.name,
    name: 'run',
    valid: results.valid,
    message: results.summary,
    text: formatAnomalies(results.anomalies, results.summary),
  };
  const checkerCases = Object.entries(results.checkers).map(
    ([name, checker]): JunitCase => ({
      group: test.name,
      name: `checker ${name}`,
      valid: checker.valid,
      message: checker.reason,
      text: formatAnomalies(checker.anomalies, checker.reason, checker),
    }),
  );
  return junitDocument({
    name: test.name,
    startedAt: test.startedAt,
    seconds: (operations.at(-1)?.time ?? 0) / 1e9,
    properties: {
      command: test.command,
      run: test.runId,
      seed: String(seed),
      system: system.name,
      workload: workload.name,
      backend,
      nodes: nodes.join(' '),
      nemeses: nemeses.map(formatNemesis).join(' '),
      ...(bug === null ? {} : { bug }),
    },
    cases: [runCase, ...checkerCases],
  });
}

/** Lists each anomaly's kind and description, one per line. Returns `fallback` if there are no anomalies. */
function formatAnomalies(anomalies: readonly Anomaly[], fallback: string, checker?: CheckerResult): string {
  const lines = anomalies.slice(0, maxListedAnomalies).map(({ kind, sentence }) => `${kind}: ${sentence}`);
  const omitted = anomalies.length - lines.length;
  if (omitted > 0) lines.push(`and ${omitted} more: see results.json`);
  const unlisted = new Map(Object.entries(checker?.unlisted ?? {}));
  if (unlisted.size > 0) lines.push(`not listed: ${formatCounts(unlisted)}`);
  return lines.length === 0 ? fallback : lines.join('\n');
}
