import { formatCount } from '../../base/format.ts';
import { describeEffect } from '../../checker/health/faults.ts';
import type { CheckerResult } from '../../checker/verdict.ts';
import { formatTime, previewValue } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import type { AnalyzedHistory, RunData } from '../input.ts';
import { type FaultSpan, faultZoomRange, type Timeline } from '../timeline/timeline.ts';
import { verdictBadge } from './header-section.ts';
import { systemMap } from './system-map.ts';

/**
 * Renders the report's Faults section: a map of the nodes and their connections, and a table of the faults with evidence that each took effect. It
 * ends with the run's warnings, such as restarts after crashes, and kinds of target that no fault hit.
 */
export function faultsSection(run: RunData, timeline: Timeline): Html {
  const { warnings = [] } = run.results;
  const rows = timeline.bands.map((band) => faultRow(band, timeline.endNs));
  const table = html`<div class="scroll" role="group" aria-label="Faults" tabindex="0"><table class="stack">
<thead><tr><th>fault</th><th>description</th><th class="num">start – end</th><th>effect</th><th>quorum left</th><th>evidence</th></tr></thead>
<tbody>${rows}</tbody></table></div>`;
  return html`<section id="faults" aria-labelledby="faults-title"><h2 id="faults-title">Faults</h2>
${systemMap(run, timeline)}
${rows.length === 0 ? html`<p class="note">No fault was recorded in this run.</p>` : table}
${warnings.length > 0 && html`<p>Warnings:</p><ul>${warnings.map((sentence) => html`<li>${sentence}</li>`)}</ul>`}</section>`;
}

function faultRow(band: FaultSpan, endNs: number): Html {
  const { fault, id, colour } = band;
  const [from, to] = faultZoomRange(band, endNs);
  const end = fault.endTime === undefined ? 'never healed' : formatTime(fault.endTime);
  return html`<tr id="${id}"><td class="nowrap"><a href="#timeline" data-range="${from / 1e9},${to / 1e9}">${id}</a> <span class="swatch c${colour}"></span>${fault.nemesis}</td>
<td class="code">${fault.description}</td><td class="num">${formatTime(fault.startTime)} – <br>${end}</td>
<td><span class="${fault.effective ? 'good' : 'bad'}">${describeEffect(fault)}</span></td>
<td data-label="quorum left">${fault.leavesQuorum ? 'yes' : 'no'}</td>
<td class="wide">${fault.evidence.length === 0 ? html`<span class="note">none</span>` : html`<ul>${fault.evidence.map((sentence) => html`<li>${sentence}</li>`)}</ul>`}</td></tr>
`;
}

export function checkersSection({ results }: AnalyzedHistory): Html {
  const rows = Object.entries(results.checkers).map(([name, checker]) => checkerRow(name, checker));
  const table = html`<div class="scroll" role="group" aria-label="Checkers" tabindex="0"><table class="stack">
<thead><tr><th>checker</th><th>verdict</th><th>reason</th><th>statistics</th></tr></thead><tbody>${rows}</tbody></table></div>`;
  return html`<section id="checkers" aria-labelledby="checkers-title"><h2 id="checkers-title">Checkers</h2>
${rows.length === 0 ? html`<p class="note">No checker analyzed this run.</p>` : table}</section>`;
}

function checkerRow(name: string, checker: CheckerResult): Html {
  return html`<tr><td class="code nowrap">${name}</td><td>${verdictBadge(checker.valid)}</td>
<td class="wide">${checker.reason}${unlistedNote(checker)}</td><td>${statsList(checker.stats ?? {})}</td></tr>
`;
}

function unlistedNote(checker: CheckerResult): Content {
  const entries = Object.entries(checker.unlisted ?? {});
  if (entries.length === 0) return null;
  return html`<br><span class="note">Not listed: ${entries.map(([kind, count]) => `${kind} × ${formatCount(count)}`).join(', ')}</span>`;
}

export function statsList(facts: Readonly<Record<string, unknown>>): Content {
  const entries = Object.entries(facts);
  if (entries.length === 0) return null;
  const formatStat = (value: unknown): string =>
    typeof value === 'number' ? formatCount(value) : previewValue(value, 400);
  return html`<dl class="stats">${entries.map(([name, value]) => html`<div><dt>${name}</dt><dd>${formatStat(value)}</dd></div>`)}</dl>`;
}
