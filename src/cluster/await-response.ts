import { type Clock, withTimeout } from '../base/ports/clock.ts';

/**
 * Awaits `response`, the result of calling one of the system definition's functions, such as
 * `status`. In Docker the wait has a timeout, because database drivers can hang forever.
 */
export function awaitResponse<T>(
  { backend, clock }: { readonly backend: 'docker' | 'sim'; readonly clock: Clock },
  timeoutMs: number,
  response: Promise<T>,
): Promise<T> {
  return backend === 'sim' ? response : withTimeout(clock, timeoutMs, response);
}
