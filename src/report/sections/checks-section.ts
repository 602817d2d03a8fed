import { restartWarnings } from '../../checker/health/crashes.ts';
import { abbreviate, checkMarks, checkOutcome, formatList, type Results } from '../../checker/verdict.ts';
import { nodeNemesisKinds } from '../../nemesis/spec.ts';
import { type Content, type Html, html } from '../html.ts';
import type { RunData } from '../input.ts';
import { verdictClass } from './header-section.ts';

/**
 * Renders one line for each check, those that did not pass first. `limits` says what the verdict
 * does not cover.
 */
export function checksSection({ checkers }: Results, limits: Content): Html {
  const ordered = [false, 'unknown', 'untested', true].flatMap((outcome) =>
    Object.entries(checkers).filter(([, checker]) => checkOutcome(checker) === outcome),
  );
  const lines = ordered.map(([name, checker]) => {
    const outcome = checkOutcome(checker);
    const verdict = outcome === 'untested' ? outcome : verdictClass(outcome);
    return html`<dt><span class="${verdict}" role="img" aria-label="${verdict}">${checkMarks[`${outcome}`]}</span> ${name}</dt><dd>${checker.reason}</dd>`;
  });
  return html`<section id="checks" aria-labelledby="checks-title"><h2 id="checks-title">Checks</h2>
<dl class="lines">${lines}</dl>${limits}</section>`;
}

/** These faults only apply to systems with a leader. */
const leaderFaults: readonly string[] = ['membership', 'transfer'];

/** Lists the run's warnings, and what it did not try. */
export function runLimits({ test, results, operations }: RunData): Content {
  const { warnings = [], notTried = [], faults } = results;
  const restarts = restartWarnings(operations);
  const hasLeader = faults.some(({ leader }) => typeof leader === 'string');
  // A kind that was requested but never injected already has a warning.
  const tried = new Set([...test.options.nemeses.map(({ name }) => name), ...faults.map(({ nemesis }) => nemesis)]);
  const untried = nodeNemesisKinds
    .map(({ name }) => name)
    .filter((name) => !notTried.some((line) => new RegExp(`--nemesis ${name}[, ]`).test(line)))
    .filter((name) => !tried.has(name) && (hasLeader || !leaderFaults.includes(name)));
  return [
    noteList('Servers', results.servers ?? []),
    noteList('Warnings', restarts),
    noteList('Not tried', [
      ...notTried,
      ...(untried.length > 0 ? [`${formatList(untried)} faults`] : []),
      ...warnings.filter((warning) => !restarts.includes(warning)),
    ]),
  ];
}

const maxNotes = 20;

export function noteList(title: string, notes: readonly string[]): Content {
  const items = abbreviate(notes, maxNotes, String).map((note) => html`<li>${note}</li>`);
  return items.length > 0 && html`<h3>${title}</h3><ul class="notes">${items}</ul>`;
}
