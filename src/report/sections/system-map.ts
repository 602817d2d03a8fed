import { addToSet, entryOf } from '../../base/multimap.ts';
import { isTexts, recordOf } from '../../base/value-checks.ts';
import { connectionsIn, type NodeConnection } from '../../checker/health/never-hit.ts';
import type { Link } from '../../cluster/cluster.ts';
import { cutLinks, type PartitionShape } from '../../nemesis/faults/partition-shapes.ts';
import { type Html, html, type Part } from '../html.ts';
import type { RunData } from '../input.ts';
import type { Band, Timeline } from '../timeline/timeline.ts';

const boxHeight = 28;
const rowHeight = 42;
const charWidth = 7;
const columnGap = 190;
/** The width of the left margin, where connections between nodes are drawn as arcs. */
const arcsWidth = 70;
/**
 * The gap, in pixels, between the parallel lines of one connection. A connection is drawn with one coloured line for each kind of fault that affected
 * it.
 */
const lineGap = 4;

interface Box {
  readonly name: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly isOutside: boolean;
}

/**
 * Draws the nodes, their dependencies and the connections between them. Each connection is drawn in the colours of the faults that affected it.
 * Returns null if the run recorded no connections.
 */
export function systemMap({ test, operations }: RunData, timeline: Timeline): Part {
  const connections = connectionsIn(operations);
  if (connections.length === 0) return null;
  const { nodes, system } = test.options;
  const outside = [...new Set(connections.flatMap(({ to, isOutside }) => (isOutside ? [to] : [])))];
  const needed = [...system.dependencies, ...outside];
  const height = Math.max(nodes.length, needed.length) * rowHeight;
  const column = (names: readonly string[], x: number): readonly Box[] => {
    const width = Math.max(...names.map((name) => name.length), 8) * charWidth + 20;
    const top = (height - names.length * rowHeight + rowHeight - boxHeight) / 2;
    return names.map((name, row) => ({ name, x, y: top + row * rowHeight, width, isOutside: outside.includes(name) }));
  };
  const left = column(nodes, isBetween(nodes, connections) ? arcsWidth : 1);
  const right = column(needed, (left[0]?.x ?? 0) + (left[0]?.width ?? 0) + columnGap);
  const boxes = new Map([...left, ...right].map((box) => [box.name, box]));
  const hits = hitsOf(timeline.bands, operations);
  const last = right[0] ?? left[0];
  const width = (last?.x ?? 0) + (last?.width ?? 0) + 1;
  const limit = outside.length === 0 ? '' : ', and cannot reach the dashed ones';
  return html`<figure><figcaption><h3>The system</h3><p>which nodes connect to which; faults disturbed the coloured connections${limit}</p>
${legend(timeline)}</figcaption>
<svg class="map" viewBox="0 0 ${width} ${height}" width="${width}" role="img" aria-label="${inWords(connections)}">
${pairsOf(connections).map((pair) => wire(pair, boxes, hits))}
${[...boxes.values()].map((box) => boxOf(box, timeline.bands))}</svg></figure>`;
}

function isBetween(nodes: readonly string[], connections: readonly NodeConnection[]): boolean {
  return connections.some(({ from, to }) => nodes.includes(from) && nodes.includes(to));
}

/** Deduplicates connections. Two nodes that connect to each other count as one pair. */
function pairsOf(connections: readonly NodeConnection[]): readonly Link[] {
  const pairs = new Map<string, Link>();
  for (const { from, to } of connections) {
    if (!pairs.has(`${to} ${from}`)) pairs.set(`${from} ${to}`, { from, to });
  }
  return [...pairs.values()];
}

function inWords(connections: readonly NodeConnection[]): string {
  const peers = new Map<string, Set<string>>();
  for (const { from, to } of connections) addToSet(peers, from, to);
  return [...peers].map(([from, to]) => `${from} connects to ${[...to].join(', ')}`).join('; ');
}

/**
 * Maps each link to the faults that affected it, ignoring faults that did not take effect. A key is either `FROM TO` for one link, or a single node
 * name for all of that node's links.
 */
function hitsOf(bands: readonly Band[], operations: RunData['operations']): ReadonlyMap<string, readonly Band[]> {
  const hits = new Map<string, Band[]>();
  for (const band of bands.filter(({ fault }) => fault.effective)) {
    const target = recordOf(recordOf(operations[band.fault.operations[0] ?? -1]?.value)['target']);
    for (const link of linksHit(band.fault.nemesis, target)) entryOf(hits, link, () => []).push(band);
  }
  return hits;
}

/** Returns the links affected by a fault, each as `FROM TO`. A bare node name means all of that node's links. */
function linksHit(nemesis: string, { shape, groups, nodes }: Readonly<Record<string, unknown>>): readonly string[] {
  if (nemesis === 'network' && isTexts(nodes)) return nodes;
  if (nemesis !== 'partition' || !Array.isArray(groups) || !groups.every(isTexts)) return [];
  return cutLinks(shape as PartitionShape, groups).map(({ from, to }) => `${from} ${to}`);
}

function wire({ from, to }: Link, boxes: ReadonlyMap<string, Box>, hits: ReadonlyMap<string, readonly Band[]>): Part {
  const [one, other] = [boxes.get(from), boxes.get(to)];
  if (one === undefined || other === undefined) return null;
  const met = new Set([`${from} ${to}`, `${to} ${from}`, from, to].flatMap((link) => hits.get(link) ?? []));
  const colours = [...new Set([...met].map(({ colour }) => colour))];
  const ids = [...met].map(({ id, fault }) => `${id} ${fault.nemesis}`).join(', ');
  const title = `${from} to ${to}: ${other.isOutside ? 'no fault can disturb it' : ids || 'no fault disturbed it'}`;
  const style = other.isOutside ? 'wire outside' : 'wire';
  const lines = colours.length === 0 ? [style] : colours.map((colour) => `wire hit c${colour}`);
  return lines.map((name, at) => {
    const shift = (at - (lines.length - 1) / 2) * lineGap;
    return html`<path class="${name}" d="${pathBetween(one, other, shift)}"><title>${title}</title></path>
`;
  });
}

/** Returns a straight line between boxes in different columns, or an arc between boxes in the same column. */
function pathBetween(one: Box, other: Box, shift: number): string {
  const [fromY, toY] = [one, other].map(({ y }) => y + boxHeight / 2 + shift);
  if (one.x !== other.x) return `M${one.x + one.width},${fromY} L${other.x},${toY}`;
  const bulge = Math.max(0, one.x - Math.min(arcsWidth, 20 + Math.abs(one.y - other.y) / 2));
  return `M${one.x},${fromY} C${bulge},${fromY} ${bulge},${toY} ${other.x},${toY}`;
}

function boxOf({ name, x, y, width, isOutside }: Box, bands: readonly Band[]): Html {
  const met = bands.filter(({ fault: { nemesis, effective, hit = [] } }) => {
    return effective && nemesis !== 'partition' && nemesis !== 'network' && hit.includes(name);
  });
  const marks = [...new Map(met.map((band) => [band.colour, band])).values()];
  return html`<g><rect class="box${isOutside ? ' outside' : ''}" x="${x}" y="${y}" width="${width}" height="${boxHeight}" rx="5"/>
<text x="${x + width / 2}" y="${y + 18}" text-anchor="middle">${name}</text>
${marks.map(({ colour, fault }, at) => html`<rect class="fault c${colour}" x="${x + 4 + 9 * at}" y="${y - 3}" width="7" height="7"><title>${`${name} was hit by ${fault.nemesis}`}</title></rect>`)}</g>
`;
}

function legend({ bands, bandRows }: Timeline): Part {
  if (bands.length === 0) return null;
  const kinds = new Map(bandRows.map(({ nemesis, colour }) => [nemesis, colour]));
  return html`<p>${[...kinds].map(([nemesis, colour]) => html`<span class="swatch c${colour}"></span>${nemesis} `)}</p>`;
}
