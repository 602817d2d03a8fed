// Most state machines are synchronous, and an `await` for each message would slow them down. These
// helpers wait only if there is a promise.

/** A value, or a promise of it. */
export type Awaitable<Value> = Value | PromiseLike<Value>;

/** Query builders and older libraries return thenables that are no instances of `Promise`. */
export function isPromiseLike<Value>(value: Awaitable<Value>): value is PromiseLike<Value> {
  return typeof (value as Partial<PromiseLike<Value>> | null | undefined)?.then === 'function';
}

/** Like `Promise.then`, but calls `next` at once if `value` is no promise. */
export function andThen<Value, Next>(
  value: Awaitable<Value>,
  next: (value: Value) => Awaitable<Next>,
): Awaitable<Next> {
  return isPromiseLike(value) ? value.then(next) : next(value);
}
