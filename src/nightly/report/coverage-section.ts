import { formatCount, plural } from '../../base/format.ts';
import { type Content, type Html, html } from '../../report/html.ts';
import { situationKinds } from '../../search/swarm/situations.ts';
import { coverageWindow, isReached } from '../coverage.ts';
import type { CoverageEntry, NightlyRecord, PastNightly } from '../nightly-record.ts';

/** Renders which situations the runs reached, and which no recent nightly run did. */
export function coverageSection({ coverage }: NightlyRecord, pastRuns: readonly PastNightly[]): Content {
  if (coverage.length === 0) {
    return null;
  }
  const count = coverageWindow(pastRuns).length + 1;
  const period = count === 1 ? 'this nightly run' : `the last ${count} nightly runs`;
  const missed = byKind(coverage.filter(({ reachedRecently }) => !reachedRecently)).map(
    ({ noun, entries }) =>
      html`<li><b>${plural(entries.length, noun)}:</b> ${entries.map(({ name }) => name).join('; ')}</li>`,
  );
  const gaps =
    missed.length === 0
      ? html`<p>Everything was reached in ${period}.</p>`
      : html`<h3>Not reached in ${period}</h3><ul class="tests">${missed}</ul>`;

  return html`<section id="coverage" aria-labelledby="coverage-title"><h2 id="coverage-title">Situations reached</h2>
<p class="note">Only runs with a verdict count, and only faults that took effect.</p>
${byKind(coverage).map(table)}
${gaps}</section>`;
}

/** For example, `18 of 18 workloads, 9 of 11 faults`. */
export function formatCoverage(coverage: readonly CoverageEntry[]): string {
  return byKind(coverage).map(formatShare).join(', ');
}

interface KindCoverage {
  readonly noun: string;
  readonly entries: readonly CoverageEntry[];
}

function byKind(coverage: readonly CoverageEntry[]): readonly KindCoverage[] {
  return situationKinds
    .map((kind) => ({ noun: kind.replace('-', ' '), entries: coverage.filter((entry) => entry.kind === kind) }))
    .filter(({ entries }) => entries.length > 0);
}

function formatShare({ noun, entries }: KindCoverage): string {
  return `${entries.filter(isReached).length} of ${plural(entries.length, noun)}`;
}

function table(kind: KindCoverage): Html {
  const cell = (runs: number): Html => html`<td class="num">${runs === 0 ? '–' : formatCount(runs)}</td>`;
  const rows = kind.entries.map(({ name, docker, sim }) => html`<tr><td>${name}</td>${cell(docker)}${cell(sim)}</tr>`);
  return html`<details class="situations"><summary>${formatShare(kind)}</summary>
<table><thead><tr><th>${kind.noun}</th><th class="num">runs in containers</th><th class="num">simulated</th></tr></thead>
<tbody>${rows}</tbody></table></details>
`;
}
