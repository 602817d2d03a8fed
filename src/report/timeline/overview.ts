// In a `Timeline`, `bands` are the periods of the faults, `ticks` are the times of all anomalies,
// and `marks` are the anomalies that the report lists individually. `isUnitless` is set for an
// imported history whose timestamps have an unknown unit.

import { formatDuration, truncateText } from '../../base/format.ts';
import { grace } from '../../checker/health/excuses.ts';
import { describeEffect, mayHaveEffect } from '../../checker/health/faults.ts';
import { describeOutage, longWaitNs, onNodes } from '../../checker/health/outages.ts';
import { preserveQuorum } from '../../checker/health/quorums.ts';
import type { Outage } from '../../checker/verdict.ts';
import { type Content, type Html, html } from '../html.ts';
import type { Bar, Track } from '../page-data.ts';
import { bar, cursorLayer, faultBar, lanePlot, legendList } from './axis.ts';
import { affectedNodes } from './fault-reach.ts';
import { type Phase, phaseKinds } from './phases.ts';
import { anomalyLink, type FaultSpan, faultLink, type Timeline } from './timeline.ts';

const rowHeight = 17;
/**
 * If more faults than this overlap, their rows get thinner, so that the timeline never fills the
 * window.
 */
const maxFullRows = 3;

/**
 * Renders the timeline of phases, anomalies, faults and outages, which sticks to the top of the
 * window. The nodes' lanes below it share its time axis, whose labels the page's script writes.
 */
export function overview(timeline: Timeline, outages: readonly Outage[]): Html {
  const { endNs, drawnBands: bands, phases, loadPauses, ticks, isUnitless } = timeline;
  const unit = isUnitless ? 'file units' : 'seconds';
  const rows = bands.reduce((count, { row }) => Math.max(count, row + 1), 0);
  const faultHeight = rowHeight * Math.min(1, maxFullRows / rows);

  const tickBars = ticks.map(({ atNs, kind }) => bar({ fromNs: atNs, toNs: atNs }, 'tick', kind));
  const faultTracks = Array.from({ length: rows }, (_, row) => {
    return {
      y: row * faultHeight + 1,
      height: faultHeight * 0.88,
      noun: 'faults',
      mixedStyle: 'fault mixed',
      bars: [] as Bar[],
    };
  });
  for (const band of bands) {
    faultTracks[band.row]!.bars.push(linkedFaultBar(band, faultHeight, endNs));
  }
  const track = (noun: string, bars: readonly Bar[]): Track[] => [{ y: 1, height: rowHeight - 2, noun, bars }];

  const pauseBars = loadPauses.map((pause) => bar(pause, 'phase held', 'the test held the clients back'));
  const pauseTrack = { y: rowHeight - 3, height: 3, noun: 'pauses of the load', bars: pauseBars };
  const phaseLane =
    phases.length > 0 && lane('phases', rowHeight, [...track('phases', phases.map(phaseBar)), pauseTrack]);
  const outageBars = outages.map((outage) => outageBar(outage, timeline));
  const anomalyLane = ticks.length > 0 ? lane('anomalies', rowHeight, track('marks', tickBars)) : null;
  const faultLane = rows > 0 ? lane('faults', rows * faultHeight, faultTracks) : null;
  const outageLane = outages.length > 0 ? lane('outages', rowHeight, track('outages', outageBars)) : null;
  const emptyLane = ticks.length + rows + outages.length === 0 ? lane('no faults', rowHeight, []) : null;
  const sliderValues = html`aria-valuemin="0" aria-valuemax="${endNs / 1e9}" aria-valuenow="0"`;

  return html`${key(timeline, outages)}
<section id="timeline" aria-label="Timeline"${isUnitless === true && html` data-unitless`}>${toolbar(timeline)}
<div class="lanes" id="overview" role="slider" tabindex="0" aria-label="Time cursor, in ${unit}" ${sliderValues}>
<div class="lane axis-row"><div class="lane-name">${unit}</div><svg id="axis" class="plot" height="18" aria-hidden="true"></svg></div>
${phaseLane}
${anomalyLane}
${faultLane}
${outageLane}
${emptyLane}
${cursorLayer}
</div></section>`;
}

/**
 * Names what the timeline shows, since most bars are too short for a label, above all on a phone.
 */
function key(timeline: Timeline, outages: readonly Outage[]): Html {
  const { phases, loadPauses, drawnBands } = timeline;
  const byStyle = Map.groupBy([...new Set(phases.map(({ kind }) => kind))], (kind) => phaseKinds[kind][0]);
  const names: Record<string, string> = {
    episode: 'episode of random faults',
    'final restart': 'final restart of all nodes',
  };
  const phaseEntries = [...byStyle].map(
    ([style, kinds]) => [`phase ${style}`, kinds.map((kind) => names[kind] ?? kind).join(', ')] as const,
  );
  const pauses = loadPauses.length > 0 ? [['phase held', 'load paused by the test'] as const] : [];
  // The first band of a kind names it, so that a run without kills shows only a `final kill`.
  const faults = [...Map.groupBy(drawnBands, ({ fault }) => fault.nemesis)].map(
    ([kind, [first]]) => [`hit c${first!.colour}`, first!.id === 'final' ? `final ${kind}` : kind] as const,
  );
  const causes = [...Map.groupBy(outages, (outage) => outageCause(outage, timeline) + onNodes(outage.nodes))].map(
    ([cause, { length }]) => `${length} × ${cause}`,
  );
  return html`<div id="key">${legendList('Phases:', [...phaseEntries, ...pauses])}${legendList('Faults:', faults)}
${causes.length > 0 && legendList('Outages for clients:', [['outage', causes.join(', ')]])}</div>`;
}

function phaseBar({ kind, number, ...period }: Phase): Bar {
  const [style, meaning] = phaseKinds[kind];
  const name = number === undefined ? kind : `${kind} ${number}`;
  const title = `${name}: ${meaning}`;
  return { ...bar(period, `phase ${style}`, title), labels: [title, name, name.split(' ').at(-1)!] };
}

function lane(name: string, height: number, tracks: readonly Track[]): Html {
  const plot = lanePlot(height, html`data-lane="${name}"`, { tracks });
  return html`<div class="lane"><div class="lane-name">${name}</div>${plot}</div>`;
}

function linkedFaultBar(band: FaultSpan, height: number, endNs: number): Bar {
  const { fault, id } = band;
  const plain = faultBar(band, 'fault');
  const title = `${plain.title}, ${describeEffect(fault)}${fault.endTime === undefined ? ', never healed' : ''}`;
  // A row that has been made thinner has no room for a label.
  const labels = height === rowHeight ? [`${id} ${fault.nemesis}`, id] : [];
  return { ...plain, title, labels, link: faultLink(band, endNs) };
}

/** Says what the test was doing in the middle of an outage, unless that explains only a part. */
function outageCause({ fromNs, toNs, faults }: Outage, { bands, phases }: Timeline): string {
  const related = faults.flatMap((index) => bands[index] ?? []).filter(({ fault }) => mayHaveEffect(fault));
  if (related.length > 0 && related.every((band) => band.fromNs - fromNs > grace.reportAftermathNs)) {
    return 'beginning before the faults';
  }
  if (related.length > 0 && related.every((band) => toNs - band.toNs > grace.reportAftermathNs)) {
    return 'outlasting the faults';
  }

  const middleNs = (fromNs + toNs) / 2;
  const active = related.filter((band) => band.fromNs <= middleNs && middleNs < band.toNs);
  if (active.length > 0) {
    return hitMajority(active) ? 'while faults hit a majority' : 'during a fault';
  }

  // A short fault, such as a kill with an immediate restart, ends long before the outage it causes.
  const ended = related.filter((band) => band.toNs <= middleNs);
  if (ended.some((band) => band.fromNs - fromNs <= longWaitNs && toNs - band.toNs <= grace.reportAftermathNs)) {
    const lastStartNs = Math.max(...ended.map((band) => band.fromNs));
    const together = ended.filter((band) => band.toNs > lastStartNs || band.fromNs === lastStartNs);
    return hitMajority(together) ? 'just after faults hit a majority' : 'just after a fault';
  }

  const phase = phases.find((period) => period.fromNs <= middleNs && middleNs < period.toNs);
  const kind = phase !== undefined && phase.fromNs - fromNs <= grace.reportAftermathNs ? phase.kind : 'load';
  const inLoad = faults.length > 0 ? 'around a fault' : 'while no fault was active';
  return phaseKinds[kind][0] === 'load' ? inLoad : `during the ${kind}`;
}

/** Whether faults that were active at the same time hit most nodes, and left no quorum. */
function hitMajority(bands: readonly FaultSpan[]): boolean {
  const faults = bands.map(({ fault }) => fault);
  const hit = new Set(faults.flatMap((fault) => [...affectedNodes(fault)]));
  return !preserveQuorum(faults) && 2 * hit.size > (faults[0]!.nodeCount ?? Number.POSITIVE_INFINITY);
}

function outageBar(outage: Outage, timeline: Timeline): Bar {
  const title = `${describeOutage(outage)}, ${outageCause(outage, timeline)}`;
  return {
    ...bar(outage, 'outage', title),
    labels: [title, formatDuration(outage.toNs - outage.fromNs) + onNodes(outage.nodes)],
  };
}

const stepButtons = [
  html`<button type="button" data-step="-1" aria-label="Previous anomaly" title="Previous anomaly">‹</button>`,
  html`<button type="button" data-step="1" aria-label="Next anomaly" title="Next anomaly">›</button>`,
];

const zoomButtons = [
  html`<button type="button" data-zoom="0.5" aria-label="Zoom in" title="Zoom in, or drag across the timeline">+</button>`,
  html`<button type="button" data-zoom="2" aria-label="Zoom out" title="Zoom out">−</button>`,
  html`<button type="button" data-zoom="Infinity">Whole run</button>`,
];

/** The controls of the time cursor. browser/report/view.ts acts on their `data-` attributes. */
function toolbar({ endNs, marks, bands, drawnBands, listedFaults, ticks }: Timeline): Html {
  const anomalies = marks.map((mark) => option(`${mark.id} ${mark.anomaly.kind}`, anomalyLink(mark, endNs)));
  const faults = listedFaults
    .map((index) => bands[index]!)
    .concat(drawnBands.slice(bands.length))
    .map((band) => option(`${band.id} ${band.fault.nemesis} ${band.fault.description}`, faultLink(band, endNs)));

  const heading = bands.length > listedFaults.length ? `${listedFaults.length} of the faults` : 'Faults';
  const choices = html`<option value="" hidden>Go to…</option>${group('Anomalies', anomalies)}${group(heading, faults)}`;
  const steps = ticks.length > 1 ? stepButtons : null;
  return html`<div class="toolbar"><select id="view" aria-label="Go to an anomaly or a fault">${choices}</select>
${steps}
${zoomButtons}
<output id="shown"></output><nav id="sections" aria-label="Sections"></nav></div>`;
}

function group(name: string, options: readonly Html[]): Content {
  return options.length > 0 && html`<optgroup label="${name}">${options}</optgroup>`;
}

function option(name: string, link: string): Html {
  return html`<option value="${link}">${truncateText(name, 60)}</option>`;
}
