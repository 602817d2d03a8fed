import { formatCount, formatDuration } from '../../../base/format.ts';
import { ownValue } from '../../../base/value-checks.ts';
import { verdictLabel } from '../../../report/format.ts';
import { type Html, html } from '../../../report/html.ts';
import type { TrendsData } from '../../../report/page-data.ts';
import { verdictClass, verdictSymbol } from '../../../report/sections/header-section.ts';
import { formatStates } from '../failures.ts';
import type { SuccessTally } from '../record.ts';
import type { LedgerEntry, PastNightly } from '../summary.ts';
import { statesOfNight } from '../symptoms.ts';
import { formatRunCounts, nameAmong, shortCommit } from './format.ts';

/**
 * Charts recent nightly runs, oldest first: recovery times and the operation success rate
 * during each kind of fault.
 */
export function trendsSection(nightlyRuns: readonly PastNightly[], entries: readonly LedgerEntry[]): Html {
  const hasRecovery = nightlyRuns.some(({ recoveryMs }) => recoveryMs !== null);
  const kinds = faultKinds(nightlyRuns);

  const successRates = kinds.length > 0 ? successRateCharts(kinds, nightlyRuns) : null;
  const title = html`The last ${formatCount(nightlyRuns.length)} nightly runs`;
  return html`<section id="trends" aria-labelledby="trends-title"><h2 id="trends-title">${title}</h2>
<noscript><p class="note">The charts need JavaScript. The table below does not.</p></noscript>
${hasRecovery ? recoveryChart : null}
${successRates}
<details class="others nightlies"><summary>Show as a table</summary>
${nightlyRunsTable(nightlyRuns.toReversed(), entries)}</details>
</section>`;
}

const recoveryChart = html`<figure><figcaption><h3>Recovery</h3><p>time from the last fault until each node served clients again</p>
<ul class="legend static"><li class="median">median</li><li class="longest">longest</li></ul></figcaption>
<div class="canvas"><canvas id="recovery" role="img" aria-label="Recovery times. The values are in the table below."></canvas></div></figure>`;

/**
 * Draws one small chart for each kind of fault, because a single chart would have too many lines.
 */
function successRateCharts(kinds: readonly string[], nightlyRuns: readonly PastNightly[]): Html {
  const charts = kinds.map((kind, index) => {
    const rates = nightlyRuns.map(({ duringFaults }) => successPercent(ownValue(duringFaults, kind)));
    const latest = rates.at(-1) ?? null;
    const knownRates = rates.filter((rate) => rate !== null);
    const description = `${kind}: from ${Math.min(...knownRates)} to ${Math.max(...knownRates)} % in these nightly runs`;
    const latestRate = latest === null ? '–' : `${latest} %`;
    return html`<li><h4>${kind} <b>${latestRate}</b></h4>
<div class="canvas"><canvas id="kind-${index}" role="img" aria-label="${description}"></canvas></div></li>
`;
  });
  const caption = html`success rate of the operations that began during each kind of fault; the number is from the latest nightly run`;
  return html`<figure><figcaption><h3>Success during faults</h3><p>${caption}</p></figcaption>
<ul class="kinds-of-faults">${charts}</ul></figure>
`;
}

/**
 * Renders a table of nightly runs. `reportUrlOf` returns the URL of a nightly run's page, or null
 * to omit the link.
 */
export function nightlyRunsTable(
  nightlyRuns: readonly PastNightly[],
  entries: readonly LedgerEntry[],
  reportUrlOf: (nightly: PastNightly) => string | null = () => null,
): Html {
  const rows = nightlyRuns.map((nightly) =>
    tableRow(nightly, nameAmong(nightlyRuns, nightly), entries, reportUrlOf(nightly)),
  );
  return html`<table class="stack"><thead><tr><th>date</th><th>verdict</th><th>commit</th><th>runs</th><th class="num">median recovery</th><th>failures</th></tr></thead>
<tbody>${rows}</tbody></table>`;
}

function tableRow(nightly: PastNightly, name: string, entries: readonly LedgerEntry[], page: string | null): Html {
  const { valid, counts, recoveryMs } = nightly;
  const recovery = recoveryMs === null ? '–' : formatDuration(recoveryMs.median * 1e6);
  const date = page === null ? name : html`<a href="${page}">${name}</a>`;
  // The ledger does not count accepted runs, but a valid night can have no others that failed.
  const runs = formatRunCounts([{ counts, acceptedRuns: valid === true ? counts.invalid : 0 }]);
  const commit = nightly.commit !== null ? shortCommit(nightly.commit) : null;
  const verdictCell = html`<td class="nowrap ${verdictClass(valid)}">${verdictSymbol(valid)} ${verdictLabel(valid)}</td>`;
  const recoveryCell = html`<td class="num" data-label="median recovery">${recovery}</td>`;
  return html`<tr><td class="nowrap">${date}</td>${verdictCell}
<td class="code">${commit}</td><td>${runs}</td>${recoveryCell}
<td class="wide">${formatStates(statesOfNight(nightly, entries))}</td></tr>
`;
}

/** The data from which the page's script (browser/nightly) draws the charts. */
export function trendsData(nightlyRuns: readonly PastNightly[]): TrendsData {
  return {
    nightlies: nightlyRuns.map((nightly) => ({
      date: nameAmong(nightlyRuns, nightly),
      median: nightly.recoveryMs?.median ?? null,
      max: nightly.recoveryMs?.max ?? null,
    })),
    kinds: faultKinds(nightlyRuns).map((kind) =>
      nightlyRuns.map(({ duringFaults }) => successPercent(ownValue(duringFaults, kind))),
    ),
  };
}

function faultKinds(nightlyRuns: readonly PastNightly[]): readonly string[] {
  return [...new Set(nightlyRuns.flatMap(({ duringFaults }) => Object.keys(duringFaults)))].sort();
}

/** Returns the percentage of operations that succeeded, or null if there were no operations. */
function successPercent(counts: SuccessTally | undefined): number | null {
  return counts === undefined || counts.all === 0 ? null : Math.round((1000 * counts.ok) / counts.all) / 10;
}
