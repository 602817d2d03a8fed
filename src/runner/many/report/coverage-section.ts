import { formatCount, plural } from '../../../base/format.ts';
import { describeScenario } from '../../../controller/scenarios/table.ts';
import { hardCases } from '../../../nemesis/hard-cases/cases.ts';
import { type Content, type Html, html } from '../../../report/html.ts';
import { coverageWindow, isReached } from '../coverage.ts';
import { situationKinds, situationNouns } from '../situations.ts';
import type { CoverageEntry, PastNightly, Summary } from '../summary.ts';

/**
 * Renders which situations (such as workloads, faults and scenarios) this night's runs tested, and
 * which were not tested in any recent night.
 */
export function coverageSection({ coverage, notTested }: Summary, pastRuns: readonly PastNightly[]): Content {
  if (coverage.length === 0) {
    return null;
  }
  const count = coverageWindow(pastRuns).length + 1;
  const period = count === 1 ? 'these runs' : `the last ${count} nightly runs`;
  const missed = byKind(coverage.filter(({ reachedRecently }) => !reachedRecently)).map(
    ({ nouns, entries }) =>
      html`<li><b>${plural(entries.length, ...nouns)}:</b><ul>${entries.map((entry) => html`<li>${describe(entry)}</li>`)}</ul></li>`,
  );
  const gaps =
    missed.length === 0
      ? html`<p>Everything listed here was tested in ${period}.</p>`
      : html`<h3>Not tested in ${period}</h3><ul class="tests">${missed}</ul>`;

  return html`<section id="coverage" aria-labelledby="coverage-title"><h2 id="coverage-title">What the runs tested</h2>
<p class="note">A scenario is the plan of faults and load for one run. A hard case is a script of faults that aims at one corner of Raft.
Faults that had no effect, hard cases that were missed or only tried, and runs without a verdict are not counted as tested.</p>
${byKind(coverage).map(table)}
${gaps}
${notTested.length > 0 && html`<h3>Summary of the gaps</h3><ul class="tests">${notTested.map((gap) => html`<li>${gap}</li>`)}</ul>`}</section>`;
}

/** For example, `18 of 18 workloads, 9 of 11 kinds of faults`. */
export function formatCoverage(coverage: readonly CoverageEntry[]): string {
  return byKind(coverage).map(formatShare).join(', ');
}

interface KindCoverage {
  /** The singular and plural name of a kind of situation, such as `workload` and `workloads`. */
  readonly nouns: readonly [string, string];
  readonly entries: readonly CoverageEntry[];
}

function byKind(coverage: readonly CoverageEntry[]): readonly KindCoverage[] {
  return situationKinds
    .map((kind) => ({ nouns: situationNouns[kind], entries: coverage.filter((entry) => entry.kind === kind) }))
    .filter(({ entries }) => entries.length > 0);
}

function formatShare({ nouns, entries }: KindCoverage): string {
  return `${entries.filter(isReached).length} of ${plural(entries.length, ...nouns)}`;
}

/** The name of a scenario or a hard case says little, so its description follows. */
function describe({ kind, name }: CoverageEntry): string {
  if (kind === 'scenario') {
    return describeScenario(name);
  }
  const title = kind === 'hard-case' && hardCases.find((each) => each.name === name)?.title;
  return title ? `${name}: ${title}` : name;
}

function table(kind: KindCoverage): Html {
  const cell = (runs: number): Html => html`<td class="num">${formatCount(runs)}</td>`;
  const rows = kind.entries.map(
    (entry) => html`<tr><td>${describe(entry)}</td>${cell(entry.docker)}${cell(entry.sim)}</tr>`,
  );
  return html`<details class="situations"><summary>${formatShare(kind)}</summary>
<table><thead><tr><th>${kind.nouns[0]}</th><th class="num">runs in containers</th><th class="num">simulated runs</th></tr></thead>
<tbody>${rows}</tbody></table></details>
`;
}
