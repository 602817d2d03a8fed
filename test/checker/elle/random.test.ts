import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { checkListAppend } from '../../../src/checker/elle/check.ts';
import type { CheckerResult } from '../../../src/checker/verdict.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { Choices } from '../choices.ts';
import { isAllowed, levels } from './axioms.ts';
import { isAllRead, isSerializable, isSnapshotIsolated } from './brute-force.ts';
import type { MicroOperation } from './scripts.ts';
import { isolations, mutate, SimulatedStore } from './stores.ts';
import { verifyCycle } from './verify.ts';

// A failing run prints its seed and the shrunk decisions; `RAFT_CHAOS_TEST_SEED` replays it, and
// `RAFT_CHAOS_TEST_SCALE` multiplies the number of histories.
const seed = testSeed();
const runs = scaled(100);
const decisions = fc.array(fc.nat(119), { minLength: 120, maxLength: 400, size: 'max' });

function property(name: string, check: (choices: Choices) => void, share = 1): void {
  test(`${name} (seed ${seed})`, { timeout: 3_600_000 }, async () => {
    await fc.assert(
      fc.property(decisions, (numbers) => check(new Choices(numbers))),
      { numRuns: Math.ceil(runs * share), seed },
    );
  });
}

function historyOf(choices: Choices, write: 'append' | 'w'): Operation[] {
  const store = new SimulatedStore(choices.pick(isolations) ?? 'serializable', write);
  store.run(choices, 3 + choices.below(4));
  const mutations = choices.below(3);
  let { history } = store;
  for (let count = 1; count < mutations; count++) {
    history = mutate(history, choices, write);
  }
  return history;
}

function format(history: readonly Operation[], { valid, reason }: CheckerResult): string {
  return `${valid}, ${reason}\n${history.map((operation) => JSON.stringify(operation)).join('\n')}`;
}

/** Asserts that the checker agrees with brute force, and verifies each witness. */
function agrees(history: readonly Operation[], result: CheckerResult, isPossible: boolean): void {
  expect(result.valid === false, format(history, result)).toBe(!isPossible);
  for (const anomaly of result.anomalies) {
    expect(verifyCycle(history, anomaly), format(history, result)).toBeNull();
  }
}

property('list-append agrees with brute force on serializability', (choices) => {
  const history = historyOf(choices, 'append');
  const result = checkListAppend(history, { consistencyModels: ['serializable'] });
  agrees(history, result, isSerializable(history, false));
});

property('list-append agrees with brute force on strict serializability', (choices) => {
  const history = historyOf(choices, 'append');
  agrees(history, checkListAppend(history), isSerializable(history, true));
});

// Brute force has the most orders to try here.
property(
  'list-append agrees with brute force on snapshot isolation',
  (choices) => {
    const history = historyOf(choices, 'append');
    const result = checkListAppend(history, { consistencyModels: ['snapshot-isolation'] });
    agrees(history, result, isSnapshotIsolated(history, false));
  },
  0.2,
);

property('list-append agrees with brute force on strong snapshot isolation', (choices) => {
  const history = historyOf(choices, 'append');
  const result = checkListAppend(history, { consistencyModels: ['strong-snapshot-isolation'] });
  agrees(history, result, isSnapshotIsolated(history, true));
});

for (const [model, axioms] of Object.entries(levels)) {
  property(
    `list-append agrees with the axioms of ${model}`,
    (choices) => {
      const history = historyOf(choices, 'append');
      agrees(history, checkListAppend(history, { consistencyModels: [model] }), isAllowed(history, axioms));
    },
    0.1,
  );
}

/** A history with all its updates, and only one of the transactions that read and write nothing. */
function withOneReader(history: readonly Operation[], reader: number): Operation[] {
  const isUpdate = ({ value }: Operation): boolean => (value as MicroOperation[]).some(([f]) => f === 'append');
  return history.filter((operation, index) => {
    const invoked =
      operation.type === 'invoke'
        ? index
        : history.findLastIndex((other, i) => i < index && other.process === operation.process);
    return isUpdate(operation) || invoked === reader;
  });
}

property(
  'list-append calls update serializable what is serializable with any single reader',
  (choices) => {
    const history = historyOf(choices, 'append');
    const result = checkListAppend(history, { consistencyModels: ['update-serializable'] });
    for (const anomaly of result.anomalies) {
      expect(verifyCycle(history, anomaly), format(history, result)).toBeNull();
    }
    if (result.valid === false) {
      expect(isSerializable(history, false), format(history, result)).toBe(false);
    } else {
      const positions = history.flatMap(({ type }, index) => (type === 'invoke' ? [index] : []));
      for (const index of positions) {
        expect(isSerializable(withOneReader(history, index), false), format(history, result)).toBe(true);
      }
    }
  },
  0.1,
);

property('strictly serializable histories satisfy the session guarantees', (choices) => {
  const history = historyOf(choices, 'append');
  const result = checkListAppend(history, { consistencyModels: ['PRAM', 'writes-follow-reads'] });
  if (isSerializable(history, true)) {
    expect(result.valid, format(history, result)).not.toBe(false);
  }
});

test('the random histories include all kinds of results', async () => {
  const counts = { possible: 0, impossible: 0, exact: 0 };
  await fc.assert(
    fc.property(decisions, (numbers) => {
      const history = historyOf(new Choices(numbers), 'append');
      counts[isSerializable(history, true) ? 'possible' : 'impossible']++;
      if (isAllRead(history)) {
        counts.exact++;
      }
    }),
    { numRuns: 500, seed },
  );
  expect(Math.min(counts.possible, counts.impossible, counts.exact)).toBeGreaterThan(50);
});
