// `finding.faults` lists the faults during or just after which its anomalies occurred. If there are
// none, `finding.nearby` may list faults that were close in time. Both hold indexes into the
// timeline's `bands`, which has one entry for each fault.

import { formatDuration } from '../../base/format.ts';
import { mayHaveEffect } from '../../checker/health/faults.ts';
import type { Finding } from '../../checker/verdict.ts';
import { faultPeriod } from '../format.ts';
import { type Html, html } from '../html.ts';
import { type FaultSpan, faultLink, type Timeline } from '../timeline/timeline.ts';
import { faultName } from './faults-section.ts';

const maxLinkedFaults = 12;

/**
 * Renders the faults that may have caused a finding: the faults that were active at `atNs`, or else
 * the nearest ones. `atNs` is the time of the anomaly that the report shows as an example, and
 * `provenNs` is the time of the last operation that proves it.
 */
export function faultsAt(atNs: number, provenNs: number, finding: Finding, { bands, endNs }: Timeline): Html {
  const isActive = ({ fromNs, toNs }: FaultSpan): boolean => fromNs <= atNs && atNs <= toNs;
  const effective = bands.filter(({ fault }) => mayHaveEffect(fault));
  const active = effective.filter(isActive);
  const nearby = finding.nearby?.faults.slice(0, maxLinkedFaults).flatMap((index) => bands[index] ?? []);
  const named = active.length > 0 ? active : (nearby ?? adjacentFaults(effective, atNs, provenNs));
  const others = finding.faults.flatMap((index) => bands[index] ?? []).filter((band) => !named.includes(band));

  const none = bands.some(isActive) ? 'None with a proven effect' : 'None';
  const seen = named.length + others.length > 0 ? 'It also occurred' : 'It occurred';
  const line = (band: FaultSpan): Html =>
    html`<div>${faultName(band, endNs)} <span class="note nowrap">${describeTiming(band, atNs)}</span></div>`;
  // Whether the finding appeared only after all nodes lost power at the end of the run.
  const isFinalCut = finding.nearby?.when === 'final-power-cut';
  const inactive = isFinalCut ? 'The final power cut of all nodes.' : `${none} was active at that time.`;
  return html`${(active.length === 0 || isFinalCut) && inactive}
${named.map(line)}
${others.length > 0 && otherFaults(others, endNs)}
${finding.precedesFaults === true && html`<div><b>${seen} without a fault</b>, before the first one began.</div>`}`;
}

/**
 * The last fault before `atNs`, and the next one if it began by `provenNs`, because a later crash
 * can lose an earlier write.
 */
function adjacentFaults(bands: readonly FaultSpan[], atNs: number, provenNs: number): readonly FaultSpan[] {
  const before = bands.filter(({ toNs }) => toNs < atNs).sort((a, b) => b.toNs - a.toNs);
  const after = bands.filter(({ fromNs }) => fromNs > atNs && fromNs <= provenNs).sort((a, b) => a.fromNs - b.fromNs);
  return [...before.slice(0, 1), ...after.slice(0, 1)];
}

function describeTiming({ fromNs, toNs, fault }: FaultSpan, atNs: number): string {
  if (toNs < atNs) {
    return `ended ${formatDuration(atNs - toNs)} earlier`;
  }
  return fromNs > atNs ? `began ${formatDuration(fromNs - atNs)} later` : faultPeriod(fault);
}

function otherFaults(bands: readonly FaultSpan[], endNs: number): Html {
  const links = bands
    .slice(0, maxLinkedFaults)
    .map((band) => html` <a href="${faultLink(band, endNs)}">${band.id}</a>`);
  const rest = bands.length > links.length && ` and ${bands.length - links.length} more`;
  return html`<div class="note">This anomaly also occurred during or just after${links}${rest}</div>`;
}
