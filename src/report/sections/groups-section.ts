// Shows who led each shard and coordinator. The most affected groups get a lane on the time axis,
// and a collapsed table lists all.

import { abbreviate, formatCount, formatElapsed, plural } from '../../base/format.ts';
import { takeovers } from '../../checker/health/roles.ts';
import { type Content, type Html, html } from '../html.ts';
import { bar, cursorLayer, lanePlot, legendList } from '../timeline/axis.ts';
import type { GroupSummary } from '../timeline/groups.ts';
import { faultTrack } from '../timeline/lanes.ts';
import { momentLink, type Timeline } from '../timeline/timeline.ts';

const maxLanes = 8;
const maxListedTakeovers = 5;
const maxListedMembers = 7;
const leaderHeight = 18;
const faultHeight = 6;

/** `groups` are in the order of `summarizeGroups`. Returns null if there are none. */
export function groupsSection(groups: readonly GroupSummary[], { endNs }: Timeline): Content {
  if (groups.length === 0) {
    return null;
  }
  const lanes = groups.slice(0, maxLanes).map((group) => groupLane(group, endNs));
  const share =
    groups.length > maxLanes ? `The ${maxLanes} most affected of ${formatCount(groups.length)} groups` : 'Groups';
  const legend = legendList(`${share}:`, [['role leader', 'leader, above the faults on its group']]);
  return html`<section id="groups" aria-label="Groups">${legend}<div class="lanes">${lanes}${cursorLayer}</div>
<details class="cited"><summary>Members and leaders of ${plural(groups.length, 'group')}</summary>${groupTable(groups)}</details></section>`;
}

/** The name has a line of its own, because the margin of a lane has room for only a few letters. */
function groupLane(group: GroupSummary, endNs: number): Html {
  const { name, leaderships, bands } = group;
  const bars = leaderships.map(({ node, fromNs, toNs }) => ({
    ...bar({ fromNs, toNs: Math.min(toNs, endNs) }, 'role leader', `${node} leads ${name}`),
    labels: [node],
  }));
  const leaders = { y: 0, height: leaderHeight, noun: 'changes of leader', mixedStyle: 'role mixed', bars };
  const label = html`role="img" aria-label="${name}: ${describeChanges(group)}"`;
  const plot = lanePlot(leaderHeight + faultHeight + 2, label, {
    tracks: [leaders, { ...faultTrack(bands, leaderHeight), height: faultHeight }],
  });
  return html`<p class="group-name">${groupName(group)} <span class="note">${describeChanges(group)}; members: ${listMembers(group)}</span></p>
<div class="lane"><div class="lane-name"></div>${plot}</div>`;
}

function groupName({ name, isInFinding }: GroupSummary): Html {
  return html`<b><bdi>${name}</bdi></b>${isInFinding && html` <span class="bad">in a finding</span>`}`;
}

function describeChanges({ leaderships, changes }: GroupSummary): string {
  if (leaderships[0] === undefined) {
    return 'no leader was seen';
  }
  return changes === 0 ? `only ${leaderships[0].node} led` : plural(changes, 'change of leader', 'changes of leader');
}

function listMembers({ members }: GroupSummary): string {
  return abbreviate(members, maxListedMembers, String).join(', ');
}

function groupTable(groups: readonly GroupSummary[]): Html {
  const rows = groups.map(
    (
      group,
    ) => html`<tr><td class="wide">${groupName(group)}</td><td class="nowrap" data-label="members:">${listMembers(group)}</td>
<td class="wide" data-label="leaders:">${listLeaders(group)}</td><td class="num" data-label="faults:">${group.bands.length}</td></tr>`,
  );
  return html`<div class="scroll" role="group" aria-label="Table of groups" tabindex="0"><table class="stack">
<thead><tr><th>group</th><th>members</th><th>leaders</th><th class="num">faults on members</th></tr></thead>
<tbody>${rows}</tbody></table></div>`;
}

function listLeaders({ leaderships, changes }: GroupSummary): Html {
  const later = takeovers(leaderships)
    .slice(0, maxListedTakeovers)
    .map(({ node, fromNs }) => html`, <a href="${momentLink(fromNs)}">${node} at ${formatElapsed(fromNs)}</a>`);
  const rest = changes > later.length && `, and ${plural(changes - later.length, 'more change')}`;
  return html`${leaderships[0]?.node ?? 'none seen'}${later}${rest}`;
}
