import { formatCount, formatDuration } from '../../base/format.ts';
import { quantile } from '../../base/numbers.ts';
import type { HistoryStats, OutcomeCounts } from '../../checker/verdict.ts';
import { formatCounts } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import type { AnalyzedHistory } from '../input.ts';
import type { ClientOperation } from '../outcomes.ts';
import { outcomes, outcomeWord, quantileNames } from '../page-data.ts';
import { sortedLatencies } from '../timeline/series.ts';

const meanings = { ok: 'happened', fail: 'certainly did not happen', info: 'may have happened' };

/** Renders tables of client operations, by function and by outcome. */
export function statisticsSection({ results }: AnalyzedHistory, pairs: readonly ClientOperation[]): Content {
  if (pairs.length === 0) {
    return null;
  }
  return html`<section id="statistics" aria-labelledby="statistics-title"><h2 id="statistics-title">Statistics</h2>
${functionTable(results.stats, pairs)}${outcomeTable(results.stats, pairs)}</section>`;
}

function functionTable(stats: HistoryStats, pairs: readonly ClientOperation[]): Html {
  const byFunction = Map.groupBy(pairs, ({ invocation }) => invocation.f);
  const rows = Object.entries(stats.byFunction).map(([f, counts]) => functionRow(f, counts, byFunction.get(f) ?? []));
  const totals = rows.length > 1 && html`<tfoot>${functionRow('all', stats, [])}</tfoot>`;
  return html`<div class="scroll" role="group" aria-label="Operations by type" tabindex="0"><table class="compact">
<thead><tr><th>type of operation</th>${numberHeadings(['operations', ...outcomes.map(outcomeWord)])}<th>errors</th></tr></thead>
<tbody>${rows}</tbody>${totals}</table></div>`;
}

function functionRow(f: string, { ok, fail, info }: OutcomeCounts, pairs: readonly ClientOperation[]): Html {
  const errors = new Map<string, number>();
  for (const { completion } of pairs) {
    const code = completion?.error?.code;
    if (code !== undefined) {
      errors.set(code, (errors.get(code) ?? 0) + 1);
    }
  }
  const cells = [ok + fail + info, ok, fail, info].map((count) => html`<td class="num">${formatCount(count)}</td>`);
  return html`<tr><td class="code">${f}</td>${cells}<td class="code wide">${formatCounts(errors)}</td></tr>
`;
}

function outcomeTable(stats: HistoryStats, pairs: readonly ClientOperation[]): Html {
  return html`<h3>Latency by outcome</h3>
<div class="scroll" role="group" aria-label="Latency by outcome" tabindex="0"><table class="compact">
<thead><tr><th>outcome</th><th>meaning</th>${numberHeadings(['operations', ...quantileNames])}</tr></thead>
<tbody>${outcomes.map((outcome) => outcomeRow(outcome, stats[outcome], pairs))}</tbody></table></div>`;
}

function outcomeRow(outcome: keyof OutcomeCounts, count: number, pairs: readonly ClientOperation[]): Content {
  if (count === 0) {
    return null;
  }
  const sorted = sortedLatencies(pairs, outcome);
  const cells = [0.5, 0.95, 0.99, 1].map((q) => {
    const ns = quantile(sorted, q);
    return html`<td class="num">${ns === null ? '–' : formatDuration(ns)}</td>`;
  });
  return html`<tr><td><span class="type ${outcomeWord(outcome)}">${outcomeWord(outcome)}</span></td><td>${meanings[outcome]}</td><td class="num">${formatCount(count)}</td>${cells}</tr>
`;
}

function numberHeadings(names: readonly string[]): Content {
  return names.map((name) => html`<th class="num">${name}</th>`);
}
