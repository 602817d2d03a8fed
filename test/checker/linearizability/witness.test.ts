import { describe, expect, it } from 'vitest';
import { type ObjectCalls, partitionHistory } from '../../../src/checker/linearizability/calls.ts';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import { decide } from '../../../src/checker/linearizability/decide.ts';
import { describeViolation } from '../../../src/checker/linearizability/explain.ts';
import { defaultSemantics, type Problem } from '../../../src/checker/linearizability/model.ts';
import { casRegister } from '../../../src/checker/linearizability/models/register.ts';
import { search } from '../../../src/checker/linearizability/search/search.ts';
import { numberedCalls, prefixUpTo, toProblem } from '../../../src/checker/linearizability/weaken.ts';
import { findWitness } from '../../../src/checker/linearizability/witness.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { scaled } from '../../support/scale.ts';
import { eventsOfProblem, linearizableByBruteForce, linearizableByPlainSearch } from './brute-force.ts';
import { ok, pending, recorded, unlimited } from './histories.ts';
import { randomHistory } from './random-histories.ts';

/** A lock that is repeatedly acquired and released, with one double acquire. */
function lockedTwice(times: number, twiceAfter: number): ObjectCalls {
  const functions = Array.from({ length: times }, (_, turn) =>
    turn === twiceAfter ? ['acquire', 'acquire', 'release'] : ['acquire', 'release'],
  );
  const history = functions.flat().flatMap((f, number): Operation[] => [
    { index: 2 * number, type: 'invoke', process: 0, f },
    { index: 2 * number + 1, type: 'ok', process: 0, f },
  ]);
  const model = getModel('mutex');
  return partitionHistory(history, model, defaultSemantics).parts[0]!;
}

const histories = scaled(50);

/** Weakens one call of the problem: drops its result, or makes it optional. */
function weakenCall<State, Action>(problem: Problem<State, Action>): Problem<State, Action>[] {
  const { model, calls } = problem;
  return [...calls.keys()]
    .filter((index) => calls[index]?.required)
    .map((index) => ({
      ...problem,
      calls: calls.flatMap((call, other) => {
        const action = other === index ? model.withoutResult(call.action) : call.action;
        return action === null ? [] : [{ ...call, action, required: call.required && other !== index }];
      }),
    }));
}

function explainable<State, Action>(problem: Problem<State, Action>): boolean {
  return linearizableByPlainSearch(eventsOfProblem(problem), problem.initial);
}

describe.each([
  'register',
  'cas-register',
  'kv-append',
  'kv-append, cas',
  'multi-register',
  'mutex',
  'fifo-queue',
  'fifo-queue, unique',
  'log, unique',
  'counter',
  'set',
  'set, unique',
])('witnesses of %s', (name) => {
  it('are non-linearizable and minimal, and the prefix before them is linearizable', () => {
    let output = 0;
    let calls = 0;
    for (let seed = 1; seed <= histories; seed++) {
      const history = randomHistory(name, seed, { operations: 12, clients: 5 });
      const model = getModel(name.replace(/,.*/, ''));
      const [part] = partitionHistory(history, model, defaultSemantics).parts;
      if (part === undefined) {
        continue;
      }
      const result = decide(part.problem, unlimited);
      if (result.kind !== 'not-linearizable') {
        continue;
      }
      const witness = findWitness(part.problem, result, unlimited);
      const { problem, unplaced, ids: numbers, explained } = witness;
      output++;
      calls += problem.calls.filter((call) => call.required).length;
      expect([seed, explainable(problem)]).toEqual([seed, false]);
      for (const fewer of weakenCall(problem)) {
        expect([seed, explainable(fewer)]).toEqual([seed, true]);
      }
      expect(problem.calls[unplaced]?.required).toBe(true);
      problem.calls.forEach((call, index) => {
        const original = part.problem.calls[numbers[index] ?? -1];
        expect([call.invoked, call.required && !original?.required]).toEqual([original?.invoked, false]);
      });
      // All calls that complete before the failing one are linearizable.
      const ends = part.problem.calls.map(({ completed }) => completed).filter(Number.isFinite);
      ends.sort((a, b) => a - b);
      expect([seed, ends[explained]]).toEqual([seed, problem.calls[unplaced]?.completed]);
      const before = prefixUpTo(part.problem.model, numberedCalls(part.problem), ends[explained - 1] ?? -1);
      expect([seed, explainable(toProblem(model, part.problem.initial, before))]).toEqual([seed, true]);
    }
    console.info(`${name}: ${output} witnesses of ${(calls / output).toFixed(1)} operations on average`);
    expect(output).toBeGreaterThanOrEqual(histories / 50);
  });
});

it('are non-linearizable from every state if they start from the wildcard state', () => {
  for (let seed = 1; seed <= histories; seed++) {
    const history = randomHistory('cas-register', seed, { operations: 14, clients: 5 });
    for (const { problem } of partitionHistory(history, casRegister, defaultSemantics).parts) {
      const result = search(problem, unlimited);
      if (result.kind !== 'not-linearizable') {
        continue;
      }
      const witness = findWitness(problem, result, unlimited).problem;
      if (witness.initial !== casRegister.anyState) {
        continue;
      }
      const events = eventsOfProblem(witness);
      for (const initial of ['null', '0', '1', '2', '3']) {
        expect(linearizableByBruteForce(events, initial)).toBe(false);
      }
    }
  }
});

describe('messages', () => {
  it.each([
    [
      'a stale read',
      'register',
      [ok('write', 1), ok('write', 2), { ...ok('read', 1), node: 'n3', key: 'x' }].map((op) => ({ key: 'x', ...op })),
      'stale-read',
    ],
    ['a thin-air read', 'register', [ok('write', 1), ok('read', 7)], 'thin-air-read'],
    ['a thin-air read as the first operation', 'register', [ok('read', 7)], 'thin-air-read'],
    [
      'a value that reverts',
      'cas-register',
      [ok('write', 1), pending('write', 2), ok('read', 2), ok('read', 1)],
      'stale-read',
    ],
    ['a lock held twice', 'mutex', [ok('acquire', null), ok('acquire', null)], 'nonlinearizable'],
    ['a lost append', 'kv-append', [ok('append', 'a'), ok('append', 'b'), ok('get', 'a')], 'nonlinearizable'],
    [
      'a fractured transaction',
      'multi-register',
      [
        ok('txn', [
          ['write', 'x', 1],
          ['write', 'y', 1],
        ]),
        ok('txn', [
          ['read', 'x', 1],
          ['read', 'y', 0],
        ]),
      ],
      'nonlinearizable',
    ],
  ] as const)('%s', (_, name, operations, kind) => {
    const { anomalies } = checkLinearizability(recorded(...operations), getModel(name));
    expect(anomalies).toMatchObject([{ kind }]);
    expect(anomalies[0]?.sentence).toMatchSnapshot();
  });

  it('names the operations that make another one impossible', () => {
    const history = recorded(ok('write', 4), pending('write', 2), ok('read', 2), ok('write', 4), ok('read', 2));
    const [anomaly] = checkLinearizability(history, getModel('register')).anomalies;
    expect(anomaly?.sentence).toMatchSnapshot();
    expect(anomaly?.details).toMatchObject({ linearizablePrefix: 3, unplaced: 8, possibleStates: null });
  });
});

describe('the search for a witness in a long history', () => {
  it('finds the few relevant operations', () => {
    const part = lockedTwice(40_000, 20_000);
    const witness = findWitness(part.problem, { explained: 40_001 }, unlimited);
    expect(describeViolation(part, witness).operations).toEqual([80_000, 80_001, 80_002, 80_003]);
  });

  it('stops at the deadline and returns the best witness so far', { tags: 'slow' }, () => {
    const part = lockedTwice(20_000, 18_000);
    let steps = 0;
    const model = {
      ...part.problem.model,
      step: (state: unknown, action: unknown) => {
        steps++;
        return part.problem.model.step(state, action);
      },
    };
    const timeIsUp = { ...unlimited, deadlineReached: () => true };
    const witness = findWitness({ ...part.problem, model }, { explained: 36_001 }, timeIsUp);
    expect(steps).toBe(0);
    expect(describeViolation(part, witness).operations).toHaveLength(2 * part.problem.calls.length);
  });
});
