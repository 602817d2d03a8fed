import { expect, it } from 'vitest';
import { nowMs, sleep } from '../../../src/base/ports/clock.ts';
import { BatchDelay } from '../../../src/raft/driver/batch-delay.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';

it('requests wait only at a busy leader, until its batch is committed or 2 ms have passed', async () => {
  const { clock } = memoryWorld(1);
  const dueMs: number[] = [];
  const delay = new BatchDelay(clock, () => dueMs.push(nowMs(clock)));
  expect([7, 8, 0].map((uncommitted) => delay.shouldWait(uncommitted))).toEqual([false, true, false]);

  await clock.drive(sleep(clock, 10));
  expect(delay.shouldWait(100)).toBe(true);
  await clock.drive(sleep(clock, 10));
  expect(dueMs).toEqual([12]);
  expect(delay.shouldWait(100)).toBe(false);
});
