import { plural, shortened } from '../../base/figures.ts';
import type { Disturbance, FailureGroup, Night } from '../../controller/night/record.ts';
import { sumOfCounts } from '../../controller/night/triage.ts';
import { formatMoment } from '../format.ts';
import { escapeMarkdown, fenced, verdictHeading } from '../markdown.ts';
import { atCommit, countsInWords, intervalInWords, nightInWords, rateInWords } from './words.ts';

const mostGroups = 10;
const mostDisturbances = 10;

/** Renders a night's results as Markdown, short enough for a CI step summary. */
export function renderNightSummary(night: Night): string {
  const { valid, summary, startedAt, tests, groups, disturbances } = night;
  const facts = `${formatMoment(startedAt)}${atCommit(night)} · ${plural(tests.length, 'test')} · runs: ${countsInWords(sumOfCounts(tests))}`;
  const parts = [
    verdictHeading(valid, shortened(summary, 600)),
    escapeMarkdown(facts),
    ...groups.slice(0, mostGroups).map(group),
    ...(groups.length > mostGroups ? [`And ${plural(groups.length - mostGroups, 'more failure')}.`] : []),
    ...(disturbances.length === 0 ? [] : [disturbed(disturbances)]),
    'The page `index.html` in the folder of this night has the reports of the runs, all tests, and the trends.',
  ];
  return `${parts.join('\n\n')}\n`;
}

function group(failure: FailureGroup): string {
  return `### ${escapeMarkdown(failure.fingerprint)}\n\n${renderFailure(failure)}`;
}

/** Describes a failure: how often it occurs, when it first appeared and how to reproduce it. */
export function renderFailure({ sentence, rate, first, lastWithout, runs }: FailureGroup): string {
  const facts = [
    `**${rateInWords(rate)}**, ${intervalInWords(rate)}`,
    `First seen: ${escapeMarkdown(nightInWords(first))}`,
    ...(lastWithout === null ? [] : [`Last night without it: ${escapeMarkdown(nightInWords(lastWithout))}`]),
    `${plural(rate.cleanRunsNeeded, 'clean run')} in a row make a fix 99 % certain`,
  ];
  const [example] = runs;
  const parts = [
    escapeMarkdown(shortened(sentence, 400)),
    facts.map((fact) => `- ${fact}`).join('\n'),
    ...(example === undefined ? [] : [fenced(example.command)]),
  ];
  return parts.join('\n\n');
}

/** Lists the reasons why some runs could not be judged. These are not failures of the systems under test. */
function disturbed(disturbances: readonly Disturbance[]): string {
  const lines = disturbances.slice(0, mostDisturbances).map(({ sentence, remedy, runs }) => {
    const text = remedy === null ? sentence : `${sentence} ${remedy}`;
    return `- ${plural(runs, 'run')}: ${escapeMarkdown(shortened(text, 400))}`;
  });
  return `### Runs without a verdict\n\nThese could not be checked.\n\n${lines.join('\n')}`;
}
