import { formatCount, formatDuration, plural } from '../../base/figures.ts';
import type { PastNight, SuccessTally } from '../../controller/night/record.ts';
import { verdictWord } from '../format.ts';
import { type Html, html } from '../html.ts';
import type { TrendsData } from '../page-data.ts';
import { verdictClass, verdictSign } from '../sections/header-section.ts';
import { countsInWords, dateOf, shortCommit } from './words.ts';

/** Charts recent nights, oldest first: verdicts, recovery times and the operation success rate during each kind of fault. */
export function trendsSection(nights: readonly PastNight[]): Html {
  const [hasRecovery, kinds] = [nights.some(({ recoveryMs }) => recoveryMs !== null), kindsOfFaults(nights)];
  return html`<section id="trends" aria-labelledby="trends-title"><h2 id="trends-title">The last ${formatCount(nights.length)} nights</h2>
<noscript><p class="note">The charts need JavaScript. The table below does not.</p></noscript>
${chart('verdicts', 'Verdicts', 'the verdict of each night, and how many of its runs failed or could not be judged', ['failed', 'disturbed'])}
${hasRecovery && chart('recovery', 'Recovery', 'time from the last fault until each node served clients again', ['median', 'longest'])}
${kinds.length > 0 && successes(kinds, nights)}
<details class="others nights"><summary>The same in figures</summary>
${nightsTable(nights.toReversed())}</details>
</section>`;
}

function chart(id: string, title: string, about: string, series: readonly string[]): Html {
  return html`<figure><figcaption><h3>${title}</h3><p>${about}</p><ul class="legend static">${series.map((name) => html`<li class="${name}">${name}</li>`)}</ul></figcaption>
<div class="canvas"><canvas id="${id}" role="img" aria-label="${title}: ${about}. The figures are in the table below."></canvas></div></figure>
`;
}

/** Draws one small chart for each kind of fault, because a single chart would have too many lines. */
function successes(kinds: readonly string[], nights: readonly PastNight[]): Html {
  const charts = kinds.map((kind, at) => {
    const shares = nights.map(({ duringFaults }) => shareOf(duringFaults[kind]));
    const latest = shares.at(-1) ?? null;
    const known = shares.filter((share) => share !== null);
    const about = `${kind}: from ${Math.min(...known)} to ${Math.max(...known)} % in these nights`;
    return html`<li><h4>${kind} <b>${latest === null ? '–' : `${latest} %`}</b></h4>
<div class="canvas"><canvas id="kind-${at}" role="img" aria-label="${about}"></canvas></div></li>
`;
  });
  return html`<figure><figcaption><h3>Success during faults</h3><p>how many of the operations that began during such a fault succeeded; the number is that of the last night</p></figcaption>
<ul class="kinds-of-faults">${charts}</ul></figure>
`;
}

/** Renders a table of nights. `pageOf` returns the URL of a night's page, or null to omit the link. */
export function nightsTable(
  nights: readonly PastNight[],
  pageOf: (night: PastNight) => string | null = () => null,
): Html {
  const rows = nights.map((night) => {
    const { valid, counts, groups, recoveryMs } = night;
    const recovery = recoveryMs === null ? '–' : formatDuration(recoveryMs.median * 1e6);
    const broke = groups.map(({ fingerprint, failed, runs }) => `${fingerprint} (${failed} of ${plural(runs, 'run')})`);
    const page = pageOf(night);
    return html`<tr><td class="nowrap">${page === null ? dateOf(night) : html`<a href="${page}">${dateOf(night)}</a>`}</td><td class="nowrap ${verdictClass(valid)}">${verdictSign(valid)} ${verdictWord(valid)}</td>
<td class="code">${night.commit !== null && shortCommit(night.commit)}</td><td>${countsInWords(counts)}</td><td class="num" data-label="median recovery">${recovery}</td>
<td class="wide">${broke.join('; ')}</td></tr>
`;
  });
  return html`<table class="stack"><thead><tr><th>night</th><th>verdict</th><th>commit</th><th>runs</th><th class="num">median recovery</th><th>what broke</th></tr></thead>
<tbody>${rows}</tbody></table>`;
}

export function trendsData(nights: readonly PastNight[]): TrendsData {
  return {
    nights: nights.map((night) => ({
      date: dateOf(night),
      verdict: verdictClass(night.valid),
      sign: verdictSign(night.valid),
      failed: night.counts.invalid,
      disturbed: night.counts.disturbed,
      median: night.recoveryMs?.median ?? null,
      longest: night.recoveryMs?.longest ?? null,
    })),
    kinds: kindsOfFaults(nights).map((kind) => nights.map(({ duringFaults }) => shareOf(duringFaults[kind]))),
  };
}

function kindsOfFaults(nights: readonly PastNight[]): readonly string[] {
  return [...new Set(nights.flatMap(({ duringFaults }) => Object.keys(duringFaults)))].sort();
}

/** Returns the percentage of operations that succeeded, or null if there were no operations. */
export function shareOf(tally: SuccessTally | undefined): number | null {
  return tally === undefined || tally.all === 0 ? null : Math.round((1000 * tally.ok) / tally.all) / 10;
}
