import { formatCount, plural, shortened } from '../base/figures.ts';
import { effectInWords } from '../checker/health/faults.ts';
import { type FaultRecord, unjudged } from '../checker/verdict.ts';
import { formatTally, formatTime } from './format.ts';
import type { RunData } from './input.ts';
import { escapeMarkdown, fenced, verdictHeading } from './markdown.ts';
import { clientOperations } from './outcomes.ts';
import { kinds } from './sections/anomalies-section.ts';
import { anomalyId, faultId } from './timeline/timeline.ts';

/** The maximum number of anomalies in the summary. The full report shows more. */
const mostAnomalies = 10;
const mostOfAKind = 3;
const mostFaults = 30;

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
    ...unclear(run),
    ...faults(results.faults),
    ...warnings(results.neverHit),
    `### Run it again\n\n${fenced(test.command)}`,
  ];
  return `${parts.join('\n\n')}\n`;
}

function anomalies({ results }: RunData): string[] {
  if (results.anomalies.length === 0) return [];
  const ofKind = new Map<string, number>();
  const shown: string[] = [];
  for (const [at, { kind, sentence }] of results.anomalies.entries()) {
    const before = ofKind.get(kind) ?? 0;
    ofKind.set(kind, before + 1);
    if (before >= mostOfAKind || shown.length >= mostAnomalies) continue;
    shown.push(`- **${anomalyId(at)} ${escapeMarkdown(kind)}**: ${escapeMarkdown(shortened(sentence, 400))}`);
  }
  const all = escapeMarkdown(formatTally(kinds(results)));
  return [`### Anomalies\n\n${all}\n\n${shown.join('\n')}`];
}

function unclear({ results }: RunData): string[] {
  const lines = unjudged(results).map(
    ([name, reason]) => `- **${escapeMarkdown(name)}**: ${escapeMarkdown(shortened(reason, 400))}`,
  );
  return lines.length === 0 ? [] : [`### Could not judge\n\n${lines.join('\n')}`];
}

function faults(records: readonly FaultRecord[]): string[] {
  if (records.length === 0) return ['No fault was recorded.'];
  const rows = records.slice(0, mostFaults).map((fault, at) => {
    const what = `${escapeMarkdown(fault.nemesis)} | ${escapeMarkdown(shortened(fault.description, 120))}`;
    const when = `${formatTime(fault.startTime)} – ${fault.endTime === undefined ? 'never undone' : formatTime(fault.endTime)}`;
    const effect = fault.effective ? effectInWords(fault) : `**${effectInWords(fault)}**`;
    return `| ${faultId(at)} | ${what} | ${when} | ${effect} | ${fault.leavesQuorum ? 'yes' : 'no'} |`;
  });
  const rest = records.length - rows.length;
  const more = rest > 0 ? `\n\nAnd ${formatCount(rest)} more.` : '';
  return [
    `### Faults\n\n|  | fault | what | time | effect | quorum left |\n|---|---|---|---|---|---|\n${rows.join('\n')}${more}`,
  ];
}

function warnings(sentences: readonly string[] = []): string[] {
  if (sentences.length === 0) return [];
  return [`Warnings:\n\n${sentences.map((sentence) => `- ${escapeMarkdown(sentence)}`).join('\n')}`];
}
