import { formatDuration } from '../../base/format.ts';
import type { FaultAccount } from '../account.ts';
import { faultPeriod } from '../format.ts';
import { type Html, html } from '../html.ts';
import { type FaultSpan, faultLink, type Timeline } from '../timeline/timeline.ts';
import { faultName } from './faults-section.ts';

/** The terminal names as many. */
const maxNamedFaults = 3;
const maxLinkedFaults = 12;

const introductions = {
  during: null,
  'at-first': 'It occurred before the first fault.',
  none: 'None was active at that time.',
  before: 'None was active at that time. The last one before it:',
  between: 'While the anomaly developed:',
  'final-power-cut': 'The final power cut of all nodes.',
} as const;

/** Renders the faults of a finding. `atNs` is the time of its example, if that is known. */
export function faultList(
  { when, indices, isAlsoWithout }: FaultAccount,
  atNs: number | undefined,
  { bands, endNs }: Timeline,
): Html {
  const all = indices.flatMap((index) => bands[index] ?? []);
  const line = (band: FaultSpan): Html => {
    const timing = when === 'during' || atNs === undefined ? faultPeriod(band.fault) : describeTiming(band, atNs);
    return html`<div>${faultName(band, endNs)} <span class="note nowrap">${timing}</span></div>`;
  };
  return html`${introductions[when]}
${all.slice(0, maxNamedFaults).map(line)}
${all.length > maxNamedFaults && otherFaults(all.slice(maxNamedFaults), endNs)}
${isAlsoWithout && html`<div><b>It also occurred without a fault</b>, before the first one began.</div>`}`;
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
  return html`<div class="note">Also${links}${rest}</div>`;
}
