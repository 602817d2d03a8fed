/** A broken invariant: a bug in this project, never bad input. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

/**
 * Throws unless `condition` holds. `message` states the invariant; pass a function if the message
 * is expensive to build.
 */
export function assert(condition: unknown, message: string | (() => string)): asserts condition {
  if (!condition) {
    throw new AssertionError(typeof message === 'string' ? message : message());
  }
}

/**
 * Marks a switch as exhaustive. A missing case is a compile error, and reaching this call at run
 * time throws.
 */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${JSON.stringify(value)}`);
}

/** Returns `value`. Throws if it is null or undefined, which indicates a bug in the caller. */
export function present<T>(value: T | undefined | null, message: string | (() => string)): T {
  assert(value !== undefined && value !== null, message);
  return value;
}
