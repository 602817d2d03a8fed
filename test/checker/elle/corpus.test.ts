import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { checkListAppend, checkRwRegister, type RegisterOptions } from '../../../src/checker/elle/check.ts';
import type { CheckerResult, Validity } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { needsCorpus } from '../../support/needs.ts';
import { verifyCycle } from './verify.ts';

interface Case {
  readonly workload: 'list-append' | 'rw-register';
  readonly opts: Readonly<Record<string, unknown>>;
  readonly valid: Validity;
  readonly types: readonly string[];
  readonly not: readonly string[];
  readonly 'also-not': readonly string[];
  readonly history: readonly Operation[];
}

/**
 * Verdicts that differ from Elle's, by zero-based case number. test/checker/elle/README.md explains
 * each.
 */
const knownDifferences: Readonly<Record<number, Partial<Expected>>> = {
  23: { kinds: ['G-single', 'G0', 'incompatible-order'] },
  32: { valid: true, kinds: [], not: [] },
  33: { valid: false, kinds: ['garbage-read'] },
  34: { not: ['read-uncommitted'] },
};

/**
 * Elle knows no anomaly that rules out the first, and none but those of read atomic for the second.
 */
const ruledOutHereOnly = ['causal', 'parallel-snapshot-isolation'];

interface Expected {
  readonly valid: Validity;
  readonly kinds: readonly string[];
  readonly not: readonly string[];
}

const corpus = needsCorpus();

describe.skipIf(corpus === false)("Elle's own tests", () => {
  // The body of a skipped suite still runs once.
  const cases = (corpus === false ? '' : readFileSync(`${corpus}/elle/cases.jsonl`, 'utf8'))
    .split('\n')
    .filter((line) => line !== '')
    .map((line, number) => ({ number, test: JSON.parse(line) as Case }))
    // Elle's assumptions about the order of each key's versions have no counterpart.
    .filter(({ test: { opts } }) => opts['sequential-keys?'] !== true && opts['linearizable-keys?'] !== true);

  it.each(cases)('case $number: $test.workload $test.opts', ({ number, test }) => {
    const result = check(test);
    const expected = { ...expectedBy(test), ...knownDifferences[number] };
    expect(result.valid).toBe(expected.valid);
    expect([...new Set(result.anomalies.map(({ kind }) => kind))].sort()).toEqual(expected.kinds);
    // If Elle finds no requested anomaly, it omits its other findings.
    if (test.valid !== true) {
      expect(result.stats?.['not']).toEqual(expected.not);
    }
    if (test.valid !== true && knownDifferences[number] === undefined) {
      const alsoNot = result.stats?.['also-not'] as string[];
      expect(alsoNot).toEqual(expect.arrayContaining([...test['also-not']]));
      const more = alsoNot.filter((model) => !test['also-not'].includes(model));
      expect(ruledOutHereOnly).toEqual(expect.arrayContaining(more));
    }
    if (test.workload === 'list-append') {
      for (const anomaly of result.anomalies) {
        expect(verifyCycle(test.history, anomaly)).toBeNull();
      }
    }
  });
});

describe.skipIf(corpus === false)('two of these cases with an initial value of 1', () => {
  it.each([33, 34])('case %i agrees with Elle', (number) => {
    const cases = readFileSync(`${corpus}/elle/cases.jsonl`, 'utf8').split('\n');
    const test = JSON.parse(cases[number] ?? '') as Case;
    const result = check(test, { initial: 1 });
    expect(result.valid).toBe(test.valid);
    if (test.valid === false) {
      expect(result.stats?.['not']).toEqual(test.not);
    }
  });
});

function check({ workload, opts, history }: Case, overrides: RegisterOptions = {}): CheckerResult {
  const { 'consistency-models': consistencyModels, anomalies } = opts as Readonly<Record<string, string[] | null>>;
  const options: RegisterOptions = {
    ...overrides,
    ...(consistencyModels ? { consistencyModels } : {}),
    ...(anomalies ? { anomalies } : {}),
  };
  return workload === 'list-append' ? checkListAppend(history, options) : checkRwRegister(history, options);
}

/**
 * Maps Elle's names to ours: drops the `-item` suffix and its marker for an empty transaction
 * graph.
 */
function expectedBy({ valid, types, not }: Case): Expected {
  const named = types.filter((type) => type !== 'empty-transaction-graph');
  const kinds = named.map((type) => type.replace(/^(G-single|G-nonadjacent)-item/, '$1'));
  return { valid, kinds: kinds.sort(), not: not.toSorted() };
}
