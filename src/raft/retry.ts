import { type Clock, nowMs } from '../base/clock.ts';
import { RaftError } from './errors.ts';

/** The error codes worth retrying, because a new leader will soon be elected or the load will drop. */
const transient = ['no-leader', 'not-leader', 'leadership-lost', 'transferring', 'leader-too-new', 'overloaded'];

/** Holds back requests that found no leader until a retry might succeed. */
export interface Pause {
  /** Returns a marker for the current moment. A request calls this before each attempt and passes the marker to `after`. */
  mark(): number;
  /** Resolves once the leader status has changed since `mark`, meaning that a retry might succeed. Also resolves when the timeout expires. */
  after(mark: number, timeoutMs: number): Promise<void>;
  /** Called when a held-back request succeeds. */
  served(): void;
}

export interface RequestOptions {
  readonly timeoutMs: number;
  /** Whether the request is safe to retry even if an earlier attempt may have taken effect. */
  readonly isIdempotent: boolean;
}

/** The timeout for an idempotent request's first attempt, in milliseconds. It doubles with each attempt to avoid overloading a slow cluster. */
const firstAttemptMs = 1000;

/**
 * Retries a request until it succeeds, fails permanently, or runs out of time. An idempotent request is also retried if its response is late; any
 * other request keeps waiting for the response.
 *
 * When time runs out, rejects with the last error if no attempt could have taken effect, and with `timeout` otherwise.
 */
export async function retried<T>(
  clock: Clock,
  pause: Pause,
  { timeoutMs, isIdempotent }: RequestOptions,
  attempt: (leftMs: number) => Promise<T>,
): Promise<T> {
  const endMs = nowMs(clock) + timeoutMs;
  let mostMs = isIdempotent ? firstAttemptMs : timeoutMs;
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
      // An earlier attempt may have taken effect even if this one did not.
      if (!isSilent && !transient.includes(error.code)) {
        throw uncertain ? error.indefinite() : error;
      }
      if (!error.definite && !isIdempotent) throw error.code === 'timeout' ? timeoutAfter(timeoutMs, error) : error;
      uncertain ||= !error.definite;
      hasWaited = true;
      const leftMs = endMs - nowMs(clock);
      if (!isSilent && leftMs > 0) await pause.after(mark, leftMs);
      // If the process was paused, the deadline may have passed by the time it resumes.
      if (nowMs(clock) >= endMs) throw uncertain ? timeoutAfter(timeoutMs, error) : error;
    }
  }
}

function timeoutAfter(timeoutMs: number, { code, message }: RaftError): RaftError {
  const why = code === 'timeout' ? 'there was no answer' : message;
  return new RaftError('timeout', `not done within ${Math.round(timeoutMs)} ms: ${why}`, false);
}
