import { expect, test } from 'vitest';
import { retryUntil } from '../../../src/cluster/docker/retry.ts';

test('retries a request that failed without effect', async () => {
  const responses = ['unable to freeze', 'unable to freeze', null];
  let frozen = false;
  await retryUntil(
    async () => {
      const refusal = responses.shift();
      if (typeof refusal === 'string') {
        throw new Error(refusal);
      }
      frozen = true;
    },
    async () => frozen,
  );
  expect({ frozen, left: responses.length }).toEqual({ frozen: true, left: 0 });
});

test('ignores an error if the desired state is reached anyway', async () => {
  let attempts = 0;
  let inspections = 0;
  await retryUntil(
    async () => {
      attempts++;
      throw new Error('already paused');
    },
    async () => ++inspections === 3,
  );
  expect({ attempts, inspections }).toEqual({ attempts: 1, inspections: 3 });
});

test('gives up with the last error', async () => {
  let attempts = 0;
  const given = retryUntil(
    async () => {
      throw new Error(`refused ${++attempts}`);
    },
    async () => false,
  );
  await expect(given).rejects.toThrow('refused 6');
});
