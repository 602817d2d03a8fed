// Draws who can reach whom at the time selected on the report's timeline: the nodes on a circle,
// with a line for each link that works, and an arrow for one that works in one direction only.

import { abbreviate, formatList, formatSeconds } from '../../../base/format.ts';
import { type Content, html } from '../../html.ts';
import type { NetworkData } from '../../page-data.ts';
import { byId, unpackFrom } from '../dom.ts';
import { onSelect } from './selection.ts';

type Faults = NetworkData['faults'];

const circleRadius = 56;
const nodeRadius = 14;
/** A longer name does not fit in a node's circle. */
const maxInsideChars = 3;
const maxCaptions = 2;
const maxNamedGroups = 10;

export async function enableNetwork(): Promise<void> {
  const data = await unpackFrom<NetworkData>(byId('network'));
  onSelect(({ at }) => draw(data, at ?? 0));
}

function draw(data: NetworkData, at: number): void {
  const isCurrent = ({ from, to }: { from: number; to: number }): boolean => from <= at && at < to;
  const faults = data.faults.filter(isCurrent);
  const leaders = data.leaders.filter(isCurrent);
  const reaches = (from: string, to: string): boolean =>
    faults.every(
      ({ cut, stopped }) => !cut.includes(`${from} ${to}`) && !stopped.includes(from) && !stopped.includes(to),
    );

  const links = data.links.map(([a, b]) => {
    const [from, to] = reaches(a, b) ? [a, b] : [b, a];
    const isDegraded = faults.some(({ degraded }) =>
      [a, b, `${a} ${b}`, `${b} ${a}`].some((key) => degraded.includes(key)),
    );
    const classes = `${reaches(to, from) ? 'two-way' : 'one-way'}${isDegraded ? ' degraded' : ''}`;
    return reaches(from, to) && drawLink(data, from, to, classes);
  });
  const nodes = data.nodes.map((node) => drawNode(data, node, faults, leaders));
  const sentences = data.nodes.map((node) => {
    const peers = data.links.filter((link) => link.includes(node)).flat();
    return `${node} reaches ${peers.filter((peer) => peer !== node && reaches(node, peer)).join(', ') || 'nobody'}`;
  });

  // An incident describes a fault and how the cluster reacted to it.
  const incidents = data.incidents.filter(isCurrent).slice(-maxCaptions);
  const captions = incidents.map(
    ({ title, outcome }) => html`<p title="${title}: ${outcome}"><b>${title}</b> <span>${outcome}</span></p>`,
  );
  const isAllCut = links.length > 0 && !links.some(Boolean);
  const state = faults.length === 0 ? ' (no fault is active)' : isAllCut && ' (no link works)';
  byId('network').innerHTML = html`<svg viewBox="-90 -76 180 152" role="img" aria-label="${sentences.join('; ')}">
<marker id="reaches" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="5" markerHeight="5" orient="auto"><path d="M0 0L8 4L0 8z"/></marker>
${links}${nodes}</svg><div><p class="note">Who can reach whom at ${formatSeconds(at, 2)}${state}</p>${captions}</div>`.text;
}

function placeOf({ nodes }: NetworkData, node: string): { readonly x: number; readonly y: number } {
  const angle = (2 * Math.PI * nodes.indexOf(node)) / nodes.length;
  return { x: circleRadius * Math.sin(angle), y: -circleRadius * Math.cos(angle) };
}

function drawLink(data: NetworkData, from: string, to: string, classes: string): Content {
  const start = placeOf(data, from);
  const end = placeOf(data, to);
  // The line stops at the edge of the receiver, so that an arrowhead stays visible.
  const share = 1 - nodeRadius / Math.hypot(end.x - start.x, end.y - start.y);
  const path = `M${start.x} ${start.y}l${share * (end.x - start.x)} ${share * (end.y - start.y)}`;
  return html`<path class="link ${classes}" d="${path}"/>`;
}

function drawNode(data: NetworkData, node: string, faults: Faults, leaders: NetworkData['leaders']): Content {
  const { x, y } = placeOf(data, node);
  const led = leaders.filter((leader) => leader.node === node);
  const role = led.length > 0 ? 'leader' : 'follower';
  const groups = abbreviate(
    led.flatMap(({ group }) => group ?? []),
    maxNamedGroups,
    String,
  );
  const title = groups.length > 0 && html`<title>${node} leads ${formatList(groups)}</title>`;
  const state = faults.some(({ stopped }) => stopped.includes(node)) ? 'stopped' : role;
  return html`<circle class="${state}" cx="${x}" cy="${y}" r="${nodeRadius}">${title}</circle>
<text class="${node.length > maxInsideChars ? 'long' : state}" x="${x}" y="${y + 4}" text-anchor="middle">${node}</text>`;
}
