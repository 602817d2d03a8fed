// Draws the system as an SVG. Each node or dependency is a *box*, and two boxes are joined by a
// *wire* if one connected to the other.

import { abbreviate } from '../../base/format.ts';
import { recordedConnections } from '../../checker/health/fault-coverage.ts';
import type { Link } from '../../cluster/cluster.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import type { NodeConnection } from '../../history/event-values.ts';
import { hasOnly } from '../../history/fault-events.ts';
import { type Content, type Html, html } from '../html.ts';
import type { RunData } from '../input.ts';
import { faultReach } from '../timeline/fault-reach.ts';
import type { FaultSpan, Timeline } from '../timeline/timeline.ts';

const boxHeight = 28;
const rowHeight = 42;
const charWidth = 7;
const minBoxChars = 8;
const boxPadding = 10;
const columnGap = 190;
/** The width of the left margin, where connections between nodes are drawn as arcs. */
const arcsWidth = 70;
/**
 * The gap, in pixels, between the parallel lines of one connection. A connection is drawn with one
 * coloured line for each kind of fault that affected it.
 */
const lineGap = 4;

interface Box {
  readonly name: string;
  readonly x: number;
  readonly y: number;
  readonly width: number;
  /** Whether this is a server outside the cluster, which faults cannot reach. */
  readonly isOutside: boolean;
}

/** The boxes by name, and the size of the drawing in pixels. */
interface Layout {
  readonly boxes: ReadonlyMap<string, Box>;
  readonly width: number;
  readonly height: number;
}

/**
 * Draws the nodes, their dependencies and the connections between them. Each connection is drawn in
 * the colours of the faults that affected it. Returns null if the run recorded no connections.
 */
export function systemMap({ test, operations }: RunData, timeline: Timeline): Content {
  const connections = recordedConnections(operations);
  if (connections.length === 0) {
    return null;
  }
  const { boxes, width, height } = layOut(test.options, connections);
  const linkFaults = faultsByLink(timeline.bands);

  const outsideNote = connections.some(({ isOutside }) => isOutside) ? ', and cannot reach the dashed ones' : '';
  const caption = `which nodes connect to which; faults affected the coloured connections${outsideNote}`;
  const description = describeConnections(connections);
  const wires = uniqueLinks(connections).map((pair) => drawConnection(pair, boxes, linkFaults));
  const drawnBoxes = [...boxes.values()].map((box) => drawBox(box, timeline.bands));
  return html`<figure><figcaption><h3>The system</h3><p>${caption}</p></figcaption>
<svg class="map" viewBox="0 0 ${width} ${height}" width="${width}" role="img" aria-label="${description}">
${wires}
${drawnBoxes}</svg></figure>`;
}

/** Puts the nodes in the left column, and everything else in the right, both centred vertically. */
function layOut({ nodes, system }: RunSpec, connections: readonly NodeConnection[]): Layout {
  const outside = new Set(connections.filter(({ isOutside }) => isOutside).map(({ to }) => to));
  const dependencies = [...system.dependencies, ...outside];
  const height = Math.max(nodes.length, dependencies.length) * rowHeight;
  const column = (names: readonly string[], x: number): readonly Box[] => {
    const width = columnWidth(names);
    const top = (height - names.length * rowHeight + rowHeight - boxHeight) / 2;
    return names.map((name, row) => ({ name, x, y: top + row * rowHeight, width, isOutside: outside.has(name) }));
  };

  const leftX = hasPeerConnections(nodes, connections) ? arcsWidth : 1;
  const rightX = leftX + columnWidth(nodes) + columnGap;
  const boxes = [...column(nodes, leftX), ...column(dependencies, rightX)];
  const width = Math.max(0, ...boxes.map((box) => box.x + box.width)) + 1;
  return { boxes: new Map(boxes.map((box) => [box.name, box])), width, height };
}

function columnWidth(names: readonly string[]): number {
  const chars = Math.max(minBoxChars, ...names.map((name) => name.length));
  return chars * charWidth + 2 * boxPadding;
}

function hasPeerConnections(nodes: readonly string[], connections: readonly NodeConnection[]): boolean {
  return connections.some(({ from, to }) => nodes.includes(from) && nodes.includes(to));
}

/** Deduplicates connections. Two nodes that connect to each other count as one pair. */
function uniqueLinks(connections: readonly NodeConnection[]): readonly Link[] {
  const pairs = new Map<string, Link>();
  for (const { from, to } of connections) {
    if (!pairs.has(`${to} ${from}`)) {
      pairs.set(`${from} ${to}`, { from, to });
    }
  }
  return [...pairs.values()];
}

function describeConnections(connections: readonly NodeConnection[]): string {
  const peers = new Map<string, Set<string>>();
  for (const { from, to } of connections) {
    peers.getOrInsertComputed(from, () => new Set()).add(to);
  }
  return [...peers].map(([from, to]) => `${from} connects to ${[...to].join(', ')}`).join('; ');
}

/**
 * Maps each link to the faults that affected it, ignoring faults that did not take effect. A key is
 * either `FROM TO` for one link, or a single node name for all of that node's links.
 */
function faultsByLink(bands: readonly FaultSpan[]): ReadonlyMap<string, readonly FaultSpan[]> {
  const linkFaults = new Map<string, FaultSpan[]>();
  for (const band of bands.filter(({ fault }) => fault.effective)) {
    const { cut, degraded } = faultReach(band.fault);
    for (const link of [...cut.map(({ from, to }) => `${from} ${to}`), ...degraded]) {
      linkFaults.getOrInsert(link, []).push(band);
    }
  }
  return linkFaults;
}

function drawConnection(
  { from, to }: Link,
  boxes: ReadonlyMap<string, Box>,
  linkFaults: ReadonlyMap<string, readonly FaultSpan[]>,
): Content {
  const fromBox = boxes.get(from);
  const toBox = boxes.get(to);
  if (fromBox === undefined || toBox === undefined) {
    return null;
  }

  const linkKeys = [`${from} ${to}`, `${to} ${from}`, from, to];
  const faults = new Set(linkKeys.flatMap((key) => linkFaults.get(key) ?? []));
  const colours = [...new Set([...faults].map(({ colour }) => colour))];
  const ids = abbreviate([...faults], 20, ({ id, fault }) => `${id} ${fault.nemesis}`).join(', ');
  const effect = toBox.isOutside ? 'out of reach of faults' : ids || 'not affected by any fault';
  const title = `${from} to ${to}: ${effect}`;

  const style = toBox.isOutside ? 'wire outside' : 'wire';
  const lineClasses = colours.length === 0 ? [style] : colours.map((colour) => `wire hit c${colour}`);
  return lineClasses.map((classes, index) => {
    // The parallel lines are centred on the wire.
    const shift = (index - (lineClasses.length - 1) / 2) * lineGap;
    return html`<path class="${classes}" d="${pathBetween(fromBox, toBox, shift)}"><title>${title}</title></path>
`;
  });
}

/**
 * Returns a straight line between boxes in different columns, or an arc between boxes in the same
 * column.
 */
function pathBetween(fromBox: Box, toBox: Box, shift: number): string {
  const [fromY, toY] = [fromBox, toBox].map(({ y }) => y + boxHeight / 2 + shift);
  if (fromBox.x !== toBox.x) {
    return `M${fromBox.x + fromBox.width},${fromY} L${toBox.x},${toY}`;
  }
  // The further apart the boxes are, the further the arc bulges into the left margin.
  const controlX = Math.max(0, fromBox.x - Math.min(arcsWidth, 20 + Math.abs(fromBox.y - toBox.y) / 2));
  return `M${fromBox.x},${fromY} C${controlX},${fromY} ${controlX},${toY} ${toBox.x},${toY}`;
}

/**
 * Draws a box, with a small square for each kind of fault that hit the node rather than its links.
 */
function drawBox({ name, x, y, width, isOutside }: Box, bands: readonly FaultSpan[]): Html {
  const faults = bands.filter(({ fault }) => {
    const isOnLinks = hasOnly(fault, ({ kind }) => kind === 'cut' || kind === 'degraded');
    return fault.effective && !isOnLinks && fault.hit?.includes(name);
  });
  const faultsByColour = new Map(faults.map(({ colour, fault }) => [colour, fault]));
  const squares = [...faultsByColour].map(([colour, { nemesis }], index) => {
    const position = html`x="${x + 4 + 9 * index}" y="${y - 3}"`;
    const title = `${name} was hit by ${nemesis}`;
    return html`<rect class="fault c${colour}" ${position} width="7" height="7"><title>${title}</title></rect>`;
  });

  const classes = isOutside ? 'box outside' : 'box';
  return html`<g><rect class="${classes}" x="${x}" y="${y}" width="${width}" height="${boxHeight}" rx="5"/>
<text x="${x + width / 2}" y="${y + 18}" text-anchor="middle">${name}</text>
${squares}</g>
`;
}
