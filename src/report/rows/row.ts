/**
 * A row of the Operations or Logs panel. Times are in seconds since the start of the run, and null
 * if they are unknown.
 */
export interface Row {
  /**
   * The names by which the selection can refer to the row, such as `op417`. A click selects the
   * first.
   */
  readonly items: readonly string[];
  readonly time: number | null;
  /** The time at which an operation completed, or a gap ends. */
  readonly end?: number | undefined;
  /**
   * The text of each column. `anomaly` lists the ids of the anomalies that cite the row, such as
   * `A1`, and the kinds of anomalies that occurred in it, such as `lost`.
   */
  readonly cells: Readonly<Record<string, string | readonly string[]>>;
  /**
   * Set for a row that only has a `text`: the start or end of a fault, or a stretch of rows that
   * the page leaves out.
   */
  readonly note?: 'fault' | 'gap';
}

/** The data of one panel. */
export interface PanelData {
  readonly noun: string;
  readonly rows: readonly Row[];
  readonly faults: readonly { readonly id: string; readonly from: number; readonly to: number | null }[];
}
