// Draws the visible range of the timeline's lanes and of the nodes' lanes.

import { type Content, html } from '../../html.ts';
import { type Bar, decodePoints, type LaneData, type Range, type Track } from '../../page-data.ts';
import { positionsIn, visibleBars } from '../../timeline/zoom.ts';
import { byId, unpackFrom } from '../dom.ts';
import { formatMoment } from '../time-format.ts';
import { onZoom } from './view.ts';

/** The estimated width of a character in a bar's label. */
const charWidthPx = 6.4;
const labelPaddingPx = 8;
const commitColumns = 500;

export async function drawLanes(): Promise<void> {
  const lanes = await Promise.all(
    [...document.querySelectorAll('.lane [data-packed]')].map(async (element) => {
      const { tracks, commits } = await unpackFrom<LaneData>(element);
      return { element, tracks, commits: commits && decodePoints(commits) };
    }),
  );

  onZoom(([from, to]) => {
    const widthPx = byId('axis', SVGSVGElement).clientWidth;
    const times = Array.from({ length: commitColumns + 1 }, (_, at) => from + ((to - from) * at) / commitColumns);
    const lines = lanes.map(({ commits }) =>
      commits?.times.length
        ? times.map((time) => commits.values[positionsIn(commits.times, [0, time])[1] - 1] ?? 0)
        : [],
    );
    const scale: Range = [Math.min(...lines.flat()), Math.max(...lines.flat())];
    for (const [index, { element, tracks }] of lanes.entries()) {
      const bars = tracks.map((track) =>
        visibleBars(track, [from, to]).map((bar) => drawBar(bar, track, [from, to], widthPx)),
      );
      element.innerHTML = html`${bars}${drawCommits(lines[index]!, scale)}`.text;
    }
  });
}

/** Draws the visible part of a bar, with the longest of its labels that fits. */
function drawBar(bar: Bar, { y, height }: Track, [from, to]: Range, widthPx: number): Content {
  const percent = (time: number): number => 100 * Math.min(1, Math.max(0, (time - from) / (to - from)));
  const x = percent(bar.from);
  const roomPx = ((percent(bar.labelTo ?? bar.to) - x) / 100) * widthPx - labelPaddingPx;
  const label = bar.labels?.find(({ length }) => length * charWidthPx <= roomPx);
  const period = [...new Set([bar.from, bar.to])].map(formatMoment).join(' to ');
  const shape = html`x="${x}%" width="${Math.max(0.05, percent(bar.to) - x)}%" y="${y}" height="${height}"`;
  const link = bar.link !== undefined && html` data-link="${bar.link}"`;
  return [
    html`<rect class="${bar.style}" ${shape}${link}><title>${bar.title}: ${period}</title></rect>`,
    label !== undefined && html`<text class="${bar.style}" x="${x}%" dx="4" y="${y + height / 2 + 4}">${label}</text>`,
  ];
}

/**
 * Draws a node's commit index in the lower half of its lane, on the same scale for all nodes. A
 * partitioned node is easy to spot: its line stays flat, then jumps when the node catches up.
 */
function drawCommits(indexes: readonly number[], [min, max]: Range): Content {
  const points = indexes.map((index, column) => `${column},${100 - (100 * (index - min)) / (max - min || 1)}`);
  const box = html`y="56%" width="100%" height="42%" viewBox="0 -3 ${commitColumns} 106" preserveAspectRatio="none"`;
  return points.length > 0 && html`<svg ${box}><polyline class="commit" points="${points.join(' ')}"/></svg>`;
}
