import { sessionAnomalies } from './anomalies.ts';
import { scoped } from './cycle-classes.ts';
import type { Level } from './levels.ts';

/**
 * The isolation levels that decide whether a model holds or an anomaly is absent. The answer is yes if level `holdsIf` holds, and no if level
 * `failsIf` is violated. For most models and anomalies, the two levels are the same.
 */
export interface Question {
  readonly holdsIf: Level;
  readonly failsIf: Level | null;
}

type Rule = Level['rule'];

/**
 * Maps each model or anomaly to the rules of the levels that decide it. `known` means that the known version order is enough and no search is needed.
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
  'G-nonadjacent': 'snapshot',
  'G2-item': 'serial',
  G2: 'serial',
};

const causalSessions: Level = { rule: 'causal', scope: 'process' };

/**
 * The levels that decide the models and anomalies that have no per-scope variants. Most of these are weaker guarantees than their level, so the level
 * can prove that they hold but not that they are violated.
 */
const ofSessions: Readonly<Record<string, Question>> = {
  causal: { holdsIf: causalSessions, failsIf: causalSessions },
  ...Object.fromEntries(
    [
      ...['PRAM', 'writes-follow-reads', 'monotonic-reads', 'monotonic-writes', 'read-your-writes'],
      ...sessionAnomalies,
    ].map((name) => [name, { holdsIf: causalSessions, failsIf: null }]),
  ),
  sequential: { holdsIf: { rule: 'serial', scope: 'process' }, failsIf: null },
  linearizable: { holdsIf: { rule: 'serial', scope: 'realtime' }, failsIf: null },
};

/** Returns the levels that decide a model or anomaly, or null if the known version order decides it without a search. */
export function questionOf(name: string): Question | null {
  const known = ofSessions[name];
  if (known !== undefined) return known;
  const [, prefix = '', base = name, suffix = ''] =
    /^(strong-session-|strong-)?(.*?)(-process|-realtime)?$/.exec(name) ?? [];
  const scope =
    prefix === 'strong-session-' || suffix === '-process' ? 'process' : prefix + suffix === '' ? 'data' : 'realtime';
  const rule = rules[base];
  if (rule === undefined || rule === 'known') return null;
  const [holdsIf, failsIf] = typeof rule === 'string' ? [rule, rule] : rule;
  return { holdsIf: { rule: holdsIf, scope }, failsIf: failsIf === null ? null : { rule: failsIf, scope } };
}

/** Maps each level to the anomaly reported when it is violated, which is the weakest anomaly that violates it. */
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
const ofAllScopes: readonly Rule[] = ['cursor', 'monotonic', 'atomic', 'prefix'];

export function weakestAnomalyOf({ rule, scope }: Level): string {
  return scoped(weakestAnomalies[rule], ofAllScopes.includes(rule) ? 'data' : scope);
}
