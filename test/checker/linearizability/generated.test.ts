import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it, type TestOptions } from 'vitest';
import { withPollLimit } from '../../../src/checker/budget.ts';
import { partitionHistory } from '../../../src/checker/linearizability/calls.ts';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import { decide } from '../../../src/checker/linearizability/decide.ts';
import { defaultSemantics } from '../../../src/checker/linearizability/model.ts';
import { search } from '../../../src/checker/linearizability/search/search.ts';
import { verifyLinearization } from '../../../src/checker/linearizability/verify.ts';
import { JsonlParser } from '../../../src/history/formats/jsonl.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { historyByBruteForce, linearizableByPlainSearch } from './brute-force.ts';
import { unlimited } from './histories.ts';

const generator = join(import.meta.dirname, '../../../bench/checker/generate.mjs');
/** The hardest of these histories needs 26. */
const maxPolls = 1000;

function generated(args: string): Operation[] {
  const text = execFileSync(process.execPath, [generator, ...args.split(' ')], {
    encoding: 'utf8',
    maxBuffer: 1 << 30,
  });
  const parser = new JsonlParser(args);
  for (const line of text.split('\n')) {
    parser.line(line);
  }
  return [...parser.end().operations];
}

function testLinearizable(cases: readonly string[], options: TestOptions = {}): void {
  it.each(cases)('%s: linearizable, and the order given is one', options, (args) => {
    const model = getModel('cas-register');
    // A search that takes exponential time fails here instead of holding up all tests.
    const budget = withPollLimit(unlimited, maxPolls);
    for (const { problem } of partitionHistory(generated(args), model, defaultSemantics).parts) {
      for (const result of [search(problem, budget), decide(problem, budget)]) {
        expect(result.kind).toBe('linearizable');
        if (result.kind === 'linearizable') {
          expect(verifyLinearization(problem, result.order)).toBeNull();
        }
      }
    }
  });
}

function testStaleRead(cases: readonly string[], options: TestOptions = {}): void {
  it.each(cases)('%s --bad: a stale read is found', options, (args) => {
    const result = checkLinearizability(generated(`${args} --bad`), getModel('register'));
    expect(result.anomalies).toMatchObject([{ kind: 'stale-read' }]);
    expect(result.anomalies[0]?.sentence).toMatch(/^Read by process \d+ returned 1 \(operation #\d+\), .*but /);
  });
}

const larger = [
  'register-unique 1000 10',
  'register-unique 1000 100',
  'register-unique 10000 10',
  'register-unique 3000 20 --crash 0.05',
  'cas 1000 10',
  'cas 1000 30',
  'cas 10000 10',
  'kv 10000 20 --keys 100',
];

describe('generated histories', () => {
  testLinearizable(['register-unique 1000 30', 'cas 2000 10 --crash 0.02']);
  testLinearizable(larger, { tags: 'slow' });

  testStaleRead(['register-unique 1000 10']);
  testStaleRead(['register-unique 1000 30', 'register-unique 10000 10'], { tags: 'slow' });

  it('agrees with a plain search if the injected value may be legal', { tags: 'slow' }, () => {
    const verdicts = { true: 0, false: 0 };
    for (let seed = 1; seed <= 20; seed++) {
      const history = generated(`cas 60 4 --values 4 --crash 0.03 --bad --seed ${seed}`);
      const expected = historyByBruteForce('cas-register', history, null, defaultSemantics, linearizableByPlainSearch);
      verdicts[`${expected}`]++;
      expect([seed, checkLinearizability(history, getModel('cas-register')).valid]).toEqual([seed, expected]);
    }
    expect(Math.min(verdicts.true, verdicts.false)).toBeGreaterThan(0);
  });
});
