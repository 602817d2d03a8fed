import { expect, it } from 'vitest';
import { type Clock, sleep } from '../../src/base/ports/clock.ts';
import { RaftError } from '../../src/raft/errors.ts';
import { type Pause, retried } from '../../src/raft/requests/retry.ts';

/** Time goes by only in timers, each of which fires so much later than it was to. */
function clockThatIsLate(lateMs: number): Clock {
  let now = 0;
  return {
    nowNs: () => now * 1e6,
    wallMs: () => now,
    setTimer: (delayMs, fire) => {
      queueMicrotask(() => {
        now += delayMs + lateMs;
        fire();
      });
      return { cancel: () => {} };
    },
    soon: queueMicrotask,
    promise: (executor) => new Promise(executor),
  };
}

function every20Ms(clock: Clock): Pause {
  return { mark: () => 0, after: (_, timeoutMs) => sleep(clock, Math.min(20, timeoutMs)), served: () => {} };
}

function retriedEvery20Ms<T>(
  clock: Clock,
  timeoutMs: number,
  isIdempotent: boolean,
  attempt: (leftMs: number) => Promise<T>,
): Promise<T> {
  return retried(clock, every20Ms(clock), { timeoutMs, isIdempotent }, attempt);
}

const noLeader = new RaftError('no-leader', 'nobody leads', true);
const deposed = new RaftError('leadership-lost', 'deposed', false);

function failing(errors: readonly RaftError[], given: number[]) {
  return (leftMs: number): Promise<never> => {
    given.push(leftMs);
    return Promise.reject(errors[Math.min(given.length, errors.length) - 1]);
  };
}

it('repeats the attempt with the remaining time', async () => {
  const given: number[] = [];
  await expect(retriedEvery20Ms(clockThatIsLate(0), 70, false, failing([noLeader], given))).rejects.toBe(noLeader);
  expect(given).toEqual([70, 50, 30, 10]);
});

it('makes no attempt after the time-out if the process was paused', async () => {
  const given: number[] = [];
  await expect(retriedEvery20Ms(clockThatIsLate(1000), 70, false, failing([noLeader], given))).rejects.toBe(noLeader);
  expect(given).toEqual([70]);
});

it('repeats a request that may have had an effect only if it is idempotent, and then reports that uncertainty', async () => {
  const given: number[] = [];
  const attempt = () => failing([deposed, noLeader], given);
  await expect(retriedEvery20Ms(clockThatIsLate(0), 70, false, attempt())).rejects.toBe(deposed);
  expect(given).toEqual([70]);
  given.length = 0;
  await expect(retriedEvery20Ms(clockThatIsLate(0), 70, true, attempt())).rejects.toMatchObject({
    code: 'timeout',
    definite: false,
  });
  expect(given).toHaveLength(4);
});

const silent = new RaftError('timeout', 'no answer', false);

it('repeats an idempotent request without an answer, with a growing time-out', async () => {
  const clock = clockThatIsLate(0);
  const given: number[] = [];
  const attempt = async (leftMs: number): Promise<never> => {
    given.push(leftMs);
    await sleep(clock, leftMs);
    throw silent;
  };
  const failed = retriedEvery20Ms(clock, 10_000, true, attempt);
  await expect(failed).rejects.toMatchObject({ code: 'timeout', message: expect.stringContaining('10000 ms') });
  expect(given).toEqual([1000, 2000, 4000, 3000]);
});

it('gives any other request the whole time for one attempt', async () => {
  const given: number[] = [];
  await expect(retriedEvery20Ms(clockThatIsLate(0), 10_000, false, failing([silent], given))).rejects.toBe(silent);
  expect(given).toEqual([10_000]);
});

it('returns the result of the second attempt if the first was lost', async () => {
  const given: number[] = [];
  const attempt = (leftMs: number): Promise<string> => {
    given.push(leftMs);
    return given.length === 1 ? Promise.reject(silent) : Promise.resolve('answer');
  };
  expect(await retriedEvery20Ms(clockThatIsLate(0), 10_000, true, attempt)).toBe('answer');
});
