import { describe, expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { minimizeHistory } from '../../../src/runner/shrink/minimize-history.ts';
import {
  type Call,
  checkLog,
  compact,
  event,
  events,
  historyOf,
  logCases,
  poll,
  seek,
  send,
  update,
  watch,
} from '../../report/log/histories.ts';

async function shrink(calls: readonly Call[]) {
  return present(await minimizeHistory(historyOf(calls), checkLog, () => false), 'a shrunk history');
}

async function remainingCalls(calls: readonly Call[]): Promise<string> {
  const { operations } = await shrink(calls);
  return operations.flatMap(({ type, f }) => (type === 'invoke' ? f : [])).join(' ');
}

describe('shrinking the history of a log', () => {
  it.each(logCases)('adds no anomaly to %s: %s', async (_kind, _name, _cells, calls) => {
    const original = checkLog(historyOf(calls)).anomalies.map(({ kind }) => kind);
    const kinds = (await shrink(calls)).results.anomalies.map(({ kind }) => kind);
    expect(kinds).toContain(original[0]);
    expect(original).toEqual(expect.arrayContaining(kinds));
  });

  it('keeps the watch and the compaction that a response needs', async () => {
    const response = events(1, event(2, 'a', 1), { compacted: 9 });
    const calls = [update(1, { c: 1 }), update(2, { a: 1, b: 1 }), watch(1, 2), compact(9), response];
    expect(await remainingCalls(calls)).toBe('update watch compact events');
  });

  it('keeps the seek that allows a reader to go back', async () => {
    const [call] = poll(1, []);
    const moved: Call = [call, { value: [['poll', { k: [[0, 'v5']] }]] }];
    expect(await remainingCalls([send(5), poll(1, [5]), seek(1, 0), moved])).toBe('send poll seek poll');
  });

  it('hides no false phantom behind the ten that are listed', async () => {
    const offsets = Array.from({ length: 13 }, (_, offset) => offset);
    expect(await remainingCalls([send(12), send(13), poll(1, offsets)])).toBe('send poll');
  });

  it('removes the writes that only removed polls needed', async () => {
    const offsets = Array.from({ length: 20 }, (_, offset) => offset);
    const calls = [
      ...offsets.map((offset) => send(offset)),
      ...offsets.map((offset) => poll(1, [offset])),
      poll(1, [19]),
    ];
    expect(await remainingCalls(calls)).toBe('send poll poll');
  });
});
