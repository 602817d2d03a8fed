import { describe, expect, it } from 'vitest';
import type { Clock } from '../../../src/base/ports/clock.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { Timers } from '../../../src/raft/driver/timers.ts';

/** A clock whose timers fire when the test says so, as late as it likes. */
function lateClock() {
  let nowMs = 0;
  let timers: { readonly atMs: number; readonly fire: () => void }[] = [];
  const clock: Clock = {
    nowNs: () => nowMs * 1e6,
    wallMs: () => nowMs,
    setTimer: (delayMs, fire) => {
      const timer = { atMs: nowMs + delayMs, fire };
      timers.push(timer);
      const cancel = (): void => {
        timers = timers.filter((other) => other !== timer);
      };
      return { cancel };
    },
    soon: queueMicrotask,
    promise: (executor) => new Promise(executor),
  };
  const passTo = (ms: number): void => {
    nowMs = ms;
    const due = timers.filter(({ atMs }) => atMs <= ms);
    timers = timers.filter(({ atMs }) => atMs > ms);
    for (const { fire } of due) {
      fire();
    }
  };
  return { clock, passTo };
}

function electionTimer() {
  const { clock, passTo } = lateClock();
  const fired: string[] = [];
  const timing = { electionTimeoutMs: [300, 300], heartbeatIntervalMs: 75 } as const;
  const timers = new Timers(clock, seededRandom(1), timing, (timer) => fired.push(timer));
  timers.set('election');
  return { timers, passTo, fired };
}

describe('the election timer', () => {
  it('fires on time', () => {
    const { passTo, fired } = electionTimer();
    passTo(299);
    expect(fired).toEqual([]);
    passTo(300);
    expect(fired).toEqual(['election']);
  });

  it('handles a waiting message of the leader first if the process was busy', () => {
    const { timers, passTo, fired } = electionTimer();
    passTo(900);
    timers.set('election');
    passTo(901);
    expect(fired).toEqual([]);
    passTo(1200);
    expect(fired).toEqual(['election']);
  });

  it('fires soon afterwards if there is no message, even if the process is late again', () => {
    const { passTo, fired } = electionTimer();
    passTo(900);
    expect(fired).toEqual([]);
    passTo(1500);
    expect(fired).toEqual(['election']);
  });
});
