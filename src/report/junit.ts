import { pasteable } from '../base/real/pasteable-commands.ts';
import { describeOperationCounts } from '../checker/figures.ts';
import { formatNemesis } from '../nemesis/spec.ts';
import type { Explanation } from '../system/explanation.ts';
import { listChecks } from './check-lines.ts';
import { findingFacts } from './finding-facts.ts';
import { markSimulated } from './format.ts';
import type { RunData } from './input.ts';
import { type JunitCase, junitDocument } from './junit-document.ts';

/**
 * The verdict as JUnit XML, with one test case for the run and one for each check. `explanations`
 * holds what the traces reveal about each finding, in the same order.
 */
export function renderJunit(run: RunData, explanations: readonly Explanation[] = []): string {
  const { test, results } = run;
  const { seed, system, workload, backend, nodes, nemeses, bug } = test.options;
  const findings = results.findings.map((finding, index) => {
    const facts = findingFacts(run, finding, explanations[index]).map(([label, text]) => `  ${label}: ${text}`);
    return { ...finding, text: [finding.title, ...facts].join('\n') };
  });
  const findingsOf = (kinds: readonly string[]) =>
    findings.filter(({ kind, related = {} }) => kinds.some((found) => found === kind || Object.hasOwn(related, found)));

  const runCase: JunitCase = {
    group: test.name,
    name: markSimulated('run', backend),
    valid: results.valid,
    message: results.summary,
    text: [
      findings.map(({ text }) => text).join('\n\n') || results.summary,
      describeOperationCounts(results.stats),
      `Run it again: ${pasteable(test.command)}`,
    ].join('\n\n'),
  };

  const checkerCases = listChecks(results, run).map(({ name, outcome, kinds, text: reason }): JunitCase => {
    const checkerFindings = findingsOf(kinds);
    return {
      group: test.name,
      name: `check ${name}`,
      valid: outcome,
      message: checkerFindings.map(({ title }) => title).join('; ') || reason,
      text: checkerFindings.map(({ text }) => text).join('\n\n') || reason,
    };
  });

  return junitDocument({
    name: test.name,
    startedAt: test.startedAt,
    seconds: (results.stats.durationNs ?? 0) / 1e9,
    properties: {
      command: test.command,
      run: test.runId,
      seed: String(seed),
      system: system.name,
      workload: workload.name,
      backend,
      nodes: nodes.join(' '),
      nemeses: nemeses.map(formatNemesis).join(' '),
      bug,
      operations: describeOperationCounts(results.stats),
    },
    cases: [runCase, ...checkerCases],
  });
}
