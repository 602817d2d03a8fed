import { formatCount, formatElapsed } from '../../base/format.ts';
import { describeEffect } from '../../checker/health/faults.ts';
import { describeImpact, describeQuorum } from '../../checker/health/outages.ts';
import { GroupLayouts } from '../../checker/health/quorums.ts';
import type { Incident } from '../../checker/incidents.ts';
import { faultPeriod } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import type { AnalyzedHistory } from '../input.ts';
import { type FaultSpan, faultLink, momentLink, type Timeline } from '../timeline/timeline.ts';

/**
 * Renders a table of the faults, with what clients noticed of each and the evidence that it took
 * effect. `timeline.bands` has one entry for each fault. `map` is a diagram of the system's
 * connections. If there are `incidents` (faults together with the cluster's reactions), they are
 * listed first, and the table is collapsed.
 */
export function faultsSection(
  { operations, results }: AnalyzedHistory,
  timeline: Timeline,
  map: Content = null,
  incidents: readonly Incident[] = [],
): Content {
  if (timeline.bands.length === 0 && map === null) {
    return null;
  }

  // A majority only matters to a system that elects a leader.
  const hasLeader = results.faults.some(({ leader }) => typeof leader === 'string');
  const layouts = new GroupLayouts(operations);
  const rows = timeline.listedFaults.map((index) => {
    const band = timeline.bands[index]!;
    const quorum =
      hasLeader && html`<td data-label="majority unaffected:">${describeQuorum(results.faults, index, layouts)}</td>`;
    return faultRow(band, timeline.endNs, html`<td class="wide">${describeImpact(results, index)}</td>${quorum}`);
  });

  const table = html`<div class="scroll" role="group" aria-label="Table of faults" tabindex="0"><table class="stack">
<thead><tr><th>fault</th><th>time</th><th>what clients saw</th>${hasLeader && html`<th>majority unaffected</th>`}<th>effect, with evidence</th></tr></thead>
<tbody>${rows}</tbody></table></div>`;
  const notation = html`<p class="note">In a partition, <code>a | b</code> means that a and b cannot reach each other, and <code>a ↛ b</code> that only the messages from a to b are lost.
A node that bridges them reaches both sides, but forwards nothing.</p>`;
  const hasCuts = results.faults.some(({ effects }) => effects?.some(({ kind }) => kind === 'cut'));
  const details = rows.length > 0 && [hasCuts && notation, table];
  const folded = html`<details><summary>Each fault in detail: what clients saw, and evidence that it took effect</summary>${details}</details>`;
  return html`<section id="faults" aria-labelledby="faults-title"><h2 id="faults-title">Faults</h2>
${omissionNote(timeline)}${incidents.length > 0 ? [incidentTable(incidents, timeline), folded] : details}${map}</section>`;
}

function omissionNote({ bands, listedFaults }: Timeline): Content {
  return (
    listedFaults.length < bands.length &&
    html`<p class="note">This page lists ${listedFaults.length} of ${formatCount(bands.length)} faults: the first of the run and of each finding,
and those during which clients waited longest, hard cases aside. Zoom in on the timeline to see the others.</p>`
  );
}

function incidentTable(incidents: readonly Incident[], { bands, listedFaults }: Timeline): Html {
  const listed = new Set(listedFaults);
  const shown = incidents.filter(
    ({ faults }) => listed.size === bands.length || faults.some((index) => listed.has(index)),
  );
  const rows = shown.map(({ startNs, title, outcome, faults, steps }) => {
    const folded = steps !== undefined && html`<details><summary>Steps</summary>${stepList(steps)}</details>`;
    const ids = faults.flatMap((index) => bands[index]?.id ?? []);
    return html`<tr><td class="num">${formatElapsed(startNs)}</td><td class="wide"><a href="${momentLink(startNs, ids[0])}">${title}</a>
<span class="note">${ids.join(' ')}</span>${folded}</td><td class="wide">${outcome}</td></tr>`;
  });
  return html`<div class="scroll" id="incidents" role="group" aria-label="What the cluster did" tabindex="0"><table class="stack">
<thead><tr><th class="num">time</th><th>what the test did</th><th>what the cluster did</th></tr></thead><tbody>${rows}</tbody></table></div>`;
}

export function stepList(steps: readonly string[]): Html {
  return html`<ol class="episode-steps">${steps.map((step) => html`<li>${step}</li>`)}</ol>`;
}

/** Names a fault, with a link that selects it. */
export function faultName(band: FaultSpan, endNs: number): Html {
  const { id, colour, fault } = band;
  return html`<a href="${faultLink(band, endNs)}"><span class="swatch c${colour}"></span>${id} ${fault.nemesis}</a> <span class="code">${fault.description}</span>`;
}

function faultRow(band: FaultSpan, endNs: number, impact: Html): Html {
  const { fault, id } = band;
  const effect = html`<span class="${fault.effective ? 'good' : 'bad'}">${describeEffect(fault)}</span>`;
  const evidence = fault.evidence.map((sentence) => html`<li>${sentence}</li>`);
  const effectCell =
    evidence.length === 0 ? effect : html`<details><summary>${effect}</summary><ul>${evidence}</ul></details>`;
  return html`<tr id="${id}"><td class="wide">${faultName(band, endNs)}</td><td class="nowrap">${faultPeriod(fault)}</td>${impact}
<td class="evidence">${effectCell}</td></tr>
`;
}
