import { shellQuote } from '../../base/escape.ts';
import { formatCount, plural } from '../../base/format.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { describeAnomalyKind } from '../../report/anomaly-descriptions.ts';
import { copyableCommand } from '../../report/command.ts';
import { type Content, type Html, html, linkTo } from '../../report/html.ts';
import { fact } from '../../report/sections/header-section.ts';
import type { FailureGroup, NightlyRecord, PastNightly } from '../nightly-record.ts';
import { commitSuffix, formatFailedRuns, formatNightlyRun, formatRate, otherSymptoms } from './format.ts';

const maxListedTests = 10;

interface PageContext {
  readonly nightly: NightlyRecord;
  /** All known nightly runs, including this one. */
  readonly nightlyRuns: readonly PastNightly[];
  /** The nightly run's folder, as it appears in commands. */
  readonly folder: string;
}

/** Renders how often each failure occurs, when it first appeared and how to reproduce it. */
export function failuresSection(context: PageContext): Content {
  const { groups } = context.nightly;
  if (groups.length === 0) {
    return null;
  }
  const title = groups.length === 1 ? 'Failure' : `${formatCount(groups.length)} failures`;
  const entries = groups.map((group, index) => failureEntry(group, `failure-${index + 1}`, context));
  return html`<section id="failures" aria-labelledby="failures-title"><h2 id="failures-title" class="small">${title}</h2>
${entries}</section>`;
}

function failureEntry(group: FailureGroup, id: string, context: PageContext): Html {
  const { title, cause, kind, kinds, sentence } = group;
  const kindDescription = describeAnomalyKind(kind);
  const others = kinds.filter((other) => other !== kind);
  const newBadge = isNew(group, context) ? html` <span class="new">new</span>` : null;

  // The cause may quote the sentence, without its full stop.
  const causeQuotesSentence = cause?.includes(sentence.slice(0, -1));

  const symptom = !causeQuotesSentence ? html`<p>${sentence}</p>` : null;
  const causeLine = cause !== null ? html`<p class="failure-cause"><b>Cause:</b> ${cause}</p>` : null;
  const kindNote = kindDescription !== null ? html`<p class="note"><b>${kind}</b>: ${kindDescription}.</p>` : null;
  const othersNote =
    others.length > 0 ? html`<p class="note">Other anomalies in these runs: ${others.join(', ')}</p>` : null;

  const symptoms = otherSymptoms(group);
  const labels = symptoms.map(({ label }) => label).join(', ');
  const symptomsNote = symptoms.length > 0 ? html`<p class="note">Probably the same bug: ${labels}</p>` : null;

  return html`<article class="failure" id="${id}">
<h3>${title} <span class="rate">${formatFailedRuns(group)}</span>${newBadge}</h3>
${symptom}
${causeLine}
${symptomsNote}
${reportButtons(group)}
<details><summary>Commands, history and all reports</summary>
${kindNote}
${failureFacts(group, context)}
${nextCommands(group, id, context)}
${symptoms.map((other, index) => command(`${id}-symptom-${index}`, `Reproduce ${other.label}`, other.command))}
${testsWithReports(group)}
${othersNote}</details></article>
`;
}

function isNew({ firstSeen }: FailureGroup, { nightly }: PageContext): boolean {
  return firstSeen.id === nightly.id;
}

function failureFacts(group: FailureGroup, context: PageContext): Html {
  const { rate, firstSeen, lastGood } = group;
  const onset = isNew(group, context) ? `this nightly run${commitSuffix(firstSeen)}` : formatNightlyRun(firstSeen);
  return html`<dl class="facts">
${fact('Highest failure rate', formatRate(rate))}
${fact('First seen', html`<b>${onset}</b>${recurrence(group, context.nightlyRuns)}`)}
${fact('Last nightly run without it', lastGood === null ? 'none is known' : formatNightlyRun(lastGood))}
${fact('A fix is 99 % certain after', `${plural(rate.cleanRunsNeeded, 'clean run')} in a row`)}
</dl>`;
}

/** Renders the commands that repeat and shrink the best example, as far as they apply. */
function nextCommands({ runs: [example] }: FailureGroup, id: string, { folder }: PageContext): Html {
  const isStored = example?.folder != null;
  const path = `${folder}/${example?.folder}`;
  const canShrink = isStored && example.shrunk == null;

  const again = example !== undefined ? command(`${id}-again`, 'Run it again', example.command) : null;
  const shrink = canShrink
    ? command(`${id}-shrink`, 'Shrink it to a minimal reproduction', `raft-chaos shrink ${shellQuote(path)}`)
    : null;
  return html`${again}
${shrink}`;
}

function reportButtons({ runs: [example] }: FailureGroup): Html {
  const { folder = null, shrunk = null } = example ?? {};
  const shrunkButton = shrunk !== null ? reportButton(shrunk, 'Open the shrunk report') : null;
  const originalLabel = shrunk === null ? 'Open the report' : 'Original report';
  const originalButton = folder !== null ? reportButton(folder, originalLabel) : null;
  return html`<p class="report-links">${shrunkButton}
${originalButton}</p>`;
}

function reportButton(folder: string, label: string): Html {
  return html`<a href="${reportUrl(folder)}">${label}</a>`;
}

/** Reports how many nightly runs have had this failure since it was first seen. */
function recurrence({ firstSeen: first, fingerprint }: FailureGroup, nightlyRuns: readonly PastNightly[]): Content {
  const runs = nightlyRuns.filter(({ startedAt }) => startedAt >= first.startedAt);
  const failed = runs.filter(({ groups }) => groups.some((group) => group.fingerprint === fingerprint));
  return runs.length > 1 && html`<br>in ${failed.length} of ${plural(runs.length, 'nightly run')} since then`;
}

function command(id: string, title: string, text: string): Html {
  return html`<h4 id="${id}">${title}</h4>
${copyableCommand(`${id}-command`, id, text)}
`;
}

/** Lists the tests that hit this failure, with links to their run reports. */
function testsWithReports({ tests, runs }: FailureGroup): Html {
  const items = tests.slice(0, maxListedTests).map((test) => {
    const links = runs
      .filter((run) => run.test === test)
      .flatMap(({ folder, seed }) =>
        folder === null ? [] : html` <a class="nowrap" href="${reportUrl(folder)}">seed ${seed}</a>`,
      );
    const reports = links.length > 0 ? html`: reports of${links}` : null;
    return html`<li>${test}${reports}</li>`;
  });
  const rest = tests.length - items.length;
  const restItem = rest > 0 ? html`<li>and ${plural(rest, 'more test')}</li>` : null;
  return html`<h4>Seen in</h4>
<ul class="tests">${items}${restItem}</ul>`;
}

function reportUrl(folder: string): string {
  return linkTo(`${folder}/${runFiles.report}`);
}
