/**
 * A row of the report's Operations or Logs panel. Times are in seconds since the start of the run,
 * and null if they are unknown.
 */
export interface Row {
  /**
   * The ids under which the row can be selected on the page, such as `op417` for operation 417.
   * Clicking the row selects the first id.
   */
  readonly items: readonly string[];
  readonly time: number | null;
  /** The time at which an operation completed, or at which a stretch of omitted rows ends. */
  readonly end?: number | undefined;
  /**
   * The text of each column. The column `anomaly` lists the ids of the anomalies that cite the row,
   * such as `A1`, and the kinds of anomalies that occurred in it, such as `lost`.
   */
  readonly cells: Readonly<Record<string, string | readonly string[]>>;
  /**
   * Set for a row that has only the cell `text`: the start or end of a fault, or a stretch of rows
   * that the page leaves out.
   */
  readonly note?: 'fault' | 'gap' | undefined;
}

/** The data of one panel. */
export interface PanelData {
  /** What the panel calls one row: `operation` or `line`. */
  readonly noun: string;
  readonly rows: readonly Row[];
  readonly faults: readonly { readonly id: string; readonly from: number; readonly to: number | null }[];
}
