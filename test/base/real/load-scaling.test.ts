import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { loadScaledDeadline, loadScaledTimeout } from '../../../src/base/real/load-scaling.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('a deadline is extended under load', () => {
  const idle = loadScaledDeadline(50, () => 1);
  const busy = loadScaledDeadline(50, () => 100);
  vi.advanceTimersByTime(60);
  expect(idle.isExpired()).toBe(true);
  expect(busy.isExpired()).toBe(false);
});

test('a timeout fires once, unless it is cancelled', () => {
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
  vi.advanceTimersByTime(60);
  expect(calls).toEqual(['expired']);
});
