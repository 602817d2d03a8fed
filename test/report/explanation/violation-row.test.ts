import { expect, it } from 'vitest';
import type { Operation } from '../../../src/history/operation.ts';
import { chooseRows } from '../../../src/report/explanation/choose-rows.ts';
import { wholeRunFocus } from '../../../src/report/explanation/focus.ts';
import { earliestViolationRow } from '../../../src/report/explanation/violation-row.ts';
import type { DiagramRow } from '../../../src/system/explanation.ts';

const history = [
  { rule: 'election-safety', nodes: ['n1'], sentence: 'found by a poll' },
  { rule: 'current-leader', nodes: ['n3'], sentence: 'found in a trace', timeNs: 5 },
].map((value, index): Operation => ({ index, time: 9, process: 'nemesis', type: 'info', f: 'broken-rule', value }));
const finding = { kind: 'lost', related: { 'election-safety': 1, 'current-leader': 1 } };
const focus = { ...wholeRunFocus([], [], []), cited: new Set([7]) };
const wrong: DiagramRow = {
  timeNs: 5,
  kind: 'event',
  nodes: ['n3'],
  text: 'wrong',
  priority: 1,
  isViolation: true,
};

it.each([
  ['no step is wrong', []],
  ['a response is wrong', [{ ...wrong, operation: 7 }]],
  ['a later step is wrong', [{ ...wrong, timeNs: 6 }]],
])('names the earliest violation as the cause if %s', (_, allRows) => {
  const { rows, cause } = chooseRows(allRows, focus, earliestViolationRow(history, finding));
  expect(cause?.text).toBe('Raft invariant violated: found in a trace');
  expect(rows).toContain(cause);
});

it('keeps the words in which the traces explain the violation', () => {
  expect(chooseRows([wrong], focus, earliestViolationRow(history, finding)).cause).toBe(wrong);
});

it('leaves out a violation that belongs to another finding', () => {
  expect(earliestViolationRow(history, { kind: 'election-safety' })?.text).toContain('found by a poll');
  expect(earliestViolationRow(history, { kind: 'lost' })).toBeUndefined();
});
