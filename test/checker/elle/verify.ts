import type { Anomaly } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import type { MicroOperation } from './scripts.ts';

interface Edge {
  readonly from: number;
  readonly to: number;
  readonly kind: 'ww' | 'wr' | 'rw' | 'process' | 'realtime';
  readonly reason: string;
}

/** The edges of a cycle, or null for an anomaly of another kind. */
export function edgesOf(anomaly: Anomaly): readonly Edge[] | null {
  return anomaly.details?.['transactions'] === undefined ? null : (anomaly.details['edges'] as readonly Edge[]);
}

/**
 * Verifies a reported list-append cycle independently of the checker: it must be a cycle of its
 * kind, and each edge must match the raw operations. Returns an error message, or null.
 */
export function verifyCycle(history: readonly Operation[], anomaly: Anomaly): string | null {
  const edges = edgesOf(anomaly);
  if (edges === null) {
    return null;
  }
  const tos = edges.map(({ to }) => to);
  if (edges.some(({ from }, i) => from !== tos.at(i - 1)) || new Set(tos).size !== tos.length) {
    return 'no cycle';
  }
  if (!isOfKind(anomaly.kind, edges)) {
    return `no ${anomaly.kind}: ${edges.map(({ kind }) => kind)}`;
  }
  const wrong = edges.find((edge) => !holds(history, edge));
  if (wrong !== undefined) {
    return `no such edge: ${JSON.stringify(wrong)}`;
  }
  const named = edges.every(({ reason, from, to }) => reason.includes(`T${from}`) && reason.includes(`T${to}`));
  return named ? null : 'a reason does not name its transactions';
}

function isOfKind(kind: string, edges: readonly Edge[]): boolean {
  const kinds = edges.map((edge) => edge.kind);
  const count = (name: string): number => kinds.filter((item) => item === name).length;
  const [, name, scope = ''] = /^(.*?)(?:-(process|realtime))?$/.exec(kind) ?? [];
  const timeEdge = (['realtime', 'process'] as const).find((edge) => count(edge) > 0) ?? '';
  if (timeEdge !== scope) {
    return false;
  }
  const isAdjacent = kinds.some((item, i) => item === 'rw' && kinds.at(i - 1) === 'rw');
  switch (name) {
    case 'observed-transaction-vanishes':
    case 'fractured-read':
      return count('rw') === 1 && count('wr') === 1 && kinds.length === 2;
    case 'write-conflict':
      return count('rw') === 1 && count('ww') === 1 && kinds.length === 2;
    case 'causality-violation':
      return count('rw') === 1 && count('ww') === 0;
    case 'long-fork':
      return count('rw') > 0 && kinds.every((item, i) => item !== 'rw' || kinds.at(i - 1) === 'wr');
    case 'G-update':
      return count('rw') > 0;
    case 'G0':
      return count('ww') > 0 && count('wr') + count('rw') === 0;
    case 'G1c':
      return count('wr') > 0 && count('rw') === 0;
    case 'G-monotonic':
    case 'G-single':
      return count('rw') === 1;
    case 'G-nonadjacent':
      return count('rw') > 1 && !isAdjacent;
    default:
      return count('rw') > 1;
  }
}

function holds(history: readonly Operation[], { from, to, kind }: Edge): boolean {
  const [first, second] = [from, to].map((index) => history.find((operation) => operation.index === index)) as [
    Operation,
    Operation,
  ];
  const invoked = history.findLast(
    (other) => other.index < to && other.process === second.process && other.type === 'invoke',
  );
  switch (kind) {
    case 'realtime':
      return first.type === 'ok' && from < (invoked?.index ?? to);
    case 'process':
      return first.type === 'ok' && first.process === second.process && from < to;
    default:
      return hasDependency(history, first, second, kind);
  }
}

function hasDependency(
  history: readonly Operation[],
  first: Operation,
  second: Operation,
  kind: 'ww' | 'wr' | 'rw',
): boolean {
  const mopsOf = (operation: Operation, f: string) =>
    (operation.value as MicroOperation[]).filter((mop) => mop[0] === f);
  const readsOf = (key: unknown): unknown[][] =>
    history
      .filter(({ type }) => type === 'ok')
      .flatMap((operation) => mopsOf(operation, 'r'))
      .filter((mop) => mop[1] === key)
      .map((mop) => (mop[2] as unknown[] | null) ?? []);
  const longest = (key: unknown): unknown[] => readsOf(key).reduce((a, b) => (b.length > a.length ? b : a), []);
  const isSeen = (key: unknown, element: unknown): boolean => readsOf(key).some((list) => list.includes(element));
  const appends = mopsOf(second, 'append');
  switch (kind) {
    case 'wr':
      return mopsOf(first, 'append').some(([, key, element]) =>
        mopsOf(second, 'r').some((read) => read[1] === key && ((read[2] as unknown[] | null) ?? []).includes(element)),
      );
    case 'ww':
      return mopsOf(first, 'append').some(([, key, element]) =>
        appends.some(([, other, later]) => {
          const order = longest(key);
          const isAfter = order.includes(later) ? order.indexOf(later) > order.indexOf(element) : !isSeen(key, later);
          const isUnknown = !isSeen(key, element) && !isSeen(key, later);
          return key === other && ((order.includes(element) && isAfter) || isUnknown);
        }),
      );
    case 'rw':
      return mopsOf(first, 'r').some(([, key, read]) =>
        appends.some(([, other, later]) => {
          const list = (read as unknown[] | null) ?? [];
          const order = longest(key);
          const isPrefix = list.every((element, i) => order[i] === element);
          return key === other && isPrefix && !list.includes(later) && (order.includes(later) || !isSeen(key, later));
        }),
      );
  }
}
