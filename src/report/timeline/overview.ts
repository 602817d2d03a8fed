import { formatDuration, truncateText } from '../../base/format.ts';
import { describeEffect } from '../../checker/health/faults.ts';
import { describeOutage } from '../../checker/health/outages.ts';
import type { Outage } from '../../checker/verdict.ts';
import { faultPeriod } from '../format.ts';
import { type Content, type Html, html } from '../html.ts';
import { axisRow, cursorLine, label, percent, span } from './axis.ts';
import { anomalyLink, type FaultSpan, faultLink, type Timeline } from './timeline.ts';

const rowHeight = 17;
/**
 * If more faults than this overlap, their rows get thinner, so that the timeline never fills the
 * window.
 */
const maxFullRows = 3;

/**
 * Renders the timeline that stays in view. It always shows the whole run, with the time cursor and
 * the selected range.
 */
export function overview(timeline: Timeline, outages: readonly Outage[]): Html {
  const { endNs, bands, ticks } = timeline;
  const rows = bands.reduce((count, { row }) => Math.max(count, row + 1), 0);
  const faultHeight = rowHeight * Math.min(1, maxFullRows / rows);

  // There may be a thousand ticks, so they share one path.
  const lines = ticks.map(({ atNs }) => `M${percent(atNs, endNs)} 0v1`).join('');
  const anomalies = html`<svg viewBox="0 0 100 1" preserveAspectRatio="none"><path class="ticks" d="${lines}"/></svg>`;
  const faultBars = bands.map((band) => faultBar(band, faultHeight, endNs));
  const outageBars = outages.map((outage) => outageBar(outage, endNs));

  return html`<section id="timeline" aria-label="Timeline">${toolbar(timeline)}
<div class="lanes" id="overview" role="slider" tabindex="0" aria-label="Time cursor, in seconds" aria-valuemin="0" aria-valuemax="${endNs / 1e9}" aria-valuenow="0">
${ticks.length > 0 && lane('anomalies', rowHeight, anomalies)}
${rows > 0 && lane('faults', rows * faultHeight, faultBars)}
${outages.length > 0 && lane('outages', rowHeight, outageBars)}
${ticks.length + rows + outages.length === 0 && lane('no faults', rowHeight, null)}
<svg class="plot marks"><rect class="range" height="100%"/>${cursorLine}</svg>
${axisRow}
</div></section>`;
}

function lane(name: string, height: number, content: Content): Html {
  return html`<div class="lane"><div class="lane-name">${name}</div><svg class="plot" data-lane="${name}" height="${height}">${content}</svg></div>`;
}

function faultBar(band: FaultSpan, height: number, endNs: number): Html {
  const { fault, id, fromNs, toNs, row, colour } = band;
  const title = `${id} ${fault.nemesis} ${fault.description}: ${faultPeriod(fault)}, ${describeEffect(fault)}`;
  const caption =
    height === rowHeight && label({ long: `${id} ${fault.nemesis}`, short: id, y: row * height + 13 }, band, endNs);
  return html`<rect class="fault${!fault.effective && ' idle'} c${colour}" data-link="${faultLink(band, endNs)}" ${span(fromNs, toNs, endNs)} y="${row * height + 1}" height="${height * 0.88}" rx="2"><title>${title}</title></rect>
${caption}`;
}

function outageBar(outage: Outage, endNs: number): Html {
  const { fromNs, toNs } = outage;
  const duration = formatDuration(toNs - fromNs);
  const title = describeOutage(outage);
  return html`<rect class="outage" ${span(fromNs, toNs, endNs)} y="1" height="${rowHeight - 2}" rx="2"><title>${title}</title></rect>
${label({ long: title, short: duration, y: 13 }, outage, endNs)}`;
}

/** The controls of the time cursor. browser/report/view.ts acts on their `data-` attributes. */
function toolbar({ endNs, marks, bands, ticks }: Timeline): Html {
  const anomalies = marks.map((mark) => option(`${mark.id} ${mark.anomaly.kind}`, anomalyLink(mark, endNs)));
  const faults = bands.map((band) =>
    option(`${band.id} ${band.fault.nemesis} ${band.fault.description}`, faultLink(band, endNs)),
  );

  const steps = html`<button type="button" data-step="-1" aria-label="Previous anomaly" title="Previous anomaly">‹</button><button type="button" data-step="1" aria-label="Next anomaly" title="Next anomaly">›</button>`;
  return html`<div class="toolbar"><select id="view" aria-label="Go to an anomaly or a fault"><option value="" hidden>Go to…</option>${group('Anomalies', anomalies)}${group('Faults', faults)}</select>
${ticks.length > 1 && steps}
<button type="button" data-zoom="0.5" aria-label="Zoom in" title="Zoom in, or drag across the timeline">+</button><button type="button" data-zoom="2" aria-label="Zoom out" title="Zoom out">−</button><button type="button" data-zoom="Infinity">Whole run</button>
<output id="shown"></output><nav id="sections" aria-label="Sections"></nav></div>`;
}

function group(name: string, options: readonly Html[]): Content {
  return options.length > 0 && html`<optgroup label="${name}">${options}</optgroup>`;
}

function option(name: string, link: string): Html {
  return html`<option value="${link}">${truncateText(name, 60)}</option>`;
}
