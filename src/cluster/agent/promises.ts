/** Runs async functions one at a time, in call order, even if earlier ones fail. */
export type SerialQueue = <T>(work: () => Promise<T>) => Promise<T>;

export function serialQueue(): SerialQueue {
  let last: Promise<unknown> = Promise.resolve();
  return (work) => {
    const result = last.then(work);
    last = result.catch(() => undefined);
    return result;
  };
}

/** Resolves to whether the promise was fulfilled. */
export function succeeds(promise: Promise<unknown>): Promise<boolean> {
  return promise.then(() => true).catch(() => false);
}

/**
 * Like `Promise.all`, but waits for all promises to settle before it rejects with the first error.
 */
export async function settleAll<T>(promises: readonly (T | Promise<T>)[]): Promise<T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
