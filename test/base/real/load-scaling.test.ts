import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { loadScaledDeadline, loadScaledTimeout } from '../../../src/base/real/load-scaling.ts';

test('a deadline is extended under load', async () => {
  const idle = loadScaledDeadline(50, () => 1);
  const busy = loadScaledDeadline(50, () => 100);
  await sleep(60);
  expect(idle.isExpired()).toBe(true);
  expect(busy.isExpired()).toBe(false);
});

test('a timeout fires once, unless it is cancelled', async () => {
  const calls: string[] = [];
  loadScaledTimeout(
    10,
    () => calls.push('expired'),
    () => 1,
  );
  loadScaledTimeout(
    10,
    () => calls.push('cancelled'),
    () => 1,
  )();
  await sleep(60);
  expect(calls).toEqual(['expired']);
});
