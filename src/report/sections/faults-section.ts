import { formatCount } from '../../base/figures.ts';
import { effectInWords } from '../../checker/health/faults.ts';
import type { CheckerResult } from '../../checker/verdict.ts';
import { formatTime, previewValue } from '../format.ts';
import { type Html, html, type Part } from '../html.ts';
import type { Judged, RunData } from '../input.ts';
import { type Band, surroundings, type Timeline } from '../timeline/timeline.ts';
import { verdictBadge } from './header-section.ts';
import { systemMap } from './system-map.ts';

/**
 * Renders the report's Faults section: a map of the nodes and their connections, and a table of the faults with evidence that each took effect. It
 * ends with the run's warnings, such as restarts after crashes, and kinds of target that no fault hit.
 */
export function faultsSection(run: RunData, timeline: Timeline): Html {
  const { neverHit = [] } = run.results;
  const rows = timeline.bands.map((band) => faultRow(band, timeline.endNs));
  const table = html`<div class="scroll" role="group" aria-label="Faults" tabindex="0"><table class="stack">
<thead><tr><th>fault</th><th>what</th><th class="num">start – end</th><th>effect</th><th>quorum left</th><th>evidence</th></tr></thead>
<tbody>${rows}</tbody></table></div>`;
  return html`<section id="faults" aria-labelledby="faults-title"><h2 id="faults-title">Faults</h2>
${systemMap(run, timeline)}
${rows.length === 0 ? html`<p class="note">No fault was recorded in this run.</p>` : table}
${neverHit.length > 0 && html`<p>Warnings:</p><ul>${neverHit.map((sentence) => html`<li>${sentence}</li>`)}</ul>`}</section>`;
}

function faultRow(band: Band, endNs: number): Html {
  const { fault, id, colour } = band;
  const [from, to] = surroundings(band, endNs);
  const end = fault.endTime === undefined ? 'never undone' : formatTime(fault.endTime);
  return html`<tr id="${id}"><td class="nowrap"><a href="#timeline" data-range="${from / 1e9},${to / 1e9}">${id}</a> <span class="swatch c${colour}"></span>${fault.nemesis}</td>
<td class="code">${fault.description}</td><td class="num">${formatTime(fault.startTime)} – <br>${end}</td>
<td><span class="${fault.effective ? 'good' : 'bad'}">${effectInWords(fault)}</span></td>
<td data-label="quorum left">${fault.leavesQuorum ? 'yes' : 'no'}</td>
<td class="wide">${fault.evidence.length === 0 ? html`<span class="note">none</span>` : html`<ul>${fault.evidence.map((sentence) => html`<li>${sentence}</li>`)}</ul>`}</td></tr>
`;
}

export function checkersSection({ results }: Judged): Html {
  const rows = Object.entries(results.checkers).map(([name, checker]) => checkerRow(name, checker));
  const table = html`<div class="scroll" role="group" aria-label="Checkers" tabindex="0"><table class="stack">
<thead><tr><th>checker</th><th>verdict</th><th>reason</th><th>facts</th></tr></thead><tbody>${rows}</tbody></table></div>`;
  return html`<section id="checkers" aria-labelledby="checkers-title"><h2 id="checkers-title">Checkers</h2>
${rows.length === 0 ? html`<p class="note">No checker judged this run.</p>` : table}</section>`;
}

function checkerRow(name: string, checker: CheckerResult): Html {
  return html`<tr><td class="code nowrap">${name}</td><td>${verdictBadge(checker.valid)}</td>
<td class="wide">${checker.reason}${unlisted(checker)}</td><td>${stats(checker.stats ?? {})}</td></tr>
`;
}

function unlisted(checker: CheckerResult): Part {
  const entries = Object.entries(checker.unlisted ?? {});
  if (entries.length === 0) return null;
  return html`<br><span class="note">Not listed: ${entries.map(([kind, count]) => `${kind} × ${formatCount(count)}`).join(', ')}</span>`;
}

export function stats(facts: Readonly<Record<string, unknown>>): Part {
  const entries = Object.entries(facts);
  if (entries.length === 0) return null;
  const shown = (value: unknown): string => (typeof value === 'number' ? formatCount(value) : previewValue(value, 400));
  return html`<dl class="stats">${entries.map(([name, value]) => html`<div><dt>${name}</dt><dd>${shown(value)}</dd></div>`)}</dl>`;
}
