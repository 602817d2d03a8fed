import { expect, test } from 'vitest';
import { retryUntil } from '../../../src/cluster/docker/retry.ts';

test('retries a request that failed without effect', async () => {
  const answers = ['unable to freeze', 'unable to freeze', null];
  let frozen = false;
  await retryUntil(
    async () => {
      const refusal = answers.shift();
      if (typeof refusal === 'string') {
        throw new Error(refusal);
      }
      frozen = true;
    },
    async () => frozen,
  );
  expect({ frozen, left: answers.length }).toEqual({ frozen: true, left: 0 });
});

test('ignores an error if the desired state is reached anyway', async () => {
  let asked = 0;
  let looks = 0;
  await retryUntil(
    async () => {
      asked++;
      throw new Error('already paused');
    },
    async () => ++looks === 3,
  );
  expect({ asked, looks }).toEqual({ asked: 1, looks: 3 });
});

test('gives up with the last error', async () => {
  let asked = 0;
  const given = retryUntil(
    async () => {
      throw new Error(`refused ${++asked}`);
    },
    async () => false,
  );
  await expect(given).rejects.toThrow('refused 6');
});
