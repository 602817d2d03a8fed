// SVG parts for drawings along the time axis. Horizontal positions are percentages of the whole
// run, which ends at `endNs`, so that all drawings line up at any width.

import { type Content, type Html, html } from '../html.ts';
import type { TimeRange } from './lane-segments.ts';

/** Wraps a drawing in an SVG that the page's script scales and moves to show a part of the run. */
export function zoomable(drawing: Content): Html {
  return html`<svg class="zoom" x="0%" width="100%">${drawing}</svg>`;
}

const cursorLine = html`<line class="cursor" x1="-100%" x2="-100%" y1="0" y2="100%"/>`;

/** An overlay for a group of timeline rows. It holds the vertical line of the time cursor. */
export const cursorLayer = html`<svg class="plot marks" aria-hidden="true">${zoomable(cursorLine)}</svg>`;

/** The `x` and `width` attributes of a bar. Even the shortest bar has some width. */
export function span(fromNs: number, toNs: number, endNs: number): Html {
  const from = percent(fromNs, endNs);
  return html`x="${from}%" width="${Math.max(0.02, Math.round((percent(toNs, endNs) - from) * 1000) / 1000)}%"`;
}

export function percent(ns: number, endNs: number): number {
  return Math.round((ns / endNs) * 100_000) / 1000;
}

interface BarLabel {
  readonly long: string;
  readonly short: string;
  /** The baseline, in pixels. */
  readonly y: number;
  /** The CSS class. */
  readonly style?: string;
}

/**
 * A label inside a bar. The page's script shows the long text, the short text or nothing, depending
 * on the available space.
 */
export function label({ long, short, y, style = 'plain' }: BarLabel, bar: TimeRange, endNs: number): Html {
  const start = percent(bar.fromNs, endNs);
  const width = percent(bar.toNs - bar.fromNs, endNs);
  // Guess whether the long text fits, assuming an axis of 600 pixels and 7 pixels per character.
  // The page's script corrects the guess once it knows the real widths.
  const fits = width * 6 > 7 * long.length;
  return html`<text class="${style}${!fits && ' hidden'}" x="${start}%" dx="4" y="${y}" data-at="${start}" data-share="${width}" data-long="${long}" data-short="${short}">${long}</text>`;
}
