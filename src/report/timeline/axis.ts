// The parts that all lanes share. A lane is an empty SVG with its data, of which
// browser/report/lanes.ts draws the visible range.

import { type Content, type Html, html } from '../html.ts';
import { pack } from '../pack.ts';
import type { Bar, LaneData } from '../page-data.ts';
import type { TimeRange } from './lane-segments.ts';
import type { FaultSpan } from './timeline.ts';

/** An overlay for a group of timeline rows. It holds the vertical line of the time cursor. */
export const cursorLayer = html`<svg class="plot marks" aria-hidden="true"><line class="cursor" x1="-100%" x2="-100%" y1="0" y2="100%"/></svg>`;

export function lanePlot(height: number, attributes: Html, data: LaneData): Html {
  const tracks = data.tracks.map((track) => ({ ...track, bars: track.bars.toSorted((a, b) => a.from - b.from) }));
  return html`<svg class="plot" height="${height}" ${attributes} data-packed="${pack({ ...data, tracks })}"></svg>`;
}

export function legendList(heading: string, entries: readonly (readonly [classes: string, label: string])[]): Content {
  const items = entries.map(([classes, label]) => html`<li class="${classes}">${label}</li>`);
  return items.length > 0 && html`<ul class="legend static"><li class="heading">${heading}</li>${items}</ul>`;
}

/** Times are rounded to 10 µs, which keeps the page small. */
export function bar({ fromNs, toNs }: TimeRange, style: string, title: string): Bar {
  return { from: Math.round(fromNs / 1e4) / 1e5, to: Math.round(toNs / 1e4) / 1e5, style, title };
}

export function faultBar(band: FaultSpan, style: 'fault' | 'hit'): Bar {
  const { id, colour, fault } = band;
  return bar(
    band,
    `${style} c${colour}${fault.effective ? '' : ' idle'}`,
    `${id} ${fault.nemesis} ${fault.description}`,
  );
}
