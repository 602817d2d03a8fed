import { shortenError } from '../../../base/error-text.ts';
import { plural } from '../../../base/format.ts';
import { formatTimestamp } from '../../../report/format.ts';
import { codeBlock, escapeMarkdown, verdictHeading } from '../../../report/markdown.ts';
import { currentFailures } from '../failures.ts';
import type { InconclusiveReason, LedgerEntry, Summary } from '../summary.ts';
import { formatCoverage } from './coverage-section.ts';
import {
  commitSuffix,
  failureFacts,
  formatRunCounts,
  isPassedShard,
  reportOf,
  reproduceCommand,
  titleOf,
} from './format.ts';
import { describeSweeps } from './sweep-section.ts';

const maxInconclusiveReasons = 10;
const maxWarnings = 10;

/** Renders a nightly run's results as Markdown, short enough for a CI step summary. */
export function renderMarkdown(nightly: Summary): string {
  const { valid, summary, startedAt, tests, inconclusive, warnings, coverage } = nightly;
  const facts = [
    formatTimestamp(startedAt) + commitSuffix(nightly),
    plural(tests.length, 'test'),
    `runs: ${formatRunCounts(tests)}`,
  ];
  const subject = shortenError(summary, 600);
  const heading = isPassedShard(nightly) ? `## partial: ${escapeMarkdown(subject)}` : verdictHeading(valid, subject);
  const parts = [heading, escapeMarkdown(facts.join(' · '))];

  parts.push(...currentFailures(nightly).map(renderFailure));
  if (inconclusive.length > 0) {
    parts.push(inconclusiveSection(inconclusive));
  }
  if (warnings.length > 0) {
    const lines = warnings.slice(0, maxWarnings).map((warning) => `- ${escapeMarkdown(shortenError(warning, 400))}`);
    parts.push('### Warnings', lines.join('\n'));
  }
  if (coverage.length > 0) {
    parts.push(`The runs tested ${formatCoverage(coverage)}.`);
  }
  parts.push(...describeSweeps(nightly).map((line) => `Sweep: ${escapeMarkdown(line)}.`));
  parts.push(...nightly.notTested.map((gap) => `Not tested: ${escapeMarkdown(shortenError(gap, 400))}`));

  parts.push('See `index.html` in the folder of these runs for all tests, run reports and trends.');
  return `${parts.join('\n\n')}\n`;
}

/** Renders an entry of the ledger, which tracks failures from one nightly run to the next. */
export function renderFailure(failure: LedgerEntry): string {
  const report = reportOf(failure);
  const facts = failureFacts(failure).concat(report === null ? [] : [['report', report]]);
  return [
    `### ${failure.state} failure: ${escapeMarkdown(titleOf(failure))}`,
    facts.map(([label, text]) => `- **${label}:** ${escapeMarkdown(text)}`).join('\n'),
    ...(failure.state === 'fixed' ? [] : [codeBlock(reproduceCommand(failure))]),
  ].join('\n\n');
}

/**
 * Lists the reasons why some runs were inconclusive. These are not failures of the systems under
 * test.
 */
function inconclusiveSection(inconclusive: readonly InconclusiveReason[]): string {
  const lines = inconclusive.slice(0, maxInconclusiveReasons).map(({ sentence, remedy, runs }) => {
    const text = remedy === null ? sentence : `${sentence} ${remedy}`;
    return `- ${plural(runs, 'run')}: ${escapeMarkdown(shortenError(text, 400))}`;
  });
  return `### Runs without a verdict\n\nThese could not be checked.\n\n${lines.join('\n')}`;
}
