// Draws the nodes' roles over time, in one row (a *lane*) per node. The lanes have no axis of their
// own: they lie directly below the timeline (overview.ts), and have its width and its zoom.
//
// A timeline's `bands` are the periods of its faults. A node is *silent* while its trace shows no
// sign of life. The role `mixed` stands for several periods that are too short to draw separately.

import { formatCount, formatDuration, plural } from '../../base/format.ts';
import { ownValue } from '../../base/value-checks.ts';
import { countFaultsAndActions } from '../../checker/health/actions.ts';
import { machinesOf } from '../../controller/spec/run-spec.ts';
import type { NodeTrace } from '../../system/node-trace.ts';
import { formatTime } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import type { ReportInput } from '../input.ts';
import { cursorLayer, label, percent, span, zoomable } from './axis.ts';
import { affectedNodes } from './fault-reach.ts';
import {
  type CommitStep,
  commitSteps,
  type LaneMark,
  laneMarks,
  type RoleSegment,
  roleSegments,
  silentPeriods,
  type TimeRange,
} from './lane-segments.ts';
import type { FaultSpan, Timeline } from './timeline.ts';

const roleHeight = 18;
const commitHeight = 18;
const laneHeight = roleHeight + commitHeight + 4;
/**
 * How much of a trace's end may be missing, because it was not yet written when it was collected.
 */
const flushDelayNs = 0.5e9;

export function hasRoles({ traces }: ReportInput): boolean {
  return [...traces.values()].some(({ roles }) => roles.length > 0);
}

/**
 * Draws one lane per node, with the node's role and term on top. Below are its commit index, and
 * the faults that affected it.
 */
export function nodeLanes(input: ReportInput, timeline: Timeline): Html {
  const { options } = input.test;
  const maxCommit = [...input.traces.values()]
    .flatMap(({ commits }) => commits)
    .reduce((max, { commitIndex }) => Math.max(max, commitIndex), 0);
  const affected = timeline.bands.map(({ fault }) => affectedNodes(fault));
  const lanes = machinesOf(options).map((node) => {
    const own = { ...timeline, bands: timeline.bands.filter((_, index) => affected[index]!.has(node)) };
    return hasRoles(input) && options.nodes.includes(node) ? lane(node, input, own, maxCommit) : faultLane(node, own);
  });
  return html`<div class="lanes" id="lanes">
${lanes}
${cursorLayer}
</div>`;
}

/** Draws a lane with only faults, for a dependency or for a node of a system without roles. */
function faultLane(node: string, { bands, endNs }: Timeline): Html {
  const description = `${node}: ${countFaultsAndActions(bands.map(({ fault }) => fault))}`;
  return html`<div class="lane"><div class="lane-name"><b>${node}</b></div>
<svg class="plot" height="${laneHeight - roleHeight}" role="img" aria-label="${description}">
${zoomable(bands.map((band) => faultBar(band, 0, endNs)))}</svg></div>`;
}

function faultBar({ id, fault, colour, fromNs, toNs }: FaultSpan, y: number, endNs: number): Html {
  const shape = html`${span(fromNs, toNs, endNs)} y="${y + 1}" height="${commitHeight + 2}"`;
  const title = `${id} ${fault.nemesis} ${fault.description}`;
  return html`<rect class="hit c${colour}${!fault.effective && ' idle'}" ${shape}><title>${title}</title></rect>`;
}

function lane(node: string, input: ReportInput, { bands, endNs }: Timeline, maxCommit: number): Html {
  const trace = input.traces.get(node);
  const offsetNs = ownValue(input.test.traceOffsetsNs, node);
  if (trace === undefined) {
    return emptyLane(node, 'the node never reported its role');
  }
  if (offsetNs === undefined) {
    return emptyLane(node, 'its clock offset was not measured, so its roles cannot be drawn');
  }
  if (trace.roles.length === 0) {
    return emptyLane(node, 'its trace records no Raft role');
  }

  const segments = roleSegments(trace, offsetNs, endNs);
  // Ignore silence after the last client operation. By then a trace ends because the harness has
  // collected it, not because its node is unresponsive.
  const lastClientNs = input.operations.findLast(({ process }) => process !== 'nemesis')?.time ?? endNs;
  const silentRanges = silentPeriods(trace, offsetNs, endNs).filter(
    ({ fromNs }) => fromNs < lastClientNs - flushDelayNs,
  );
  const faultBars = bands.map((band) => faultBar(band, roleHeight, endNs));
  const roleBars = segments.map((segment) => roleBar(node, segment, endNs));
  const silentBars = silentRanges.map((range) => silentBar(node, range, endNs));
  const termLabels = segments.map((segment) => termLabel(segment, silentRanges, endNs));
  const marks = laneMarks(trace, offsetNs, endNs).map((mark) => drawMark(node, mark, endNs));
  const commits = commitLine(commitSteps(trace, offsetNs, endNs), endNs, maxCommit);
  const description = describeLane(node, trace, segments);

  return html`<div class="lane"><div class="lane-name"><b>${node}</b>${commitLabel(trace, input.results.valid === true ? 0 : maxCommit)}</div>
<svg class="plot" height="${laneHeight}" role="img" aria-label="${description}">
${zoomable([faultBars, roleBars, silentBars, termLabels, marks, commits])}</svg></div>`;
}

/** A node that reaches less than this share of the highest commit index counts as lagging. */
const laggingShare = 0.95;

/**
 * Shows a node's highest commit index, in red if it is well below `expected`. For a valid run,
 * `expected` is 0, so that nothing is red. The highest index is shown instead of the last, because
 * restarting all nodes at the end of a run may reset the index to 0.
 */
function commitLabel({ commits }: NodeTrace, expected: number): Html | null {
  if (commits.length === 0) {
    return null;
  }
  const index = commits.reduce((max, { commitIndex }) => Math.max(max, commitIndex), 0);
  const lagging = index < laggingShare * expected && html` class="bad"`;
  return html`<span${lagging} title="highest commit index seen">${formatCount(index)}</span>`;
}

function emptyLane(node: string, reason: string): Html {
  return html`<div class="lane"><div class="lane-name"><b>${node}</b></div><p class="lane-empty">${reason}</p></div>`;
}

function describeLane(node: string, trace: NodeTrace, segments: readonly RoleSegment[]): string {
  const leaderTermCount = segments.filter((segment) => segment.role === 'leader').length;
  const boots = trace.boots.length > 1 ? `, started ${trace.boots.length} times` : '';
  const leadership = leaderTermCount === 0 ? 'never leader' : `leader ${plural(leaderTermCount, 'time')}`;
  return `${node}: ${leadership}${boots}`;
}

function roleBar(node: string, segment: RoleSegment, endNs: number): Html {
  const { role, fromNs, toNs } = segment;
  const title = `${node} ${describeRole(segment)}: ${formatTime(fromNs)} to ${formatTime(toNs)}`;
  return html`<rect class="role ${role}" ${span(fromNs, toNs, endNs)} y="0" height="${roleHeight}"><title>${title}</title></rect>
`;
}

function silentBar(node: string, { fromNs, toNs }: TimeRange, endNs: number): Html {
  const title = `${node}: unresponsive for ${formatDuration(toNs - fromNs)}`;
  return html`<rect class="silent" ${span(fromNs, toNs, endNs)} y="0" height="${roleHeight}"><title>${title}</title></rect>`;
}

/**
 * Labels a role bar with the node's term. If the node was silent for part of that time, that part
 * of the bar is hatched. The label must fit before the hatched part, because text is illegible on
 * the hatching.
 */
function termLabel(segment: RoleSegment, silentRanges: readonly TimeRange[], endNs: number): Content {
  const { role, term, fromNs, toNs } = segment;
  if (role === 'mixed' || term === null) {
    return null;
  }
  const silentRange = silentRanges.find((range) => range.toNs > fromNs && range.fromNs < toNs);
  const until = silentRange === undefined ? toNs : silentRange.fromNs;
  if (until <= fromNs) {
    return null;
  }
  return label({ long: `term ${term}`, short: String(term), y: 13, style: role }, { fromNs, toNs: until }, endNs);
}

function drawMark(node: string, { kind, atNs, description, count }: LaneMark, endNs: number): Html {
  const x = percent(atNs, endNs);
  const last = count > 1 ? `, the last of ${count} in quick succession` : '';
  const title = `${node}, ${formatTime(atNs)}: ${markPrefixes[kind]} ${description}${last}`;
  const ends = html`x1="${x}%" x2="${x}%" y1="${roleHeight - 3}" y2="${roleHeight + 2}"`;
  return html`<line class="mark ${kind}" ${ends}><title>${title}</title></line>
`;
}

const markPrefixes: Readonly<Record<LaneMark['kind'], string>> = {
  snapshot: 'a snapshot was taken up to index',
  installed: 'a snapshot from the leader was installed up to index',
  members: 'the members are',
};

function describeRole({ role, term, changes }: RoleSegment): string {
  if (role === 'mixed') {
    const lastTerm = term === null ? '' : `, up to term ${term}`;
    return `${plural(changes, 'change')} of role or term${lastTerm}`;
  }
  return term === null ? role : `${role}, term ${term}`;
}

/**
 * Draws a node's commit index as a line, using the same scale for all nodes. This makes a
 * partitioned node easy to spot: its line stays flat, then jumps when the node catches up.
 */
function commitLine(steps: readonly CommitStep[], endNs: number, maxCommit: number): Content {
  if (steps.length === 0 || maxCommit === 0) {
    return null;
  }

  // The line is a staircase in a box of 1000 by 100 units, with the highest index at the top.
  const height = (index: number): string => String(Math.round((1 - index / maxCommit) * 1000) / 10);
  let points = '';
  let previousY = height(0);
  for (const { atNs, commitIndex } of steps) {
    const x = Math.round((atNs / endNs) * 10_000) / 10;
    points += `${x},${previousY} `;
    previousY = height(commitIndex);
    points += `${x},${previousY} `;
  }

  const y = roleHeight + 3;
  const line = html`<polyline class="commit" points="${points}1000,${previousY}"/>`;
  return html`<svg y="${y}" width="100%" height="${commitHeight}" viewBox="0 -3 1000 106" preserveAspectRatio="none">${line}</svg>`;
}

/** Returns warnings about damaged or oversized traces, which leave gaps in their nodes' lanes. */
export function traceNotes(input: ReportInput): string[] {
  const notes: string[] = [];
  for (const node of input.test.options.nodes) {
    const trace = input.traces.get(node);
    if (trace === undefined) {
      continue;
    }
    if (trace.malformedLines > 0) {
      notes.push(`${node}: ${plural(trace.malformedLines, 'line')} of its trace could not be read.`);
    }
    if (trace.truncatedAt !== null) {
      notes.push(`${node}: its trace is too long to be read completely, so its lane has gaps.`);
    }
  }
  return notes;
}
