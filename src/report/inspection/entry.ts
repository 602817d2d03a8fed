/** One line of the list that `inspect` prints. */
export interface Entry {
  /** In seconds since the run began. Null for a line of a log whose time was not recorded. */
  readonly time: number | null;
  readonly kind: 'fault' | 'leader' | 'crash' | 'violation' | 'operation' | 'log';
  readonly nodes: readonly string[];
  readonly text: string;
  /** Set if the finding names this entry. */
  readonly isCited?: true;
  /** For a line of a log: its file and number, such as `nodes/n2/stderr.log:57`. */
  readonly place?: string;
  /** How many more lines of that node in the period differ from it only in numbers. */
  readonly repeats?: number;
}

/** In seconds since the run began. */
export interface Period {
  readonly from: number;
  readonly to: number;
}

export function byTime(a: Entry, b: Entry): number {
  return (a.time ?? Number.MAX_VALUE) - (b.time ?? Number.MAX_VALUE);
}
