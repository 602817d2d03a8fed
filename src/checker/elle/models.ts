// The hierarchy of consistency models, and the anomalies that each forbids. It answers two
// questions: what to look for, given a model, and which models are ruled out, given what was found.

import { unknownNameError } from '../../base/errors.ts';
import { allowsPhantoms, transitiveClosure, union, withImplying, withPredicates } from './anomalies.ts';

interface Model {
  /** The names of the weaker models that this model implies. */
  readonly implies: readonly string[];
  /** Anomalies that this model forbids, beyond those forbidden by the weaker models. */
  readonly forbids: readonly string[];
  /**
   * Set for a model that the checker cannot confirm directly from a history. Names a stronger
   * model that is checked instead: if the stronger model holds, so does this model. If the
   * stronger model does not hold, this model's verdict is false if a forbidden anomaly was found,
   * and unknown otherwise.
   */
  readonly impliedBy?: string;
}

/**
 * The consistency models, from Adya (1999), Adya, Liskov and O'Neil (2000), Bailis et al. (2014),
 * Cerone, Bernardi and Gotsman (2015), Cerone and Gotsman (2016), Daudjee and Salem (2004, 2006),
 * Liu et al. (2018), Biswas and Enea (2019), and Kingsbury and Alvaro (2020). Each is explained in
 * `docs/concepts/isolation.md`. A model's strong variant adds real-time order, and its strong
 * session variant adds process order.
 */
const models: Readonly<Record<string, Model>> = {
  // Adya's read uncommitted forbids only G0. The other anomalies are forbidden here because his
  // formalism assumes that they never occur, at any level.
  'read-uncommitted': {
    implies: [],
    forbids: [
      'G0',
      'duplicate-elements',
      'cyclic-versions',
      'version-mismatch',
      'garbage-read',
      'missed-own-write',
      'missing-row',
      'non-matching-row',
    ],
  },
  'read-committed': { implies: ['read-uncommitted'], forbids: ['G1'] },
  'monotonic-view': { implies: ['read-committed'], forbids: ['G-monotonic'] },
  // This model cannot be checked directly, because it depends on when the database started each
  // read, which a history does not record. It is confirmed by showing that snapshot isolation
  // holds.
  'monotonic-snapshot-read': { implies: ['read-committed'], forbids: [], impliedBy: 'snapshot-isolation' },
  'monotonic-atomic-view': { implies: ['read-committed'], forbids: ['observed-transaction-vanishes'] },
  'cursor-stability': { implies: ['read-committed'], forbids: ['lost-update', 'G-cursor'] },
  'consistent-view': {
    implies: ['cursor-stability', 'monotonic-atomic-view', 'monotonic-view'],
    forbids: ['G-single'],
  },
  // This model forbids nothing extra. It differs from consistent view only in constraining when
  // transactions begin, and a history leaves the database free to choose those times.
  'forward-consistent-view': { implies: ['consistent-view'], forbids: [] },
  'update-serializable': { implies: ['forward-consistent-view'], forbids: ['G-update'] },
  'repeatable-read': {
    implies: ['cursor-stability', 'monotonic-atomic-view', 'monotonic-view'],
    forbids: ['G2-item', 'lost-update'],
  },
  'read-atomic': { implies: ['monotonic-atomic-view'], forbids: ['internal', 'fractured-read'] },
  'update-atomic': { implies: ['read-atomic'], forbids: ['lost-update', 'write-conflict'] },
  'causal-cerone': { implies: ['read-atomic'], forbids: ['causality-violation'] },
  prefix: { implies: ['causal-cerone'], forbids: ['long-fork'] },
  'parallel-snapshot-isolation': { implies: ['causal-cerone', 'consistent-view', 'update-atomic'], forbids: [] },
  'snapshot-isolation': {
    implies: ['forward-consistent-view', 'monotonic-snapshot-read', 'parallel-snapshot-isolation', 'prefix'],
    forbids: ['G-nonadjacent'],
  },
  serializable: { implies: ['repeatable-read', 'snapshot-isolation', 'update-serializable'], forbids: ['G2'] },
  'strong-session-read-uncommitted': { implies: ['read-uncommitted'], forbids: ['G0-process'] },
  'strong-session-read-committed': {
    implies: ['read-committed', 'strong-session-read-uncommitted'],
    forbids: ['G1-process'],
  },
  causal: {
    implies: ['causal-cerone', 'strong-session-read-committed', 'PRAM', 'writes-follow-reads'],
    forbids: ['causality-violation-process'],
  },
  'strong-session-snapshot-isolation': {
    implies: ['snapshot-isolation', 'causal'],
    forbids: ['G-nonadjacent-process'],
  },
  'strong-session-serializable': {
    implies: ['serializable', 'strong-session-snapshot-isolation', 'sequential'],
    forbids: ['G2-process'],
  },
  'strong-read-uncommitted': { implies: ['strong-session-read-uncommitted'], forbids: ['G0-realtime'] },
  'strong-read-committed': {
    implies: ['strong-session-read-committed', 'strong-read-uncommitted'],
    forbids: ['G1-realtime'],
  },
  'strong-snapshot-isolation': {
    implies: ['strong-session-snapshot-isolation', 'strong-read-committed'],
    forbids: ['G-nonadjacent-realtime'],
  },
  'strong-serializable': {
    implies: ['strong-session-serializable', 'strong-snapshot-isolation', 'linearizable'],
    forbids: ['G2-realtime'],
  },
  // `linearizable` and `sequential` are defined for single operations on single objects, not for
  // multi-object transactions. They are confirmed by checking their transactional counterparts.
  linearizable: { implies: ['sequential'], forbids: [], impliedBy: 'strong-serializable' },
  sequential: { implies: ['PRAM', 'writes-follow-reads'], forbids: [], impliedBy: 'strong-session-serializable' },
  PRAM: { implies: ['monotonic-reads', 'monotonic-writes', 'read-your-writes'], forbids: [], impliedBy: 'causal' },
  'writes-follow-reads': { implies: [], forbids: ['missing-read-write-dependency'], impliedBy: 'causal' },
  'monotonic-reads': { implies: [], forbids: ['non-monotonic-reads'] },
  'monotonic-writes': { implies: [], forbids: ['non-monotonic-writes'] },
  'read-your-writes': { implies: [], forbids: ['missing-your-writes'] },
};

/**
 * Maps alternative model names to the canonical ones. Conflict, view and one-copy serializability
 * all map to `serializable`, because clients see only read results and cannot tell them apart.
 */
const aliases: Readonly<Record<string, string>> = {
  'strict-serializable': 'strong-serializable',
  'conflict-serializable': 'serializable',
  'view-serializable': 'serializable',
  'one-copy-serializable': 'serializable',
  '1SR': 'serializable',
  'session-serializable': 'strong-session-serializable',
  'PL-1': 'read-uncommitted',
  'PL-2': 'read-committed',
  'PL-2L': 'monotonic-view',
  'PL-MSR': 'monotonic-snapshot-read',
  'PL-CS': 'cursor-stability',
  'PL-2+': 'consistent-view',
  'PL-FCV': 'forward-consistent-view',
  'PL-2.99': 'repeatable-read',
  'PL-SI': 'snapshot-isolation',
  'PL-3U': 'update-serializable',
  'PL-3': 'serializable',
  'PL-SS': 'strong-serializable',
  'strong-PL-1': 'strong-read-uncommitted',
  'strong-PL-2': 'strong-read-committed',
  'strong-session-PL-1': 'strong-session-read-uncommitted',
  'strong-session-PL-2': 'strong-session-read-committed',
};

/**
 * For a model that the checker cannot confirm directly, returns the stronger model that is checked
 * instead. Returns null for all other models.
 */
export function confirmingModel(name: string): string | null {
  return models[name]?.impliedBy ?? null;
}

/** The names that `--consistency-models` accepts. */
export const consistencyModelNames: readonly string[] = [...Object.keys(models), ...Object.keys(aliases)];

/**
 * Resolves an alias or a Clojure keyword to the model's name. Throws a UsageError for unknown
 * names.
 */
export function resolveConsistencyModel(name: string): string {
  const bareName = name.replace(/^:/, '');
  const canonical = aliases[bareName] ?? bareName;
  if (Object.hasOwn(models, canonical)) {
    return canonical;
  }
  throw unknownNameError('bad-option', 'consistency model', name, consistencyModelNames);
}

/** Maps each model to itself and all weaker models. */
const weakerThan = transitiveClosure(Object.keys(models), (name) => models[name]?.implies ?? []);

/**
 * Maps each model to the anomalies that rule it out: those that it or a weaker model forbids, and
 * their special cases, such as G1a for G1.
 */
const ruledOutBy: ReadonlyMap<string, ReadonlySet<string>> = new Map(
  [...weakerThan].map(([name, weaker]) => [name, withImplying([...weaker].flatMap(forbiddenBy))]),
);

function forbiddenBy(name: string): readonly string[] {
  const forbids = models[name]?.forbids ?? [];
  return allowsPhantoms(name) ? forbids : forbids.map(withPredicates);
}

/** The anomalies that these models forbid. */
export function anomaliesRuledOutBy(names: Iterable<string>): Set<string> {
  return union(ruledOutBy, names);
}

/** Returns the names of the models that these anomalies rule out, in the order of `models`. */
export function modelsRuledOutBy(anomalies: Iterable<string>): string[] {
  const found = [...anomalies];
  return [...ruledOutBy]
    .filter(([, forbidden]) => found.some((anomaly) => forbidden.has(anomaly)))
    .map(([name]) => name);
}

/**
 * The models that a history does not satisfy. `not` contains the weakest of them, and `alsoNot` the
 * stronger ones.
 */
export interface Boundary {
  readonly not: readonly string[];
  readonly alsoNot: readonly string[];
}

/** Returns the models that these anomalies rule out, sorted by name. */
export function boundaryOf(anomalies: Iterable<string>): Boundary {
  const impossible = modelsRuledOutBy(anomalies);
  const isWeakest = (name: string): boolean =>
    !impossible.some((other) => other !== name && weakerThan.get(name)?.has(other));
  return {
    not: impossible.filter(isWeakest).sort(),
    alsoNot: impossible.filter((name) => !isWeakest(name)).sort(),
  };
}
