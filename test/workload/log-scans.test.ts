import { expect, it } from 'vitest';
import { virtualClock } from '../../src/simulator/world/clock.ts';
import { type LogScan, scanAll } from '../../src/workload/log-scans.ts';
import type { Perform } from '../../src/workload/workload.ts';

it.each([0, 20_000])(
  'waits at the end of a short log only as long as readers take to start: %i ms',
  async (startMs) => {
    const clock = virtualClock();
    const nowMs = () => clock.nowNs() / 1e6;
    let openedAtMs = 0;
    let length = 5;
    let position = 0;
    const scan: LogScan = {
      node: 'n1',
      open: () => [],
      read: { f: 'poll' },
      advance: () => {
        position = nowMs() - openedAtMs >= startMs ? length : position;
        return true;
      },
      remaining: () => 10 - position,
    };
    const perform: Perform = () => clock.promise((resolve) => resolve({ type: 'ok' }));
    const scanOnce = async () => {
      openedAtMs = nowMs();
      await clock.drive(scanAll([scan], clock, perform, { isExpired: () => nowMs() - openedAtMs > 120_000 }));
      return nowMs() - openedAtMs;
    };

    await scanOnce();
    expect(await scanOnce()).toBeLessThan(2.5 * startMs + 6000);
    length = 10;
    await scanOnce();
    expect(position).toBe(10);
  },
);
