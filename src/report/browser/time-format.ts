import { formatDuration, formatSeconds } from '../../base/format.ts';

/**
 * Whether the page shows a history file whose times have no known unit. Each unit is drawn as a
 * second.
 */
function isUnitless(): boolean {
  return document.getElementById('timeline')?.hasAttribute('data-unitless') === true;
}

export function formatMoment(seconds: number): string {
  return isUnitless() ? `time ${Number(seconds.toFixed(3))}` : formatSeconds(seconds);
}

/** Seconds keep their trailing zeros, so that they line up in a table. */
export function formatRowTime(seconds: number): string {
  return isUnitless() ? formatMoment(seconds) : `${seconds.toFixed(3)} s`;
}

export function formatLatency(ms: number | null): string {
  return isUnitless() ? String((ms ?? 0) / 1000) : formatDuration((ms ?? 0) * 1e6);
}

export function formatRate(rate: number | null): string {
  return `${rate} ${isUnitless() ? 'ops per time unit' : 'ops/s'}`;
}
