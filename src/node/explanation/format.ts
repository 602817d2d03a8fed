import { truncateText } from '../../base/format.ts';
import type { TracedEntry } from '../trace.ts';

const maxEntryLength = 80;

/** Describes a range of log entries, such as `entries 7 to 9`. */
export function formatEntryRange(from: number, to: number): string {
  return from >= to ? `entry ${to}` : `entries ${from} to ${to}`;
}

/** Describes a log entry, such as `entry 7 of term 2 (write "x" 5)`. */
export function formatTracedEntry(index: number, { term, summary }: TracedEntry): string {
  return `entry ${index} of term ${term} (${truncateText(summary, maxEntryLength)})`;
}
