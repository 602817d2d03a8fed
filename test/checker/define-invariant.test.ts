import { describe, expect, it } from 'vitest';
import { analyzeHistory } from '../../src/checker/analyze.ts';
import { compose } from '../../src/checker/compose.ts';
import { type ClientCall, defineInvariant, type InvariantViolation } from '../../src/checker/define-invariant.ts';
import { signaturesOf } from '../../src/controller/signature.ts';
import type { Operation } from '../../src/history/operation.ts';
import { describeAnomalyKind } from '../../src/report/anomaly-descriptions.ts';

const history: readonly Operation[] = [
  { index: 0, time: 1e6, type: 'invoke', process: 0, f: 'place', value: 'tea', node: 'n1' },
  { index: 1, time: 2e6, type: 'invoke', process: 1, f: 'place', value: 'cake', node: 'n2' },
  { index: 2, time: 2e6, type: 'invoke', process: 'nemesis', f: 'start-kill' },
  { index: 3, time: 5e6, type: 'ok', process: 0, f: 'place', value: 17, node: 'n1' },
  { index: 4, time: 6e6, type: 'info', process: 1, f: 'place', value: 'cake', node: 'n2' },
  { index: 5, time: 7e6, type: 'invoke', process: 2, f: 'place', value: 'milk', node: 'n1' },
];

describe('a user-defined invariant', () => {
  it('receives calls with their outputs, outcomes and times', () => {
    let received: readonly ClientCall[] = [];
    const check = defineInvariant((calls) => {
      received = calls;
      return [];
    });
    expect(check(history)).toMatchObject({ valid: true, reason: '1 call succeeded, and none violated the invariant' });
    expect(received).toEqual([
      {
        f: 'place',
        key: undefined,
        node: 'n1',
        client: 0,
        input: 'tea',
        output: 17,
        outcome: 'ok',
        startMs: 1,
        endMs: 5,
      },
      {
        ...{ f: 'place', key: undefined, node: 'n2', client: 1, input: 'cake', output: undefined, outcome: 'unknown' },
        ...{ startMs: 2, endMs: 6 },
      },
      {
        ...{ f: 'place', key: undefined, node: 'n1', client: 2, input: 'milk', output: undefined, outcome: 'unknown' },
        ...{ startMs: 7, endMs: Infinity },
      },
    ]);
  });

  it('cites the operations of the violating calls', () => {
    const check = defineInvariant(([first]) =>
      first === undefined ? [] : [{ kind: 'cold', sentence: 'Cold.', calls: [first] }],
    );
    expect(check(history)).toMatchObject({
      valid: false,
      anomalies: [{ kind: 'cold', sentence: 'Cold.', operations: [0, 3] }],
    });
  });

  const violated = (kind: string) =>
    defineInvariant((calls) => [{ kind, sentence: 'Cold.', calls: calls.slice(0, 1) }]);

  it.each(['split-brain', 'stale-read', 'no-progress', 'election-safety', 'node-crash', 'G1c-realtime', 'loss'])(
    'borrows nothing from the built-in %s',
    (name) => {
      const results = analyzeHistory(history, { own: violated(name) });
      const kind = `user-defined-${name}`;
      expect(results.findings).toMatchObject([{ kind, title: `1 ${kind} anomaly`, severity: 'safety' }]);
      expect(describeAnomalyKind(results.findings[0]!.kind)).toBeNull();
      const spec = { workload: { name: 'orders', module: './orders.ts', options: {} } };
      expect(signaturesOf(spec, results, history)).toMatchObject([{ id: `${kind} in orders`, severity: 'safety' }]);
    },
  );

  it('has a finding of its own beside a built-in anomaly of the same name', () => {
    const anomalies = [{ kind: 'lost', sentence: 'Lost.', operations: [0, 3] }];
    const both = compose({ set: () => ({ valid: false, reason: 'lost', anomalies }), own: violated('lost') });
    expect(analyzeHistory(history, { both }).findings.map(({ title }) => title)).toEqual([
      '1 write was lost',
      '1 user-defined-lost anomaly',
    ]);
  });

  it('is unknown if no call succeeded', () => {
    expect(defineInvariant(() => [])(history.slice(0, 3)).valid).toBe('unknown');
  });

  it.each([
    [undefined, 'the result: expected a list of violations'],
    [[{ kind: 'cold', sentence: 'Cold.' }], 'calls of item 0: expected a subset of the input calls'],
    [[{ kind: 'cold', calls: [] }], 'item 0: expected { kind, sentence }'],
  ])('explains why the result %j is invalid', (result, message) => {
    expect(() => defineInvariant(() => result as unknown as readonly InvariantViolation[])(history)).toThrow(message);
  });
});
