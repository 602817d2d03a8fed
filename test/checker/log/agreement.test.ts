import { describe, expect, it } from 'vitest';
import {
  type Call,
  checkLog,
  event,
  events,
  failed,
  final,
  historyOf,
  poll,
  seek,
  send,
  update,
  watch,
} from '../../report/log/histories.ts';

function anomaliesOnOneNode(...calls: Call[]): string[] {
  const history = historyOf(calls).map((operation) => ({ ...operation, node: 'n1' }));
  return checkLog(history).anomalies.map(({ kind }) => kind);
}

describe.each([
  {
    name: 'log',
    start: [send(0), seek(1, 0), seek(2, 0)],
    empty: poll(1, []),
    full: (process: number) => poll(process, [0]),
  },
  {
    name: 'watch',
    start: [update(1, { a: 1 }), watch(1, 1), watch(2, 1)],
    empty: events(1),
    full: (process: number) => events(process, event(1, 'a', 1)),
  },
])('a reader of a $name whose final read ends early', ({ start, empty, full }) => {
  it('is behind, whether another reader of its node finishes before or after it', () => {
    expect(anomaliesOnOneNode(...start, final(empty), final(full(2)))).toEqual(['not-converged']);
    expect(anomaliesOnOneNode(...start, final(full(2)), final(empty))).toEqual(['not-converged']);
  });

  it('may catch up, or report an error and be replaced', () => {
    expect(anomaliesOnOneNode(...start, final(empty), full(1))).toEqual([]);
    expect(anomaliesOnOneNode(...start, final(empty), failed(empty), final(full(2)))).toEqual([]);
  });
});
