// The cycle anomalies as data: which edges a cycle of each class may and must contain.
// `cycle-search.ts` interprets this table, and `graph.ts` explains the kinds of edges.
//
// For example, G-single requires an rw edge (its *anchor*) and allows ww and wr: it is one rw edge,
// closed into a cycle by any number of ww and wr edges.

import { edgeKinds } from './graph.ts';

/**
 * The scopes of a cycle search. In the `data` scope, cycles consist only of dependencies between
 * reads and writes. The other scopes also allow process order (`process`) or real-time order
 * (`realtime`).
 */
export const scopes = ['data', 'process', 'realtime'] as const;

export type Scope = (typeof scopes)[number];

/**
 * A class of cycles in the transaction graph, such as G1c. Every cycle in the class contains at
 * least one edge of kind `anchor`.
 */
export interface CycleClass {
  readonly name: string;
  readonly anchor: number;
  /** A bit mask of the edge kinds that a cycle may contain besides its anchor. */
  readonly allowed: number;
  /** Whether a cycle of this class must contain at least two rw edges. */
  readonly needsTwoRw: boolean;
  /** A bit mask of the edge kinds that may immediately precede an rw edge in the cycle. */
  readonly beforeRw: number;
  /**
   * Whether the cycle may pass only through transactions that write something. One read-only
   * transaction is allowed: the one at which the anchor edge starts.
   */
  readonly updatesOnly: boolean;
  /**
   * Whether the cycle's nodes are individual operations rather than transactions (see
   * `operation-graph.ts`).
   */
  readonly isOperationLevel: boolean;
  /**
   * The name of a broader class that contains all cycles of this class, or null if there is none.
   * This class is skipped when the broader one is searched.
   */
  readonly superset: string | null;
}

const ww = 1 << edgeKinds.ww;
const wr = 1 << edgeKinds.wr;
const rw = 1 << edgeKinds.rw;
const backMask = 1 << edgeKinds.back;
const onwardMask = 1 << edgeKinds.onward;
const anyKind = ~0;

const base = { needsTwoRw: false, beforeRw: anyKind, updatesOnly: false, isOperationLevel: false, superset: null };
const operationLevel = { ...base, anchor: edgeKinds.rw, isOperationLevel: true, superset: 'G-single' };

/**
 * All cycle classes, most severe first.
 *
 * The classes built from `operationLevel` look at individual operations. In each, transaction A
 * misses one write by transaction B, although it depends on another of B's writes. The allowed
 * edges say how it depends on that write:
 *
 * - `wr`: A read it before the miss.
 * - `ww`: A overwrote it before the miss.
 * - `back`: the read or overwrite may also come after the miss.
 * - `onward`: the dependency may be indirect, through other transactions.
 */
export const cycleClasses: readonly CycleClass[] = [
  { ...base, name: 'G0', anchor: edgeKinds.ww, allowed: ww },
  { ...base, name: 'G1c', anchor: edgeKinds.wr, allowed: ww | wr },
  { ...operationLevel, name: 'observed-transaction-vanishes', allowed: wr },
  { ...operationLevel, name: 'fractured-read', allowed: wr | backMask },
  { ...operationLevel, name: 'write-conflict', allowed: ww | backMask },
  { ...operationLevel, name: 'G-monotonic', allowed: ww | wr | onwardMask },
  { ...operationLevel, name: 'causality-violation', allowed: wr | backMask | onwardMask },
  { ...base, name: 'G-single', anchor: edgeKinds.rw, allowed: ww | wr },
  { ...base, name: 'long-fork', anchor: edgeKinds.rw, allowed: ww | wr | rw, beforeRw: wr, superset: 'G-nonadjacent' },
  { ...base, name: 'G-nonadjacent', anchor: edgeKinds.rw, allowed: ww | wr | rw, needsTwoRw: true, beforeRw: ~rw },
  { ...base, name: 'G-update', anchor: edgeKinds.rw, allowed: ww | wr | rw, updatesOnly: true, superset: 'G2-item' },
  { ...base, name: 'G2-item', anchor: edgeKinds.rw, allowed: ww | wr | rw, needsTwoRw: true },
];

/**
 * For each scope, a bit mask of the edge kinds that its cycles may use in addition to ww, wr and
 * rw.
 */
export const scopeEdges: Readonly<Record<Scope, number>> = {
  data: 0,
  process: 1 << edgeKinds.process,
  realtime: (1 << edgeKinds.process) | (1 << edgeKinds.realtime),
};

/**
 * For each scope, the edge kind that a cycle must contain to belong to it, as a bit mask. For
 * example, a `realtime` cycle needs at least one real-time edge. The `data` scope requires none.
 */
export const requiredEdge: Readonly<Record<Scope, number>> = {
  data: 0,
  process: 1 << edgeKinds.process,
  realtime: 1 << edgeKinds.realtime,
};

/** Returns the name of an anomaly's variant in a scope, such as `G0-realtime`. */
export function withScope(name: string, scope: Scope): string {
  return scope === 'data' ? name : `${name}-${scope}`;
}
