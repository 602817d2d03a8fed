import { describe, expect, it } from 'vitest';
import { defaultSemantics, type Semantics } from '../../../src/checker/linearizability/model.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { linearizableByBruteForce, linearizableByPlainSearch } from './brute-force.ts';
import { compareWithOracle, initials, sizeFor, type Tally } from './differential.ts';

/**
 * A long run: `RAFT_CHAOS_TEST_SCALE=2000 npx vitest run
 * test/checker/linearizability/differential.test.ts`.
 */
const first = testSeed(1);
const histories = scaled(100);

const timeoutMs = 420_000 + 30 * histories;

const semantics: readonly Semantics[] = (['absent', 'unknown'] as const).flatMap((nilRead) =>
  (['value-differed', 'never-happened'] as const).map((failedCas) => ({ ...defaultSemantics, nilRead, failedCas })),
);

function report(kind: string, { nilRead, failedCas }: Semantics, count: number, tally: Tally): void {
  const { linearizable, not, fastPath, unproven } = tally;
  console.info(
    `${kind}, nil read ${nilRead}, failed cas ${failedCas}, seeds ${first} to ${first + count - 1}: ` +
      `${linearizable} linearizable, ${not} not; quickly ${fastPath}, of which unproven ${unproven}`,
  );
  expect(Math.min(linearizable, not)).toBeGreaterThanOrEqual(count / 50);
  // The fast path guesses for pending removals and for duplicate values. Every other fast-path
  // result must be verifiable.
  const guesses = /^fifo-queue(, unique)?/.exec(kind);
  expect(unproven).toBeLessThanOrEqual(guesses === null ? 0 : fastPath / (guesses[1] === undefined ? 10 : 50));
}

describe.each(Object.keys(initials))('%s', (kind) => {
  const meaningful = ['cas-register', 'fifo-queue, unique'].includes(kind) ? semantics : [defaultSemantics];

  it.each(meaningful)(
    'agrees with brute force on small histories: nil read $nilRead, failed cas $failedCas',
    (semanticsUsed) => {
      const size = { operations: 8, clients: 4 };
      report(
        kind,
        semanticsUsed,
        histories,
        compareWithOracle(kind, semanticsUsed, size, { first, count: histories }, linearizableByBruteForce),
      );
    },
    timeoutMs,
  );

  it.each(meaningful)(
    'agrees with a plain search on larger histories: nil read $nilRead, failed cas $failedCas',
    (semanticsUsed) => {
      const count = Math.ceil(histories / 2);
      report(
        kind,
        semanticsUsed,
        count,
        compareWithOracle(kind, semanticsUsed, sizeFor(kind), { first, count }, linearizableByPlainSearch),
      );
    },
    timeoutMs,
  );
});
