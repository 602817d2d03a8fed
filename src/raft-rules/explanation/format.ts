import { truncateText } from '../../base/format.ts';
import { isRead } from '../../history/micro-ops.ts';
import type { Pair } from '../../history/operation.ts';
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

/**
 * Returns a clause saying that an entry holds some, but not all, writes of a transaction, which
 * is then not atomic. Otherwise, returns an empty string.
 */
export function describeSplit({ summary }: TracedEntry, operation: Pair | null): string {
  const { f, value, process } = operation?.invocation ?? {};
  if (f !== 'txn' || !Array.isArray(value) || !value.every(Array.isArray)) {
    return '';
  }

  // Format the transaction as a trace does, such as `txn append "x" 1, r "y" null`, to compare the
  // parts.
  const parts = value.map(([name, ...rest]) => [name, ...rest.map((item) => JSON.stringify(item))].join(' '));
  const stored = summary.replace(/^txn /, '').split(', ');
  const lacksWrite = parts.some((part, i) => !isRead(value[i]!) && !stored.includes(part));
  const isSplit = lacksWrite && stored.every((part) => parts.includes(part));
  return isSplit ? `, although that is only part of the transaction of client ${process}` : '';
}
