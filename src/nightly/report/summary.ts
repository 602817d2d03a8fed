import { plural, truncateText } from '../../base/format.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { formatTimestamp } from '../../report/format.ts';
import { codeBlock, escapeMarkdown, verdictHeading } from '../../report/markdown.ts';
import type { FailureGroup, InconclusiveReason, NightlyRecord } from '../nightly-record.ts';
import { sumCounts } from '../triage.ts';
import { formatCoverage } from './coverage-section.ts';
import {
  commitSuffix,
  formatFailedRuns,
  formatNightlyRun,
  formatRate,
  formatRunCounts,
  otherSymptoms,
} from './format.ts';

const maxFailureGroups = 10;
const maxInconclusiveReasons = 10;
const maxWarnings = 10;

/** Renders a nightly run's results as Markdown, short enough for a CI step summary. */
export function renderNightlySummary(nightly: NightlyRecord): string {
  const { valid, summary, startedAt, tests, groups, inconclusive, warnings, coverage } = nightly;
  const facts = [
    formatTimestamp(startedAt) + commitSuffix(nightly),
    plural(tests.length, 'test'),
    `runs: ${formatRunCounts(sumCounts(tests))}`,
  ];
  const parts = [verdictHeading(valid, truncateText(summary, 600)), escapeMarkdown(facts.join(' · '))];

  parts.push(...groups.slice(0, maxFailureGroups).map(failureSection));
  if (groups.length > maxFailureGroups) {
    parts.push(`And ${plural(groups.length - maxFailureGroups, 'more failure')}.`);
  }
  if (inconclusive.length > 0) {
    parts.push(inconclusiveSection(inconclusive));
  }
  if (warnings.length > 0) {
    const lines = warnings.slice(0, maxWarnings).map((warning) => `- ${escapeMarkdown(truncateText(warning, 400))}`);
    parts.push('### Warnings', lines.join('\n'));
  }
  if (coverage.length > 0) {
    parts.push(`Reached ${formatCoverage(coverage)}.`);
  }

  parts.push('See `index.html` in the folder of this nightly run for all tests, run reports and trends.');
  return `${parts.join('\n\n')}\n`;
}

function failureSection(failure: FailureGroup): string {
  return `### ${escapeMarkdown(truncateText(failure.title, 300))}\n\n${renderFailure(failure)}`;
}

/** Describes a failure: its cause, how to reproduce it, how often it occurs and since when. */
export function renderFailure(group: FailureGroup): string {
  const { sentence, cause, rate, firstSeen, lastGood, runs } = group;
  const [example] = runs;
  const facts = [
    `Failed: **${formatFailedRuns(group)}**`,
    `Highest rate: ${escapeMarkdown(formatRate(rate))}`,
    `First seen: ${escapeMarkdown(formatNightlyRun(firstSeen))}`,
  ];
  if (lastGood !== null) {
    facts.push(`Last nightly run without it: ${escapeMarkdown(formatNightlyRun(lastGood))}`);
  }
  facts.push(`${plural(rate.cleanRunsNeeded, 'clean run')} in a row make a fix 99 % certain`);
  const folder = example?.shrunk ?? example?.folder;
  if (folder) {
    facts.push(`${example?.shrunk ? 'Shrunk report' : 'Report'}: ${escapeMarkdown(`${folder}/${runFiles.report}`)}`);
  }

  // The cause may quote the sentence, without its full stop.
  const parts = cause?.includes(sentence.slice(0, -1)) ? [] : [escapeMarkdown(truncateText(sentence, 400))];
  if (cause !== null) {
    parts.push(`**Cause:** ${escapeMarkdown(truncateText(cause, 1000))}`);
  }
  if (example !== undefined) {
    parts.push(codeBlock(example.command));
  }
  parts.push(facts.map((fact) => `- ${fact}`).join('\n'));
  for (const { label, command } of otherSymptoms(group)) {
    parts.push(`Probably the same bug: ${escapeMarkdown(label)}`, codeBlock(command));
  }
  return parts.join('\n\n');
}

/**
 * Lists the reasons why some runs were inconclusive. These are not failures of the systems under
 * test.
 */
function inconclusiveSection(inconclusive: readonly InconclusiveReason[]): string {
  const lines = inconclusive.slice(0, maxInconclusiveReasons).map(({ sentence, remedy, runs }) => {
    const text = remedy === null ? sentence : `${sentence} ${remedy}`;
    return `- ${plural(runs, 'run')}: ${escapeMarkdown(truncateText(text, 400))}`;
  });
  return `### Runs without a verdict\n\nThese could not be checked.\n\n${lines.join('\n')}`;
}
