import { describe, expect, it } from 'vitest';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { type OperationSpec, ok, pending, recorded, unlimited } from './histories.ts';

/** Makes each operation overlap the next, so that many orders are possible. */
function overlapping(planned: readonly OperationSpec[]): Operation[] {
  const history: Operation[] = [];
  const end = ({ f, type, output }: OperationSpec, process: number): void => {
    if (type !== null) {
      history.push({ index: history.length, type, process, f, value: output });
    }
  };
  planned.forEach((one, process) => {
    history.push({ index: history.length, type: 'invoke', process, f: one.f, value: one.input });
    const former = planned[process - 1];
    if (former !== undefined) {
      end(former, process - 1);
    }
  });
  const last = planned.at(-1);
  if (last !== undefined) {
    end(last, planned.length - 1);
  }
  return history;
}

const took = (f: string, value: unknown): OperationSpec => ({ ...ok(f, null), output: value });
const pairs = 2000;
const numbers = Array.from({ length: pairs }, (_, number) => number + 1);

/** Long histories, most of which the general search could not decide without the fast path. */
const long: readonly [model: string, operations: readonly OperationSpec[], wrong: OperationSpec][] = [
  ['register', numbers.flatMap((number) => [ok('write', number), ok('read', number)]), ok('read', 7)],
  [
    'fifo-queue',
    [...numbers.map((number) => ok('enqueue', number)), ...numbers.map((number) => took('dequeue', number))],
    took('dequeue', 7),
  ],
  ['log', [...numbers.map((number) => ok('append', number)), took('read', numbers)], took('read', numbers.slice(1))],
  ['set', [...numbers.map((number) => ok('add', number)), took('read', numbers)], took('read', numbers.slice(1))],
];

describe.each(long)('%s with unique values', (name, operations, wrong) => {
  const model = getModel(name);

  it('is decided for long histories', () => {
    expect(checkLinearizability(overlapping(operations), model, { budget: unlimited }).valid).toBe(true);
  });

  it('explains an illegal last operation with a small counterexample', () => {
    const history = recorded(...operations, wrong);
    const { valid, anomalies } = checkLinearizability(history, model, { budget: unlimited });
    expect([valid, anomalies.length]).toEqual([false, 1]);
    expect(anomalies[0]?.operations.length).toBeLessThanOrEqual(6);
    expect(anomalies[0]?.details?.['unplaced']).toBe(history.length - 1);
    expect(anomalies[0]?.sentence).toMatchSnapshot();
  });
});

describe('operations that never returned', () => {
  it('dequeues may have taken the missing elements', () => {
    const lost = Array.from({ length: 20 }, () => pending('dequeue', null));
    const operations = [
      ...numbers.map((number) => ok('enqueue', number)),
      ...lost,
      ...numbers.slice(20).map((number) => took('dequeue', number)),
    ];
    const model = getModel('fifo-queue');
    expect(checkLinearizability(recorded(...operations), model, { budget: unlimited }).valid).toBe(true);
  });

  it('writes count if their values were read', () => {
    const operations = [
      ...numbers.map((number) => pending('write', number)),
      ok('read', 3),
      ok('read', 5),
      ok('read', 3),
    ];
    const result = checkLinearizability(recorded(...operations), getModel('register'), { budget: unlimited });
    expect(result).toMatchObject({ valid: false, anomalies: [{ kind: 'stale-read' }] });
  });
});
