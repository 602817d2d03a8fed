import { formatCount, plural, shortened } from '../base/figures.ts';
import { isRecord } from '../base/value-checks.ts';
import type { Validity } from '../checker/verdict.ts';
import { withoutBigints } from '../history/formats/json.ts';
import type { DeliveriesValue } from '../history/operation.ts';

/** Returns the verdict as a word. INVALID is in capitals so that a failure stands out even to readers who cannot tell the verdict colours apart. */
export function verdictWord(valid: Validity): string {
  if (valid === 'unknown') return 'unknown';
  return valid ? 'valid' : 'INVALID';
}

/** Formats a time as seconds since the start of the run, such as `12.345 s`. Returns a dash if `ns` is undefined. */
export function formatTime(ns: number | undefined): string {
  return ns === undefined ? '–' : `${(ns / 1e9).toFixed(3)} s`;
}

/** Formats an ISO 8601 time as `2026-12-18 23:00:00 UTC`. */
export function formatMoment(iso: string): string {
  return iso.replace('T', ' ').replace(/(\.\d+)?Z$/, ' UTC');
}

/** Formats an arbitrary operation value for display in a table. Long lists of delivered messages are summarized. */
export function previewValue(value: unknown, limit = 240): string {
  if (value === undefined) return '';
  if (isDeliveries(value)) return previewDeliveries(value, limit);
  if (typeof value === 'string') return shortened(value, limit);
  return shortened(JSON.stringify(value, withoutBigints) ?? String(value), limit);
}

/** Formats counts, largest first: `timeout × 12, no-leader × 3`. */
export function formatTally(tally: ReadonlyMap<string, number>): string {
  const entries = [...tally].sort(([a, m], [b, n]) => n - m || (a < b ? -1 : 1));
  return entries.map(([name, count]) => `${name} × ${formatCount(count)}`).join(', ');
}

export function isDeliveries(value: unknown): value is DeliveriesValue {
  if (!isRecord(value)) return false;
  const { node, boot, from, messages } = value;
  return typeof node === 'string' && typeof boot === 'number' && typeof from === 'number' && Array.isArray(messages);
}

function previewDeliveries(value: DeliveriesValue, limit: number): string {
  const { node, boot, from, messages } = value;
  const about = `${node} boot ${boot}: ${plural(messages.length, 'message')} from position ${from}`;
  if (messages.length === 0) return about;
  const all = messages.map((message) => JSON.stringify(message)).join(', ');
  if (messages.length <= 3 || all.length <= limit / 2) return `${about}: ${shortened(all, limit)}`;
  const ends = [messages[0], messages[1], messages.at(-1)].map((message) =>
    shortened(JSON.stringify(message), limit / 4),
  );
  return `${about}: ${ends[0]}, ${ends[1]}, … ${ends[2]}`;
}
