import { type Html, html, scriptJson } from './html.ts';

/** Completed operations per second in each interval. Operations that never completed are not counted. */
export interface Throughput {
  readonly ok: readonly number[];
  readonly fail: readonly number[];
  readonly info: readonly number[];
}

/** Latencies in milliseconds for each interval. An entry is null if no operation succeeded in that interval. */
export interface LatencySeries {
  readonly p50: readonly (number | null)[];
  readonly p95: readonly (number | null)[];
  readonly p99: readonly (number | null)[];
  readonly max: readonly (number | null)[];
}

/** One point per operation: its start time in seconds since the start of the run, and its latency in milliseconds. */
export type LatencyPoints = Readonly<Record<keyof Throughput, readonly (readonly [number, number])[]>>;

/** The data passed to the script in a run report. Times are in seconds since the start of the run. */
export interface ReportData {
  readonly end: number;
  /** The length of the intervals in which operations are counted, in seconds. */
  readonly bucket: number;
  readonly throughput: Throughput;
  readonly latency: LatencyPoints;
  readonly quantiles: LatencySeries;
  readonly bands: readonly FaultBand[];
  readonly marks: readonly { readonly id: string; readonly time: number }[];
}

export interface FaultBand {
  readonly id: string;
  readonly nemesis: string;
  readonly effective: boolean;
  readonly from: number;
  readonly to: number;
  /** The index of the fault's colour in the stylesheet. */
  readonly colour: number;
}

/** The data passed to the script in a nightly report, oldest run first. */
export interface TrendsData {
  readonly nightlies: readonly {
    readonly date: string;
    readonly verdict: string;
    readonly sign: string;
    readonly failed: number;
    readonly inconclusive: number;
    /** The median time until the cluster recovered, in milliseconds. Null if there was nothing to recover from. */
    readonly median: number | null;
    readonly max: number | null;
  }[];
  /**
   * The percentage of operations that succeeded during each kind of fault. There is one list per kind, with one value per nightly run. A value is null if
   * no operations ran during that kind of fault.
   */
  readonly kinds: readonly (readonly (number | null)[])[];
}

export function dataElement<Data extends ReportData | TrendsData | WatchData>(data: Data): Html {
  return html`<script type="application/json" id="page-data">${scriptJson(data)}</script>`;
}

/** The data that a `raft-chaos serve` page needs to keep itself up to date. */
export interface WatchData {
  /** The URL that the page polls for the current state. */
  readonly now: string;
  /** An opaque token that identifies the run list as it was rendered. If a poll returns a different token, the list on the page is out of date. */
  readonly version: string;
}

export interface LiveRunResponse {
  readonly html: string;
  /** The version of the run list. It changes whenever the list does. Empty if the page shows no list. */
  readonly version: string;
  /** Whether the run has ended, in which case the page can stop polling. */
  readonly isOver: boolean;
}

export type RunListResponse = Omit<LiveRunResponse, 'isOver'>;
