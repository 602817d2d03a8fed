import { expect, it } from 'vitest';
import { withStalledWork } from '../../../src/checker/invariants/stalled.ts';
import type { NewOperation } from '../../../src/history/operation.ts';

const call = (f: string, value: unknown): NewOperation[] => [
  { process: 0, f, value, type: 'invoke' },
  { process: 0, f, value, type: 'ok' },
];

it.each([
  [['a', 'b'], [], ['not-resumed', 'lost']],
  [['a', 'b'], ['b'], ['lost']],
  [[], [], ['lost']],
])('after a loss, requests %j with the effects %j are %j', (requests, effects, kinds) => {
  const recovery: NewOperation = { process: 'nemesis', f: 'recovery', type: 'invoke', value: null };
  const later = requests.flatMap((key) => call('request', key));
  const history = [...call('request', 'early'), recovery, ...later, ...call('read', effects)];
  const { anomalies } = withStalledWork(
    { valid: false, reason: '', anomalies: [{ kind: 'lost', sentence: '', operations: [1] }] },
    history.map((operation, index) => ({ ...operation, index })),
  );
  expect(anomalies.map(({ kind }) => kind)).toEqual(kinds);
});
