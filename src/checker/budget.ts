/** Resource limits for a search. If any is reached, the verdict is `unknown`. */
export interface Budget {
  /**
   * Whether the time limit has been reached. A search calls this each time it applies an operation
   * to the model, so that even a slow model cannot overrun the limit.
   */
  deadlineReached(): boolean;
  /** The time limit in milliseconds, used only in messages. `deadlineReached` enforces it. */
  readonly timeMs?: number | undefined;
  readonly memoryBytes: number;
  /**
   * The memory limit for JavaScript objects, in bytes. Defaults to `memoryBytes`. It is a separate
   * setting because the JavaScript heap has its own limit.
   */
  readonly heapBytes?: number;
  /**
   * Whether the search has used up its work allowance and must give up. Unlike a time limit, this
   * gives the same result on slow and fast machines. Called every few hundred search steps.
   */
  workLimitReached?(): boolean;
}

export const unlimited: Budget = { deadlineReached: () => false, memoryBytes: Number.POSITIVE_INFINITY };

export type BudgetLimit = 'time' | 'memory';

/**
 * Thrown inside a search when a limit is reached. The search catches it and reports how far it got.
 */
export class BudgetExceeded extends Error {
  override readonly name = 'BudgetExceeded';
  readonly reason: BudgetLimit;

  constructor(reason: BudgetLimit) {
    super(`${reason} limit exceeded`);
    this.reason = reason;
  }
}

/** Describes the limit that was reached, such as `the time limit was reached (limit: 1 s)`. */
export function describeLimit(reason: BudgetLimit, { timeMs, memoryBytes }: Budget): string {
  if (reason === 'memory') {
    return `the memory limit was reached (limit: ${Math.round(memoryBytes / 1e6)} MB)`;
  }
  return timeMs === undefined ? 'the time limit was reached' : `the time limit was reached (limit: ${timeMs / 1000} s)`;
}

/** Returns the result of `run`, or of `onExceeded` if a limit is reached first. */
export function withinBudget<T>(run: () => T, onExceeded: (reason: BudgetLimit) => T): T {
  try {
    return run();
  } catch (thrown) {
    if (thrown instanceof BudgetExceeded) {
      return onExceeded(thrown.reason);
    }
    throw thrown;
  }
}

/** Wraps a function so that it throws BudgetExceeded once the time is up. */
export function withDeadline<Args extends readonly unknown[], Result>(
  budget: Pick<Budget, 'deadlineReached'>,
  call: (...args: Args) => Result,
): (...args: Args) => Result {
  return (...args) => {
    if (budget.deadlineReached()) {
      throw new BudgetExceeded('time');
    }
    return call(...args);
  };
}

/**
 * Adds a work limit to `budget`: a search gives up after polling the budget `maxPolls` times.
 * Searches poll their budget every few hundred steps.
 */
export function withPollLimit(budget: Budget, maxPolls: number): Budget {
  let remaining = maxPolls;
  return { ...budget, workLimitReached: () => --remaining < 0 || budget.workLimitReached?.() === true };
}

/**
 * Whether a search has reached its time or work limit and must give up. Called every few hundred
 * steps.
 */
export function isBudgetExhausted(budget: Budget): boolean {
  return budget.workLimitReached?.() === true || budget.deadlineReached();
}

/**
 * Whether the JavaScript engine refused to enlarge a collection, such as a Map beyond 2^24 entries.
 */
export function isSizeLimitError(thrown: unknown): thrown is RangeError {
  const messages = /maximum size exceeded|allocation failed|Invalid (string|array|typed array) length/;
  return thrown instanceof RangeError && messages.test(thrown.message);
}
