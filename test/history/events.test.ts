import { expect, it } from 'vitest';
import { beginEvent, eventsOf, findMalformedEvent, lastEvent, recordEvent } from '../../src/history/events.ts';
import type { Operation, RecordOperation } from '../../src/history/operation.ts';

const crash = { node: 'n1', exitCode: 1, output: 'boom' };

function historyOf(write: (record: RecordOperation) => void): Operation[] {
  const history: Operation[] = [];
  write((operation) => history.push({ index: history.length, ...operation }));
  return history;
}

it('writes an event as two operations of the nemesis, and reads its value back', () => {
  const history = historyOf((record) => recordEvent(record, 'node-crash', crash, { node: 'n1' }));

  expect(history).toEqual([
    { index: 0, type: 'invoke', process: 'nemesis', f: 'node-crash', value: { node: 'n1' } },
    { index: 1, type: 'info', process: 'nemesis', f: 'node-crash', value: crash },
  ]);
  expect(lastEvent(history, 'node-crash')?.value.exitCode).toBe(1);
  expect(findMalformedEvent(history)).toBeUndefined();
});

it("does not take a client's operation or an unfinished event for an event", () => {
  const history = historyOf((record) => {
    record({ type: 'info', process: 0, f: 'stopped' });
    beginEvent(record, 'stopped');
  });

  expect(eventsOf(history, 'stopped')).toEqual([]);
});

it('skips an event with the wrong value, and reports it', () => {
  // @ts-expect-error The value lacks fields.
  const history = historyOf((record) => recordEvent(record, 'node-crash', { node: 'n1' }));

  expect(eventsOf(history, 'node-crash')).toEqual([]);
  expect(findMalformedEvent(history)?.index).toBe(1);
});
