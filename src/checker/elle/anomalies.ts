// The names of the transactional anomalies, and which of them imply which. The README has a table
// of what each name means; `models.ts` says which consistency models forbid them.

import { unknownNameError } from '../../base/errors.ts';
import { type Scope, scopes, withScope } from './cycles/cycle-classes.ts';

/**
 * Maps each anomaly to the more general anomalies that it is a special case of (Adya 1999, Bailis
 * et al. 2014, Kingsbury and Alvaro 2020). For example, G0 is a G1c cycle without read
 * dependencies. These names stand for cycles whose anti-dependencies are all on single keys, so
 * G-single and G-nonadjacent also imply G2-item. The `-predicate`, `-process` and `-realtime`
 * variants are derived from this table.
 */
const itemImplications: Readonly<Record<string, readonly string[]>> = {
  G0: ['G1c'],
  G1a: ['G1'],
  G1b: ['G1'],
  G1c: ['G1'],
  G1: [],
  'observed-transaction-vanishes': ['fractured-read', 'G-monotonic'],
  'fractured-read': ['causality-violation'],
  'causality-violation': ['G-single', 'long-fork'],
  'write-conflict': ['G-single'],
  'G-cursor': ['G-single'],
  'G-monotonic': ['G-single'],
  'G-single': ['G-nonadjacent', 'G-update', 'G-single-item'],
  'G-single-item': [],
  'long-fork': ['G-nonadjacent'],
  'G-nonadjacent': ['G2-item', 'G-nonadjacent-item'],
  'G-nonadjacent-item': [],
  'G-update': ['G2-item'],
  'G2-item': [],
  GSIa: ['GSI'],
  GSIb: ['GSI'],
  GSI: [],
  'lost-update': ['G2-item'],
  'dirty-update': ['G1a'],
  'incompatible-order': ['G1a'],
  'garbage-read': ['G1a'],
  'missing-row': ['G1a'],
  'wrong-count': ['G1a'],
  'non-matching-row': [],
  'future-read': ['G1c'],
  'missed-own-write': ['internal'],
  internal: [],
  'duplicate-elements': [],
  'cyclic-versions': [],
  'version-mismatch': [],
  'non-monotonic-reads': [],
  'non-monotonic-writes': [],
  'missing-your-writes': [],
  'missing-read-write-dependency': [],
};

/** The name of each anomaly's variant in which anti-dependencies may come from predicate reads. */
const predicateVariants: ReadonlyMap<string, string> = new Map([
  ['fractured-read', 'fractured-read-predicate'],
  ['causality-violation', 'causality-violation-predicate'],
  ['G-single', 'G-single-predicate'],
  ['long-fork', 'long-fork-predicate'],
  ['G-nonadjacent', 'G-nonadjacent-predicate'],
  ['G2-item', 'G2'],
]);

/** Returns an anomaly's variant with predicates, in the same scope, or itself if it has none. */
export function withPredicates(name: string): string {
  const base = withoutScope(name);
  return `${predicateVariants.get(base) ?? base}${name.slice(base.length)}`;
}

function withoutScope(name: string): string {
  return name.replace(/-(process|realtime)$/, '');
}

/** An anomaly implies its variant with predicates, and those imply each other likewise. */
const implications: Record<string, readonly string[]> = { ...itemImplications };
for (const [name, variant] of predicateVariants) {
  const implied = itemImplications[name]!;
  implications[name] = [...implied, variant];
  implications[variant] = [
    ...implied.flatMap((other) => predicateVariants.get(other) ?? []),
    ...(name === 'G-single' ? ['GSIb'] : []),
  ];
}

/**
 * Violations of session guarantees. They are checked only if requested, either directly or through
 * a model.
 */
export const sessionAnomalies: readonly string[] = [
  'non-monotonic-reads',
  'non-monotonic-writes',
  'missing-your-writes',
  'missing-read-write-dependency',
];

/**
 * Adya's snapshot isolation anomalies. They cannot be detected directly, because they depend on
 * when the database started each transaction, which a history does not record. The checker can only
 * prove their absence, by showing that snapshot isolation holds.
 */
export const snapshotAnomalies: readonly string[] = ['GSIa', 'GSIb', 'GSI'];

/**
 * Cycle anomalies that come in three variants. For example, a `G0` cycle uses only data
 * dependencies, `G0-process` may also use the order of transactions within a process, and
 * `G0-realtime` may also use real-time order.
 */
const scopedAnomalies: readonly string[] = [
  'G0',
  'G1c',
  'G1',
  'causality-violation',
  'G-single',
  'G-single-item',
  'G-nonadjacent',
  'G-nonadjacent-item',
  'G2-item',
].flatMap((name) => [...new Set([name, withPredicates(name)])]);

/** Maps alternative anomaly names to the names used in reports. */
const aliases: Readonly<Record<string, string>> = {
  'G-SIa': 'GSIa',
  'G-SIb': 'GSIb',
  'G-SI': 'GSI',
  OTV: 'observed-transaction-vanishes',
  'write-skew': 'G2-item',
  'N-MR': 'non-monotonic-reads',
  'N-MW': 'non-monotonic-writes',
  MYR: 'missing-your-writes',
  MRWD: 'missing-read-write-dependency',
};

/** `implications`, extended by the `-process` and `-realtime` variants. */
const directImplications: ReadonlyMap<string, readonly string[]> = new Map([
  ...Object.entries(implications),
  ...scopedAnomalies.flatMap((name) =>
    scopes.map((scope) => [withScope(name, scope), scopedImplications(name, scope)] as const),
  ),
]);

/**
 * Returns the anomalies directly implied by one variant of `name`. Each variant also implies the
 * next (`G0` implies `G0-process`), because allowing more kinds of edges keeps all existing cycles.
 */
function scopedImplications(name: string, scope: Scope): string[] {
  const implied = (implications[name] ?? [])
    .filter((other) => scope === 'data' || scopedAnomalies.includes(other))
    .map((other) => withScope(other, scope));
  const widerScope = scopes[scopes.indexOf(scope) + 1];
  return widerScope === undefined ? implied : [...implied, withScope(name, widerScope)];
}

/** The names that `--anomalies` accepts. */
export const anomalyNames: readonly string[] = [...directImplications.keys()];

/**
 * Resolves an alias or a Clojure keyword (`:G0`) to the anomaly's name. Throws a UsageError for
 * unknown names.
 */
export function resolveAnomaly(name: string): string {
  const bareName = name.replace(/^:/, '');
  const base = withoutScope(bareName);
  const scopeSuffix = bareName.slice(base.length);
  const canonical = `${aliases[base] ?? base}${scopeSuffix}`;
  if (directImplications.has(canonical)) {
    return canonical;
  }
  throw unknownNameError('bad-option', 'anomaly', name, anomalyNames);
}

/**
 * Computes the transitive closure of `next`, mapping each name to all names reachable from it,
 * including itself.
 */
export function transitiveClosure(
  names: readonly string[],
  next: (name: string) => readonly string[],
): ReadonlyMap<string, ReadonlySet<string>> {
  return new Map(
    names.map((name) => {
      const reached = new Set([name]);
      // Iterating over a Set also visits the items that are added meanwhile.
      for (const current of reached) {
        for (const other of next(current)) {
          reached.add(other);
        }
      }
      return [name, reached];
    }),
  );
}

const generalizations = transitiveClosure(anomalyNames, (name) => directImplications.get(name) ?? []);
const specialCases = new Map(anomalyNames.map((name) => [name, new Set<string>()]));
for (const [name, implied] of generalizations) {
  for (const general of implied) {
    specialCases.get(general)?.add(name);
  }
}

/** Returns the given anomalies plus every anomaly they imply. */
export function withImplied(anomalies: Iterable<string>): Set<string> {
  return union(generalizations, anomalies);
}

/** Returns the given anomalies plus every anomaly that implies one of them. */
export function withImplying(anomalies: Iterable<string>): Set<string> {
  return union(specialCases, anomalies);
}

/**
 * Returns the union of the given names' closures. An unknown name's closure is just the name
 * itself.
 */
export function union(closure: ReadonlyMap<string, ReadonlySet<string>>, names: Iterable<string>): Set<string> {
  const all = new Set<string>();
  for (const name of names) {
    for (const other of closure.get(name) ?? [name]) {
      all.add(other);
    }
  }
  return all;
}

/** Whether a requested anomaly or model leaves out the anti-dependencies of predicate reads. */
export function allowsPhantoms(name: string): boolean {
  return name === 'repeatable-read' || withoutScope(name).endsWith('-item');
}
