import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { withPollLimit } from '../../../src/checker/budget.ts';
import { partitionHistory } from '../../../src/checker/linearizability/calls.ts';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import { decide } from '../../../src/checker/linearizability/decide.ts';
import { defaultSemantics } from '../../../src/checker/linearizability/model.ts';
import { search } from '../../../src/checker/linearizability/search/search.ts';
import { verifyLinearization } from '../../../src/checker/linearizability/verify.ts';
import { JsonlParser } from '../../../src/history/formats/jsonl.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { unlimited } from './histories.ts';

const generator = join(import.meta.dirname, '../../../bench/checker/generate.mjs');
/** The hardest of these histories needs 26. */
const maxPolls = 1000;

export function generated(args: string): Operation[] {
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

export function testLinearizable(cases: readonly string[]): void {
  it.each(cases)('%s: linearizable, and the order given is one', (args) => {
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

export function testStaleRead(cases: readonly string[]): void {
  it.each(cases)('%s --bad: a stale read is found', (args) => {
    const result = checkLinearizability(generated(`${args} --bad`), getModel('register'));
    expect(result.anomalies).toMatchObject([{ kind: 'stale-read' }]);
    expect(result.anomalies[0]?.sentence).toMatch(/^Read by process \d+ returned 1 \(operation #\d+\), .*but /);
  });
}
