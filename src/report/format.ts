import { formatCount, plural, truncateText } from '../base/format.ts';
import { isRecord } from '../base/value-checks.ts';
import type { FaultRecord, Validity } from '../checker/verdict.ts';
import { bigintReplacer } from '../history/formats/json.ts';
import type { DeliveriesValue, Operation } from '../history/operation.ts';

/**
 * Returns the verdict as a word. INVALID is in capitals so that a failure stands out even to
 * readers who cannot tell the verdict colours apart.
 */
export function verdictLabel(valid: Validity): string {
  if (valid === 'unknown') {
    return 'unknown';
  }
  return valid ? 'valid' : 'INVALID';
}

/**
 * Formats a time as seconds since the start of the run, such as `12.345 s`. Returns a dash if `ns`
 * is undefined.
 */
export function formatTime(ns: number | undefined): string {
  return ns === undefined ? '–' : `${(ns / 1e9).toFixed(3)} s`;
}

/**
 * Formats the time of an operation. If the history was imported from another tool's file, the time
 * is shown as written there.
 */
export function formatTimeOf(operation: Operation | null): string {
  return String(operation?.fileTime ?? formatTime(operation?.time));
}

export function faultPeriod({ startTime, endTime }: FaultRecord): string {
  return `${formatTime(startTime)} – ${endTime === undefined ? 'never healed' : formatTime(endTime)}`;
}

/** Formats an ISO 8601 time as `2026-12-18 23:00:00 UTC`. */
export function formatTimestamp(iso: string): string {
  return iso.replace('T', ' ').replace(/(\.\d+)?Z$/, ' UTC');
}

/**
 * Formats an arbitrary operation value for display in a table. Long lists of delivered messages are
 * summarized.
 */
export function previewValue(value: unknown, maxLength = 240): string {
  if (value === undefined) {
    return '';
  }
  if (isDeliveries(value)) {
    return previewDeliveries(value, maxLength);
  }
  if (typeof value === 'string') {
    return truncateText(value, maxLength);
  }
  return truncateText(JSON.stringify(value, bigintReplacer) ?? String(value), maxLength);
}

/** Whether a value says nothing, and so is not worth a line on a page. */
export function isBlank(value: unknown): boolean {
  return value === null || value === undefined || (typeof value === 'object' && Object.keys(value).length === 0);
}

/** Formats counts, largest first: `timeout × 12, no-leader × 3`. */
export function formatCounts(counts: ReadonlyMap<string, number>): string {
  const entries = [...counts].sort(([nameA, countA], [nameB, countB]) => countB - countA || (nameA < nameB ? -1 : 1));
  return entries.map(([name, count]) => `${name} × ${formatCount(count)}`).join(', ');
}

/** Whether a value is the result of reading the broadcast messages that a node has delivered. */
export function isDeliveries(value: unknown): value is DeliveriesValue {
  if (!isRecord(value)) {
    return false;
  }
  const { node, boot, from, messages } = value;
  return typeof node === 'string' && typeof boot === 'number' && typeof from === 'number' && Array.isArray(messages);
}

function previewDeliveries(value: DeliveriesValue, maxLength: number): string {
  const { node, boot, from, messages } = value;
  const summary = `${node} boot ${boot}: ${plural(messages.length, 'message')} from position ${from}`;
  if (messages.length === 0) {
    return summary;
  }

  const allMessages = messages.map((message) => JSON.stringify(message)).join(', ');
  if (messages.length <= 3 || allMessages.length <= maxLength / 2) {
    return `${summary}: ${truncateText(allMessages, maxLength)}`;
  }

  // Of a long list, show the first two messages and the last.
  const samples = [messages[0], messages[1], messages.at(-1)].map((message) =>
    truncateText(JSON.stringify(message), maxLength / 4),
  );
  return `${summary}: ${samples[0]}, ${samples[1]}, … ${samples[2]}`;
}

/**
 * Adds `(simulated)` to the headline of a simulated run. A run may have fallen back to the
 * simulator, and must not be mistaken for a run in containers.
 */
export function markSimulated(headline: string, backend: 'docker' | 'sim'): string {
  return backend === 'sim' ? `${headline} (simulated)` : headline;
}

/**
 * Formats the id of a failure's signature with a note on its purpose, since the id alone means
 * little to a new user.
 */
export function describeSignature(id: string): string {
  return `${id} (identifies this failure across runs)`;
}
