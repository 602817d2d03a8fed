import { formatCount } from '../../../base/format.ts';
import { copyableCommand } from '../../../report/command.ts';
import { type Content, type Html, html, linkTo } from '../../../report/html.ts';
import { currentFailures, keyOf, retestName } from '../failures.ts';
import type { Failure, NightlyRef, PastNightly, Summary } from '../summary.ts';
import { entriesOf, stateOfAll } from '../symptoms.ts';
import { failureFacts, nameAmong, reportOf, reproduceCommand, titleOf } from './format.ts';

/** Returns the relative path of another night's page, or null if it is not there. */
export type PageFinder = (night: NightlyRef) => string | null;

/**
 * Renders a table with a row per failure and a column per nightly run. `nightly` is the nightly run
 * that the report is about. `nights` lists the recent nightly runs, and ends with that one.
 */
export function failuresSection(nightly: Summary, nights: readonly PastNightly[], pageOf: PageFinder): Content {
  // First come the failures that are open or have just been fixed. Failures that were fixed earlier
  // follow, as long as they appear in one of the displayed nights.
  const current = currentFailures(nightly);
  const recent = new Set(nights.flatMap(({ failures }) => failures.map(({ key }) => key)));
  const earlier = nightly.failures.filter(
    (failure) => !current.includes(failure) && entriesOf(failure).some((entry) => recent.has(keyOf(entry))),
  );
  const rows = [...current, ...earlier].map((failure, index) => {
    const [style, state] = current.includes(failure) ? [failure.state, failure.state] : ['earlier', 'fixed earlier'];
    const badge = nightly.hasLedger && html`<span class="state ${style}">${state}</span> `;
    return html`<tr><td class="failure">${badge}${describe(failure, index, linkOf(failure, nightly, pageOf))}</td>
${nights.map((night) => cell(failure, night))}</tr>`;
  });
  if (rows.length === 0) {
    return null;
  }
  const [latest, period] = nightly.hasLedger ? ['latest', ' each night'] : ['runs', ''];
  const dates = nights.map((night) => (night.id === nightly.id ? latest : nameAmong(nights, night).slice(5)));
  return html`<section id="failures" aria-label="Failures"><table class="ledger">
<thead><tr><th class="failure">failure, and how many runs had it${period}</th>${dates.map((date) => html`<th>${date}</th>`)}</tr></thead>
<tbody>${rows}</tbody></table>
${nights.length > 1 && legend}</section>`;
}

const legend = html`<p class="note key"><span><b>0</b> no run had it, but it is not yet proven fixed</span>
<span><b>✓</b> proven fixed that night</span> <span><b>–</b> not yet found, or already fixed</span></p>`;

/**
 * A failure that has not recurred leads to the last night that had it. If that page is gone, it
 * leads to tonight's retest.
 */
function linkOf(failure: Failure, { tests }: Summary, pageOf: PageFinder): string | null {
  const names = entriesOf(failure).flatMap((entry) => entry.retests.map((options) => retestName(entry, options)));
  const [retest] = tests.filter(({ name }) => names.includes(name)).flatMap(({ reports }) => reports);
  const earlier = failure.failedRuns === 0 ? pageOf(failure.lastSeen) : null;
  return reportOf(failure) ?? earlier ?? retest?.path ?? null;
}

function describe(failure: Failure, index: number, report: string | null): Html {
  const id = `failure-${index + 1}`;
  const title = report === null ? titleOf(failure) : html`<a href="${linkTo(report)}">${titleOf(failure)}</a>`;
  const brief = [
    failure.signature.source,
    failure.status,
    failure.reason && `accepted in the configuration: ${failure.reason}`,
  ].filter(Boolean);
  const facts = failureFacts(failure).filter(([, text]) => !brief.includes(text));
  return html`<b id="${id}">${title}</b>
<details><summary>${brief.join(' · ')}</summary>
<dl>${facts.map(([label, text]) => html`<dt>${label}</dt><dd>${text}</dd>`)}</dl>
${copyableCommand(`${id}-command`, id, reproduceCommand(failure))}</details>`;
}

function cell(failure: Failure, { failures }: PastNightly): Html {
  const keys = entriesOf(failure).map(keyOf);
  const own = failures.filter(({ key }) => keys.includes(key));
  if (own.length === 0) {
    return html`<td class="earlier">–</td>`;
  }
  const state = stateOfAll(own);
  const failedRuns = own.reduce((sum, each) => sum + each.failedRuns, 0);
  return html`<td class="${state}" title="${state}">${state === 'fixed' ? '✓' : formatCount(failedRuns)}</td>`;
}
