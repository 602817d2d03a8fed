import { expect } from 'vitest';
import * as calls from '../../../src/checker/linearizability/calls.ts';
import * as known from '../../../src/checker/linearizability/check.ts';
import * as decisions from '../../../src/checker/linearizability/decide.ts';
import type { Problem, Semantics } from '../../../src/checker/linearizability/model.ts';
import * as searches from '../../../src/checker/linearizability/search/search.ts';
import { verifyLinearization } from '../../../src/checker/linearizability/verify.ts';
import type { Operation } from '../../../src/history/operation.ts';
import {
  eventsOfProblem,
  historyByBruteForce,
  type linearizableByBruteForce,
  linearizableByPlainSearch,
} from './brute-force.ts';
import { unlimited } from './histories.ts';
import { randomHistory, type Size } from './random-histories.ts';

/** The code under test: the checker's modules, or a mutant of them. */
export interface Subject {
  readonly partitionHistory: typeof calls.partitionHistory;
  readonly search: typeof searches.search;
  readonly decide: typeof decisions.decide;
  readonly getModel: typeof known.getModel;
}

const checker: Subject = { ...calls, ...searches, ...decisions, ...known };

/** The initial value for each model. A suffix after a comma selects a variant of the histories. */
export const initials: Readonly<Record<string, unknown>> = {
  register: null,
  'cas-register': null,
  'kv-append': '',
  'kv-append, cas': '',
  'multi-register': { x: 0, y: 0 },
  mutex: 'free',
  'fifo-queue': [],
  'fifo-queue, unique': [],
  log: [],
  'log, unique': [],
  counter: 0,
  set: [],
  'set, by element': [],
  'set, unique': [],
};

/**
 * Limits the size for models in which every order leads to a different state, so that a plain
 * search still finishes.
 */
export function sizeFor(kind: string): Size {
  const operations = /^(fifo-queue|log|counter)/.test(kind) ? 12 : 20;
  return { operations, clients: 6 };
}

export interface Tally {
  readonly linearizable: number;
  readonly not: number;
  /**
   * How many histories a fast path handled, and how many of those results could not be verified.
   */
  readonly fastPath: number;
  readonly unproven: number;
}

/** Compares a checker with an oracle on random histories. Throws if they disagree. */
export function compareWithOracle(
  kind: string,
  semanticsUsed: Semantics,
  size: Size,
  seeds: { readonly first: number; readonly count: number },
  isLinearizable: typeof linearizableByBruteForce,
  subject: Subject = checker,
): Tally {
  const tally = { linearizable: 0, not: 0, fastPath: 0, unproven: 0 };
  const name = kind.replace(/,.*/, '');
  for (let seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
    const history = randomHistory(kind, seed, size);
    const expected = historyByBruteForce(name, history, initials[kind], semanticsUsed, isLinearizable);
    tally[expected ? 'linearizable' : 'not']++;
    const verdicts = verdictsOf(subject, name, history, semanticsUsed);
    for (const { fastPath } of verdicts) {
      if (fastPath !== null) {
        tally.fastPath++;
      }
      if (fastPath === 'unproven') {
        tally.unproven++;
      }
    }
    if (verdicts.every(({ isRight: isCorrect }) => isCorrect) !== expected) {
      const lines = history.map((operation) => JSON.stringify(operation)).join('\n');
      throw new Error(`seed ${seed}: linearizable should be ${expected}, and the search says otherwise:\n${lines}`);
    }
  }
  return tally;
}

interface Verdict {
  readonly isRight: boolean;
  /** Whether a fast path applies to the problem. */
  readonly fastPath: 'proven' | 'unproven' | null;
}

/**
 * Returns a verdict per partition. Verifies each linearization, and that the fast path agrees with
 * the search.
 */
function verdictsOf(
  subject: Subject,
  name: string,
  history: readonly Operation[],
  semanticsUsed: Semantics,
): Verdict[] {
  const model = subject.getModel(name);
  return subject.partitionHistory(history, model, semanticsUsed).parts.map(({ problem }) => {
    const result = subject.search(problem, unlimited);
    const decided = subject.decide(problem, unlimited);
    for (const verdict of [result, decided]) {
      if (verdict.kind === 'linearizable') {
        expect(verifyLinearization(problem, verdict.order)).toBeNull();
      }
    }
    expect(decided.kind).toBe(result.kind);
    const proven = verifiedFastPath(problem);
    if (proven !== null && proven !== 'unproven') {
      expect(proven).toBe(result.kind);
    }
    const fastPath = proven === null || proven === 'unproven' ? proven : 'proven';
    return { isRight: result.kind === 'linearizable', fastPath };
  });
}

/** Returns the fast path's verdict if it can be verified. */
function verifiedFastPath<State, Action>(problem: Problem<State, Action>): string | null {
  const decision = problem.model.decide?.(problem, () => {}) ?? null;
  if (decision === null) {
    return null;
  }
  if (decision.kind === 'linearizable') {
    return verifyLinearization(problem, decision.order) === null ? 'linearizable' : 'unproven';
  }
  const { model, initial } = problem;
  const few = { model, initial, calls: decision.items.map(({ call }) => call) };
  return linearizableByPlainSearch(eventsOfProblem(few), initial) ? 'unproven' : 'not-linearizable';
}
