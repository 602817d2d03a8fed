import { noSuchName } from '../../base/errors.ts';
import { closureOf, union, withImplying } from './anomalies.ts';

interface Model {
  /** The names of the weaker models that this model implies. */
  readonly implies: readonly string[];
  /** Anomalies that this model forbids, beyond those forbidden by the weaker models. */
  readonly forbids: readonly string[];
  /**
   * The name of a stronger model that proves this one. It is set only if a history cannot fully decide this model. If the stronger model does not
   * hold, the verdict for this one is unknown, unless an anomaly rules it out.
   */
  readonly shownBy?: string;
}

/**
 * The consistency models, from Adya (1999), Adya, Liskov and O'Neil (2000), Bailis et al. (2014), Cerone, Bernardi and Gotsman (2015), Cerone and
 * Gotsman (2016), Daudjee and Salem (2004, 2006), Liu et al. (2018), Biswas and Enea (2019), and Kingsbury and Alvaro (2020). Each is explained in
 * `docs/isolation.md`. A model's strong variant adds real-time order, and its strong session variant adds process order.
 */
const models: Readonly<Record<string, Model>> = {
  // Of these anomalies, Adya's definition of this level forbids only G0. The others cannot occur at any level under Adya's definition of a history.
  'read-uncommitted': {
    implies: [],
    forbids: ['G0', 'duplicate-elements', 'cyclic-versions', 'version-mismatch', 'garbage-read', 'missed-own-write'],
  },
  'read-committed': { implies: ['read-uncommitted'], forbids: ['G1'] },
  'monotonic-view': { implies: ['read-committed'], forbids: ['G-monotonic'] },
  // The definition of monotonic snapshot read depends on when the database started each read, which a history does not record.
  'monotonic-snapshot-read': { implies: ['read-committed'], forbids: [], shownBy: 'snapshot-isolation' },
  'monotonic-atomic-view': {
    implies: ['read-committed'],
    forbids: ['observed-transaction-vanishes'],
  },
  'cursor-stability': { implies: ['read-committed'], forbids: ['lost-update', 'G-cursor'] },
  'consistent-view': {
    implies: ['cursor-stability', 'monotonic-atomic-view', 'monotonic-view'],
    forbids: ['G-single'],
  },
  // Forward consistent view differs from consistent view only in when transactions begin, which the database is free to choose.
  'forward-consistent-view': { implies: ['consistent-view'], forbids: [] },
  'update-serializable': { implies: ['forward-consistent-view'], forbids: ['G-update'] },
  'repeatable-read': {
    implies: ['cursor-stability', 'monotonic-atomic-view', 'monotonic-view'],
    forbids: ['G2-item', 'lost-update'],
  },
  'read-atomic': {
    implies: ['monotonic-atomic-view'],
    forbids: ['internal', 'fractured-read'],
  },
  'update-atomic': {
    implies: ['read-atomic'],
    forbids: ['lost-update', 'write-conflict'],
  },
  'causal-cerone': { implies: ['read-atomic'], forbids: ['causality-violation'] },
  prefix: { implies: ['causal-cerone'], forbids: ['long-fork'] },
  'parallel-snapshot-isolation': { implies: ['causal-cerone', 'consistent-view', 'update-atomic'], forbids: [] },
  'snapshot-isolation': {
    implies: ['forward-consistent-view', 'monotonic-snapshot-read', 'parallel-snapshot-isolation', 'prefix'],
    forbids: ['G-nonadjacent'],
  },
  serializable: {
    implies: ['repeatable-read', 'snapshot-isolation', 'update-serializable'],
    forbids: ['G2'],
  },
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
  // `linearizable` and `sequential` apply to single operations on single objects, not to multi-object transactions.
  linearizable: { implies: ['sequential'], forbids: [], shownBy: 'strong-serializable' },
  sequential: { implies: ['PRAM', 'writes-follow-reads'], forbids: [], shownBy: 'strong-session-serializable' },
  PRAM: {
    implies: ['monotonic-reads', 'monotonic-writes', 'read-your-writes'],
    forbids: [],
    shownBy: 'causal',
  },
  'writes-follow-reads': {
    implies: [],
    forbids: ['missing-read-write-dependency'],
    shownBy: 'causal',
  },
  'monotonic-reads': { implies: [], forbids: ['non-monotonic-reads'] },
  'monotonic-writes': { implies: [], forbids: ['non-monotonic-writes'] },
  'read-your-writes': { implies: [], forbids: ['missing-your-writes'] },
};

/**
 * Alternative model names. Clients see only read results, which cannot distinguish between conflict-serializable, view-serializable and one-copy
 * serializable executions.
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

/** If a history cannot fully decide the named model, returns the stronger model that proves it. Otherwise returns null. */
export function shownBy(name: string): string | null {
  return models[name]?.shownBy ?? null;
}

/** The names that `--consistency-models` accepts. */
export const consistencyModelNames: readonly string[] = [...Object.keys(models), ...Object.keys(aliases)];

/** Resolves an alias or a Clojure keyword to the model's name. Throws a UsageError for unknown names. */
export function consistencyModelNamed(name: string): string {
  const plain = name.replace(/^:/, '');
  const known = aliases[plain] ?? plain;
  if (Object.hasOwn(models, known)) return known;
  throw noSuchName('bad-option', 'consistency model', name, consistencyModelNames);
}

/** Maps each model to itself and all weaker models. */
const weakerThan = closureOf(Object.keys(models), (name) => models[name]?.implies ?? []);

/** Maps each model to the anomalies that rule it out. */
const ruledOutBy: ReadonlyMap<string, ReadonlySet<string>> = new Map(
  [...weakerThan].map(([name, weaker]) => [
    name,
    withImplying([...weaker].flatMap((each) => models[each]?.forbids ?? [])),
  ]),
);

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

/** The models that a history does not satisfy. `not` contains the weakest of them, and `alsoNot` the stronger ones. */
export interface Boundary {
  readonly not: readonly string[];
  readonly alsoNot: readonly string[];
}

export function boundaryOf(anomalies: Iterable<string>): Boundary {
  const impossible = modelsRuledOutBy(anomalies);
  const isWeakest = (name: string): boolean =>
    !impossible.some((other) => other !== name && weakerThan.get(name)?.has(other));
  return {
    not: impossible.filter(isWeakest).sort(),
    alsoNot: impossible.filter((name) => !isWeakest(name)).sort(),
  };
}
