export interface ProcessStat {
  /** The kernel's one-letter state code, such as R, S, D, T or Z. */
  readonly state: string;
  /** The parent's PID, or 0 if the parent is outside the current PID namespace. */
  readonly parent: number;
  /**
   * Start time in clock ticks since boot. Together with the PID, it uniquely identifies a process.
   */
  readonly startedTicks: string;
}

/** Parses the contents of `/proc/PID/stat`. Returns null if fields are missing. */
export function parseStat(text: string): ProcessStat | null {
  // Field 2 is the program name in parentheses and may contain any character, so split only the
  // text after the last `)`. That text starts at field 3, the state. The start time is field 22.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const [state, parent] = fields;
  const startedTicks = fields[19];
  if (state === undefined || parent === undefined || startedTicks === undefined) {
    return null;
  }
  return { state, parent: Number(parent), startedTicks };
}
