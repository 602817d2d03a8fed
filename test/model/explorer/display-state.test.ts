import { expect, it } from 'vitest';
import { describeChanges } from '../../../src/model/explorer/display-state.ts';

function stateOf(logOffset: number, ...terms: number[]) {
  const log = terms.map((term) => ({ term, label: 'x', committed: true, durable: true }));
  const card = {
    name: 'n1',
    status: 'leader',
    tone: 'active',
    fields: [],
    timers: [],
    details: [],
    log,
    logOffset,
  } as const;
  return { kind: 'view', nodes: [card], messages: [], notes: [] } as const;
}

it.each([
  ['a snapshot', stateOf(1, 2), []],
  ['a snapshot and an entry', stateOf(2, 3), ['n1: entry 3 added: x, term 3']],
  ['a conflict after a snapshot', stateOf(1, 3), ['n1: log truncated from entry 2 on', 'n1: entry 2 added: x, term 3']],
  ['a truncation', stateOf(0, 1), ['n1: log truncated from entry 2 on']],
])('entries keep their indexes through %s', (_, after, changes) => {
  expect(describeChanges(stateOf(0, 1, 2), after, ['n1'])).toEqual(changes);
});
