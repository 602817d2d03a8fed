import { sessionAnomalies } from '../anomalies.ts';
import { scoped } from '../cycles/cycle-classes.ts';
import type { Level } from '../levels.ts';

/**
 * How to check that a requested model holds or a requested anomaly is absent, in terms of the isolation levels that the checker can decide. The check
 * passes if level `holdsIf` holds, and fails if level `failsIf` is violated. Usually both are the same level. If they differ, or `failsIf` is null,
 * the check may be undecided.
 */
export interface Question {
  readonly holdsIf: Level;
  readonly failsIf: Level | null;
}

type Rule = Level['rule'];

/**
 * Maps each model or anomaly to the isolation level that decides it. A pair gives a stronger level that confirms it and a weaker level whose
 * violation refutes it. `known` means that no level is needed, because the known version order is enough.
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
 * How to check the session guarantees and related models, which have no `-process` or `-realtime` variants. Most are checked through a stronger
 * level, so they can be confirmed here but not refuted.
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

/**
 * Maps each level to the anomaly to report when it is violated. This is the least severe anomaly that the level forbids, because the violation proves
 * nothing worse.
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
const ofAllScopes: readonly Rule[] = ['cursor', 'monotonic', 'atomic', 'prefix'];

export function weakestAnomalyOf({ rule, scope }: Level): string {
  return scoped(weakestAnomalies[rule], ofAllScopes.includes(rule) ? 'data' : scope);
}
