// In a `Timeline`, `bands` are the periods of the faults, `ticks` are the times of all anomalies,
// and `marks` are the anomalies that the report lists individually. `isUnitless` is set for an
// imported history whose timestamps have an unknown unit.

import { formatDuration, truncateText } from '../../base/format.ts';
import { describeEffect } from '../../checker/health/faults.ts';
import { describeOutage } from '../../checker/health/outages.ts';
import type { Outage } from '../../checker/verdict.ts';
import { faultPeriod } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import { cursorLayer, label, percent, span, zoomable } from './axis.ts';
import { anomalyLink, type FaultSpan, faultLink, type Timeline } from './timeline.ts';

const rowHeight = 17;
/**
 * If more faults than this overlap, their rows get thinner, so that the timeline never fills the
 * window.
 */
const maxFullRows = 3;

/**
 * Renders the timeline of anomalies, faults and outages, which sticks to the top of the window. The
 * nodes' lanes below it share its time axis, whose labels the page's script writes.
 */
export function overview(timeline: Timeline, outages: readonly Outage[]): Html {
  const { endNs, bands, ticks, isUnitless } = timeline;
  const unit = isUnitless ? 'file units' : 'seconds';
  const rows = bands.reduce((count, { row }) => Math.max(count, row + 1), 0);
  const faultHeight = rowHeight * Math.min(1, maxFullRows / rows);

  // Each anomaly is a tick mark. There may be a thousand, so they share one SVG path.
  const lines = ticks.map(({ atNs }) => `M${percent(atNs, endNs)} 0v1`).join('');
  const anomalies = html`<svg viewBox="0 0 100 1" preserveAspectRatio="none"><path class="ticks" d="${lines}"/></svg>`;
  const faultBars = bands.map((band) => faultBar(band, faultHeight, timeline));
  const outageBars = outages.map((outage) => outageBar(outage, endNs));

  const anomalyLane = ticks.length > 0 ? lane('anomalies', rowHeight, anomalies) : null;
  const faultLane = rows > 0 ? lane('faults', rows * faultHeight, faultBars) : null;
  const outageLane = outages.length > 0 ? lane('outages', rowHeight, outageBars) : null;
  const emptyLane = ticks.length + rows + outages.length === 0 ? lane('no faults', rowHeight, null) : null;
  const sliderValues = html`aria-valuemin="0" aria-valuemax="${endNs / 1e9}" aria-valuenow="0"`;

  return html`<section id="timeline" aria-label="Timeline"${isUnitless === true && html` data-unitless`}>${toolbar(timeline)}
<div class="lanes" id="overview" role="slider" tabindex="0" aria-label="Time cursor, in ${unit}" ${sliderValues}>
<div class="lane axis-row"><div class="lane-name">${unit}</div><svg id="axis" class="plot" height="18" aria-hidden="true"></svg></div>
${anomalyLane}
${faultLane}
${outageLane}
${emptyLane}
${cursorLayer}
</div></section>`;
}

function lane(name: string, height: number, content: Content): Html {
  const plot = html`<svg class="plot" data-lane="${name}" height="${height}">${zoomable(content)}</svg>`;
  return html`<div class="lane"><div class="lane-name">${name}</div>${plot}</div>`;
}

function faultBar(band: FaultSpan, height: number, { endNs, isUnitless }: Timeline): Html {
  const { fault, id, fromNs, toNs, row, colour } = band;
  const period = isUnitless ? `from time ${fromNs / 1e9}` : faultPeriod(fault);
  const title = `${id} ${fault.nemesis} ${fault.description}: ${period}, ${describeEffect(fault)}`;
  // A row that has been made thinner has no room for a label.
  const caption =
    height === rowHeight
      ? label({ long: `${id} ${fault.nemesis}`, short: id, y: row * height + 13 }, band, endNs)
      : null;
  const classes = fault.effective ? `fault c${colour}` : `fault idle c${colour}`;
  const link = faultLink(band, endNs);
  const shape = html`${span(fromNs, toNs, endNs)} y="${row * height + 1}" height="${height * 0.88}" rx="2"`;
  return html`<rect class="${classes}" data-link="${link}" ${shape}><title>${title}</title></rect>
${caption}`;
}

function outageBar(outage: Outage, endNs: number): Html {
  const { fromNs, toNs } = outage;
  const duration = formatDuration(toNs - fromNs);
  const title = describeOutage(outage);
  const shape = html`${span(fromNs, toNs, endNs)} y="1" height="${rowHeight - 2}" rx="2"`;
  const caption = label({ long: title, short: duration, y: 13 }, outage, endNs);
  return html`<rect class="outage" ${shape}><title>${title}</title></rect>
${caption}`;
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
function toolbar({ endNs, marks, bands, ticks }: Timeline): Html {
  const anomalies = marks.map((mark) => option(`${mark.id} ${mark.anomaly.kind}`, anomalyLink(mark, endNs)));
  const faults = bands.map((band) =>
    option(`${band.id} ${band.fault.nemesis} ${band.fault.description}`, faultLink(band, endNs)),
  );

  const choices = html`<option value="" hidden>Go to…</option>${group('Anomalies', anomalies)}${group('Faults', faults)}`;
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
