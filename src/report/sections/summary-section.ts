import { groupChecks } from '../check-lines.ts';
import { inlineCommand } from '../command.ts';
import { describeNotTested, type RunDigest } from '../digest.ts';
import { type Content, type Html, html } from '../html.ts';
import type { ReportInput } from '../input.ts';
import { momentLink } from '../timeline/timeline.ts';
import { describeCause } from './anomalies-section.ts';
import { checkLine } from './checks-section.ts';
import { verdictClass } from './header-section.ts';

/**
 * Renders the top of a report that has no anomalies to show. For a valid run, it lists the checks
 * and what they did not cover. For any other run, it gives the reason for the verdict.
 */
export function summarySection({ results, explanations }: ReportInput, digest: RunDigest): Html {
  const isValid = results.valid === true;
  const lines = isValid ? [checkLines(digest), limits(digest)] : html`<dt>Reason</dt><dd>${results.summary}</dd>`;
  const headlines = { true: digest.headline, false: 'A check failed', unknown: 'No verdict' };
  const headline = headlines[`${results.valid}`];

  const cause = explanations[0]?.cause ?? null;
  const moment = cause !== null && html` data-moment="${momentLink(cause.timeNs)}"`;
  const causeLine = cause !== null && html`<dt>Cause</dt><dd class="cause">${describeCause(cause)}</dd>`;
  return html`<section id="summary" class="${verdictClass(results.valid)}" aria-label="Summary"${moment}><h2>${headline}</h2>
<dl class="lines">${causeLine}${lines}</dl></section>`;
}

function checkLines({ checks }: RunDigest): Content {
  const routine = groupChecks(checks.filter(({ role }) => role === 'routine'));
  return [
    checks.map(({ outcome, name, role, text, brief = text }) => role !== 'routine' && checkLine(outcome, name, brief)),
    routine.map(({ outcome, label, names }) => checkLine(outcome, label, html`<a href="#checks">${names}</a>`)),
  ];
}

function firstNote(label: string, [first, ...others]: readonly string[]): Content {
  const more = others.length > 0 && html` <a href="#checks">and ${others.length} more</a>`;
  return first !== undefined && html`<dt class="note">${label}</dt><dd>${first}${more}</dd>`;
}

/** Renders the hard cases, the first unexplained error and warning, and what was not tested. */
function limits(digest: RunDigest): Content {
  const gaps = describeNotTested(digest);
  return [
    digest.hardCases !== null &&
      html`<dt class="note">hard cases</dt><dd>${[digest.hardCases, digest.activity].filter(Boolean).join('; ')}</dd>`,
    firstNote('errors', digest.errors),
    firstNote('warning', digest.warnings),
    gaps !== null &&
      html`<dt class="note"><a href="#checks">not tested</a></dt><dd class="note">${gaps}; try ${inlineCommand(digest.nextCommand)}</dd>`,
  ];
}
