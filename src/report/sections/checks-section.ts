import { abbreviate, formatList } from '../../base/format.ts';
import { describeThroughput } from '../../checker/figures.ts';
import { describePlainActions } from '../../checker/health/actions.ts';
import { describeErrors } from '../../checker/health/failed-requests.ts';
import { type CheckOutcome, checkMarks, warningsOf } from '../../checker/verdict.ts';
import type { CheckLine } from '../check-lines.ts';
import { faultlessOutages, type RunDigest, untestedFaults } from '../digest.ts';
import { type Content, type Html, html } from '../html.ts';
import type { RunData } from '../input.ts';
import { verdictClass } from './header-section.ts';

/**
 * Renders one line for each check, those that did not pass first. `limits` says what the verdict
 * does not cover.
 */
export function checksSection(checks: readonly CheckLine[], limits: Content): Html {
  const ordered = [false, 'unknown', 'untested', true].flatMap((outcome) =>
    checks.filter((check) => check.outcome === outcome),
  );
  const lines = ordered.map(({ outcome, name, text }) => checkLine(outcome, name, text));
  return html`<section id="checks" aria-labelledby="checks-title"><h2 id="checks-title">Checks</h2>
<dl class="lines">${lines}</dl>${limits}</section>`;
}

export function checkLine(outcome: CheckOutcome, name: string, text: Content): Html {
  const verdict = outcome === 'untested' ? outcome : verdictClass(outcome);
  const mark = checkMarks[`${outcome}`];
  return html`<dt><span class="${verdict}" role="img" aria-label="${verdict}">${mark}</span> ${name}</dt><dd>${text}</dd>`;
}

/** Lists the run's warnings and errors, and all that it did not test. */
export function runLimits({ test, results }: RunData, digest: RunDigest): Content {
  const { notTried = [] } = results;
  const kinds = untestedFaults(test.options, results);
  const condition =
    test.options.scenario === 'standard' || test.options.scenario === 'timed' ? '' : ' without --scenario';
  return [
    // The kind of server that simulated each dependency, such as `db: installed`.
    noteList('Servers', results.servers ?? []),
    noteList('Warnings', [...warningsOf(results, 'behaviour', 'restarts', 'coverage'), ...faultlessOutages(results)]),
    noteList(
      'Activity',
      [digest.activity, describeThroughput(results.stats) ?? '', ...describePlainActions(results.faults)].filter(
        Boolean,
      ),
    ),
    noteList('Errors that no fault explains', digest.errors),
    noteList('All errors', describeErrors(results.errors)),
    noteList('Not tested', [
      ...warningsOf(results, 'unavailable-fault'),
      ...digest.missedCases,
      ...digest.triedCases.map((text) => `only tried: ${text}`),
      ...notTried,
      ...(kinds.length > 0 ? [`${formatList(kinds)} faults: --nemesis ${kinds[0]}${condition}, for example`] : []),
      ...warningsOf(results, 'missed-target'),
    ]),
  ];
}

const maxNotes = 20;

export function noteList(title: string, notes: readonly string[]): Content {
  const items = abbreviate(notes, maxNotes, String).map((note) => html`<li>${note}</li>`);
  return items.length > 0 && html`<h3>${title}</h3><ul class="notes">${items}</ul>`;
}
