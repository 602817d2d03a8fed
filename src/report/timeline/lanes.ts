import { formatCount, formatDuration, plural } from '../../base/format.ts';
import { describeEffect } from '../../checker/health/faults.ts';
import type { NodeTrace } from '../../system/node-trace.ts';
import { formatTime } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import type { ReportInput } from '../input.ts';
import {
  commitSteps,
  type Election,
  elections,
  type LaneMark,
  laneMarks,
  type RoleSegment,
  roleSegments,
  silentPeriods,
  type TimeRange,
} from './lane-segments.ts';
import type { FaultSpan, Timeline } from './timeline.ts';

const roleHeight = 20;
const commitHeight = 20;
const laneHeight = roleHeight + commitHeight + 4;
const stripHeight = 18;
const maxElections = 200;

/*
 * All drawings in this file are SVGs that fill the available width. Their content is in an inner SVG with the class `zoom`, which the
 * page's script scales and moves to show a part of the run. Positions are percentages of the whole run, so that everything lines up with
 * the charts.
 */

/** Draws the faults above the charts. Each nemesis gets one row, or several if its faults overlap. */
export function faultStrip(timeline: Timeline): Html {
  if (timeline.bands.length === 0) return html`<p class="note">No fault was recorded in this run.</p>`;
  const rows = timeline.bandRows.map((row, index) => {
    const bands = timeline.bands.filter((band) => band.row === index);
    return html`<div class="lane"><div class="lane-name">${row.nemesis}</div>
<svg class="plot" height="${stripHeight}" role="img" aria-label="${row.nemesis}: ${plural(bands.length, 'fault')}"><svg class="zoom" x="0%" width="100%">
${bands.map((band) => stripBand(band, timeline.endNs))}</svg></svg></div>`;
  });
  return html`<div class="strip">${rows}</div>`;
}

function stripBand(band: FaultSpan, endNs: number): Html {
  const { fault, id } = band;
  const effect = fault.effective ? '' : `, ${describeEffect(fault)}`;
  const until = fault.endTime === undefined ? 'never healed' : formatTime(fault.endTime);
  const title = `${id} ${fault.nemesis} ${fault.description}: ${formatTime(fault.startTime)} to ${until}${effect}`;
  const style = fault.effective ? 'fault' : 'fault idle';
  return html`<rect class="${style} c${band.colour}" ${span(band.fromNs, band.toNs, endNs)} y="1" height="${stripHeight - 2}" rx="2"><title>${title}</title></rect>
${label(`${id} ${fault.description}`, id, band.fromNs, band.toNs, endNs, stripHeight - 5)}`;
}

/**
 * Draws one lane per node, with the node's role and term on top and its commit index below. `noDataMessage` is the explanation shown for a node that has no
 * trace.
 */
export function nodeLanes(input: ReportInput, timeline: Timeline, noDataMessage: string): Html {
  const { nodes } = input.test.options;
  const maxCommit = findMaxCommitIndex(input);
  const lanes = nodes.map((node) => lane(node, input, timeline, maxCommit, noDataMessage));
  const bands = timeline.bands.map(
    (band) =>
      html`<rect class="shade c${band.colour}" ${span(band.fromNs, band.toNs, timeline.endNs)} y="0" height="100%"/>`,
  );
  return html`<div class="lanes">
<svg class="plot backdrop" aria-hidden="true"><svg class="zoom" x="0%" width="100%" height="100%">${bands}</svg></svg>
${lanes}
<svg class="plot marks" aria-hidden="true"><svg class="zoom" x="0%" width="100%" height="100%">${anomalyLines(timeline)}</svg></svg>
<div class="lane axis-row"><div class="lane-name">seconds</div><svg class="plot axis" height="20" aria-hidden="true"></svg></div>
</div>`;
}

function anomalyLines(timeline: Timeline): Html[] {
  return timeline.marks.map((mark) => {
    const x = percent(mark.atNs, timeline.endNs);
    return html`<line x1="${x}%" x2="${x}%" y1="0" y2="100%"/>`;
  });
}

function lane(node: string, input: ReportInput, timeline: Timeline, maxCommit: number, noDataMessage: string): Html {
  const trace = input.traces.get(node);
  const offsetNs = input.test.traceOffsetsNs[node];
  if (trace === undefined) return emptyLane(node, noDataMessage);
  if (offsetNs === undefined) return emptyLane(node, 'its clock offset was not measured, so its roles cannot be drawn');
  if (trace.roles.length === 0) return emptyLane(node, 'its trace records no Raft role');
  const segments = roleSegments(trace, offsetNs, timeline.endNs);
  const silentRanges = silentPeriods(trace, offsetNs, timeline.endNs);
  const lastCommitIndex = trace.commits.at(-1)?.commitIndex;
  return html`<div class="lane"><div class="lane-name"><b>${node}</b>${lastCommitIndex !== undefined && html`<span title="last commit index seen">${formatCount(lastCommitIndex)}</span>`}</div>
<svg class="plot" height="${laneHeight}" role="img" aria-label="${describeLane(node, trace, segments)}"><svg class="zoom" x="0%" width="100%">
${segments.map((segment) => roleBar(node, segment, timeline.endNs))}
${silentRanges.map(({ fromNs, toNs }) => html`<rect class="silent" ${span(fromNs, toNs, timeline.endNs)} y="0" height="${roleHeight}"><title>${`${node}: unresponsive for ${formatDuration(toNs - fromNs)}`}</title></rect>`)}
${segments.map((segment) => termLabel(segment, silentRanges, timeline.endNs))}
${laneMarks(trace, offsetNs, timeline.endNs).map((mark) => laneMark(node, mark, timeline.endNs))}
${commitLine(commitSteps(trace, offsetNs, timeline.endNs), timeline.endNs, maxCommit)}</svg></svg></div>`;
}

function emptyLane(node: string, reason: string): Html {
  return html`<div class="lane"><div class="lane-name"><b>${node}</b></div><p class="lane-empty">${reason}</p></div>`;
}

function describeLane(node: string, trace: NodeTrace, segments: readonly RoleSegment[]): string {
  const leaderTermCount = segments.filter((segment) => segment.role === 'leader').length;
  const boots = trace.boots.length > 1 ? `, started ${trace.boots.length} times` : '';
  return `${node}: ${leaderTermCount === 0 ? 'never leader' : `leader ${plural(leaderTermCount, 'time')}`}${boots}`;
}

function roleBar(node: string, segment: RoleSegment, endNs: number): Html {
  const { role, fromNs, toNs } = segment;
  const title = `${node} ${describeRole(segment)}: ${formatTime(fromNs)} to ${formatTime(toNs)}`;
  return html`<rect class="role ${role}" ${span(fromNs, toNs, endNs)} y="0" height="${roleHeight}"><title>${title}</title></rect>
`;
}

/**
 * Labels a role bar with the node's term. If the node was silent for part of that time, that part of the bar is hatched. The label must fit before
 * it, because text is illegible on the hatching.
 */
function termLabel(segment: RoleSegment, silentRanges: readonly TimeRange[], endNs: number): Content {
  const { role, term, fromNs, toNs } = segment;
  if (role === 'mixed' || term === null) return null;
  const silentRange = silentRanges.find((range) => range.toNs > fromNs && range.fromNs < toNs);
  const until = silentRange === undefined ? toNs : silentRange.fromNs;
  if (until <= fromNs) return null;
  return label(`term ${term}`, String(term), fromNs, until, endNs, 14, role);
}

function laneMark(node: string, mark: LaneMark, endNs: number): Html {
  const x = percent(mark.atNs, endNs);
  const title = `${node}, ${formatTime(mark.atNs)}: ${describeMark(mark)}`;
  return html`<line class="mark ${mark.kind}" x1="${x}%" x2="${x}%" y1="${roleHeight - 5}" y2="${roleHeight + 3}"><title>${title}</title></line>
`;
}

function describeMark({ kind, description, count }: LaneMark): string {
  const last = count > 1 ? `, the last of ${count} in quick succession` : '';
  return `${markPrefixes[kind]} ${description}${last}`;
}

const markPrefixes: Readonly<Record<LaneMark['kind'], string>> = {
  snapshot: 'a snapshot was taken up to index',
  installed: 'a snapshot from the leader was installed up to index',
  members: 'the members are',
};

function describeRole(segment: RoleSegment): string {
  const term = segment.term === null ? '' : `, term ${segment.term}`;
  if (segment.role !== 'mixed') return `${segment.role}${term}`;
  return `${plural(segment.changes, 'change')} of role or term, up to${term.slice(1)}`;
}

/**
 * Draws a node's commit index as a line, using the same scale for all nodes. This makes a partitioned node easy to spot: its line stays flat, then
 * jumps when the node catches up.
 */
function commitLine(steps: readonly (readonly [number, number])[], endNs: number, maxCommit: number): Content {
  if (steps.length === 0 || maxCommit === 0) return null;
  const height = (index: number): string => String(Math.round((1 - index / maxCommit) * 1000) / 10);
  let points = '';
  let previousY = height(0);
  for (const [atNs, index] of steps) {
    const x = Math.round((atNs / endNs) * 10_000) / 10;
    points += `${x},${previousY} `;
    previousY = height(index);
    points += `${x},${previousY} `;
  }
  const y = roleHeight + 3;
  return html`<svg y="${y}" width="100%" height="${commitHeight}" viewBox="0 -3 1000 106" preserveAspectRatio="none"><polyline class="commit" points="${points}1000,${previousY}"/></svg>`;
}

function findMaxCommitIndex(input: ReportInput): number {
  let maxCommit = 0;
  for (const trace of input.traces.values()) {
    for (const { commitIndex } of trace.commits) maxCommit = Math.max(maxCommit, commitIndex);
  }
  return maxCommit;
}

export function electionSummary(input: ReportInput): Html {
  const allElections = elections(input.traces.values(), (node) => input.test.traceOffsetsNs[node]);
  if (allElections.length === 0) return html`<p class="note">No leader was observed.</p>`;
  const listed = allElections.slice(0, maxElections);
  const rest = allElections.length - listed.length;
  return html`<details><summary>${plural(allElections.length, 'election')}</summary>
<div class="scroll" role="group" aria-label="Elections" tabindex="0"><table class="compact"><thead><tr><th class="num">time</th><th>leader</th><th class="num">term</th></tr></thead>
<tbody>${listed.map(electionRow)}</tbody></table></div>
${rest > 0 && html`<p class="note">And ${formatCount(rest)} more.</p>`}</details>`;
}

function electionRow({ node, term, atNs }: Election): Html {
  const time = atNs < 0 ? 'before the run' : formatTime(atNs);
  return html`<tr><td class="num">${time}</td><td>${node}</td><td class="num">${term}</td></tr>`;
}

/** Returns warnings about damaged or oversized traces, which leave gaps in their nodes' lanes. */
export function traceNotes(input: ReportInput): string[] {
  const notes: string[] = [];
  for (const node of input.test.options.nodes) {
    const trace = input.traces.get(node);
    if (trace === undefined) continue;
    if (trace.malformedLines > 0)
      notes.push(`${node}: ${plural(trace.malformedLines, 'line')} of its trace could not be read.`);
    if (trace.truncatedAt !== null)
      notes.push(`${node}: its trace is too long to be read completely, so its lane has gaps.`);
  }
  return notes;
}

function span(fromNs: number, toNs: number, endNs: number): Html {
  const from = percent(fromNs, endNs);
  return html`x="${from}%" width="${Math.max(0.02, Math.round((percent(toNs, endNs) - from) * 1000) / 1000)}%"`;
}

function percent(ns: number, endNs: number): number {
  return Math.round((ns / endNs) * 100_000) / 1000;
}

/** A label inside a bar. The page's script shows the long text, the short text or nothing, depending on the available space. */
function label(
  longText: string,
  shortText: string,
  fromNs: number,
  toNs: number,
  endNs: number,
  baseline: number,
  style = 'plain',
): Html {
  const [start, widthFraction] = [fromNs, toNs - fromNs].map((ns) => Math.round((ns / endNs) * 100_000) / 100_000);
  const fits = (widthFraction ?? 0) * 600 > 7 * longText.length;
  return html`<text class="${style}${fits ? '' : ' hidden'}" x="${percent(fromNs, endNs)}%" dx="4" y="${baseline}" data-at="${start ?? 0}" data-share="${widthFraction ?? 0}" data-long="${longText}" data-short="${shortText}">${longText}</text>`;
}
