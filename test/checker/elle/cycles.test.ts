import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Analysis } from '../../../src/checker/elle/analysis.ts';
import { withImplied } from '../../../src/checker/elle/anomalies.ts';
import { type Scope, scopes } from '../../../src/checker/elle/cycles/cycle-classes.ts';
import type { CycleStep } from '../../../src/checker/elle/cycles/cycle-search.ts';
import { findCycles } from '../../../src/checker/elle/cycles/cycles.ts';
import { edgeKinds, type GraphBuilder } from '../../../src/checker/elle/cycles/graph.ts';
import { resolveOptions } from '../../../src/checker/elle/request.ts';
import { readTransactions } from '../../../src/checker/elle/transactions.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { scaled, testSeed } from '../../support/scale.ts';

const seed = testSeed();
const runs = scaled(300);

type Kind = CycleStep['kind'];

/** The anomalies that a request for a model forbids. */
const { forbidden, targets } = resolveOptions({});

/** Transactions without micro-operations: two processes take turns, or overlap. */
function timesOf(overlaps: readonly boolean[]): Operation[] {
  const history: Operation[] = [];
  const record = (type: 'invoke' | 'ok', process: number): void => {
    history.push({ index: history.length, type, process, f: 'txn', value: [] });
  };
  for (const [i, isOverlapping] of overlaps.entries()) {
    if (isOverlapping) {
      record('invoke', 2 * i);
      record('invoke', 2 * i + 1);
      record('ok', 2 * i);
      record('ok', 2 * i + 1);
    } else {
      for (const process of [0, 1]) {
        for (const type of ['invoke', 'ok'] as const) {
          record(type, process);
        }
      }
    }
  }
  return history;
}

/** A graph with these dependencies. Groups of rw edges are routed through helper nodes. */
function analysisOf(history: readonly Operation[], data: readonly CycleStep[]): Analysis {
  const transactions = readTransactions(history, () => ({ write: 'append', operandOf: () => 0 }));
  return {
    transactions,
    report: () => {},
    reportSessions: () => {},
    searchOrder: null,
    toOperationGraph: null,
    unreadWriters: () => [],
    survivalPredicate: () => null,
    describeRead: () => '',
    addDependencies: (graph: GraphBuilder) => {
      for (const { from, to, kind } of data) {
        if (kind !== 'rw') {
          graph.add(from, to, edgeKinds[kind]);
        }
      }
      const rw = data.filter(({ kind }) => kind === 'rw');
      for (const reader of new Set(rw.map(({ from }) => from))) {
        graph.addAntiDependencies(
          [reader],
          rw.filter(({ from }) => from === reader).map(({ to }) => to),
        );
      }
    },
    explainEdge: () => null,
    uncheckedReasons: () => [],
    stats: {},
  };
}

/** All edges, including process and real-time edges, computed directly from the definitions. */
function allEdges(
  history: readonly Operation[],
  data: readonly CycleStep[],
  requestedScopes: readonly Scope[],
): CycleStep[] {
  const times = new Map<number, { process: unknown; begin: number; end: number }>();
  let count = 0;
  history.forEach(({ type, process }, end) => {
    if (type !== 'ok') {
      return;
    }
    const begin = history.findLastIndex((other, i) => i < end && other.process === process && other.type === 'invoke');
    times.set(count++, { process, begin, end });
  });
  const edges = data.filter(
    ({ from, to, kind }) => kind !== 'rw' || !data.some((o) => o.from === from && o.to === to && o.kind !== 'rw'),
  );
  for (const [from, first] of times) {
    for (const [to, second] of times) {
      if (first.end >= second.begin) {
        continue;
      }
      if (requestedScopes.includes('process') && first.process === second.process) {
        edges.push({ from, to, kind: 'process' });
      }
      if (requestedScopes.includes('realtime')) {
        edges.push({ from, to, kind: 'realtime' });
      }
    }
  }
  return edges;
}

/** Enumerates all simple cycles, and returns the shortest length for each kind. */
function shortestByKind(edges: readonly CycleStep[], count: number): Map<string, number> {
  const shortest = new Map<string, number>();
  const walk = (start: number, i: number, path: readonly Kind[], visited: number): void => {
    for (const { from, to, kind } of edges) {
      if (from !== i || to < start) {
        continue;
      }
      if (to === start) {
        const name = nameOf([...path, kind]);
        if (name !== null) {
          shortest.set(name, Math.min(shortest.get(name) ?? count, path.length + 1));
        }
      } else if ((visited & (1 << to)) === 0) {
        walk(start, to, [...path, kind], visited | (1 << to));
      }
    }
  };
  for (let start = 0; start < count; start++) {
    walk(start, start, [], 1 << start);
  }
  return shortest;
}

function nameOf(path: readonly Kind[]): string | null {
  const timeEdge = (['realtime', 'process'] as const).find((kind) => path.includes(kind));
  const scope = timeEdge === undefined ? '' : `-${timeEdge}`;
  const antis = path.filter((kind) => kind === 'rw').length;
  const isAdjacent = path.some((kind, i) => kind === 'rw' && path.at(i - 1) === 'rw');
  if (antis === 1) {
    return `G-single${scope}`;
  }
  if (antis > 1) {
    return `${isAdjacent ? 'G2-item' : 'G-nonadjacent'}${scope}`;
  }
  if (path.includes('wr')) {
    return `G1c${scope}`;
  }
  return path.includes('ww') ? `G0${scope}` : null;
}

const edge = fc.record({ from: fc.nat(5), to: fc.nat(5), kind: fc.constantFrom('ww', 'wr', 'rw', 'rw', 'rw') });
const requested = fc.subarray(scopes.slice(1));

test(`the search finds a shortest cycle of every kind that exists (seed ${seed})`, { timeout: 3_600_000 }, async () => {
  await fc.assert(
    fc.property(
      fc.array(edge, { maxLength: 14 }),
      fc.array(fc.boolean(), { minLength: 3, maxLength: 3 }),
      requested,
      (drawn, overlaps, wider) => {
        const history = timesOf(overlaps);
        const data = drawn.filter(({ from, to }) => from !== to) as CycleStep[];
        const requestedScopes: Scope[] = ['data', ...(wider as Scope[])];
        const { found, undecided, components } = findCycles(analysisOf(history, data), {
          scopes: requestedScopes,
          forbidden,
          targets,
        });
        const edges = allEdges(history, data, requestedScopes);
        const existing = shortestByKind(edges, 6);
        expect(undecided.size).toBe(0);
        const kindsFound = found.map(({ kind }) => kind);
        for (const { kind, steps } of found) {
          expect(edges).toEqual(expect.arrayContaining([...steps]));
          expect(steps.every(({ to }, i) => steps[(i + 1) % steps.length]?.from === to)).toBe(true);
          // A cycle with process edges is also a real-time cycle, so it may be reported under
          // either name.
          expect(existing.has(kind)).toBe(true);
          if (components === 1) {
            expect([kind, steps.length]).toEqual([kind, shortestOf(existing, kind)]);
          }
        }
        const covered = withImplied(kindsFound);
        // Cycles without any rw edge rule out all that G-nonadjacent does, and may hide it.
        const isHidden = (kind: string): boolean =>
          kind.startsWith('G-nonadjacent') && kindsFound.some((item) => /^G[01]/.test(item));
        expect([...existing.keys()].filter((kind) => !covered.has(kind) && !isHidden(kind))).toEqual([]);
      },
    ),
    { numRuns: runs, seed },
  );
});

/** G2-item is searched for only if there is no G-nonadjacent, so either is accepted. */
function shortestOf(existing: ReadonlyMap<string, number>, kind: string): number | undefined {
  return existing.get(kind);
}

test('anti-dependencies between many readers and writers need only a linear number of edges', () => {
  const count = 7;
  const history = Array.from({ length: count }, (_, index): Operation[] => [
    { index: 2 * index, type: 'invoke', process: index, f: 'txn', value: [] },
    { index: 2 * index + 1, type: 'ok', process: index, f: 'txn', value: [] },
  ]).flat();
  for (const [readers, writers] of [
    [
      [0, 1, 2],
      [2, 3, 4],
    ],
    [
      [0, 1, 2, 3, 4, 5, 6],
      [6, 5, 4],
    ],
    [[3], [3, 4]],
    [[5, 6], [5]],
  ] as const) {
    const analysis = analysisOf(history, []);
    // An edge from each writer back to each reader creates a cycle for every pair of distinct
    // transactions.
    for (const reader of readers) {
      for (const writer of writers) {
        const back: CycleStep[] = reader === writer ? [] : [{ from: writer, to: reader, kind: 'wr' }];
        const addDependencies = (graph: GraphBuilder): void => {
          graph.addAntiDependencies(readers, writers);
          for (const { from, to } of back) {
            graph.add(from, to, edgeKinds.wr);
          }
        };
        const { found } = findCycles({ ...analysis, addDependencies }, { scopes: ['data'], forbidden, targets });
        const expected = back.length === 0 ? [] : [[{ from: reader, to: writer, kind: 'rw' }, ...back]];
        expect(found.filter(({ kind }) => kind === 'G-single').map(({ steps }) => steps)).toEqual(expected);
      }
    }
  }
});
