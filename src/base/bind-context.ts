import { AsyncResource } from 'node:async_hooks';

/**
 * Makes `callback` run in the current `AsyncLocalStorage` context. `AsyncResource.bind` does the
 * same, but takes longer than a simulated disk call, because it also defines deprecated properties.
 */
export function bindContext<Args extends readonly unknown[], Result>(
  callback: (...args: Args) => Result,
): (...args: Args) => Result {
  const resource = new AsyncResource('CALLBACK');
  return (...args) => resource.runInAsyncScope(() => callback(...args));
}
