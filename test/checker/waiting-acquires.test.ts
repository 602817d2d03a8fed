import { expect, it } from 'vitest';
import { checkLinearizability } from '../../src/checker/index.ts';
import { mutex } from '../../src/checker/linearizability/models/mutex.ts';

const waits = (process: number) => ({ process, type: 'invoke', f: 'acquire' });
const gets = (process: number, version: number) => ({ process, type: 'ok', f: 'acquire', version });
const releases = (process: number, outcome = 'ok') =>
  ['invoke', outcome].map((type) => ({ process, type, f: 'release' }));

it.for([
  [6, ['stale-token']],
  [7, ['stale-token']],
  [8, []],
] as const)('checks the token %i of a client that waited for the holder of 7', ([token, kinds]) => {
  const history = [[0, 1, 2].map(waits), gets(0, 5), releases(0), gets(1, 7), releases(1), gets(2, token)].flat();
  expect(checkLinearizability(history, mutex).anomalies.map(({ kind }) => kind)).toEqual(kinds);
});

it('accepts a lower token whose grant may have come first', () => {
  const history = [waits(0), waits(1), releases(2, 'info'), gets(0, 7), releases(0), gets(1, 6)].flat();
  expect(checkLinearizability(history, mutex).valid).toBe(true);
});
