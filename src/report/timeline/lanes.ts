// Draws the nodes' roles over time, in one row (a *lane*) per node. The lanes have no axis of their
// own: they lie directly below the timeline (overview.ts), and have its width and its zoom.
//
// A timeline's `bands` are the periods of its faults. A node is *silent* while its trace shows no
// sign of life. The role `mixed` stands for several periods that are too short to draw separately.

import { formatCount, formatDuration, plural } from '../../base/format.ts';
import { ownValue } from '../../base/value-checks.ts';
import { countFaultsAndActions } from '../../checker/health/actions.ts';
import { machinesOf } from '../../controller/spec/run-spec.ts';
import { eventsOf } from '../../history/events.ts';
import { nodesWith } from '../../history/fault-events.ts';
import type { Milestone, NodeTrace } from '../../system/node-trace.ts';
import { type Html, html } from '../html.ts';
import type { ReportInput } from '../input.ts';
import { type Bar, encodePoints, type LaneData, type Track } from '../page-data.ts';
import { bar, cursorLayer, faultBar, lanePlot } from './axis.ts';
import { affectedNodes } from './fault-reach.ts';
import {
  type Absence,
  commitSteps,
  explainSilence,
  isNonMember,
  laneMarks,
  overlapping,
  type RoleSegment,
  roleSegments,
  silentPeriods,
  type TimeRange,
} from './lane-segments.ts';
import type { FaultSpan, Timeline } from './timeline.ts';
import { visibleBars } from './zoom.ts';

const roleHeight = 18;
const commitHeight = 12;
const laneHeight = roleHeight + commitHeight + 4;
/**
 * How much of a trace's end may be missing, because it was not yet written when it was collected.
 */
const flushDelayNs = 0.5e9;

/** The markup of lanes, and the CSS classes of the symbols that the page will draw in them. */
export interface Lanes {
  readonly markup: Html;
  readonly styles: readonly string[];
}

export function hasRoles({ traces }: ReportInput): boolean {
  return [...traces.values()].some(({ roles }) => roles.length > 0);
}

/**
 * Draws one lane per node, with the node's role and term on top. Below are its commit index, and
 * the faults that affected it.
 */
export function nodeLanes(input: ReportInput, timeline: Timeline): Lanes {
  const { options } = input.test;
  const maxCommit = [...input.traces.values()]
    .flatMap(({ commits }) => commits)
    .reduce((max, { commitIndex }) => Math.max(max, commitIndex), 0);
  const affected = timeline.drawnBands.map(({ fault }) => affectedNodes(fault));
  const lanes = machinesOf(options).map((node) => {
    const own = { ...timeline, bands: timeline.drawnBands.filter((_, index) => affected[index]!.has(node)) };
    return hasRoles(input) && options.nodes.includes(node) ? lane(node, input, own, maxCommit) : faultLane(node, own);
  });
  return {
    markup: html`<div class="lanes" id="lanes">${lanes.map(({ markup }) => markup)}${cursorLayer}</div>`,
    styles: lanes.flatMap(({ styles }) => styles),
  };
}

/** Draws a lane with only faults, for a dependency or for a node of a system without roles. */
function faultLane(node: string, { bands }: Timeline): Lanes {
  const description = `${node}: ${countFaultsAndActions(bands.map(({ fault }) => fault))}`;
  const plot = lanePlot(laneHeight - roleHeight, html`role="img" aria-label="${description}"`, {
    tracks: [faultTrack(bands, 0)],
  });
  return { markup: html`<div class="lane"><div class="lane-name"><b>${node}</b></div>${plot}</div>`, styles: [] };
}

export function faultTrack(bands: readonly FaultSpan[], y: number): Track {
  const bars = bands.map((band) => faultBar(band, 'hit'));
  return { y: y + 1, height: commitHeight + 2, noun: 'faults', mixedStyle: 'hit mixed', bars };
}

function lane(node: string, input: ReportInput, { bands, endNs }: Timeline, maxCommit: number): Lanes {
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
  // Ignore a silence from the last client operation to the end. By then a trace ends because the
  // harness has collected it, not because its node is unresponsive.
  const lastClientNs = input.operations.findLast(({ process }) => process !== 'nemesis')?.time ?? endNs;
  const silentRanges = silentPeriods(trace, offsetNs, endNs).filter(
    ({ fromNs, toNs }) => toNs < endNs || fromNs < lastClientNs - flushDelayNs,
  );
  const roleBars = segments.map((segment) => roleBar(node, segment, silentRanges));
  const absences = recordedAbsences(node, input, bands);
  const silentBars = silentRanges
    .flatMap((range) => {
      const removal = isNonMember(trace, offsetNs, range.fromNs) ? removalAt(range.fromNs, node, bands) : [];
      return explainSilence(range, [...absences, ...removal].sort(byStart));
    })
    .map((absence) => silentBar(node, absence));
  const marks = laneMarks(trace, offsetNs, endNs).map(({ kind, time, detail }) =>
    bar({ fromNs: time, toNs: time }, `mark ${kind}`, `${node}: ${markPrefixes[kind]} ${detail}`),
  );
  const steps = commitSteps(trace, offsetNs, endNs);
  const roles = { y: 0, height: roleHeight, noun: 'changes of role or term', mixedStyle: 'role mixed', bars: roleBars };
  const data: LaneData = {
    tracks: [
      faultTrack(bands, roleHeight),
      roles,
      { y: 0, height: roleHeight, noun: 'periods without a sign of life', mixedStyle: 'silent', bars: silentBars },
      { y: roleHeight - 2, height: 3, noun: 'snapshots or membership changes', bars: marks },
    ],
    commits: encodePoints(
      steps.map(({ atNs }) => atNs),
      steps.map(({ commitIndex }) => commitIndex),
      1e6,
    ),
  };

  const plot = lanePlot(laneHeight, html`role="img" aria-label="${describeLane(node, trace, segments)}"`, data);
  const name = html`<b>${node}</b>${commitLabel(trace, input.results.valid === true ? 0 : maxCommit)}`;
  const styles = [roleBars, visibleBars(roles, [0, endNs / 1e9]), silentBars, marks].flat().map(({ style }) => style);
  return {
    markup: html`<div class="lane"><div class="lane-name">${name}</div>${plot}</div>`,
    styles: [...new Set(styles), ...(steps.length > 0 ? ['commit'] : [])],
  };
}

function silentBar(node: string, { cause, ...range }: Absence): Bar {
  const title = `${node} ${cause}, no sign of life for ${formatDuration(range.toNs - range.fromNs)}`;
  return { ...bar(range, `silent ${cause}`, title), labels: [cause] };
}

const byStart = (a: Absence, b: Absence): number => a.fromNs - b.fromNs;

/**
 * A removed node sends nothing and is sent nothing. That explains its silence only until the test
 * has added it again, which the node's own trace lacks if it never returns.
 */
function removalAt(atNs: number, node: string, bands: readonly FaultSpan[]): Absence[] {
  const band = bands.find(
    ({ fault: { effects = [] }, fromNs, toNs }) =>
      fromNs <= atNs && atNs < toNs && nodesWith({ effects }, 'reconfigured').includes(node),
  );
  return band === undefined ? [] : [{ fromNs: band.fromNs, toNs: band.toNs, cause: 'removed' }];
}

const stopCauses = { kill: 'killed', power: 'killed', term: 'stopped' };

function recordedAbsences(node: string, { operations }: ReportInput, bands: readonly FaultSpan[]): Absence[] {
  const injected = bands.flatMap(({ fault: { effects = [] }, fromNs, toNs }) =>
    effects.flatMap((effect) =>
      ('by' in effect || effect.kind === 'paused') && effect.nodes.includes(node)
        ? { fromNs, toNs, cause: 'by' in effect ? stopCauses[effect.by] : 'paused' }
        : [],
    ),
  );
  const crashes = eventsOf(operations, 'node-crash')
    .filter(({ value }) => value.node === node)
    .map(({ time = 0 }) => ({ fromNs: time, toNs: time, cause: 'crashed' }));
  return [...injected, ...crashes];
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

function emptyLane(node: string, reason: string): Lanes {
  const markup = html`<div class="lane"><div class="lane-name"><b>${node}</b></div><p class="lane-empty">${reason}</p></div>`;
  return { markup, styles: [] };
}

function describeLane(node: string, trace: NodeTrace, segments: readonly RoleSegment[]): string {
  const leaderTermCount = segments.filter((segment) => segment.role === 'leader').length;
  const boots = trace.boots.length > 1 ? `, started ${trace.boots.length} times` : '';
  const leadership = leaderTermCount === 0 ? 'never leader' : `leader ${plural(leaderTermCount, 'time')}`;
  return `${node}: ${leadership}${boots}`;
}

function roleBar(node: string, segment: RoleSegment, silentRanges: readonly TimeRange[]): Bar {
  const { role, term } = segment;
  if (term === null) {
    return bar(segment, `role ${role}`, `${node} ${role === 'mixed' ? 'changing roles rapidly' : role}`);
  }
  // The label must end before the node falls silent, because text is illegible on the hatching.
  const [silence] = overlapping(silentRanges, segment);
  // A polled `follower` may also be a candidate.
  const named = role === 'follower' ? [] : [`${role}, term ${term}`];
  const label = { labels: [...named, `term ${term}`, String(term)], labelTo: silence && silence.fromNs / 1e9 };
  return { ...bar(segment, `role ${role}`, `${node} ${role}, term ${term}`), ...label };
}

const markPrefixes: Readonly<Record<Milestone['kind'], string>> = {
  snapshot: 'a snapshot was taken up to index',
  installed: 'a snapshot from the leader was installed up to index',
  members: 'the members are',
};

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
