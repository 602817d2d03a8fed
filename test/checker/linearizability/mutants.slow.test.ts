import { describe, expect, it } from 'vitest';
import { defaultSemantics } from '../../../src/checker/linearizability/model.ts';
import { linearizableByPlainSearch } from './brute-force.ts';
import { compareWithOracle } from './differential.ts';
import { fastPathMutants, searchMutants, setUp, small, subjectWith, testFastPathMutants } from './mutants.fixtures.ts';

setUp();

const maxHistories = 12_000;

describe('random histories kill each mutant of the search', () => {
  it.each(searchMutants.map((mutant, number) => ({ ...mutant, number })))('$fault', async ({ number, ...mutant }) => {
    const subject = await subjectWith(mutant, `wrong-${number}`);
    const run = () =>
      compareWithOracle(
        mutant.kind,
        defaultSemantics,
        mutant.size ?? small,
        { first: 1, count: maxHistories },
        linearizableByPlainSearch,
        subject,
      );
    // A mutant that crashes, for example on a name that no longer exists, would prove nothing.
    expect(run).toThrow(/should be|^expected /);
  });
});

describe('a bug in a fast path does not change the verdict', () => {
  testFastPathMutants(fastPathMutants.slice(0, -1));
});
