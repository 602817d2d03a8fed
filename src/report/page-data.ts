// The data that a page embeds for its script. report/browser imports this file too, so it must not
// depend on Node.js.

import type { NodeUsage } from '../history/event-values.ts';
import { type Html, html, scriptJson } from './html.ts';

/** The charts' series, in the order of their legends. */
export const outcomes = ['ok', 'fail', 'info'] as const;
export const quantileNames = ['p50', 'p95', 'p99', 'max'] as const;

/** The name in the style sheet of an operation's or a node's colour. */
export function seriesColour(rank: number): string {
  return `series-${rank % 8}`;
}

const outcomeWords = new Map([
  ['fail', 'failed'],
  ['info', 'unknown'],
]);

/**
 * Returns the word that users see for a completion type: `failed` for `fail`, and `unknown` for
 * `info`. Other types keep their names.
 */
export function outcomeWord(type: string): string {
  return outcomeWords.get(type) ?? type;
}

export type Range = readonly [from: number, to: number];

/** Values in order of time. Times are in seconds since the start of the run. */
export interface Points {
  readonly times: Float64Array;
  readonly values: Float64Array;
}

/** `Points` in a form that compresses well: a time is the number of steps since the one before. */
export interface EncodedPoints {
  readonly stepNs: number;
  readonly steps: readonly number[];
  readonly values: readonly number[];
}

export function encodePoints(timesNs: readonly number[], values: readonly number[], stepNs: number): EncodedPoints {
  const steps = timesNs.map((ns, at) => Math.floor(ns / stepNs) - Math.floor((timesNs[at - 1] ?? 0) / stepNs));
  return { stepNs, steps, values };
}

export function decodePoints({ stepNs, steps, values }: EncodedPoints): Points {
  let sum = 0;
  const times = new Float64Array(steps).map((step) => {
    sum += step;
    return (sum * stepNs) / 1e9;
  });
  return { times, values: new Float64Array(values) };
}

/** The operations with one name and one outcome. */
export interface OperationSeries {
  readonly name: string;
  /** 0 for the most frequent name. It determines the colour and the shape. */
  readonly rank: number;
  readonly outcome: (typeof outcomes)[number];
  /** When each operation began, and its latency in milliseconds. */
  readonly points: EncodedPoints;
  /** For some of the points: the index in the history, and what the operation did on which node. */
  readonly details: { readonly [position: number]: readonly [index: number, description: string] };
  /** The positions of the points that anomalies cite. They are always drawn. */
  readonly cited: readonly number[];
}

export interface ChartData {
  readonly operations: readonly OperationSeries[];
  readonly usage: readonly { readonly node: string; readonly samples: readonly (NodeUsage & { time: number })[] }[];
  /** The faults and the harness's waits, whose `style` is a colour. `row` places the label. */
  readonly bands: readonly (Bar & { readonly row?: number; readonly isIdle?: boolean })[];
}

/**
 * The data passed to the script in a run report. Times are in seconds since the start of the run.
 */
export interface ReportData {
  readonly end: number;
  /**
   * The marks for anomalies on the time axis, in order of time. `count` is more than 1 if several
   * are too close together to tell apart.
   */
  readonly ticks: readonly {
    /** What a click selects: an anomaly such as `A1`, or an operation such as `op417`. */
    readonly item: string;
    readonly kind: string;
    readonly time: number;
    readonly count: number;
  }[];
}

/** A period or an instant on a lane, in seconds since the start of the run. */
export interface Bar {
  readonly from: number;
  readonly to: number;
  /** The CSS classes. */
  readonly style: string;
  readonly title: string;
  /** The first of these that fits is shown. It must end before `labelTo`, if that is set. */
  readonly labels?: readonly string[];
  readonly labelTo?: number | undefined;
  /** The URL fragment that a click selects. */
  readonly link?: string;
}

/** Bars of one kind, in order of their starts. `y` and `height` are in pixels. */
export interface Track {
  readonly y: number;
  readonly height: number;
  readonly bars: readonly Bar[];
  /** The name of merged bars, such as `faults`, and their style if their own styles differ. */
  readonly noun: string;
  readonly mixedStyle?: string;
}

export interface LaneData {
  readonly tracks: readonly Track[];
  readonly commits?: EncodedPoints;
}

/** A list of facts, each with the period in which it holds. */
type During<Facts> = readonly (Readonly<Facts> & { readonly from: number; readonly to: number })[];

/**
 * The data of the graph that shows which nodes can reach each other. Times are in seconds since the
 * start of the run.
 */
export interface NetworkData {
  readonly nodes: readonly string[];
  readonly links: readonly (readonly [string, string])[];
  readonly leaders: During<{ node: string; group?: string | undefined }>;
  /** An incident is one fault or hard case, together with the cluster's recovery from it. */
  readonly incidents: During<{ title: string; outcome: string }>;
  /**
   * `cut` lists links, such as `n1 n2` for the link from n1 to n2. The other two list node names.
   */
  readonly faults: During<Record<'cut' | 'degraded' | 'stopped', readonly string[]>>;
}

/** The data passed to the script in a nightly report, oldest run first. */
export interface TrendsData {
  readonly nightlies: readonly {
    readonly date: string;
    /**
     * The median time until the cluster recovered, in milliseconds. Null if there was nothing to
     * recover from.
     */
    readonly median: number | null;
    readonly max: number | null;
  }[];
  /**
   * The percentage of operations that succeeded during each kind of fault. There is one list per
   * kind, with one value per nightly run. A value is null if no operations ran during that kind of
   * fault.
   */
  readonly kinds: readonly (readonly (number | null)[])[];
}

/** Embeds the data in the element from which the script's `pageData()` reads it. */
export function dataElement<Data extends ReportData | TrendsData>(data: Data): Html {
  return html`<script type="application/json" id="page-data">${scriptJson(data)}</script>`;
}
