import { expect, it } from 'vitest';
import { type Clock, sleep } from '../../../src/base/ports/clock.ts';
import { RaftError } from '../../../src/raft/errors.ts';
import { type RetryGate, withRetries } from '../../../src/raft/requests/retry.ts';

/** Time advances only through timers, each of which fires this much too late. */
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

function every20Ms(clock: Clock): RetryGate {
  return {
    generation: () => 0,
    waitForChange: (_, timeoutMs) => sleep(clock, Math.min(20, timeoutMs)),
    onSuccess: () => {},
  };
}

function retriedEvery20Ms<T>(
  clock: Clock,
  timeoutMs: number,
  isIdempotent: boolean,
  attempt: (remainingMs: number) => Promise<T>,
): Promise<T> {
  return withRetries(clock, every20Ms(clock), { timeoutMs, isIdempotent }, (each) => attempt(each.timeoutMs));
}

const noLeader = new RaftError('no-leader', 'nobody leads', true);
const deposed = new RaftError('leadership-lost', 'deposed', false);

function failing(errors: readonly RaftError[], input: number[]) {
  return (remainingMs: number): Promise<never> => {
    input.push(remainingMs);
    return Promise.reject(errors[Math.min(input.length, errors.length) - 1]);
  };
}

it('retries with the remaining time', async () => {
  const input: number[] = [];
  await expect(retriedEvery20Ms(clockThatIsLate(0), 70, false, failing([noLeader], input))).rejects.toBe(noLeader);
  expect(input).toEqual([70, 50, 30, 10]);
});

it('makes no attempt after the timeout if the process was paused', async () => {
  const input: number[] = [];
  await expect(retriedEvery20Ms(clockThatIsLate(1000), 70, false, failing([noLeader], input))).rejects.toBe(noLeader);
  expect(input).toEqual([70]);
});

it('retries after an indefinite error only if the request is idempotent, and keeps the error indefinite', async () => {
  const input: number[] = [];
  const attempt = () => failing([deposed, noLeader], input);
  await expect(retriedEvery20Ms(clockThatIsLate(0), 70, false, attempt())).rejects.toBe(deposed);
  expect(input).toEqual([70]);
  input.length = 0;
  await expect(retriedEvery20Ms(clockThatIsLate(0), 70, true, attempt())).rejects.toMatchObject({
    code: 'timeout',
    definite: false,
  });
  expect(input).toHaveLength(4);
});

const silent = new RaftError('timeout', 'no answer', false);

it('retries an idempotent request that gets no response, with a growing timeout', async () => {
  const clock = clockThatIsLate(0);
  const input: number[] = [];
  const attempt = async (remainingMs: number): Promise<never> => {
    input.push(remainingMs);
    await sleep(clock, remainingMs);
    throw silent;
  };
  const failed = retriedEvery20Ms(clock, 10_000, true, attempt);
  await expect(failed).rejects.toMatchObject({ code: 'timeout', message: expect.stringContaining('10000 ms') });
  expect(input).toEqual([1000, 2000, 4000, 3000]);
});

it('gives any other request the whole time for one attempt', async () => {
  const input: number[] = [];
  await expect(retriedEvery20Ms(clockThatIsLate(0), 10_000, false, failing([silent], input))).rejects.toBe(silent);
  expect(input).toEqual([10_000]);
});

it('returns the result of the second attempt if the first was lost', async () => {
  const input: number[] = [];
  const attempt = (remainingMs: number): Promise<string> => {
    input.push(remainingMs);
    return input.length === 1 ? Promise.reject(silent) : Promise.resolve('reply');
  };
  expect(await retriedEvery20Ms(clockThatIsLate(0), 10_000, true, attempt)).toBe('reply');
});
