import { restartWarnings } from '../../checker/health/crashes.ts';
import { abbreviate, checkMarks, checkOutcome, formatList, type Results } from '../../checker/verdict.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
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
    const mark = checkMarks[`${outcome}`];
    return html`<dt><span class="${verdict}" role="img" aria-label="${verdict}">${mark}</span> ${name}</dt><dd>${checker.reason}</dd>`;
  });
  return html`<section id="checks" aria-labelledby="checks-title"><h2 id="checks-title">Checks</h2>
<dl class="lines">${lines}</dl>${limits}</section>`;
}

/** These faults only apply to systems with a leader. */
const leaderFaults: readonly string[] = ['membership', 'transfer'];

/** Lists the run's warnings, and what it did not try. */
export function runLimits({ test, results, operations }: RunData): Content {
  const { warnings = [], notTried = [] } = results;
  const restarts = restartWarnings(operations);
  const untried = untriedFaults(test.options, results);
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

/** The kinds of faults that apply to the system, were not injected, and have no other note. */
function untriedFaults({ nemeses }: RunSpec, { faults, notTried = [] }: Results): readonly string[] {
  const hasLeader = faults.some(({ leader }) => typeof leader === 'string');
  const applicable = nodeNemesisKinds
    .map(({ name }) => name)
    .filter((name) => hasLeader || !leaderFaults.includes(name));

  // A kind that was requested but never injected already has a warning.
  const tried = new Set([...nemeses.map(({ name }) => name), ...faults.map(({ nemesis }) => nemesis)]);
  const hasNote = (name: string): boolean => notTried.some((line) => new RegExp(`--nemesis ${name}[, ]`).test(line));
  return applicable.filter((name) => !tried.has(name) && !hasNote(name));
}

const maxNotes = 20;

export function noteList(title: string, notes: readonly string[]): Content {
  const items = abbreviate(notes, maxNotes, String).map((note) => html`<li>${note}</li>`);
  return items.length > 0 && html`<h3>${title}</h3><ul class="notes">${items}</ul>`;
}
