// The data that a page embeds for its script. src/browser imports this file too, so it must not
// depend on Node.js.

import { type Html, html, scriptJson } from './html.ts';

/** The charts' series, in the order of their legends. */
export const outcomes = ['ok', 'fail', 'info'] as const;
export const quantileNames = ['p50', 'p95', 'p99', 'max'] as const;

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

/**
 * Completed operations per second in each interval. Operations that never completed are not
 * counted.
 */
export type Throughput = Readonly<Record<(typeof outcomes)[number], readonly number[]>>;

/**
 * Latencies in milliseconds for each interval. An entry is null if no operation succeeded in that
 * interval.
 */
export type LatencySeries = Readonly<Record<(typeof quantileNames)[number], readonly (number | null)[]>>;

/**
 * An operation's start time in seconds since the start of the run, its latency in milliseconds, its
 * index in the history, and what it did on which node.
 */
export type LatencyPoint = readonly [time: number, latencyMs: number, index: number, description: string];

export type LatencyPoints = Readonly<Record<keyof Throughput, readonly LatencyPoint[]>>;

/**
 * The data passed to the script in a run report. Times are in seconds since the start of the run.
 */
export interface ReportData {
  readonly end: number;
  /** The length of the intervals in which operations are counted, in seconds. */
  readonly bucket: number;
  readonly throughput: Throughput;
  readonly latency: LatencyPoints;
  readonly quantiles: LatencySeries;
  readonly bands: readonly FaultBand[];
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

/** The period of one fault, which is drawn as a coloured band along the time axis. */
export interface FaultBand {
  readonly id: string;
  readonly nemesis: string;
  readonly effective: boolean;
  readonly from: number;
  readonly to: number;
  /** Faults in one row never overlap. */
  readonly row: number;
  /** The index of the fault's colour in the stylesheet. */
  readonly colour: number;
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
  readonly leaders: During<{ node: string }>;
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
