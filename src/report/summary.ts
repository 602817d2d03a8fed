import { formatCount, plural, truncateText } from '../base/format.ts';
import { describeEffect } from '../checker/health/faults.ts';
import { type FaultRecord, inconclusiveCheckers } from '../checker/verdict.ts';
import { formatCounts, formatTime } from './format.ts';
import type { RunData } from './input.ts';
import { codeBlock, escapeMarkdown, verdictHeading } from './markdown.ts';
import { clientOperations } from './outcomes.ts';
import { kinds } from './sections/anomalies-section.ts';
import { anomalyId, faultId } from './timeline/timeline.ts';

/** The maximum number of anomalies in the summary. The full report shows more. */
const maxAnomalies = 10;
const maxPerKind = 3;
const maxFaults = 30;

/** Renders the verdict as Markdown, short enough for a CI step summary. */
export function renderSummary(run: RunData): string {
  const { test, results } = run;
  const { workload, system, nodes, backend, seed, bug } = test.options;
  const operations = clientOperations(run.operations).length;
  const facts = [
    plural(nodes.length, 'node'),
    `backend ${backend}`,
    `seed ${seed}`,
    plural(operations, 'operation'),
    ...(bug === null ? [] : [`planted bug ${bug}`]),
  ];
  const parts = [
    verdictHeading(results.valid, `${workload.name} on ${system.name}`),
    escapeMarkdown(results.summary),
    escapeMarkdown(facts.join(' · ')),
    ...anomalies(run),
    ...inconclusiveSection(run),
    ...faults(results.faults),
    ...warnings(results.warnings),
    `### Run it again\n\n${codeBlock(test.command)}`,
  ];
  return `${parts.join('\n\n')}\n`;
}

function anomalies({ results }: RunData): string[] {
  if (results.anomalies.length === 0) return [];
  const countsByKind = new Map<string, number>();
  const lines: string[] = [];
  for (const [index, { kind, sentence }] of results.anomalies.entries()) {
    const earlierCount = countsByKind.get(kind) ?? 0;
    countsByKind.set(kind, earlierCount + 1);
    if (earlierCount >= maxPerKind || lines.length >= maxAnomalies) continue;
    lines.push(`- **${anomalyId(index)} ${escapeMarkdown(kind)}**: ${escapeMarkdown(truncateText(sentence, 400))}`);
  }
  const counts = escapeMarkdown(formatCounts(kinds(results)));
  return [`### Anomalies\n\n${counts}\n\n${lines.join('\n')}`];
}

function inconclusiveSection({ results }: RunData): string[] {
  const lines = inconclusiveCheckers(results).map(
    ([name, reason]) => `- **${escapeMarkdown(name)}**: ${escapeMarkdown(truncateText(reason, 400))}`,
  );
  return lines.length === 0 ? [] : [`### Inconclusive checkers\n\n${lines.join('\n')}`];
}

function faults(records: readonly FaultRecord[]): string[] {
  if (records.length === 0) return ['No fault was recorded.'];
  const rows = records.slice(0, maxFaults).map((fault, index) => {
    const faultCells = `${escapeMarkdown(fault.nemesis)} | ${escapeMarkdown(truncateText(fault.description, 120))}`;
    const timeRange = `${formatTime(fault.startTime)} – ${fault.endTime === undefined ? 'never healed' : formatTime(fault.endTime)}`;
    const effect = fault.effective ? describeEffect(fault) : `**${describeEffect(fault)}**`;
    return `| ${faultId(index)} | ${faultCells} | ${timeRange} | ${effect} | ${fault.leavesQuorum ? 'yes' : 'no'} |`;
  });
  const rest = records.length - rows.length;
  const omittedNote = rest > 0 ? `\n\nAnd ${formatCount(rest)} more.` : '';
  return [
    `### Faults\n\n|  | fault | description | time | effect | quorum left |\n|---|---|---|---|---|---|\n${rows.join('\n')}${omittedNote}`,
  ];
}

function warnings(sentences: readonly string[] = []): string[] {
  if (sentences.length === 0) return [];
  return [`Warnings:\n\n${sentences.map((sentence) => `- ${escapeMarkdown(sentence)}`).join('\n')}`];
}
