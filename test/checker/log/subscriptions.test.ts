import { expect, it } from 'vitest';
import { checkSubscriptions } from '../../../src/checker/log/subscriptions.ts';
import type { EventValue } from '../../../src/history/events.ts';

const wait = { timeoutMs: 30_000, reached: 1, ended: 0 };
const behind = [{ node: 'n1', description: 'a watch', idleMs: 0 }];

it.for<[boolean | 'unknown', EventValue<'subscriptions'>]>([
  [false, { outcome: 'timeout', ...wait, behind }],
  ['unknown', { outcome: 'overloaded', ...wait, behind }],
  ['unknown', { outcome: 'progressing', ...wait, behind }],
  ['unknown', { problem: 'no last write succeeded' }],
])('is %s after %o, even if a later wait succeeds', ([valid, first]) => {
  const values = [first, { outcome: 'converged', ...wait, behind: [] }];
  const history = values.map(
    (value, index) => ({ index, type: 'info', process: 'nemesis', f: 'subscriptions', value }) as const,
  );
  expect(checkSubscriptions(history).valid).toBe(valid);
});
