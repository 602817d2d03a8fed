import { expect, it } from 'vitest';
import { Waiters } from '../../../src/raft/requests/waiters.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';

function scene() {
  const clock = virtualClock();
  const waiters = new Waiters(clock);
  let value: number | null = null;
  const waitFor = (min: number, timeoutMs = 1000) =>
    waiters.until(
      () => {
        if (value !== null && value < 0) {
          throw new Error('negative');
        }
        return value !== null && value >= min ? value : null;
      },
      { timeoutMs, onTimeout: () => -1 },
    );
  const set = (next: number, max?: number) => {
    value = next;
    waiters.check(max);
  };
  return { clock, waiters, waitFor, set };
}

it('ends each wait with the first result, at once if there is one already', async () => {
  const { clock, waiters, waitFor, set } = scene();
  const waits = Promise.all([waitFor(1), waitFor(5)]);
  set(3);
  expect(waiters.count).toBe(1);
  set(7);
  expect(await clock.drive(waits)).toEqual([3, 7]);
  expect(await clock.drive(waitFor(2))).toBe(7);
  expect([waiters.count, clock.nowNs()]).toEqual([0, 0]);
});

it('ends a wait with the error thrown by `poll`, or with the result of `onTimeout`', async () => {
  const { clock, waiters, waitFor, set } = scene();
  expect(await clock.drive(waitFor(1, 300))).toBe(-1);
  expect(clock.nowNs()).toBe(300e6);
  const failing = waitFor(1);
  set(-5);
  await expect(clock.drive(failing)).rejects.toThrow('negative');
  expect(waiters.count).toBe(0);
});

it('can poll only the oldest waiters', () => {
  const { waiters, waitFor, set } = scene();
  for (let count = 0; count < 5; count++) {
    void waitFor(1);
  }
  set(1, 2);
  expect(waiters.count).toBe(3);
});
