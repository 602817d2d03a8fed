import { type Clock, nowMs } from '../../base/ports/clock.ts';
import { RaftError } from '../errors.ts';

/** The error codes worth retrying, because a new leader will soon be elected or the load will drop. */
const transient = ['no-leader', 'not-leader', 'leadership-lost', 'transferring', 'leader-too-new', 'overloaded'];

/** Holds back requests that found no leader until a retry might succeed. */
export interface Pause {
  /**
   * Returns a counter that increases whenever the leader status changes, for example after an election. A request reads it before each attempt and
   * passes it to `after`, so that a change during the attempt is not missed.
   */
  mark(): number;
  /**
   * Resolves when a retry might succeed, for example because a new leader has been elected since `mark` was read. Also resolves when the timeout
   * expires.
   */
  after(mark: number, timeoutMs: number): Promise<void>;
  /**
   * Reports that a retried request has succeeded. The cluster is evidently serving requests again, so all other waiting requests are retried
   * immediately.
   */
  served(): void;
}

export interface RequestOptions {
  readonly timeoutMs: number;
  /** Whether the request is safe to retry even if an earlier attempt may have taken effect. */
  readonly isIdempotent: boolean;
  /** The size of the request's payload. A large request gets more time before it is sent again. */
  readonly payloadBytes?: number;
}

/** The timeout for an idempotent request's first attempt, in milliseconds. It doubles with each attempt to avoid overloading a slow cluster. */
const firstAttemptMs = 1000;
/** The link speed that the first attempt allows for (2 Mbit/s). Retrying a request that is still in transit would only add to the backlog. */
const slowLinkBytesPerMs = 250;

/**
 * Retries a request until it succeeds, fails permanently, or runs out of time. An idempotent request is also retried if its response is late; any
 * other request keeps waiting for the response.
 *
 * When time runs out, rejects with the last error if no attempt could have taken effect, and with `timeout` otherwise.
 */
export async function retried<T>(
  clock: Clock,
  pause: Pause,
  { timeoutMs, isIdempotent, payloadBytes = 0 }: RequestOptions,
  attempt: (leftMs: number) => Promise<T>,
): Promise<T> {
  const endMs = nowMs(clock) + timeoutMs;
  let mostMs = isIdempotent ? firstAttemptMs + Math.floor(payloadBytes / slowLinkBytesPerMs) : timeoutMs;
  let uncertain = false;
  let hasWaited = false;
  for (;;) {
    const mark = pause.mark();
    try {
      const result = await attempt(Math.max(0, Math.min(mostMs, endMs - nowMs(clock))));
      if (hasWaited) pause.served();
      return result;
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      const isSilent = isIdempotent && error.code === 'timeout';
      if (isSilent) mostMs *= 2;
      // Give up on an error that is not worth retrying. If an earlier attempt may have taken effect, mark the error as indefinite, even if this
      // attempt had no effect.
      if (!isSilent && !transient.includes(error.code)) {
        throw uncertain ? error.indefinite() : error;
      }
      if (!error.definite && !isIdempotent) throw error.code === 'timeout' ? timeoutAfter(timeoutMs, error) : error;
      uncertain ||= !error.definite;
      hasWaited = true;
      const leftMs = endMs - nowMs(clock);
      if (!isSilent && leftMs > 0) await pause.after(mark, leftMs);
      // Check the deadline again after waiting. It may have passed even if the wait ended early, for example because the process was suspended.
      if (nowMs(clock) >= endMs) throw uncertain ? timeoutAfter(timeoutMs, error) : error;
    }
  }
}

function timeoutAfter(timeoutMs: number, { code, message }: RaftError): RaftError {
  const why = code === 'timeout' ? 'there was no answer' : message;
  return new RaftError('timeout', `not done within ${Math.round(timeoutMs)} ms: ${why}`, false);
}
