import { expect, it } from 'vitest';
import { checkWatch } from '../../../src/checker/log/watch.ts';
import type { NewOperation } from '../../../src/history/operation.ts';

const call = (f: string, value: unknown, result: unknown): NewOperation[] => [
  { process: 0, type: 'invoke', f, value },
  { process: 0, type: 'ok', f, value: result },
];
const put = (revision: number) => call('update', { a: revision }, { revision, changes: { a: revision } });
const timedOutPut: NewOperation[] = [
  { process: 1, type: 'invoke', f: 'update', value: { b: 1 } },
  { process: 1, type: 'info', f: 'update', value: { b: 1 } },
];
const action: NewOperation[] = [
  { process: 'nemesis', type: 'invoke', f: 'start-action', value: { action: { name: 'compact', node: 'n1' } } },
];
const cancelledAt = (compacted: number) => [
  ...call('watch', { from: 1 }, null),
  ...call('events', null, [{ compacted }]),
];

it.for<[string, NewOperation[][], string[]]>([
  ['may compact an acknowledged update', [put(1), put(2), action, cancelledAt(2), put(3)], []],
  ['may compact an update that timed out', [action, put(1), timedOutPut, cancelledAt(2)], []],
  ['cannot compact a future revision', [put(1), action, cancelledAt(9), put(2)], ['false-compaction']],
  ['does not explain an earlier cancellation', [put(1), put(2), cancelledAt(2), action], ['false-compaction']],
])("an operator's action %s", ([, steps, kinds]) => {
  const history = steps.flat().map((operation, index) => ({ node: 'n1', ...operation, index }));
  expect(checkWatch(history).anomalies.map(({ kind }) => kind)).toEqual(kinds);
});
