// Translates between the names that users request (models and anomalies) and the few isolation
// levels that `levels.ts` can decide for registers.
//
// A level is a *rule* and a *scope*. The rules abbreviate read committed (`committed`), cursor
// stability (`cursor`), monotonic atomic view (`monotonic`), read atomic (`atomic`), causal and
// prefix consistency, parallel snapshot isolation (`parallel`), snapshot isolation (`snapshot`) and
// serializability (`serial`). The scope says what the order of transactions must respect: only
// their reads and writes (`data`), also each client's own order (`process`), or also real time.

import { sessionAnomalies } from '../anomalies.ts';
import { type Scope, withScope } from '../cycles/cycle-classes.ts';
import type { IsolationLevel } from './levels.ts';

/**
 * How to check that a requested model holds or a requested anomaly is absent, in terms of the
 * isolation levels that the checker can decide. The check passes if level `holdsIf` holds, and
 * fails if level `failsIf` is violated. Usually both are the same level. If they differ, or
 * `failsIf` is null, the check may be undecided.
 */
export interface LevelBounds {
  readonly holdsIf: IsolationLevel;
  readonly failsIf: IsolationLevel | null;
}

type Rule = IsolationLevel['rule'];

/**
 * Maps each model or anomaly to the rule that decides it. In a pair, the check passes if the first,
 * stronger rule holds, and fails if the second, weaker rule is violated. `known` means that no rule
 * is needed, because the *known version order* is enough: the order of writes that the history
 * shows directly, as when a transaction reads x = 1 and then writes x = 2.
 */
const rules: Readonly<Record<string, Rule | 'known' | readonly [holdsIf: Rule, failsIf: Rule | null]>> = {
  'read-uncommitted': 'known',
  'read-committed': 'committed',
  'cursor-stability': 'cursor',
  'monotonic-atomic-view': 'monotonic',
  'monotonic-view': ['parallel', 'monotonic'],
  'monotonic-snapshot-read': ['snapshot', 'committed'],
  'consistent-view': 'parallel',
  'forward-consistent-view': 'parallel',
  'update-serializable': ['serial', 'parallel'],
  'repeatable-read': 'serial',
  'read-atomic': 'atomic',
  'update-atomic': ['parallel', 'atomic'],
  'causal-cerone': 'causal',
  prefix: 'prefix',
  'parallel-snapshot-isolation': 'parallel',
  'snapshot-isolation': 'snapshot',
  serializable: 'serial',

  'observed-transaction-vanishes': 'monotonic',
  'fractured-read': 'atomic',
  'G-monotonic': ['parallel', 'monotonic'],
  'write-conflict': ['parallel', null],
  'G-cursor': 'cursor',
  'lost-update': 'cursor',
  'long-fork': 'prefix',
  'G-update': ['serial', 'parallel'],
  GSIa: ['snapshot', null],
  GSIb: ['snapshot', null],
  GSI: ['snapshot', null],
  'causality-violation': 'causal',
  G1c: 'committed',
  G1: 'committed',
  'G-single': 'parallel',
  'G-single-item': 'parallel',
  'G-nonadjacent': 'snapshot',
  'G-nonadjacent-item': 'snapshot',
  'G2-item': 'serial',
  G2: 'serial',
};

const sessionModels = ['PRAM', 'writes-follow-reads', 'monotonic-reads', 'monotonic-writes', 'read-your-writes'];
const causalSessions: IsolationLevel = { rule: 'causal', scope: 'process' };

/**
 * How to check the session guarantees and related models, which have no `-process` or `-realtime`
 * variants. Most are checked through a stronger level, so they can be confirmed here but not
 * refuted.
 */
const sessionBounds: Readonly<Record<string, LevelBounds>> = {
  causal: { holdsIf: causalSessions, failsIf: causalSessions },
  ...Object.fromEntries(
    [...sessionModels, ...sessionAnomalies].map((name) => [name, { holdsIf: causalSessions, failsIf: null }]),
  ),
  sequential: { holdsIf: { rule: 'serial', scope: 'process' }, failsIf: null },
  linearizable: { holdsIf: { rule: 'serial', scope: 'realtime' }, failsIf: null },
};

/**
 * Returns the levels that decide a model or anomaly, or null if the known version order decides it
 * without a search.
 */
export function levelBoundsFor(name: string): LevelBounds | null {
  const bounds = sessionBounds[name];
  if (bounds !== undefined) {
    return bounds;
  }

  const { base, scope } = splitScope(name);
  const rule = rules[base];
  if (rule === undefined || rule === 'known') {
    return null;
  }
  const [holdsIf, failsIf] = typeof rule === 'string' ? [rule, rule] : rule;
  return { holdsIf: { rule: holdsIf, scope }, failsIf: failsIf === null ? null : { rule: failsIf, scope } };
}

/**
 * Splits a name such as `strong-serializable` or `G1c-process` into its plain name and its scope.
 */
function splitScope(name: string): { readonly base: string; readonly scope: Scope } {
  const base = name
    .replace(/^strong-(session-)?/, '')
    .replace(/-(process|realtime)$/, '')
    .replace(/-predicate$/, '');
  if (name.startsWith('strong-session-') || name.endsWith('-process')) {
    return { base, scope: 'process' };
  }
  const isRealtime = name.startsWith('strong-') || name.endsWith('-realtime');
  return { base, scope: isRealtime ? 'realtime' : 'data' };
}

/**
 * Maps each level to the anomaly to report when it is violated. This is the least severe anomaly
 * that the level forbids, because the violation proves nothing worse.
 */
const weakestAnomalies: Readonly<Record<Rule, string>> = {
  committed: 'G1c',
  cursor: 'G-cursor',
  monotonic: 'observed-transaction-vanishes',
  atomic: 'fractured-read',
  causal: 'causality-violation',
  parallel: 'G-single',
  prefix: 'long-fork',
  snapshot: 'G-nonadjacent',
  serial: 'G2-item',
};

/** The rules whose anomalies have no `-process` or `-realtime` variant. */
const unscopedRules: readonly Rule[] = ['cursor', 'monotonic', 'atomic', 'prefix'];

export function weakestAnomalyOf({ rule, scope }: IsolationLevel): string {
  return withScope(weakestAnomalies[rule], unscopedRules.includes(rule) ? 'data' : scope);
}
