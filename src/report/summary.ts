import { shortenError } from '../base/error-text.ts';
import { formatCount, plural, truncateText } from '../base/format.ts';
import { pasteable } from '../base/real/pasteable-commands.ts';
import { describeLatency, describeOperationCounts, describeThroughput } from '../checker/figures.ts';
import { titleWithClass } from '../checker/findings.ts';
import { describeErrors } from '../checker/health/failed-requests.ts';
import { describeEffect } from '../checker/health/faults.ts';
import { describeImpact, describeOutage } from '../checker/health/outages.ts';
import { checkMarks, type Results } from '../checker/verdict.ts';
import type { Explanation } from '../system/explanation.ts';
import { describeCause } from './account.ts';
import { listChecks } from './check-lines.ts';
import { findingFacts } from './finding-facts.ts';
import { faultPeriod, markSimulated } from './format.ts';
import type { RunData } from './input.ts';
import { codeBlock, escapeMarkdown, verdictHeading } from './markdown.ts';
import { faultId } from './timeline/timeline.ts';

const maxFindings = 10;
const maxFaults = 30;

/**
 * Renders the verdict as Markdown, short enough for a CI step summary. `explanations[i]` tells what
 * led to finding `i`, and `logLines` are those that say most about the first.
 */
export function renderSummary(
  run: RunData,
  explanations: readonly Explanation[] = [],
  logLines: readonly string[] = [],
): string {
  const { test, results } = run;
  const { workload, system, backend } = test.options;
  const parts = [
    verdictHeading(results.valid, markSimulated(`${workload.name} on ${system.name}`, backend)),
    ...(results.valid === 'unknown' ? unknownReasons(results, explanations[0]) : []),
    escapeMarkdown(runFacts(run).join(' · ')),
    ...findings(run, explanations),
    ...list('### Unusual lines in the logs', logLines.map(escapeMarkdown)),
    ...list('### Checks', checks(run)),
    ...faults(results),
    ...list('### Outages while no fault was active', outages(results)),
    ...list('### Errors', describeErrors(results.errors).map(escapeMarkdown)),
    ...list(
      '### Warnings',
      (results.warnings ?? []).map(({ sentence }) => escapeMarkdown(sentence)),
    ),
    ...list('### Not tested', (results.notTried ?? []).map(escapeMarkdown)),
    `### Run it again\n\n${codeBlock(pasteable(test.command))}`,
  ];
  return `${parts.join('\n\n')}\n`;
}

function unknownReasons({ summary }: Results, explanation: Explanation | undefined): string[] {
  const cause = describeCause(explanation);
  return [escapeMarkdown(summary), ...(cause === undefined ? [] : [`**Cause**: ${escapeMarkdown(cause)}`])];
}

function runFacts({ test, results }: RunData): string[] {
  const { nodes, backend, seed, bug } = test.options;
  const { stats, servers = [] } = results;
  const latency = describeLatency(stats);
  const facts = [
    plural(nodes.length, 'node'),
    `backend ${backend}`,
    ...servers.map((server) => `server ${server}`),
    `seed ${seed}`,
    bug === null ? null : `planted bug ${bug}`,
    describeOperationCounts(stats),
    describeThroughput(stats),
    latency === null ? null : `latency ${latency}`,
  ];
  return facts.filter((fact) => fact !== null);
}

/** Returns the paragraphs of a section with a bulleted list, or none if it is empty. */
function list(heading: string, items: readonly string[]): string[] {
  return items.length === 0 ? [] : [heading, items.map((item) => `- ${item}`).join('\n')];
}

function andMore(count: number): string[] {
  return count > 0 ? [`And ${formatCount(count)} more.`] : [];
}

function findings(run: RunData, explanations: readonly Explanation[]): string[] {
  const all = run.results.findings;
  const sections = all.slice(0, maxFindings).flatMap((finding, index) => {
    const facts = findingFacts(run, finding, explanations[index]);
    const items = facts.map(([label, text]) => `**${label}**: ${escapeMarkdown(text)}`);
    return list(`### ${escapeMarkdown(titleWithClass(finding))}`, items);
  });
  return [...sections, ...andMore(all.length - maxFindings)];
}

function checks(run: RunData): string[] {
  return listChecks(run.results, run).map(({ outcome, name, text }) => {
    const mark = checkMarks[`${outcome}`];
    return `${mark} **${escapeMarkdown(name)}**: ${escapeMarkdown(shortenError(text, 400))}`;
  });
}

function faults(results: Results): string[] {
  if (results.faults.length === 0) {
    return ['No fault was recorded.'];
  }
  const rows = results.faults.slice(0, maxFaults).map((fault, index) => {
    const cells = [
      faultId(index),
      escapeMarkdown(fault.nemesis),
      escapeMarkdown(truncateText(fault.description, 120)),
      faultPeriod(fault),
      fault.effective ? describeEffect(fault) : `**${describeEffect(fault)}**`,
      escapeMarkdown(describeImpact(results, index)),
    ];
    return `| ${cells.join(' | ')} |`;
  });
  const head = ['|  | fault | description | time | effect | for clients |', '|---|---|---|---|---|---|'];
  return ['### Faults', [...head, ...rows].join('\n'), ...andMore(results.faults.length - maxFaults)];
}

function outages(results: Results): string[] {
  const unexplained = results.outages.filter((outage) => outage.faults.length === 0);
  return [...unexplained.slice(0, maxFaults).map(describeOutage), ...andMore(unexplained.length - maxFaults)];
}
